/**
 * The setup of radondb/xenon's users, on MySQL 5.7: the agent runs as `mysql` with a xenon.json whose
 * hooks call `sudo ip`. The test adds only what docs/adopt.md lists for it.
 */
import assert from "node:assert/strict";
import { must } from "../../lab/hosts/cleanup.ts";
import { hostInterface, HostNetwork } from "../../lab/hosts/network.ts";
import { PackagedHost, whyNoPackagedHosts } from "../../lab/hosts/packaged_host.ts";
import { assertSameData, tableChecksums } from "../../../lab/safety.ts";
import { runStatements } from "../../../lab/sandbox.ts";
import { outputOf } from "../../../lab/cluster_node.ts";
import { waitFor } from "../../../lab/wait.ts";
import { run } from "../../../lib/process.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { hasRealTool, installStandin, whyNoStandin } from "../../fixtures/xtrabackup/install.ts";
import { whyNoBreaking, whyNoHosts } from "../support/hosts.ts";
import { whyNoSshd } from "../support/hosts_sshd.ts";
import { testWithSeries } from "../support/series.ts";
import { whyNotNow } from "../support/thorough.ts";

const executable = Deno.env.get("XENON_PROGRAM") ?? "";
const password = "213456";
const port = 5001;
/** Only /var belongs to one host. */
const xenon = "/var/data/xenon";
const server = "/var/data/mysql5001";
const base = "/var/local/mysql5001";
const mysqld = `${base}/bin/mysqld --defaults-file=${server}/conf/my.cnf`;
const commandMs = 300_000;

function optionFile(serverId: number): string {
  return `[mysqld]
basedir=${base}
datadir=${server}/data
socket=${server}/mysql.sock
pid_file=${server}/mysql.pid
log_error=${server}/error.log
port=${port}
server_id=${serverId}
log_bin=mysql-bin
log_slave_updates=ON
gtid_mode=ON
enforce_gtid_consistency=ON
innodb_log_file_size=16M
`;
}

function config(address: string, vip: string): string {
  return `{
  "server": { "endpoint": "${address}:8801" // this host
  },
  "raft": {
    "meta-datadir": "raft.meta",
    "heartbeat-timeout": 1000,
    "election-timeout": 3000,
    "leader-start-command": "sudo ip a a ${vip}/24 dev ${hostInterface} && arping -c 3 -A ${vip} -I ${hostInterface}",
    "leader-stop-command": "sudo ip a d ${vip}/24 dev ${hostInterface}"
  },
  "mysql": {
    "admin": "root", "passwd": "${password}", "host": "127.0.0.1", "port": ${port},
    "basedir": "${base}", "defaults-file": "${server}/conf/my.cnf", "ping-timeout": 1000,
    "master-sysvars": "super_read_only=0;read_only=0;sync_binlog=default;innodb_flush_log_at_trx_commit=default",
    "slave-sysvars": "super_read_only=1;read_only=1;sync_binlog=1000;innodb_flush_log_at_trx_commit=2"
  },
  "replication": { "user": "rep", "passwd": "${password}" },
  "backup": {
    "ssh-host": "${address}", "ssh-user": "mysql", "ssh-passwd": "mysql", "ssh-port": 22,
    "backupdir": "${server}/data", "xtrabackup-bindir": "/usr/bin",
    "backup-iops-limits": 100000, "backup-use-memory": "1GB", "backup-parallel": 4
  },
  "rpc": { "request-timeout": 500 },
  "log": { "level": "DEBUG" }
}`;
}

class GuideHost {
  constructor(readonly system: PackagedHost) {}

  get id(): string {
    return `${this.system.host.address}:8801`;
  }

  /** Runs a shell command as the user mysql, in xenon's directory. */
  async sh(script: string): Promise<string> {
    const user = ["setpriv", "--reuid=mysql", "--regid=mysql", "--clear-groups", "--reset-env"];
    const command = [...user, "bash", "-ec", `cd ${xenon}; ${script}`];
    return outputOf(await this.system.run(command, { deadlineMs: commandMs }));
  }

  cli(words: string): Promise<string> {
    return this.sh(`${xenon}/bin/xenoncli ${words}`);
  }

