/**
 * The Debian package on a host with a real systemd, next to MySQL in Debian's layout: install,
 * configure, fail, upgrade, remove and purge. The same mysqld process runs throughout.
 *
 * XENON_ROOT names the root directory of another system to test on; see `make try-deb`.
 */
import assert from "node:assert/strict";
import { findMysqld } from "../../lab/checkout.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { describeResult, run, succeeded } from "../../../lib/process.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { accounts } from "../../lab/hosts/packaged_data.ts";
import { documentedOptions, ownOptionFile, packagedFiles } from "../../lab/hosts/packaged_files.ts";
import { furnish, unpackedBeside } from "../../lab/hosts/packaged_host.ts";
import { address, SystemdHost, whyNoSystemd } from "./systemd_host.ts";

const built = new URL("../../../dist/xenon.deb", import.meta.url).pathname;
const builtForRedHat = new URL("../../../dist/xenon.rpm", import.meta.url).pathname;
const repackMs = 60_000;

/** The settings of Debian's unit. */
const mysqlUnit = `[Unit]
Description=MySQL Community Server
After=network.target
[Service]
User=mysql
Group=mysql
Type=notify
ExecStart=/usr/sbin/mysqld
TimeoutSec=infinity
Restart=on-failure
RuntimeDirectory=mysqld
RuntimeDirectoryMode=755
LimitNOFILE=10000
[Install]
WantedBy=multi-user.target
`;

const missing = whyNoSystemd();
const name = "the Debian package works from installation to purge";

Deno.test({
  name: missing === null ? name : `${name} (left out: ${missing})`,
  ignore: missing !== null,
  fn: serve,
});

async function serve(test: Deno.TestContext): Promise<void> {
  const system = Deno.env.get("XENON_ROOT") ?? "/";
  await using host = await SystemdHost.open(system, unpackedBeside(await findMysqld()));
  await installMysql(host);
  const server = await mainPid(host, "mysql");
  assert.ok(server > 0);
  const steps: Readonly<Record<string, (host: SystemdHost) => Promise<void>>> = {
    "the installation starts nothing": install,
    "once configured, the agent is ready with its unit, and is elected": configure,
    "a hung or dead agent is restarted, and a stopped one is not": supervise,
    "its log is rotated": rotate,
    "after an upgrade, a new agent runs and writes succeed": upgrade,
    "MySQL was never restarted": async () => {
      assert.equal(await mainPid(host, "mysql"), server);
    },
    "at shutdown, the agent stops before its server": stopAll,
    "removal and purge keep MySQL and the user's files": remove,
    ...exists(builtForRedHat) ? { "the Red Hat package behaves the same": useRpm } : {},
  };
  for (const [name, step] of Object.entries(steps)) {
    if (!await test.step(name, () => step(host))) break;
  }
}

async function install(host: SystemdHost): Promise<void> {
  Deno.copyFileSync(built, host.path("/root/xenon.deb"));
  await host.must("dpkg -i /root/xenon.deb");
  await host.must("systemctl start xenon");
  assert.equal(await state(host), "inactive", "an agent without a configuration");
  assert.match((await host.run("systemctl is-enabled xenon")).stdoutTail, /^disabled/);
  assert.match(await host.must("xenon version"), /^xenon \d/);
  assert.match(await host.must("xenoncli version"), /^xenon \d/);
}

async function configure(host: SystemdHost): Promise<void> {
  await host.must(`umask 077; echo of-the-replicas >/root/replicas
    xenon init --address ${address} --replpwd-file /root/replicas
    printf '[log]\\nfile = "/var/log/xenon/xenon.log"\\n' >>/etc/xenon/xenon.toml
    xenon config check
    systemctl enable --now xenon
    xenon ping`);
  await host.must("xenon cluster add 10.99.0.1 --alone --wait --timeout 60");
  await takesWrites(host);
  await waitFor(async () => {
    return /^Leading term/.test(await property(host, "xenon", "StatusText"));
  }, async () => await property(host, "xenon", "StatusText"));
}

async function supervise(host: SystemdHost): Promise<void> {
  for (const signal of ["STOP", "KILL"]) {
    const agent = await mainPid(host, "xenon");
    await host.must(`kill -${signal} ${agent}`);
    await waitFor(async () => {
      const pid = await mainPid(host, "xenon");
      return pid !== 0 && pid !== agent && await state(host) === "active" ? pid : null;
    }, () => `after SIG${signal}`);
  }
  await host.must("kill -TERM $(systemctl show --property=MainPID --value xenon)");
  await waitFor(async () => await state(host) === "inactive", async () => await state(host));
  await host.must("systemctl start xenon");
}

async function rotate(host: SystemdHost): Promise<void> {
  await host.must("logrotate --force /etc/logrotate.d/xenon");
  await waitFor(async () => {
    return succeeded(await host.run("test -e /var/log/xenon/xenon.log"));
  }, async () => await host.must("ls -l /var/log/xenon"));
}

async function upgrade(host: SystemdHost): Promise<void> {
  const agent = await mainPid(host, "xenon");
  await repack(host.path("/root/next.deb"));
  await host.must("dpkg -i /root/next.deb");
  assert.notEqual(await mainPid(host, "xenon"), agent);
  await takesWrites(host);
}

