/**
 * The setup of radondb/xenon's users: the one file runs as `mysql`, with a xenon.json whose hooks call
 * `sudo ip`. The test adds only the commands that xenon prints.
 */
import assert from "node:assert/strict";
import { must } from "../../lab/hosts/cleanup.ts";
import { hostInterface, HostNetwork } from "../../lab/hosts/network.ts";
import { PackagedHost, whyNoPackagedHosts } from "../../lab/hosts/packaged_host.ts";
import { Ledger } from "../../../sandbox/ledger.ts";
import { FixedLocator } from "../../../sandbox/locator.ts";
import { writtenIntegers } from "../../../sandbox/verdict.ts";
import { Workload, workloadSchema } from "../../../sandbox/workload.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";
import { runStatements } from "../../../sandbox/sandbox.ts";
import { outputOf } from "../../../sandbox/cluster_node.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { type ProcessResult, succeeded } from "../../../lib/process.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { hasRealTool, installStandin, whyNoStandin } from "../../fixtures/xtrabackup/install.ts";
import { whyMissing } from "../../programs.ts";
import { whyNoBreaking, whyNoHosts } from "../support/hosts.ts";
import { whyNoSshd } from "../support/hosts_sshd.ts";
import { testWithSeries } from "../support/series.ts";
import { whyNotNow } from "../support/thorough.ts";
import { readAddressBeside } from "../../lab/read_faults.ts";
import { reaches, serverIdOf } from "../clients/client_steps.ts";

const executable = Deno.env.get("XENON_PROGRAM") ?? "";
const password = "213456";
const account = { user: "app", password };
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
default_authentication_plugin=mysql_native_password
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
  run(script: string): Promise<ProcessResult> {
    const user = ["setpriv", "--reuid=mysql", "--regid=mysql", "--clear-groups", "--reset-env"];
    const command = [...user, "bash", "-ec", `PATH=$PATH:${xenon}/bin; cd ${xenon}; ${script}`];
    return this.system.run(command, { deadlineMs: commandMs });
  }

  async sh(script: string): Promise<string> {
    return outputOf(await this.run(script));
  }

  cli(words: string): Promise<string> {
    return this.sh(`${xenon}/bin/xenoncli ${words}`);
  }

  async startAgent({ directory = xenon, words = "-c", file = "xenon.json" } = {}): Promise<void> {
    const agent = `${xenon}/bin/xenon ${words} ${xenon}/${file}`;
    const background = `>> ${xenon}/xenon.log 2>&1 & echo $! > ${xenon}/agent.pid`;
    await this.sh(`cd ${directory}; nohup ${agent} ${background}`);
    await waitFor(async () => succeeded(await this.run("xenon ping")), () => this.log());
  }

  /** The first start fails, and prints commands for the first host and for each other one. */
  async createSecret(first: GuideHost): Promise<void> {
    const { stderrTail } = await this.run(`xenon -c ${xenon}/xenon.json`);
    const part = stderrTail.split(/(?<=\/dev\/urandom.*)\n/)[this === first ? 0 : 1];
    const commands = part?.match(/(?<=^\$ ).*/gm) ?? assert.fail(stderrTail);
    await this.sh(commands.join("\n").replaceAll(/HOST/g, first.system.host.address));
  }

  sql(...statements: readonly string[]) {
    return runStatements(this.root(), ...statements);
  }

  root(connectMs = commandMs): Promise<Connection> {
    const socketPath = this.system.path(`${server}/mysql.sock`);
    return Connection.connect({ user: "root", password, socketPath, connectMs });
  }

  log(): string {
    return Deno.readTextFileSync(this.system.path(`${xenon}/xenon.log`)).slice(-4_000);
  }
}

