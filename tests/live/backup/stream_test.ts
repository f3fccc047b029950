/**
 * Streams a running server over a real sshd to another host, with each possible fault. xtrabackup
 * is the stand-in of tests/fixtures/xtrabackup.
 */
import assert from "node:assert/strict";
import { cacheDirectory, findMysqld } from "../../lab/checkout.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { testWithHosts } from "../support/hosts.ts";
import { removeSoon } from "../../../backup/files/trees.ts";
import { Sending } from "../../../backup/physical/xtrabackup/sending.ts";
import { sshCommand, type SshIdentity } from "../../../backup/physical/xtrabackup/ssh.ts";
import {
  sendCopy,
  type SendLimits,
  type SendResult,
} from "../../../backup/physical/xtrabackup/stream.ts";
import {
  backupCommand,
  optionFile,
  prepareCommand,
  readInfo,
  readPosition,
  receiveCommand,
  whyUnfinished,
} from "../../../backup/physical/xtrabackup/commands.ts";
import { count, parse } from "../../../mysql/gtid.ts";
import { run } from "../../../lib/process.ts";
import {
  connectAsRoot,
  createSandbox,
  openForWrites,
  type Sandbox,
  startSandbox,
} from "../../../sandbox/sandbox.ts";
import { installStandin, whyNoStandin } from "../../fixtures/xtrabackup/install.ts";
import { commandLineOf, sampleCommandLines } from "../support/command_lines.ts";
import { type Host, HostNetwork } from "../../lab/hosts/network.ts";
import { isolated } from "../../lab/hosts/network_faults.ts";
import { Sshd, SshKeys, whyNoSshd } from "../support/hosts_sshd.ts";
import { signalOne } from "../../lab/hosts/cleanup.ts";
import { TemporaryDirectory } from "../support/lab.ts";

const startMs = 60_000;
const statementMs = 10_000;
const patienceMs = 60_000;
const secretPart = crypto.getRandomValues(new Uint8Array(8)).toHex();
/** Contains every character that needs quoting. */
const password = `pa#ss"wo rd\\'${secretPart}`;
const partBytes = 20_000_000;
/** 10 MB a second, so that there is time for a fault. */
const slow = 1;
const fast = 100_000;

const escapedPassword = password.replaceAll("\\", "\\\\").replaceAll("'", "''");

/** One transaction each, on the donor. */
const preparations = [
  "CREATE DATABASE d",
  "CREATE DATABASE nothing_inside",
  "CREATE TABLE d.t (n BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY, x INT)",
  `ALTER USER root@localhost IDENTIFIED BY '${escapedPassword}'`,
];

/** Two hosts, a server on the first one, and an sshd on the second. */
class Fixture implements AsyncDisposable {
  readonly network: HostNetwork;
  readonly directory = new TemporaryDirectory();
  readonly donor: Host;
  readonly joiner: Host;
  readonly sshd: Sshd;
  keys!: SshKeys;
  server!: Sandbox;
  /** The size of a complete copy. */
  copyBytes = 0;
  #sends = 0;

  constructor(network: HostNetwork) {
    this.network = network;
    this.donor = network.host(1);
    this.joiner = network.host(2);
    this.sshd = new Sshd(this.joiner, `${this.directory.path}/sshd`);
  }

