/**
 * Replication as an operator set it up before xenon, on loopback: db2 is the primary, the others are
 * asynchronous replicas with read_only only. The option files have none of xenon's settings, and the
 * replication account is `repl`, with another password than the one in the agents' configuration.
 */
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { assertSameData, tableChecksums } from "../../../sandbox/safety.ts";
import { type Workload, workloadSchema } from "../../../sandbox/workload.ts";
import { cacheDirectory, findMysqld, program } from "../../lab/checkout.ts";
import { type Cluster, loopbackCluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { nullOnTimeout, waitFor } from "../../../sandbox/wait.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { changeSource, dialectOf } from "../../../mysql/sql/dialect.ts";
import { startDetached } from "../../../lib/process.ts";
import { readReplicationState, type ReplicationState } from "../../../mysql/replication/state.ts";
import { startSandbox } from "../../../sandbox/sandbox.ts";
import { has } from "../../../mysql/capabilities.ts";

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
  /^(\[|user|server_id|port|bind_address|socket|datadir|pid_file|log_error|secure_file_priv|loose_|innodb_buffer_pool_size|innodb_redo_log_capacity|innodb_log_file_size)/;

export async function replicationOf(node: ClusterNode): Promise<ReplicationState> {
  await using connection = await node.root();
  return await readReplicationState((one) => connection.query(one, { deadlineMs: statementMs }));
}

/** One client with one session and a long timeout. Returns after its first commit. */
export async function startApplication(cluster: Cluster, endpoint: string): Promise<Workload> {
  const workload = cluster.startWorkload({
    endpoint,
    writers: 1,
    everyMs: 20,
    timeoutMs: statementMs,
  });
  await workload.waitForWrites();
  return workload;
}

async function createShop(primary: ClusterNode): Promise<void> {
  const rows = Array.from({ length: 1_000 }, (_, index) => `(${index + 1}, 'item')`);
  await primary.sql(
    "CREATE DATABASE shop",
    "CREATE TABLE shop.items (id INT PRIMARY KEY, name VARCHAR(40) NOT NULL)",
    `CREATE USER ${application.user} IDENTIFIED BY '${application.password}'`,
    `GRANT SELECT, INSERT, UPDATE, DELETE ON shop.* TO ${application.user}`,
    `INSERT INTO shop.items VALUES ${rows.join(", ")}`,
  );
}

/** Starts mysqld without the agent's options, which the sandbox would add. Returns its pid. */
async function launch({ sandbox }: ClusterNode): Promise<number> {
  const { mysqld, myCnfPath, errorLog, server } = sandbox;
  const pid = await startDetached([mysqld, `--defaults-file=${myCnfPath}`], {
    outputFile: errorLog,
  });
  await waitFor(() => server.identify(), () => server.whyItDied());
  return pid;
}

/** The servers run and replicate when `open` returns; no agent does. `shop.items` has 1,000 rows. */
export class ExistingTopology implements AsyncDisposable {
  readonly cluster: Cluster;
  readonly #options: TopologyOptions;

  private constructor(cluster: Cluster, options: TopologyOptions) {
    this.cluster = cluster;
    this.#options = options;
  }

  static async open(options: TopologyOptions = {}): Promise<ExistingTopology> {
    const cluster = loopbackCluster({
      mysqld: options.mysqld ?? await findMysqld(),
      cacheDirectory,
      program,
      size: options.servers ?? 3,
      ...options.edit === undefined ? {} : { edit: options.edit },
    });
    const topology = new ExistingTopology(cluster, options);
    try {
      await topology.#build();
      return topology;
    } catch (error) {
      await cluster.close();
      throw error;
    }
  }

  get nodes(): readonly ClusterNode[] {
    return this.cluster.nodes;
  }

  /** The server that was set up as the primary. */
  get primary(): ClusterNode {
    return this.db(2);
  }

  get replicas(): readonly ClusterNode[] {
    const { empty = [] } = this.#options;
    return this.nodes.filter((node, index) => node !== this.primary && !empty.includes(index + 1));
  }

  /** Counted from 1. */
  db(number: number): ClusterNode {
    return this.nodes[number - 1] ?? assert.fail(`There is no db${number}`);
  }

  startAgents(nodes = this.nodes): Promise<void> {
    return this.cluster.startAgents(nodes);
  }

  async stopAgents(nodes = this.nodes, signal: Deno.Signal = "SIGTERM"): Promise<void> {
    for (const node of nodes) node.signalAgent(signal);
    await Promise.all(nodes.map((node) => node.agentGone()));
  }

  /** A clean shutdown and a start, as a service manager does them. */
  async restartServer(node: ClusterNode): Promise<void> {
    await node.sandbox.server.shutdown({ termMs: waitMs });
    const launched = await launch(node);
    const { pid } = await startSandbox(node.sandbox, { deadlineMs: waitMs });
    assert.equal(pid, launched, `Another mysqld uses the data directory of ${node.name}`);
  }

  /** Points a replica at a source with the account `repl`. Without GTIDs it starts at the source's end. */
  async replicate(replica: ClusterNode, source: ClusterNode): Promise<void> {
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
    await replica.sql(
      dialect.stopReplica.replace(/ FOR CHANNEL.*/, ""),
      change,
      dialect.startReplica,
    );
  }

  /** A session of the application's account. */
  connect(node: ClusterNode): Promise<Connection> {
    return node.connect(application);
  }

  startWriter(): Promise<Workload> {
    return startApplication(this.cluster, this.primary.mysql);
  }

  /** Compares these servers with the primary. Without GTIDs, equal checksums show that they caught up. */
  async assertSameData(nodes = this.nodes): Promise<void> {
    const expected = await tableChecksums(this.primary);
    for (const node of nodes) {
      await nullOnTimeout(
        waitFor(async () => isDeepStrictEqual(await tableChecksums(node), expected)),
      );
      await assertSameData([this.primary, node], { catchUpSeconds: 0 });
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cluster.close();
  }

  async #build(): Promise<void> {
    for (const [index, node] of this.nodes.entries()) {
      await node.install();
      const { myCnfPath } = node.sandbox;
      const kept = Deno.readTextFileSync(myCnfPath).split("\n").filter((one) =>
        keptLines.test(one)
      );
      Deno.writeTextFileSync(myCnfPath, [...kept, ...this.#lines(node, index + 1), ""].join("\n"));
    }
    const started = await Promise.allSettled(this.nodes.map((node) => this.#start(node)));
    for (const one of started) if (one.status === "rejected") throw one.reason;
    await Promise.all(this.replicas.map((node) => this.replicate(node, this.primary)));
    await this.primary.sql(...workloadSchema(this.cluster.account));
    await createShop(this.primary);
    await this.assertSameData(this.replicas);
  }

  async #start(node: ClusterNode): Promise<void> {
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
    await node.sql(
      "SET GLOBAL super_read_only = OFF",
      `SET GLOBAL read_only = ${isReplica ? "ON" : "OFF"}`,
      "SET sql_log_bin = 0",
      ...account,
    );
  }

  #lines(node: ClusterNode, number: number): readonly string[] {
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
