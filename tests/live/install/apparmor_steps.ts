/** The steps of apparmor_test.ts, in order. Each leaves a healthy cluster. */
import assert from "node:assert/strict";
import { waitFor } from "../../../sandbox/wait.ts";
import type { S3Server } from "../../lab/s3_server.ts";
import type { DebianHost } from "./debian_hosts.ts";
import type { EmulatedHost } from "./emulated_host.ts";
import { codeBlocks } from "../../lab/code_blocks.ts";

export interface Members {
  readonly confined: EmulatedHost;
  /** The first primary. */
  readonly other: DebianHost;
  readonly witness: DebianHost;
  readonly s3: S3Server;
}

type Server = Members["confined" | "other"];

const local = "/etc/apparmor.d/local/usr.sbin.mysqld";
const reload = "apparmor_parser -r /etc/apparmor.d/usr.sbin.mysqld";
const ownRules = "/srv/mysql/ r,\n/srv/mysql/** rwk,";
const resetRules = `echo '${ownRules}' >${local}; ${reload}`;
const waitMs = 900_000;
/** Below the limit of a command on a host in a namespace, so that a failure shows the status. */
const healthy = "xenon status --wait --timeout 540";
/** An emulated host can be silent for many seconds. */
const slowTiming = String.raw`/^election-timeout/d
/^\[raft\]/a election-timeout = "120s"\nheartbeat-timeout = "5s"\nfence-timeout = "30s"
/^\[mysql\]/a ping-timeout = "30s"\nstatement-timeout = "30s"
/^\[rpc\]/a request-timeout = "30s"`;

export const steps: Readonly<Record<string, (members: Members) => Promise<void>>> = {
  "join installs the rule after the operator's, and copies the data": join,
  "the receiver reads its CA file, and verifies the primary": async ({ confined }) => {
    const status = await confined.must("mysql -E -e 'SHOW REPLICA STATUS'");
    assert.match(status, /Replica_IO_Running: Yes/);
    assert.match(status, /Source_SSL_CA_File: \S+\.pem/);
  },
  "doctor names the cause of a failed undo, and its fix works": undo,
  "doctor checks the loaded profile, also for the user mysql": diagnose,
  "a backup in a local directory": async ({ confined }) => {
    await confined.must("xenon mysql backup --to /srv/backups --timeout 120");
  },
  "a backup in a repository, and a drill": backUp,
  "a table is restored in another directory, and copied to the primary": restore,
  "a former primary is rewound": rewind,
  "a rebuild of a data directory in another place": rebuild,
};

async function join({ confined, other, witness }: Members): Promise<void> {
  await Promise.all([other, witness].map((host) => host.must("dpkg -i xenon_*.deb")));
  await witness.must("systemctl disable --now mysql");
  await other.must(`(umask 077; echo 'Of-the-replicas-1' >/root/password)
    xenon init --address ${other.address} --replpwd-file /root/password
    sed -i '${slowTiming}' /etc/xenon/xenon.toml`);
  const tokens = await other.must(`xenon init --invite ${confined.address},${witness.address}
    mysql -e "CREATE DATABASE shop; CREATE TABLE shop.t (id SERIAL, n INT);
      INSERT INTO shop.t (n) VALUES (1), (2), (3)"`);
  const [forConfined, forWitness] = tokens.match(/xenon-join-\S+/g) ?? [];
  await witness.must(`echo ${forWitness} | xenon join --witness`);
  await confined.must(`${resetRules}
    mkdir -p /etc/systemd/system/xenon.service.d
    printf '[Service]\\nWatchdogSec=120\\nTimeoutSec=600\\n' >/etc/systemd/system/xenon.service.d/slow.conf
    systemctl daemon-reload`);
  const output = await confined.must(`echo ${forConfined} | xenon join --yes --timeout 600 2>&1`);
  assert.ok(output.includes(local), output);
  assert.ok((await confined.must(`cat ${local}`)).startsWith(`${ownRules}\n`));
  assert.equal(await findingOf(confined), undefined);
  await other.must(healthy);
}

async function undo({ confined, other }: Members): Promise<void> {
  const gtid = await other.must(`before=$(mysql -Ne "SELECT @@gtid_executed" --raw)
    mysql -Ne "UPDATE shop.t SET n = 0; SELECT GTID_SUBTRACT(@@gtid_executed, '$before')"`);
  await confined.must(resetRules);
  const command = `xenon undo ${gtid} --yes --timeout 120`;
  assert.match((await confined.run(command)).stderrTail, /AppArmor.*xenon doctor/);
  assert.equal((await findingOf(confined))?.severity, "warning");
  await confined.run("xenon doctor --here --fix --yes");
  await confined.must(command);
  assert.equal(await other.must(`mysql -Ne "SELECT SUM(n) FROM shop.t"`), "6");
}

