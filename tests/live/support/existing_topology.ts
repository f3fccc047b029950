/**
 * Replication as an operator set it up before xenon, on loopback: db2 is the primary, the others are
 * asynchronous replicas with read_only only. The option files have none of xenon's settings, and the
 * replication account is `repl`, with another password than the one in the agents' configuration.
 */
import assert from "node:assert/strict";
import { Lab, poll } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { Connection, type Row } from "../../../mysql/client/client.ts";
import { changeSource, dialectOf } from "../../../mysql/sql/dialect.ts";
import { messageOf } from "../../../lib/message_of.ts";
import { type ProcessResult, startDetached } from "../../../lib/process.ts";
import { readReplicationState, type ReplicationState } from "../../../mysql/replication/state.ts";
import { startSandbox } from "../../../lab/sandbox.ts";
import { has } from "../../../mysql/capabilities.ts";
import { pause } from "../../../lib/real_clock.ts";
import { cacheDirectory, findMysqld, program } from "./lab.ts";

export interface TopologyOptions {
  /** The server of `findMysqld` unless given. */
  readonly mysqld?: string;
  /** 3 unless given. */
  readonly servers?: number;
  /** False: gtid_mode=OFF and file positions. */
  readonly gtid?: boolean;
  /** Semi-sync set up by hand. `oldPlugins` loads semisync_master and semisync_slave on 8.0 and 8.4. */
  readonly semiSync?: {
    readonly waitPoint?: "AFTER_SYNC" | "AFTER_COMMIT";
    readonly timeoutMs?: number;
    readonly oldPlugins?: boolean;
  };
  /** More lines for the group [mysqld] of server N. */
  readonly lines?: (number: number) => readonly string[];
  /** The numbers of servers that stay empty, writable and without a source. */
  readonly empty?: readonly number[];
  /** Changes the text of every agent's configuration. */
  readonly edit?: (config: string) => string;
}

export const replicationAccount = { user: "repl", password: "set-by-hand" } as const;
const application = { user: "app", password: "app-secret" } as const;
const statementMs = 30_000;
const waitMs = 90_000;