  static async open(): Promise<Fixture> {
    const fixture = new Fixture(await HostNetwork.open(2));
    try {
      await fixture.#start();
      return fixture;
    } catch (error) {
      await fixture[Symbol.asyncDispose]();
      throw error;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.sshd.stop();
    await this.network[Symbol.asyncDispose]();
    this.directory[Symbol.dispose]();
  }

  get toolDirectory(): string {
    return `${this.directory.path}/bin`;
  }

  /** An empty directory on the recipient. */
  target(name: string): string {
    const path = `${this.directory.path}/${name}`;
    Deno.mkdirSync(path);
    return path;
  }

  /** Sends a copy from the donor to a directory on the recipient. */
  async send(target: string, request: {
    readonly throttle?: number;
    readonly identity?: SshIdentity;
    readonly limits?: Partial<SendLimits>;
  } = {}): Promise<SendResult> {
    const workDirectory = `${this.directory.path}/send${++this.#sends}`;
    Deno.mkdirSync(workDirectory, { mode: 0o700 });
    const options = `${workDirectory}/options.cnf`;
    const text = optionFile(new Map(), password);
    Deno.writeTextFileSync(options, text, { mode: 0o600 });
    const { toolDirectory } = this;
    const server = { user: "root", host: "", port: 0, socket: this.server.socket };
    const throttle = request.throttle ?? fast;
    const copying = {
      toolDirectory,
      optionFile: options,
      server,
      workDirectory,
      parallel: 2,
      throttle,
    };
    const identity = request.identity ?? this.keys.identity;
    const { place } = this.sshd;
    const receiving = receiveCommand({ toolDirectory, directory: target, parallel: 2 });
    const limits: SendLimits = {
      deadlineMs: 300_000,
      silenceMs: 60_000,
      signal: new AbortController().signal,
      onBytes: () => {},
      ...request.limits,
    };
    try {
      return await sendCopy({
        source: this.donor.command(backupCommand(copying)),
        sink: this.donor.command(sshCommand(place, identity, receiving)),
        destination: place,
        identity,
        workDirectory,
      }, limits);
    } finally {
      assert.ok(await removeSoon(workDirectory), "nothing writes there any more");
    }
  }

  /** The files of an empty server. */
  async empty(directory: string): Promise<Sandbox> {
    const mysqld = await findMysqld();
    // The stand-in for xtrabackup copies with that plugin.
    const extraLines = ["plugin_load_add=mysql_clone.so"];
    return await createSandbox({
      mysqld,
      directory,
      cacheDirectory,
      serverId: 1,
      port: 3306,
      extraLines,
    });
  }

  async #start(): Promise<void> {
    const mysqld = await findMysqld();
    installStandin(this.toolDirectory, mysqld);
    this.keys = await SshKeys.make(`${this.directory.path}/keys`);
    await this.sshd.start(this.keys);
    this.keys.know(this.sshd);
    const made = await this.empty(`${this.directory.path}/server`);
    this.server = this.donor.server(made, `${this.directory.path}/server-bin`);
    await startSandbox(this.server, { deadlineMs: startMs });
    await openForWrites(this.server);
    await using root = await connectAsRoot(this.server, statementMs);
    for (const sql of preparations) await root.query(sql, { deadlineMs: statementMs });
    this.server = { ...this.server, rootPassword: password };
  }
}

const blocker = whyNoSshd() ?? await whyNoStandin();

await testWithHosts("a copy over ssh succeeds or reports why not", async (test) => {
  await using fixture = await Fixture.open();
  await test.step("a copy under load matches its recorded GTID set", () => good(fixture));
  await test.step("a missing tool, missing grants and a missing sshd are reported together", () =>
    checkedTogether(fixture));
  for (const [name, step] of Object.entries({ ...refusals, ...faults })) {
    await test.step(name, () => step(fixture));
    await nothingLeft(fixture);
  }
}, blocker);