async function diagnose({ confined }: Members): Promise<void> {
  await confined.must(`echo '/var/lib/xenon-work/** rwk,' >${local}; ${reload}`);
  assert.equal((await findingOf(confined))?.severity, "note");

  await confined.must(`${resetRules}
    printf '[server]\\nendpoint = "${confined.address}:8801"\\n[replication]\\npasswd = "unused"\\n' |
      install -o mysql -m 600 /dev/stdin /tmp/xenon.toml`);
  const asMysql = "runuser -u mysql -- xenon --config /tmp/xenon.toml doctor --fix --yes";
  const { fix = "" } = await findingOf(confined, asMysql) ?? {};
  await confined.must(fix.replace(/^as root, run: /, ""));
  assert.equal(await findingOf(confined, asMysql), undefined);

  await confined.must(resetRules);
  const [block = ""] = codeBlocks("requirements.md", "AppArmor and SELinux");
  await confined.must(block.replace(reload, ""));
  assert.equal((await findingOf(confined))?.severity, "warning");
  await confined.must(reload);
}

/** Both run on the only replica. */
async function backUp({ other, s3 }: Members): Promise<void> {
  const credentials = await Deno.readTextFile(s3.credentialsFile);
  await other.must(`(umask 077; echo '${credentials}' >/etc/xenon/s3)
    xenon backup setup ${s3.options("confined").url} --s3-endpoint ${s3.endpoint} \\
      --s3-credentials-file /etc/xenon/s3 --no-encryption --timeout 120`);
  await other.must(`mysql -e "INSERT INTO shop.t (n) VALUES (4)"`);
  await other.must("xenon backup drill --timeout 120");
}

async function restore({ confined, other }: Members): Promise<void> {
  await confined.must(
    "xenon restore --latest --dir /srv/restore --copy shop.t --into restored --timeout 120",
  );
  assert.equal(await other.must(`mysql -Ne "SELECT SUM(n) FROM restored.t"`), "10");
}

async function rewind(members: Members): Promise<void> {
  const { confined, other } = members;
  const isWritable = async (host: Server) =>
    await host.must(`mysql -Ne "SELECT @@read_only"`) === "0";
  const switchover = `xenon cluster switchover --to ${confined.address} --timeout 300`;
  // It is refused while the emulated server applies the restored table, which a heartbeat reports late.
  await catchUp(confined, other);
  await other.must(`until ${switchover} --dry-run; do sleep 5; done; ${switchover}`);
  assert.ok(await isWritable(confined));
  await catchUp(other, confined);
  // The replica cannot log in again, so the commit waits for an acknowledgement.
  await confined.must(
    `mysql -Ne "SELECT CONCAT('CREATE USER ', QUOTE(user), '@', QUOTE('_%'), ' ACCOUNT LOCK; KILL ', id, ';')
      FROM information_schema.PROCESSLIST WHERE command LIKE 'Binlog Dump%'" |
      mysql --init-command='SET sql_log_bin = 0'
    mysql -e "INSERT INTO shop.t (n) VALUES (100)" >/dev/null 2>&1 &
    until mysql -e 'SHOW PROCESSLIST' | grep -q 'semi-sync ACK.*INSERT'; do kill -0 $!; sleep 1; done
    systemctl kill --signal=KILL mysql`,
  );
  await waitFor(() => isWritable(other), "the other member is promoted", waitMs);
  // The locked account would prevent the next failover, so the cluster would not become healthy.
  await other.must(
    `mysql -Ne "SELECT CONCAT('DROP USER IF EXISTS ', QUOTE(user), '@', QUOTE('_%'), ';')
    FROM mysql.user WHERE user LIKE 'repl%'" | mysql`,
  );
  await assertSameRows(members);
  assert.match(await confined.must("xenon mysql rewound --timeout 120 -o json"), /binlog\.\d+/);
}

async function rebuild(members: Members): Promise<void> {
  await members.confined.must(`systemctl stop xenon mysql
    mv /var/lib/mysql /srv/mysql
    mkdir -p /var/lib/mysql/mysql
    printf '[mysqld]\\ndatadir = /srv/mysql\\n' >/etc/mysql/mysql.conf.d/place.cnf
    systemctl start mysql xenon`);
  await members.other.must(healthy);
  await members.confined.must("xenon mysql rebuildme --force --timeout 120");
  await assertSameRows(members);
}

async function catchUp(replica: Server, source: Server): Promise<void> {
  const executed = await source.must(`mysql --raw -Ne "SELECT @@gtid_executed"`);
  await replica.must(`mysql -e "DO WAIT_FOR_EXECUTED_GTID_SET('${executed}', 300)"`);
}

async function assertSameRows({ confined, other }: Members): Promise<void> {
  await other.must(healthy);
  const checksum = `mysql -Ne "CHECKSUM TABLE shop.t"`;
  assert.equal(await confined.must(checksum), await other.must(checksum));
}

/** What doctor reports about AppArmor. */
async function findingOf(host: EmulatedHost, doctor = "xenon doctor") {
  const { stdoutTail, stderrTail } = await host.run(`${doctor} --here -o json`);
  assert.notEqual(stdoutTail, "", stderrTail);
  const findings: { about: string; severity: string; fix: string }[] =
    JSON.parse(stdoutTail).findings;
  return findings.find(({ about }) => about === "repository.work-dir");
}
