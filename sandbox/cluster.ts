/**
 * The cluster of the demo, the benchmarks and the live tests: real MySQL servers and agents,
 * bootstrapped with `xenon cluster add`. See start_cluster.ts for the kinds of hosts.
 */
import { clusterIsHealthy } from "../agent/diagnosis/cluster/conditions.ts";
import { leaderOf } from "../agent/diagnosis/cluster/gather.ts";
import { probeMs } from "./agent_client.ts";
import { ClusterNode, type NodeOptions, type NodeSetup } from "./cluster_node.ts";
import { Ledger } from "./ledger.ts";
import { FixedLocator, Locator } from "./locator.ts";
import { assertSafe, assertSameData } from "./safety.ts";
import { findFreePorts } from "./sandbox.ts";
import { verifyWrites } from "./verdict.ts";
import { type Probe, waitFor } from "./wait.ts";
import { type Account, Workload, type WorkloadOptions, workloadSchema } from "./workload.ts";
import { decodeKeys } from "../agent/schemas/released_keys.ts";

export interface ClusterOptions extends NodeOptions {
  /** The number of initial nodes. Default: 3. */
  readonly size?: number;
  /** Runs for each node after its server has started and before its agent starts. */
  readonly prepare?: (node: ClusterNode) => Promise<unknown>;
  /** Receives a progress message for each step. */
  readonly report?: (message: string) => void;
}

export interface Roles<Node extends ClusterNode = ClusterNode> {
  readonly primary: Node;
  readonly replicas: readonly Node[];
  /** The first two replicas. */
  readonly replica: Node;
  readonly other: Node;
}

export const defaultSize = 3;

/** Nodes on free ports of 127.0.0.1. Nothing runs before `start`. */
export function loopbackCluster(options: ClusterOptions): Cluster {
  return new Cluster(options, loopbackNode);
}

export function loopbackNode(setup: NodeSetup): ClusterNode {
  const [agentPort = 0, mysqlPort = 0] = findFreePorts(2);
  return new ClusterNode(setup, { host: "127.0.0.1", agentPort, mysqlPort });
}

export class Cluster<Node extends ClusterNode = ClusterNode> implements AsyncDisposable {
  readonly directory = Deno.makeTempDirSync({ prefix: "xenon-" });
  /** The initial nodes, without those of `addNode` unless a test puts them here. */
  nodes: readonly Node[];
  /** The writers' account. It is unprivileged, so that read_only applies to it. */
  readonly account: Account = { user: "writer", password: newSecret() };
  /** Each is also in the file of that name in `directory`. */
  readonly secrets = {
    "root.password": newSecret(),
    "replication.password": newSecret(),
    secret: newSecret(),
  } as const;
  /** The outcome of every write of `startWorkload`. */
  readonly ledger = new Ledger();
  /** Disposed of by `close`. */
  readonly resources = new AsyncDisposableStack();
  readonly #options: ClusterOptions;
  readonly #createNode: (setup: NodeSetup) => Node;
  readonly #allNodes: Node[] = [];
  readonly #workloads: Workload[] = [];
  /** Startup steps, which `close` must await because they create processes. */
  readonly #steps: Promise<unknown>[] = [];
  #closed = false;