async function stopAll(host: SystemdHost): Promise<void> {
  // A shutdown stops both units in one transaction; two arguments to systemctl would be two
  // transactions.
  const target = "[Unit]\nPropagatesStopTo=mysql.service xenon.service\n";
  Deno.writeTextFileSync(host.path("/etc/systemd/system/all.target"), target);
  await host.must(`systemctl daemon-reload
    systemctl enable mysql
    systemctl start all.target
    systemctl stop all.target`);
  await waitFor(async () => await mainPid(host, "mysql") === 0, "MySQL still runs");
  const [agentAt, serverAt] = await Promise.all([
    property(host, "xenon", "InactiveEnterTimestampMonotonic"),
    property(host, "mysql", "ActiveExitTimestampMonotonic"),
  ]);
  assert.ok(Number(agentAt) > 0 && Number(agentAt) <= Number(serverAt), `${agentAt}, ${serverAt}`);
  await host.must("systemctl start mysql xenon");
}

async function remove(host: SystemdHost): Promise<void> {
  const again = await mainPid(host, "mysql");
  await host.must(
    "touch /var/lib/xenon/taken-back /etc/xenon/backup.key; cp -a /var/lib/xenon/state.json /root",
  );
  assert.match(await host.must("! dpkg --purge xenon 2>&1"), /xenon cluster release/);
  assert.equal(await state(host), "active");
  await host.must("XENON_FORCE_REMOVE=1 dpkg --remove xenon");
  assert.equal(await state(host), "inactive");
  await host.must("test -e /etc/xenon/xenon.toml");
  await host.must("dpkg --purge xenon");
  assert.equal(await mainPid(host, "mysql"), again);
  const left =
    "find /etc /usr /var/lib/xenon /var/cache /var/log -path '*xenon*' ! -path '*mysql*'";
  const unexpected = await host.must(`${left} ! -path '/usr/local/*' | sort`);
  assert.equal(
    unexpected,
    "/etc/xenon\n/etc/xenon/backup.key\n/etc/xenon/xenon.toml.purged\n/var/lib/xenon\n/var/lib/xenon/taken-back",
  );
}

/** No Red Hat system is available, so rpm runs on this one, without dependency checks. */
async function useRpm(host: SystemdHost): Promise<void> {
  Deno.copyFileSync(builtForRedHat, host.path("/root/xenon.rpm"));
  await host.must("rpm -i --nodeps /root/xenon.rpm");
  assert.equal(await state(host), "inactive");
  await host.must(`xenon init --address ${address} --replpwd-file /root/replicas
    cp -a /root/state.json /var/lib/xenon
    systemctl enable --now xenon`);
  const agent = await mainPid(host, "xenon");
  await host.must("rpm -U --nodeps --force /root/xenon.rpm");
  assert.notEqual(await mainPid(host, "xenon"), agent);
  assert.match(await host.must("! rpm -e xenon 2>&1"), /xenon cluster release/);
  assert.equal(await state(host), "active");
  await host.must("XENON_FORCE_REMOVE=1 rpm -e xenon");
  assert.equal(await state(host), "inactive");
  assert.equal(await host.must("ls -d /usr/lib/xenon /usr/bin/xenon 2>/dev/null || true"), "");
}

/** Installs MySQL in Debian's layout, with the manual's settings. */
async function installMysql(host: SystemdHost): Promise<void> {
  const files = {
    ...packagedFiles,
    [ownOptionFile]: documentedOptions(1),
    "/usr/lib/systemd/system/mysql.service": mysqlUnit,
  };
  // Indexing all man pages of this machine would take minutes.
  await host.must("rm -f /var/lib/man-db/auto-update");
  // Container images forbid packages to start or stop services.
  await host.must("rm -f /usr/sbin/policy-rc.d");
  await host.must("rm -rf /etc/mysql /etc/my.cnf /var/lib/mysql /var/log/mysql");
  await host.must(
    "mkdir -p /etc/mysql/conf.d /etc/mysql/mysql.conf.d /var/lib/mysql /var/log/mysql",
  );
  for (const [path, text] of Object.entries(files)) {
    Deno.writeTextFileSync(host.path(path), text);
  }
  await host.must(furnish);
  Deno.writeTextFileSync(host.path("/var/lib/mysql-files/accounts.sql"), accounts);
  await host.must(
    `mysqld --initialize-insecure --user=mysql --init-file=/var/lib/mysql-files/accounts.sql
    systemctl daemon-reload
    systemctl start mysql`,
  );
}

/** The same package under the next version. */
async function repack(output: string): Promise<void> {
  using directory = new TemporaryDirectory();
  const script = `set -e
    dpkg-deb --raw-extract "$1" "$2/tree"
    sed -i 's/^Version: .*/&+next/' "$2/tree/DEBIAN/control"
    dpkg-deb --root-owner-group -Znone --build "$2/tree" "$3"`;
  const words = ["sh", "-c", script, "sh", built, directory.path, output];
  const result = await run(words, { deadlineMs: repackMs });
  assert.ok(succeeded(result), `${describeResult(result)}\n${result.stderrTail}`);
}

async function takesWrites(host: SystemdHost): Promise<void> {
  await host.must(`xenon cluster status --wait --timeout 60
    mysql -e 'CREATE TABLE IF NOT EXISTS mysql.trial (id SERIAL); INSERT mysql.trial VALUES (NULL)'`);
}

function exists(path: string): boolean {
  try {
    return Deno.statSync(path).isFile;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return false;
    throw error;
  }
}

async function state(host: SystemdHost): Promise<string> {
  return await property(host, "xenon", "ActiveState");
}

async function mainPid(host: SystemdHost, unit: string): Promise<number> {
  return Number(await property(host, unit, "MainPID"));
}

async function property(host: SystemdHost, unit: string, key: string): Promise<string> {
  return await host.must(`systemctl show --property=${key} --value ${unit}`);
}