/** Installs the programs and accounts, and starts sshd. */
async function install(system: PackagedHost, [path, serverId, vip]: [string, number, string]) {
  const real = await Deno.realPath(path);
  Deno.mkdirSync(system.path("/usr/bin"), { recursive: true });
  if (await hasRealTool(path)) {
    const copy = 'cp "$(command -v xtrabackup)" "$(command -v xbstream)" "$0"';
    await must(["sh", "-c", copy, system.path("/usr/bin")]);
  } else installStandin(system.path("/usr/bin"), path);
  await system.install();
  system.write("/etc/sudoers.d/mysql", "mysql ALL=(ALL) NOPASSWD: /usr/sbin/ip\n", 0o440);
  system.write("/etc/sudoers.d/log", "Defaults logfile=/var/log/sudo.log, loglinelen=0\n", 0o440);
  Deno.removeSync(system.path("/usr/local/bin/xenon"));
  system.write(`${server}/conf/my.cnf`, optionFile(serverId));
  system.write(`${xenon}/xenon.json`, config(system.host.address, vip));
  const script = `
    sed -i '/^mysql:/s|:/nonexistent:.*|:/var/home/mysql:/bin/bash|' /etc/passwd
    grep -q ^mysql: /etc/shadow || echo 'mysql:*:19000::::::' >> /etc/shadow
    mkdir -p /var/home/mysql ${base} ${xenon}/bin ${server}/data /run/sshd
    mount --bind "$0" ${base}
    cp "$1" ${xenon}/bin/xenon; cp "$1" ${xenon}/bin/xenoncli
    chown -R mysql:mysql /var/home/mysql /var/data
    ssh-keygen -A; /usr/sbin/sshd`;
  const words = ["sh", "-ec", script, real.replace(/\/bin\/mysqld$/, ""), executable];
  outputOf(await system.run(words, { deadlineMs: commandMs }));
  const host = new GuideHost(system);
  await host.sh('ssh-keygen -q -t ed25519 -N "" -f ~/.ssh/id_ed25519');
  return host;
}

