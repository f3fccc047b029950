/** A cluster whose hosts are replaced with `xenon join --replace`. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { type ClusterNode, outputOf } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { editConfig } from "../remedies/steps.ts";

/** The writers wait instead of failing while the primary lowers its count. */
export const patient = { everyMs: 50, timeoutMs: 60_000 };

/** The command must succeed, with a short output that advises no other command. */
export async function join(node: ClusterNode, ...options: readonly string[]): Promise<void> {
  const result = await node.xenon(["join", ...options, "--yes"], { deadlineMs: 180_000 });
  const output = result.stderrTail + outputOf(result);
  // The sandbox's servers have warnings of their own.
  const lines = output.trimEnd().split("\n").filter((line) => !line.startsWith("Warning: "));
  assert.ok(lines.length <= 10, output);
  assert.doesNotMatch(lines.join("\n"), /xenon (why|doctor|join)/);
}

export class Hosts implements AsyncDisposable {
  #witness: ClusterNode | null = null;

  private constructor(readonly cluster: Cluster) {}

  static async start(size: number, minimum: number | null): Promise<Hosts> {
    const setting = `min-acknowledgements = ${minimum ?? 1}\n`;
    await using resources = new AsyncDisposableStack();
    const cluster = resources.use(
      await startCluster({ size, edit: (text) => text.replace("[raft]\n", `$&${setting}`) }),
    );
    const hosts = new Hosts(cluster);
    if (minimum !== null) {
      hosts.#witness = await cluster.startNode({ witness: true });
      await (await cluster.waitForPrimary()).xenonOk("cluster", "add", hosts.witness.id, "--wait");
    }
    // A replacement cannot get its data from the binary logs.
    for (const node of cluster.nodes) await node.sql("FLUSH LOCAL BINARY LOGS");
    for (const node of cluster.nodes) {
      await node.sql("PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 MINUTE");
    }
    resources.move();
    return hosts;
  }

  get witness(): ClusterNode {
    return this.#witness ?? assert.fail("The cluster has no witness");
  }

  async replicas(): Promise<readonly ClusterNode[]> {
    const primary = await this.cluster.waitForPrimary();
    return this.cluster.nodes.filter((node) => node !== primary);
  }

  /** No client may get an error, and the primary stays in its term. Ends at full redundancy. */
  async underWrites(work: () => Promise<void>): Promise<void> {
    const primary = await this.cluster.waitForPrimary();
    const before = await primary.status();
    const workload = this.cluster.startWorkload({ ...patient, endpoint: primary.mysql });
    await workload.waitForWrites();
    await work();
    await workload.waitForWrites();
    await workload.stop();
    assert.deepEqual(workload.errors, []);
    const after = await primary.status();
    assert.deepEqual([after?.term, after?.quorum], [before?.term, before?.quorum]);
    await this.assertRedundant();
  }

  async assertRedundant(): Promise<void> {
    const primary = await this.cluster.waitForPrimary();
    await primary.xenonOk("status", "--wait");
    const { voters, reduced, margin, quorum } = await primary.waitForStatus(() => true);
    const members = [...this.cluster.nodes, ...this.#witness ? [this.#witness] : []];
    assert.deepEqual(voters, members.map(({ id }) => id).sort());
    assert.deepEqual([reduced, margin.losses], [null, quorum.k]);
    await this.cluster.assertNothingLost();
  }

  /** Returns the former primary. */
  async switchOver(to: ClusterNode): Promise<ClusterNode> {
    const former = await this.cluster.waitForPrimary();
    const workload = this.cluster.startWorkload(patient);
    await workload.waitForWrites();
    await former.xenonOk("cluster", "switchover", "--to", to.id);
    await workload.waitForWrites();
    await workload.stop();
    await this.assertRedundant();
    return former;
  }

  /** A new host with a token takes the place of `dead`. `before` runs once its agent has started. */
  async replace(dead: ClusterNode, before?: (node: ClusterNode) => Promise<void>) {
    const node = await this.invite(dead);
    await before?.(node);
    await join(node, "--replace", dead.id);
    this.swap(dead, node);
    return node;
  }

  swap(dead: ClusterNode, node: ClusterNode): void {
    if (dead.setup.witness) this.#witness = node;
    else this.cluster.nodes = this.cluster.nodes.map((one) => one === dead ? node : one);
  }

  /** A new host of the same kind as `dead`, which has redeemed its token and runs an agent. */
  async invite(dead: ClusterNode): Promise<ClusterNode> {
    const { cluster } = this;
    const { witness = false } = dead.setup;
    const node = await cluster.addNode({ witness });
    await node.startServer();
    Deno.removeSync(node.configPath);
    const stdin = await (await cluster.waitForPrimary()).xenonOk("invite", node.id);
    const server = witness ? ["--witness"] : [
      ...["--mysql-port", `${node.address.mysqlPort}`, "--mysql-socket", node.socket],
      ...["--mysqld", node.sandbox.mysqld, "--defaults-file", node.sandbox.myCnfPath],
      ...["--mysql-passwd-file", `${cluster.directory}/root.password`],
    ];
    // The wrong address ends the command before it would start the agent with systemd.
    const configured = await node.xenon(["join", "--replace", "127.0.0.1:1", ...server], { stdin });
    assert.match(configured.stderrTail, /127\.0\.0\.1:1/);
    const stateDirectory = `meta-datadir = "${node.stateDirectory}"\n`;
    editConfig(node, (text) => text.replace("[raft]\n", `$&${stateDirectory}`));
    assert.ok(Deno.readTextFileSync(node.configPath).includes(stateDirectory));
    await cluster.startAgents([node]);
    return node;
  }

  /** The host has kept only its configuration. */
  async reinstall(node: ClusterNode, { startsServer = true } = {}): Promise<void> {
    await node.kill();
    Deno.removeSync(node.stateDirectory, { recursive: true });
    await node.install();
    if (startsServer) await node.startServer();
    else await node.erase();
    await node.startAgent();
    await node.waitForAgent();
    await join(node, "--replace", node.id);
  }

  /** The agent keeps its state file. */
  async rebuildLostData(node: ClusterNode, whileDown: () => Promise<unknown>): Promise<void> {
    await node.kill();
    await node.install();
    await node.startServer();
    await whileDown();
    await this.cluster.startAgents([node]);
    await node.waitForStatus(({ leader }) => leader !== "");
    await node.xenonOk("mysql", "rebuildme", "--dry-run");
    await node.xenonOk("mysql", "rebuildme");
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cluster.close();
  }
}
