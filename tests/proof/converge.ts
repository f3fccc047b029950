/**
 * Waits until a cluster is healthy again after a fault, with as little intervention as possible.
 */
import type { NamespaceCluster } from "../lab/hosts/namespace_cluster.ts";
import type { NamespaceNode } from "../lab/hosts/namespace_node.ts";
import { waitFor } from "../../sandbox/wait.ts";
import { contains, parse, union } from "../../mysql/gtid.ts";
import { describeResult, succeeded } from "../../lib/process.ts";

/** A server with a full disk retries once per minute. */
const wholeMs = 90_000;
/** How long a node must be INVALID before the test rebuilds it. */
const invalidMs = 1_000;
const rebuildMs = 300_000;
const stableMs = 750;
/** How long the wait continues after the lag has last fallen. */
const applyingMs = 30_000;

export interface Convergence {
  /**
   * Status messages of the members that could not replicate because of unacknowledged transactions.
   */
  readonly invalid: readonly string[];
  /** Monotonic time at which all members were healthy. */
  readonly wholeAt: number;
}

/** Rebuilds INVALID members. Everything else must recover automatically. */
export async function converge(cluster: NamespaceCluster): Promise<Convergence> {
  const said: string[] = [];
  let endsAt = performance.now() + wholeMs;
  const since = new Map<NamespaceNode, number>();
  const caughtUp = catchingUp(cluster);
  let wholeSince = Infinity;
  let lag = 0;
  const whole = await waitFor(
    async () => {
      const now = performance.now();
      wholeSince = await cluster.isHealthy() && await caughtUp()
        ? Math.min(wholeSince, now)
        : Infinity;
      // A status may be stale, from before the member noticed that it has diverged.
      if (now - wholeSince >= stableMs) return true;
      for (const { node, message } of await invalidOf(cluster, since)) {
        said.push(message);
        await rebuild(node);
        // A rebuild has its own timeout, so the time to catch up starts after it.
        endsAt = performance.now() + wholeMs;
      }
      // Under the workload, a backlog of a minute takes longer than that to apply.
      const before = lag;
      lag = await largestLag(cluster);
      if (lag < before) endsAt = Math.max(endsAt, performance.now() + applyingMs);
      return performance.now() > endsAt && "late";
    },
    "the cluster is not healthy",
    wholeMs + rebuildMs,
  );
  if (whole === true) return { invalid: said, wholeAt: wholeSince };
  const statuses = await Promise.all(cluster.nodes.map((node) => node.status()));
  const replication = statuses.map((status) => {
    const { receiverRunning, applierRunning, secondsBehind, lastError } = status?.mysql ?? {};
    const threads = `receiver ${receiverRunning}, applier ${applierRunning}`;
    return `${status?.id} ${threads}, lag ${secondsBehind}: ${lastError}`;
  });
  throw new Error(
    `The cluster is not healthy after ${wholeMs / 1000} s: ${await cluster.describe()}; ` +
      replication.join("; "),
  );
}

/**
 * True once all replicas have received what the primary had at the first call. A running receiver
 * thread may still be stalled, for example after a full disk.
 */
function catchingUp(cluster: NamespaceCluster): () => Promise<boolean> {
  let written: string | undefined;
  return async () => {
    const statuses = await Promise.all(cluster.nodes.map((node) => node.status()));
    written ??= statuses.find((status) => status?.role === "LEADER")?.mysql.executed;
    return statuses.every((status) => {
      if (status === null || written === undefined) return false;
      const { executed, received } = status.mysql;
      return contains(union(parse(executed), parse(received)), parse(written));
    });
  };
}

async function largestLag({ nodes }: NamespaceCluster): Promise<number> {
  const statuses = await Promise.all(nodes.map((node) => node.status()));
  return Math.max(...statuses.map((status) => Number(status?.mysql.secondsBehind) || 0));
}

/** Rebuilds as an operator would who has reviewed the transactions to be discarded. */
async function rebuild(node: NamespaceNode): Promise<void> {
  const result = await node.xenon(["mysql", "rebuildme", "--force"]);
  if (!succeeded(result)) throw new Error(describeResult(result));
}

async function invalidOf(
  cluster: NamespaceCluster,
  since: Map<NamespaceNode, number>,
): Promise<readonly { readonly node: NamespaceNode; readonly message: string }[]> {
  const statuses = await Promise.all(cluster.nodes.map((node) => node.status()));
  const now = performance.now();
  return cluster.nodes.flatMap((node, index) => {
    const status = statuses[index];
    if (status?.role !== "INVALID") {
      since.delete(node);
      return [];
    }
    const from = since.get(node) ?? now;
    since.set(node, from);
    return now - from < invalidMs ? [] : [{ node, message: status.sentence }];
  });
}