  startAgent(): Promise<string> {
    const agent = `${xenon}/bin/xenon -c ${xenon}/xenon.json`;
    return this.sh(`nohup ${agent} >> ${xenon}/xenon.log 2>&1 & echo $! > agent.pid`);
  }

  root(connectMs = commandMs): Promise<Connection> {
    const socketPath = this.system.path(`${server}/mysql.sock`);
    return Connection.connect({ user: "root", password, socketPath, connectMs });
  }

  log(): string {
    return Deno.readTextFileSync(this.system.path(`${xenon}/xenon.log`)).slice(-4_000);
  }
}

/** Installs the programs and accounts, and starts sshd and MySQL. */
async function install(system: PackagedHost, [path, serverId, vip]: [string, number, string]) {
  const real = await Deno.realPath(path);
  Deno.mkdirSync(system.path("/usr/bin"), { recursive: true });
  if (await hasRealTool(path)) {
    const copy = 'cp "$(command -v xtrabackup)" "$(command -v xbstream)" "$0"';
    await must(["sh", "-c", copy, system.path("/usr/bin")]);
  } else installStandin(system.path("/usr/bin"), path);
  await system.install();
  system.write("/etc/sudoers.d/mysql", "mysql ALL=(ALL) NOPASSWD: /usr/sbin/ip\n", 0o440);
  system.write(`${server}/conf/my.cnf`, optionFile(serverId));
  system.write(`${xenon}/xenon.json`, config(system.host.address, vip));
  system.write(`${xenon}/bin/config.path`, `${xenon}/xenon.json\n`);
  const script = `
    sed -i '/^mysql:/s|:/nonexistent:.*|:/var/home/mysql:/bin/bash|' /etc/passwd
    grep -q ^mysql: /etc/shadow || echo 'mysql:*:19000::::::' >> /etc/shadow
    mkdir -p /var/home/mysql ${base} /run/sshd
    mount --bind "$0" ${base}
    cp "$1" ${xenon}/bin/xenon; cp "$1" ${xenon}/bin/xenoncli
    chown -R mysql:mysql /var/home/mysql /var/data
    ssh-keygen -A; /usr/sbin/sshd`;
  await system.must(["sh", "-ec", script, real.replace(/\/bin\/mysqld$/, ""), executable]);
  const host = new GuideHost(system);
  await host.sh(`
    ssh-keygen -q -t ed25519 -N "" -f ~/.ssh/id_ed25519
    echo "SET sql_log_bin = 0;
      ALTER USER root@localhost IDENTIFIED BY '${password}';" > ${server}/init.sql
    ${mysqld} --initialize-insecure
    ${mysqld} --init-file=${server}/init.sql --daemonize`);
  return host;
}

/** What ssh-copy-id leaves behind. */
async function exchangeKeys(hosts: readonly GuideHost[]): Promise<void> {
  const keys = await Promise.all(hosts.map((host) => host.sh("cat ~/.ssh/id_ed25519.pub")));
  const addresses = hosts.map(({ system }) => system.host.address).join(" ");
  for (const host of hosts) {
    await host.sh(`echo '${keys.join("")}' > ~/.ssh/authorized_keys`);
    await host.sh(`ssh-keyscan ${addresses} > ~/.ssh/known_hosts`);
  }
}

async function replicate(primary: GuideHost, replicas: readonly GuideHost[]): Promise<void> {
  await runStatements(
    primary.root(),
    `GRANT REPLICATION SLAVE ON *.* TO rep IDENTIFIED BY '${password}'`,
    `GRANT INSERT ON app.* TO app IDENTIFIED BY '${password}'`,
    "CREATE DATABASE app",
    "CREATE DATABASE nothing_inside",
    "CREATE TABLE app.orders (id INT PRIMARY KEY)",
    "CREATE TABLE app.legacy (id INT) ENGINE=MyISAM",
    "INSERT INTO app.legacy VALUES (1), (2)",
  );
  for (const replica of replicas) {
    await runStatements(
      replica.root(),
      `CHANGE MASTER TO MASTER_HOST='${primary.system.host.address}', MASTER_PORT=${port}, ` +
        `MASTER_USER='rep', MASTER_PASSWORD='${password}', MASTER_CONNECT_RETRY=10`,
      "CHANGE MASTER TO MASTER_AUTO_POSITION = 1",
      "START SLAVE",
    );
  }
}