/** Faults before the first byte. Each message includes the remedy. */
const refusals: Readonly<Record<string, (fixture: Fixture) => Promise<void>>> = {
  "an unknown host key is refused": async (fixture) => {
    fixture.keys.forget();
    const { reason } = await fixture.send(fixture.target("unknown-key"));
    assert.match(reason ?? "", /: run "ssh-keyscan /);
  },
  "a changed host key is refused as such": async (fixture) => {
    const other = new Sshd(fixture.joiner, `${fixture.directory.path}/other`);
    await other.makeHostKey();
    fixture.keys.know(other);
    const { reason } = await fixture.send(fixture.target("changed-key"));
    assert.match(reason ?? "", /has changed, .* "ssh-keygen -f .* -R /);
    fixture.keys.forget();
    fixture.keys.know(fixture.sshd);
  },
  "a login with a wrong key is refused": async (fixture) => {
    const keys = await SshKeys.make(`${fixture.directory.path}/stranger`);
    keys.know(fixture.sshd);
    const { reason } = await fixture.send(fixture.target("wrong-login"), {
      identity: keys.identity,
    });
    assert.match(reason ?? "", /"ssh-copy-id -i /);
  },
  "a missing sshd is reported": async (fixture) => {
    await fixture.sshd.stop();
    const { reason } = await fixture.send(fixture.target("no-sshd"));
    await fixture.sshd.start(fixture.keys);
    assert.match(reason ?? "", /sshd.*\[backup\] ssh-port/);
  },
};

function sendingAs(fixture: Fixture, user: string): Sending {
  return new Sending({
    toolDirectory: `${fixture.directory.path}/nothing`,
    identity: fixture.keys.identity,
    server: { user, host: "", port: 0, socket: fixture.server.socket },
    password: () => user === "root" ? password : secretPart,
    pauseApplier: () => Promise.resolve(new AsyncDisposableStack()),
    parentDirectory: fixture.directory.path,
  });
}

/** The tool of a killed agent has asked for the lock, which waits for a long query. */
async function leftoverRequest(fixture: Fixture): Promise<void> {
  const limit = { deadlineMs: statementMs };
  await using report = await connectAsRoot(fixture.server, statementMs);
  await using watcher = await connectAsRoot(fixture.server, statementMs);
  await using tool = await connectAsRoot(fixture.server, statementMs);
  const inState = (state: string) =>
    waitFor(async () => {
      const sql = "SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE = ?";
      return (await watcher.query(sql, { ...limit, values: [state] })).length > 0;
    });
  const reporting = report.query("SELECT SLEEP(600) FROM mysql.user LIMIT 1", limit);
  await inState("User sleep");
  const canceled = assert.rejects(tool.query("FLUSH TABLES WITH READ LOCK", limit), {
    kind: "lost",
  });
  await inState("Waiting for table flush");
  Deno.mkdirSync(`${fixture.directory.path}/send-old`);
  Deno.writeTextFileSync(`${fixture.directory.path}/send-old/gate`, String(watcher.id));
  await sendingAs(fixture, "root").removeOldSends(assert.fail);
  await canceled;
  await watcher.query(`KILL QUERY ${report.id}`, limit);
  await Promise.allSettled([reporting]);
}

/** The donor's preflight checks. */
async function checkedTogether(fixture: Fixture): Promise<void> {
  await using root = await connectAsRoot(fixture.server, statementMs);
  const poor = [
    "SET sql_log_bin = 0",
    `CREATE USER poor@localhost IDENTIFIED BY '${secretPart}'`,
    "GRANT PROCESS ON *.* TO poor@localhost",
  ];
  for (const sql of poor) await root.query(sql, { deadlineMs: statementMs });
  const sending = sendingAs(fixture, "poor");
  // Nothing listens on this port.
  const destination = {
    user: "root",
    host: "127.0.0.1",
    port: 1,
    toolFolder: fixture.toolDirectory,
  };
  const { problems } = await sending.check(destination);
  await root.query("DROP USER poor@localhost", { deadlineMs: statementMs });
  const [tool = "", privileges = "", table = "", component = "", members = "", login = ""] =
    problems;
  assert.match(tool, /install Percona XtraBackup/);
  assert.match(privileges, /lacks BACKUP_ADMIN, RELOAD, LOCK TABLES, REPLICATION CLIENT on \*/);
  assert.match(table, /GRANT SELECT ON performance_schema\.log_status TO 'poor'@'localhost'/);
  assert.match(component, /GRANT SELECT ON performance_schema\.keyring_component_status TO/);
  assert.match(members, /GRANT SELECT ON performance_schema\.replication_group_members TO/);
  assert.match(login, /no sshd listens/);
}

/** Faults during the transfer. */
const faults: Readonly<Record<string, (fixture: Fixture) => Promise<void>>> = {
  "a restarted agent cancels the lock that its tool had requested": leftoverRequest,
  "a full disk on the recipient fails it": async (fixture) => {
    const disk = await fixture.network.smallDisk("joiner", 20);
    const { reason } = await fixture.send(disk);
    assert.match(reason ?? "", /the disk of .* is full/);
  },
  "a network failure fails it": async (fixture) => {
    const { reason } = await fixture.send(fixture.target("cut"), {
      throttle: slow,
      limits: { onBytes: once(() => fixture.network.fault(isolated(fixture.joiner.name))) },
    });
    await fixture.network.heal();
    assert.match(reason ?? "", /the connection to .* broke/);
  },
  "a cancel ends both sides at once": async (fixture) => {
    const cancel = new AbortController();
    const result = await fixture.send(fixture.target("cancel"), {
      throttle: slow,
      limits: { signal: cancel.signal, onBytes: once(() => cancel.abort()) },
    });
    assert.equal(result.reason, "it was canceled");
    assert.ok(
      result.bytes < fixture.copyBytes,
      `${result.bytes} of ${fixture.copyBytes} bytes were sent`,
    );
  },
  "a killed xtrabackup is reported as the cause": async (fixture) => {
    const { reason } = await fixture.send(fixture.target("killed"), {
      throttle: slow,
      limits: { onBytes: once(() => killTool(fixture)) },
    });
    assert.match(reason ?? "", /xtrabackup [^:]*SIGKILL/);
  },
  "output without the final line is a failure, regardless of the exit code": async (fixture) => {
    const tool = `${fixture.toolDirectory}/xtrabackup`;
    Deno.renameSync(tool, `${tool}.real`);
    const filter = `"$0.real" "$@" 2>"$0.log"; code=$?; grep -v 'completed OK' "$0.log" >&2`;
    Deno.writeTextFileSync(tool, `#!/bin/sh\n${filter}; exit $code\n`, { mode: 0o755 });
    const { reason } = await fixture.send(fixture.target("no-marker"));
    Deno.renameSync(`${tool}.real`, tool);
    assert.match(reason ?? "", /xtrabackup .*"completed OK!"/);
  },
};

async function good(fixture: Fixture): Promise<void> {
  const stop = new AbortController();
  const writing = write(fixture.server, stop.signal);
  const sampled = sampleCommandLines(stop.signal);
  const target = fixture.target("good");
  let told = 0;
  const result = await fixture.send(target, { limits: { onBytes: () => told++ } });
  stop.abort();
  await writing;
  assert.equal(result.reason, null);
  assert.ok(result.bytes > 10_000_000 && told > 0, `${result.bytes} bytes, told ${told} times`);
  fixture.copyBytes = result.bytes;
  const read = (name: string) => Deno.readTextFileSync(`${target}/${name}`);
  const position = readPosition(read("xtrabackup_binlog_info"));
  assert.equal(readInfo(read("xtrabackup_info")).gtidSet, position);
  const request = { toolDirectory: fixture.toolDirectory, directory: target, useMemory: "64MB" };
  const prepared = await run(prepareCommand(request), { deadlineMs: patienceMs });
  assert.equal(whyUnfinished(prepared.stderrTail), null);
  await holds(fixture, target, position);
  for (const line of await sampled) assert.ok(!line.includes(secretPart), line);
  await nothingLeft(fixture);
}

/** Asserts that the copy starts and has exactly the rows of its GTID set. */
async function holds(fixture: Fixture, copy: string, position: string): Promise<void> {
  const directory = `${fixture.directory.path}/copy`;
  const bin = `${fixture.directory.path}/copy-bin`;
  const made = await fixture.empty(directory);
  Deno.removeSync(made.dataDirectory, { recursive: true });
  Deno.renameSync(copy, made.dataDirectory);
  const server = { ...fixture.joiner.server(made, bin), rootPassword: password };
  await startSandbox(server, { deadlineMs: startMs });
  await using root = await connectAsRoot(server, statementMs);
  const sql =
    "SELECT COUNT(*) AS rows_, MAX(n) AS last, @@GLOBAL.gtid_executed AS executed FROM d.t";
  const [row] = await root.query(sql, { deadlineMs: statementMs });
  const rows = Number(row?.["rows_"]);
  assert.equal(String(row?.["executed"]), position);
  assert.equal(Number(row?.["last"]), rows);
  assert.equal(count(parse(position)), BigInt(rows + preparations.length));
}

/** Asserts that only mysqld and sshd are left running. */
async function nothingLeft(fixture: Fixture): Promise<void> {
  let left: readonly string[] = [];
  await waitFor(async () => {
    const pids = [...await fixture.donor.pids(), ...await fixture.joiner.pids()];
    left = pids.map(commandLineOf).filter((line) => /xtrabackup|xbstream|mbstream|ssh /.test(line));
    return left.length === 0;
  }, () => left.join("\n"));
}

async function killTool(fixture: Fixture): Promise<void> {
  for (const pid of await fixture.donor.pids()) {
    if (/xtrabackup\/main\.ts/.test(commandLineOf(pid))) signalOne(pid, "SIGKILL");
  }
}

/** Calls back once, when a good part has been sent. */
function once(act: () => unknown): (bytes: number) => void {
  let done = false;
  return (bytes) => {
    if (done || bytes < partBytes) return;
    done = true;
    act();
  };
}

/** Inserts one row per transaction until stopped. */
async function write(server: Sandbox, signal: AbortSignal): Promise<void> {
  await using root = await connectAsRoot(server, statementMs);
  while (!signal.aborted) {
    await root.query("INSERT INTO d.t (x) VALUES (1)", { deadlineMs: statementMs });
  }
}