  constructor(options: ClusterOptions, createNode: (setup: NodeSetup) => Node) {
    this.#options = options;
    this.#createNode = createNode;
    for (const [name, secret] of Object.entries(this.secrets)) this.writeSecret(name, secret);
    this.nodes = Array.from({ length: options.size ?? defaultSize }, () => this.#newNode());
  }

  /** Starts the servers and agents, and waits for a healthy cluster with the writers' tables. */
  async start(): Promise<void> {
    const { report = () => {}, mysqld } = this.#options;
    const [first, ...others] = this.nodes;
    if (first === undefined) return;
    report(`Starting ${this.nodes.length} MySQL servers (${mysqld}) in ${this.directory}`);
    await this.startServers();
    report(`Starting ${this.nodes.length} agents`);
    await this.startAgents();
    const names = others.map(({ id }) => id).join(",");
    report(`Bootstrapping the cluster: xenon cluster add ${names}`);
    await first.xenonOk("cluster", "add", ...others.length > 0 ? [names] : [first.id, "--alone"]);
    const primary = await this.waitForPrimary();
    // The status shows this only after the first MySQL poll that follows the promotion.
    await primary.waitForStatus(({ mysql }) => mysql.option === "READWRITE");
    report(`${primary.id} is the primary and writable (MySQL at ${primary.mysql})`);
    await primary.sql(...workloadSchema(this.account));
    await this.waitHealthy();
    const executed = await primary.executed();
    for (const node of this.nodes) {
      if (!await node.catchUp(executed)) throw new Deno.errors.TimedOut(await this.describe());
    }
  }

  async startServers(
    nodes: readonly Node[] = this.nodes,
    prepare = this.#options.prepare,
  ): Promise<void> {
    await this.#step(nodes, (node) => node.install());
    await this.#step(nodes, (node) => node.startServer());
    for (const node of nodes) await prepare?.(node);
  }

  /** Returns when each agent is ready for `cluster add`. */
  async startAgents(nodes: readonly Node[] = this.nodes): Promise<void> {
    await this.#step(nodes, (node) => node.startAgent());
    await this.#step(nodes, (node) => node.waitUntilReady());
  }

  /** Installs another node with the same secrets. It is neither started nor made a member. */
  async addNode(options: Partial<NodeOptions> = {}): Promise<Node> {
    const node = this.#newNode(options);
    await this.#step([node], () => node.install());
    return node;
  }

  /** Adds a node, starts its server and its agent, and waits until the agent responds. */
  async startNode(options: Partial<ClusterOptions> = {}): Promise<Node> {
    const node = this.#newNode(options);
    await this.startServers([node], options.prepare);
    await this.#step([node], () => node.startAgent());
    await node.waitForAgent();
    return node;
  }

  /** Writes a file of one line that only its owner can read, and returns its path. */
  writeSecret(name: string, text: string): string {
    const path = `${this.directory}/${name}`;
    Deno.writeTextFileSync(path, `${text}\n`, { mode: 0o600 });
    return path;
  }

  /** The writable primary at this moment, or null. */
  primary(): Promise<Node | null> {
    return findWritable(this.nodes);
  }

  waitForPrimary(
    { except, deadlineMs }: { readonly except?: ClusterNode; readonly deadlineMs?: number } = {},
  ): Promise<Node> {
    const candidates = this.nodes.filter((node) => node !== except);
    const message = except === undefined ? "there is no primary" : `no node replaced ${except.id}`;
    return this.waitFor(() => findWritable(candidates, probeMs), message, deadlineMs);
  }

  /**
   * True if `cluster status --wait` would end, every node votes, and no data is suspect.
   */
  async isHealthy(): Promise<boolean> {
    const statuses = await Promise.all(this.nodes.map((node) => node.status()));
    const nodes = statuses.flatMap((ok) => ok ? { id: ok.id, ok: decodeKeys(ok) } : []);
    const view = leaderOf(nodes);
    if (view === undefined || nodes.length < statuses.length) return false;
    const { voters, tolerance, quorum } = view;
    return clusterIsHealthy({ nodes, view }) === null && voters.length >= nodes.length &&
      tolerance.losses === quorum.n - quorum.q && await this.primary() !== null;
  }

  /** Returns the primary. */
  async waitHealthy(deadlineMs?: number): Promise<Node> {
    await this.waitFor(() => this.isHealthy(), "the cluster is not healthy", deadlineMs);
    return await this.waitForPrimary();
  }

  /** Waits until a cluster of at least three nodes is healthy. */
  async roles(): Promise<Roles<Node>> {
    const primary = await this.waitHealthy();
    const replicas = this.nodes.filter((node) => node !== primary);
    const [replica, other] = replicas;
    if (!replica || !other) throw new RangeError("The cluster has fewer than two replicas");
    return { primary, replicas, replica, other };
  }

  /** Waits until no replica lags. A lagging replica would slow down the next failover. */
  async waitApplied(deadlineMs?: number): Promise<void> {
    const applied = async () => {
      const statuses = await Promise.all(this.nodes.map((node) => node.status()));
      return statuses.every((status) => status?.mysql.secondsBehind === "0");
    };
    await this.waitFor(applied, "a replica lags", deadlineMs);
  }

  /** `waitFor`, with the status and the log tail of every node in its error. */
  waitFor<T>(probe: Probe<T>, message = String(probe), deadlineMs?: number): Promise<T> {
    const details = async () =>
      [message, await this.describe(), ...this.nodes.map((node) => node.logTail())].join("\n");
    const whileOpen = () => {
      this.#assertOpen();
      return probe();
    };
    return waitFor(whileOpen, details, deadlineMs);
  }

  /** How often the agents have sent SIGKILL to their servers. */
  serverKills(): number {
    return this.nodes.reduce((sum, node) => sum + node.serverKills(), 0);
  }

  /** The role and the status message of each node, one per line. */
  async describe(): Promise<string> {
    const lines = this.nodes.map(async (node) => {
      const status = await node.status(probeMs);
      return `${node.id}: ${status === null ? "no response" : `${status.role} ${status.sentence}`}`;
    });
    return (await Promise.all(lines)).join("\n");
  }

  /**
   * Logs in once on each server with the writers' account, as an application that reads from
   * replicas would.
   */
  async warmLogins(): Promise<void> {
    const executed = await (await this.waitForPrimary()).executed();
    for (const node of this.nodes) {
      await node.catchUp(executed);
      await using _connection = await node.connect(this.account);
    }
  }

  /** Starts writers on `endpoint` (`host:port`), or on the primary that the agents name. */
  startWorkload(
    { endpoint, ...options }: Partial<Omit<WorkloadOptions, "locator">> & {
      readonly endpoint?: string;
    } = {},
  ): Workload {
    const { ledger, account, nodes } = this;
    const agents = nodes.map(({ id }) => id);
    const locator = endpoint ? new FixedLocator(endpoint) : new Locator(agents, options.everyMs);
    const defaults = { ledger, account, writers: 2, locator, ownsLocator: true };
    const { plainSessions = false } = this.#options;
    const workload = new Workload({ ...defaults, plainSessions, ...options });
    this.#workloads.push(workload);
    workload.start();
    return workload;
  }

  /**
   * Stops the writers. Throws a SafetyError unless the primary and its replicas have every acknowledged
   * write, no refused one, and the same table checksums.
   */
  async assertNothingLost(): Promise<void> {
    await this.stopWorkloads();
    if (this.ledger.acknowledged.length === 0) throw new Error("No write was acknowledged");
    const { lost, missing, ghosts, behind, checked } = await verifyWrites(this, this.ledger);
    const states = await this.describe();
    assertSafe(lost === 0, `${lost} acknowledged writes are lost: ${missing}\n${states}`);
    assertSafe(ghosts === 0, `${ghosts} refused writes are present\n${states}`);
    const nodes = this.nodes.filter(({ mysql }) => checked.includes(mysql));
    if (nodes.length > 1) await assertSameData(nodes);
    if (behind.length > 0) throw new Deno.errors.TimedOut(`${behind} did not catch up\n${states}`);
  }

  /** Kills all processes and removes the directory. Safe to call while `start` is running. */
  async close(): Promise<void> {
    this.#closed = true;
    for (const node of this.#allNodes) node.keepLogs();
    const stopped = this.stopWorkloads();
    const killAll = () => Promise.allSettled(this.#allNodes.map((node) => node.kill()));
    await killAll();
    // The second pass kills what a startup step in progress left.
    await Promise.allSettled([stopped, ...this.#steps]);
    await killAll();
    await this.resources.disposeAsync();
    for (const node of this.#allNodes) node.removeSocketDirectory();
    await Deno.remove(this.directory, { recursive: true });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async stopWorkloads(): Promise<void> {
    await Promise.all(this.#workloads.splice(0).map((workload) => workload.stop()));
  }

  async #step(nodes: readonly Node[], work: (node: Node) => Promise<void>): Promise<void> {
    this.#assertOpen();
    const steps = nodes.map(work);
    this.#steps.push(...steps);
    await Promise.all(steps);
  }

  #newNode(options: Partial<NodeOptions> = {}): Node {
    const node = this.#createNode({
      ...this.#options,
      ...options,
      number: this.#allNodes.length + 1,
      directory: this.directory,
      rootPassword: this.secrets["root.password"],
    });
    this.#allNodes.push(node);
    return node;
  }

  #assertOpen(): void {
    if (this.#closed) throw new Error("Cannot continue: the cluster was shut down");
  }
}

async function findWritable<Node extends ClusterNode>(nodes: readonly Node[], deadlineMs?: number) {
  const writable = await Promise.all(nodes.map((node) => node.isWritable(deadlineMs)));
  return nodes[writable.indexOf(true)] ?? null;
}

/** Alphanumeric, because it is written unquoted into option files and SQL. */
export function newSecret(): string {
  return crypto.getRandomValues(new Uint8Array(16)).toHex();
}