/** Returns the primary once it alone has the virtual IP, and all others replicate. */
function healthy(hosts: readonly GuideHost[], vip: string): Promise<GuideHost> {
  let table = "";
  return waitFor(async () => {
    table = await hosts[0]?.cli("cluster status").catch(String) ?? "";
    const rows = hosts.map(({ id }) => table.split("\n").find((row) => row.startsWith(`| ${id}`)));
    const primary = hosts[rows.findIndex((row) => /@LEADER.*\[READWRITE\]/.test(row ?? ""))];
    const replicas = rows.filter((row) =>
      /@FOLLOWER.*\[READONLY\].*\[true\/true\]/.test(row ?? "")
    );
    for (const host of hosts) {
      if (await host.system.host.has(vip) !== (host === primary)) return null;
    }
    return replicas.length === hosts.length - 1 ? primary ?? null : null;
  }, () => [table, ...hosts.map((host) => host.log())].join("\n\n"));
}

const blocker = Deno.env.has("XENON_TEST_RUNNER") && whyNotNow ||
  (executable === "" ? "set XENON_PROGRAM to the result of: make build" : null) ||
  await whyNoHosts() || await whyNoBreaking() || await whyNoPackagedHosts() || whyNoSshd() ||
  await whyNoStandin() ||
  ((await run(["sudo", "-V"], { deadlineMs: commandMs })).ended.how === "notStarted"
    ? "run: apt-get install sudo"
    : null);

await testWithSeries(
  "a radondb/xenon setup without root fails over, and rebuilds an emptied data directory",
  { series: ["5.7"], later: blocker },
  async (_test, [path = ""]) => {
    await using network = await HostNetwork.open(3);
    await network.join();
    const vip = network.virtual.four;
    const hosts: GuideHost[] = [];
    for (const host of network.hosts) {
      const place = { host, disk: await network.disk(host), name: host.name };
      const system = new PackagedHost({ ...place, unpacked: null, others: [] });
      hosts.push(await install(system, [path, hosts.length + 1, vip]));
    }
    const [first, ...others] = hosts as [GuideHost, ...GuideHost[]];
    await exchangeKeys(hosts);
    await replicate(first, others);
    const secret = crypto.getRandomValues(new Uint8Array(32)).toHex();
    for (const host of hosts) {
      host.system.write("/etc/xenon/secret", `${secret}\n`, 0o600);
      await host.system.must(["chown", "mysql", "/etc/xenon/secret"]);
      await host.startAgent();
    }
    for (const host of hosts) {
      const works = async () => /"mysql_working":true/.test(await host.cli("mysql status"));
      await waitFor(() => works().catch(() => false), () => host.log());
    }
    for (const host of hosts) {
      await host.cli(`cluster add ${hosts.filter((one) => one !== host).map(({ id }) => id)}`);
    }
    assert.equal(await healthy(hosts, vip), first);

    let rows = 0;
    const write = async () => {
      const login = { user: "app", password, host: vip, port, connectMs: 10_000 };
      const connection = await waitFor(() => Connection.connect(login).catch(() => null));
      await runStatements(Promise.resolve(connection), `INSERT INTO app.orders VALUES (${++rows})`);
    };
    await write();
    await first.sh(`kill $(cat ${server}/mysql.pid) $(cat agent.pid)`);
    await healthy(others, vip);
    await write();
    const isGone = async () => (await first.system.processes(/xenon\.json/)).length === 0;
    await waitFor(isGone, () => first.log());
    await first.startAgent();
    assert.notEqual(await healthy(hosts, vip), first);

    await first.sh(`rm -rf ${server}/data/*`);
    let isRebuilt = false;
    const rebuild = first.cli("mysql rebuildme").finally(() => isRebuilt = true);
    const writing = (async () => {
      while (!isRebuilt) await write();
    })();
    const [said] = await Promise.all([rebuild, writing]);
    assert.match(said, /completed OK!/);
    await healthy(hosts, vip);
    assert.match(
      await first.cli("mysql status"),
      /"slave_io_running":true,"slave_sql_running":true/,
    );
    await assertSameData(hosts);
    const checksums = await tableChecksums(first);
    assert.match(checksums.get("`app`.`orders`") ?? "", new RegExp(`^${rows} rows`));
  },
);