/** The lines of a sandbox's option file that only say where the server is, and keep it small. */
const keptLines =
  /^(\[|user|server_id|port|bind_address|socket|datadir|pid_file|log_error|secure_file_priv|loose_mysqlx|innodb_buffer_pool_size|innodb_redo_log_capacity|innodb_log_file_size)/;

/** Runs statements as root on one connection, and returns the rows of the last one. */
export async function sql(
  node: Pick<LabNode, "root">,
  ...statements: readonly string[]
): Promise<readonly Row[]> {
  await using connection = await node.root(statementMs);
  let rows: readonly Row[] = [];
  for (const one of statements) rows = await connection.query(one, { deadlineMs: statementMs });
  return rows;
}

export async function replicationOf(node: LabNode): Promise<ReplicationState> {
  await using connection = await node.root(statementMs);
  return await readReplicationState((one) => connection.query(one, { deadlineMs: statementMs }));
}

/** The tables and the account of `Writer`. */
export async function createShop(primary: Pick<LabNode, "root">): Promise<void> {
  const rows = Array.from({ length: 1_000 }, (_, index) => `(${index + 1}, 'item')`);
  await sql(
    primary,
    "CREATE DATABASE shop",
    "CREATE TABLE shop.items (id INT PRIMARY KEY, name VARCHAR(40) NOT NULL)",
    "CREATE TABLE shop.writes (id BIGINT AUTO_INCREMENT PRIMARY KEY)",
    `CREATE USER ${application.user} IDENTIFIED BY '${application.password}'`,
    `GRANT SELECT, INSERT, UPDATE, DELETE ON shop.* TO ${application.user}`,
    `INSERT INTO shop.items VALUES ${rows.join(", ")}`,
  );
}

/** Starts mysqld without the agent's options, which the sandbox would add. Returns its pid. */
async function launch({ sandbox }: LabNode): Promise<number> {
  const { mysqld, myCnfPath, errorLog, server } = sandbox;
  const pid = await startDetached([mysqld, `--defaults-file=${myCnfPath}`], {
    outputFile: errorLog,
  });
  assert.ok(await poll(waitMs, () => server.identify()), server.whyItDied());
  return pid;
}

/** The servers run and replicate when `open` returns; no agent does. `shop.items` has 1,000 rows. */
export class ExistingTopology implements AsyncDisposable {
  readonly lab: Lab;
  readonly #options: TopologyOptions;

  private constructor(lab: Lab, options: TopologyOptions) {
    this.lab = lab;
    this.#options = options;
  }

  static async open(options: TopologyOptions = {}): Promise<ExistingTopology> {
    const lab = new Lab({
      mysqld: options.mysqld ?? await findMysqld(),
      cacheDirectory,
      program,
      timing: "patient",
      voters: options.servers ?? 3,
      ...options.edit === undefined ? {} : { edit: options.edit },
      report: () => {},
    });
    const topology = new ExistingTopology(lab, options);
    try {
      await topology.#build();
      return topology;
    } catch (error) {
      await lab.close();
      throw error;
    }
  }

  get nodes(): readonly LabNode[] {
    return this.lab.nodes;
  }

  /** The server that was set up as the primary. */
  get primary(): LabNode {
    return this.db(2);
  }

  get replicas(): readonly LabNode[] {
    const { empty = [] } = this.#options;
    return this.nodes.filter((node, index) => node !== this.primary && !empty.includes(index + 1));
  }

  /** Counted from 1. */
  db(number: number): LabNode {
    return this.nodes[number - 1] ?? assert.fail(`There is no db${number}`);
  }

  /** Returns when each agent answers and has read its server. */
  async startAgents(nodes = this.nodes): Promise<void> {
    await Promise.all(nodes.map(async (node) => {
      await node.startAgent();
      const seen = async () => ((await node.status())?.mysql.option ?? "") !== "";
      assert.ok(await poll(waitMs, async () => await seen() || null), `${node.id} did not start`);
    }));
  }

  async stopAgents(nodes = this.nodes, signal: Deno.Signal = "SIGTERM"): Promise<void> {
    for (const node of nodes) node.signalAgent(signal);
    await Promise.all(nodes.map((node) => node.agentGone()));
  }

  /** A clean shutdown and a start, as a service manager does them. */
  async restartServer(node: LabNode): Promise<void> {
    await node.sandbox.server.shutdown({ termMs: waitMs });
    const launched = await launch(node);
    const { pid } = await startSandbox(node.sandbox, { deadlineMs: waitMs });
    assert.equal(pid, launched, `Another mysqld uses the data directory of ${node.name}`);
  }

  /** Runs a command of xenon on a node. */
  xenon(node: LabNode, ...words: readonly string[]): Promise<ProcessResult> {
    return this.lab.xenon(node, words, { deadlineMs: 2 * waitMs });
  }

  /** Points a replica at a source with the account `repl`. Without GTIDs it starts at the source's end. */
  async replicate(replica: LabNode, source: LabNode): Promise<void> {
    const dialect = dialectOf(replica.sandbox.version);
    const { gtidMode, binlogEnd } = await replicationOf(source);
    const autoPosition = gtidMode === "ON";
    const to = {
      host: "127.0.0.1",
      port: source.sandbox.port,
      ...replicationAccount,
      autoPosition,
    };
    const word = has(dialect.version, "CHANGE REPLICATION SOURCE TO") ? "SOURCE" : "MASTER";
    const position = autoPosition
      ? ""
      : `, ${word}_LOG_FILE = '${binlogEnd?.file}', ${word}_LOG_POS = ${binlogEnd?.position}`;
    const change = changeSource(dialect, to).replace(" FOR CHANNEL", `${position}$&`);
    await sql(
      replica,
      dialect.stopReplica.replace(/ FOR CHANNEL.*/, ""),
      change,
      dialect.startReplica,
    );
  }

  /** A session of the application's account. */
  connect(node: LabNode): Promise<Connection> {
    const address = { host: "127.0.0.1", port: node.sandbox.port };
    return Connection.connect({ ...address, ...application, connectMs: statementMs });
  }

  /** Starts a client that inserts into `shop.writes` on the server's own address. */
  startWriter(node = this.primary): Promise<Writer> {
    return Writer.start({ host: "127.0.0.1", port: node.sandbox.port });
  }

  /** Waits until the tables of `shop` have the primary's checksums on all these servers. Stop writers first. */
  async assertSameData(nodes = this.nodes): Promise<void> {
    const checksums = (node: LabNode) => sql(node, "CHECKSUM TABLE shop.items, shop.writes");
    const expected = await checksums(this.primary);
    for (const node of nodes) {
      const same = async () => JSON.stringify(await checksums(node)) === JSON.stringify(expected);
      await poll(waitMs, async () => await same() || null);
      assert.deepEqual(await checksums(node), expected, `The data of ${node.name} differs`);
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.lab.close();
  }

  async #build(): Promise<void> {
    for (const [index, node] of this.nodes.entries()) {
      await node.createServer();
      const { myCnfPath } = node.sandbox;
      const kept = Deno.readTextFileSync(myCnfPath).split("\n").filter((one) =>
        keptLines.test(one)
      );
      Deno.writeTextFileSync(myCnfPath, [...kept, ...this.#lines(node, index + 1), ""].join("\n"));
    }
    const started = await Promise.allSettled(this.nodes.map((node) => this.#start(node)));
    for (const one of started) if (one.status === "rejected") throw one.reason;
    await Promise.all(this.replicas.map((node) => this.replicate(node, this.primary)));
    await createShop(this.primary);
    await this.assertSameData(this.replicas);
  }

  async #start(node: LabNode): Promise<void> {
    await launch(node);
    await node.startServer();
    const isReplica = this.replicas.includes(node);
    const { user, password } = replicationAccount;
    const account = isReplica || node === this.primary
      ? [
        `CREATE USER ${user} IDENTIFIED BY '${password}'`,
        `GRANT REPLICATION SLAVE ON *.* TO ${user}`,
      ]
      : [];
    await sql(
      node,
      "SET GLOBAL super_read_only = OFF",
      `SET GLOBAL read_only = ${isReplica ? "ON" : "OFF"}`,
      "SET sql_log_bin = 0",
      ...account,
    );
  }

  #lines(node: LabNode, number: number): readonly string[] {
    const { gtid = true, semiSync, lines } = this.#options;
    const { version } = node.sandbox;
    const { semiSyncSource: source, semiSyncReplica: replica, variables } = dialectOf(
      version,
      semiSync?.oldPlugins ? "master" : undefined,
    );
    return [
      "log_bin=binlog",
      `${variables.logReplicaUpdates}=ON`,
      ...gtid
        ? ["gtid_mode=ON", "enforce_gtid_consistency=ON"]
        : ["gtid_mode=OFF", "enforce_gtid_consistency=OFF"],
      ...this.replicas.includes(node) ? ["read_only=ON"] : [],
      ...semiSync === undefined ? [] : [
        `plugin_load_add=${source.library}`,
        `plugin_load_add=${replica.library}`,
        `${node === this.primary ? source.enabled : replica.enabled}=ON`,
        `${source.waitPoint}=${semiSync.waitPoint ?? "AFTER_SYNC"}`,
        `${source.timeout}=${semiSync.timeoutMs ?? 1_000}`,
      ],
      ...lines?.(number) ?? [],
    ];
  }
}

export interface WriterReport {
  readonly commits: number;
  /** The message of every failed statement or login. */
  readonly errors: readonly string[];
  /** The longest time that one commit took. */
  readonly longestStallMs: number;
}

/** An application with an ordinary account and one session, which it opens again after an error. */
export class Writer implements AsyncDisposable {
  readonly #address: { readonly host: string; readonly port: number };
  readonly #report = { commits: 0, errors: [] as string[], longestStallMs: 0 };
  #connection: Connection | null = null;
  #running: Promise<void> = Promise.resolve();
  #stopped = false;

  private constructor(address: { readonly host: string; readonly port: number }) {
    this.#address = address;
  }

  /** Returns after the first attempt to commit. */
  static async start(address: { readonly host: string; readonly port: number }): Promise<Writer> {
    const writer = new Writer(address);
    await writer.#write();
    writer.#running = writer.#run();
    return writer;
  }

  get report(): WriterReport {
    return { ...this.#report, errors: [...this.#report.errors] };
  }

  async stop(): Promise<WriterReport> {
    this.#stopped = true;
    await this.#running;
    await this.#connection?.close();
    return this.report;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  async #run(): Promise<void> {
    const pauseMs = 20;
    while (!this.#stopped) {
      await pause(pauseMs);
      await this.#write();
    }
  }

  async #write(): Promise<void> {
    const report = this.#report;
    try {
      if (!this.#connection?.usable) {
        const login = { ...this.#address, ...application, connectMs: statementMs };
        this.#connection = await Connection.connect(login);
      }
      const begunAt = performance.now();
      await this.#connection.query("INSERT INTO shop.writes VALUES ()", {
        deadlineMs: statementMs,
      });
      report.longestStallMs = Math.max(report.longestStallMs, performance.now() - begunAt);
      report.commits++;
    } catch (error) {
      report.errors.push(messageOf(error));
    }
  }
}