async function startServer(host: GuideHost): Promise<void> {
  await host.sh(`
    echo "SET sql_log_bin = 0;
      ALTER USER root@localhost IDENTIFIED BY '${password}';" > ${server}/init.sql
    ${mysqld} --initialize-insecure
    # The manual's step for a build of 5.7 that generates no certificate.
    if [ ! -e ${server}/data/ca.pem ]; then
      ${base}/bin/mysql_ssl_rsa_setup --datadir=${server}/data
      openssl rsa -traditional -in ${server}/data/server-key.pem -out ${server}/data/server-key.pem
    fi
    ${mysqld} --init-file=${server}/init.sql --daemonize`);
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
  await primary.sql(
    `CREATE USER rep IDENTIFIED BY '${password}'`,
    "GRANT REPLICATION SLAVE ON *.* TO rep",
    ...workloadSchema(account),
    "CREATE DATABASE app",
    "CREATE DATABASE nothing_inside",
    "CREATE TABLE app.legacy (id INT) ENGINE=MyISAM",
    "INSERT INTO app.legacy VALUES (1), (2)",
  );
  for (const replica of replicas) {
    await replica.sql(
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
  await whyNoStandin() || whyMissing("sudo");

interface Stage {
  readonly hosts: readonly GuideHost[];
  readonly vip: string;
  readonly workload: Workload;
}

async function adopt({ hosts, vip }: Stage): Promise<void> {
  const [first] = hosts as [GuideHost];
  for (const host of hosts) {
    await host.createSecret(first);
    await host.sh(`echo ${xenon}/xenon.json > bin/config.path`);
    await host.startAgent();
    const works = async () => /"mysql_working":true/.test(await host.cli("mysql status"));
    await waitFor(works, () => host.log());
  }
  for (const host of hosts) {
    await host.cli(`cluster add ${hosts.filter((one) => one !== host).map(({ id }) => id)}`);
  }
  assert.equal(await healthy(hosts, vip), first);
}

/** The address must leave the host although nothing runs there, before the successor adds it. */
async function killPrimary({ hosts, vip, workload }: Stage, signal: string): Promise<void> {
  const former = await healthy(hosts, vip);
  await former.sh(`kill ${signal} $(cat ${server}/mysql.pid) $(cat agent.pid)`);
  await healthy(hosts.filter((host) => host !== former), vip);
  assert.ok(!await former.system.host.has(vip));
  await workload.waitForWrites();
  const isGone = async () => (await former.system.processes(/xenon\.json|-batch/)).length === 0;
  await waitFor(isGone, () => former.log());
  await former.startAgent({ directory: "~" });
  // MySQL 5.7 cannot be rewound, so a commit that no replica received needs a rebuild.
  const role = await waitFor(async () => {
    const row = new RegExp(`^\\| ${former.id}.*@(INVALID|FOLLOWER.*\\[true/true])`, "m");
    return row.exec((await former.run("xenoncli cluster status")).stdoutTail)?.[1];
  }, () => former.log());
  if (role === "INVALID") await former.cli("mysql rebuildme");
  assert.notEqual(await healthy(hosts, vip), former);
}

async function rebuildEmptied({ hosts, vip }: Stage): Promise<void> {
  const primary = await healthy(hosts, vip);
  const replica = hosts.find((host) => host !== primary) ?? assert.fail();
  await replica.sh(`rm -rf ${server}/data/*`);
  assert.match(await replica.cli("mysql rebuildme"), /completed OK!/);
  await healthy(hosts, vip);
  assert.match(
    await replica.cli("mysql status"),
    /"slave_io_running":true,"slave_sql_running":true/,
  );
}

/** This host has neither data nor config.path. */
async function addHost({ hosts, vip }: Stage, added: GuideHost): Promise<void> {
  const primary = await healthy(hosts, vip);
  await added.createSecret(primary);
  await added.startAgent({ words: "agent --config" });
  const refusal = await primary.run(`xenoncli cluster add ${added.id}`);
  assert.match(refusal.stderrTail, /xenon mysql rebuildme/);
  await added.sh("xenon mysql rebuildme");
  await primary.cli(`cluster add ${added.id}`);
  await healthy([added, ...hosts], vip);
  await added.sh("xenon raft trytoleader");
  assert.equal(await healthy([added, ...hosts], vip), added);
}

async function addReadAddress(hosts: readonly GuideHost[], vip: string): Promise<void> {
  const address = readAddressBeside(vip);
  const primary = await healthy(hosts, vip);
  const replicas = hosts.filter((host) => host !== primary).slice(0, 2);
  for (const host of replicas) {
    await host.sh(`
      xenon config convert xenon.json --to xenon.toml
      sed -i '/^\\[vip]/a read-address = "${address}"' xenon.toml
      kill $(cat agent.pid); while grep -qs . /proc/$(cat agent.pid)/cmdline; do sleep 0.1; done`);
    await host.startAgent({ file: "xenon.toml" });
    await healthy(hosts, vip);
  }
  const [first, second] = replicas as [GuideHost, GuideHost];
  const target = { ...account, host: address, port };
  await reaches(target, [await serverIdOf(first)]);
  await first.sh("xenon raft disable");
  await reaches(target, [await serverIdOf(second)]);
  await first.sh("xenon raft enable");
}

async function assertNothingLost(hosts: readonly GuideHost[], ledger: Ledger): Promise<void> {
  await assertSameData(hosts);
  const present = await writtenIntegers(hosts[0] ?? assert.fail());
  const lost = ledger.acknowledged.filter(({ integer }) => !present.has(integer));
  assertSafe(lost.length === 0, `${lost.length} acknowledged writes are lost`);
  assertSafe(!ledger.failed.some((integer) => present.has(integer)), "a refused write is present");
  for (const { system } of hosts) {
    const calls = Deno.readTextFileSync(system.path("/var/log/sudo.log")).trim().split("\n");
    assert.ok(calls.length < 20, `sudo has logged ${calls.length} calls`);
  }
}

for (const series of ["5.7", "8.0"] as const) {
  await testWithSeries(
    `the guide of radondb/xenon works from first to last line on MySQL ${series}`,
    { series: [series], later: blocker },
    async (test, [path = ""]) => {
      await using network = await HostNetwork.open(4);
      await network.join();
      const vip = network.virtual.four;
      const all: GuideHost[] = [];
      for (const host of network.hosts) {
        const place = { host, disk: await network.disk(host), name: host.name };
        const system = new PackagedHost({ ...place, unpacked: null, others: [] });
        all.push(await install(system, [path, all.length + 1, vip]));
      }
      await exchangeKeys(all);
      const [first, second, third, fourth] = all as [GuideHost, GuideHost, GuideHost, GuideHost];
      const hosts = [first, second, third];
      await Promise.all(hosts.map(startServer));
      await replicate(first, [second, third]);
      const ledger = new Ledger();
      const locator = new FixedLocator(`${vip}:${port}`);
      await using workload = new Workload({ locator, ledger, account, writers: 2, everyMs: 50 });
      workload.start();
      const stage = { hosts, vip, workload };
      const steps = {
        "the agents adopt the replication": () => adopt(stage),
        "kill -9 of the primary's mysqld and agent": () => killPrimary(stage, "-9"),
        "kill of both": () => killPrimary(stage, ""),
        "rebuildme replaces an emptied data directory": () => rebuildEmptied(stage),
        "a fourth host is rebuilt, added and promoted": () => addHost(stage, fourth),
        "a read address works with the same sudoers line": () => addReadAddress(all, vip),
      };
      for (const [name, step] of Object.entries(steps)) {
        if (!await test.step(name, () => step().then(() => workload.waitForWrites(10)))) return;
      }
      await workload.stop();
      await assertNothingLost(all, ledger);
    },
  );
}
