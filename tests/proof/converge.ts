/** Waits until a cluster is whole again after a fault, without hands as far as that goes. */
import { poll } from "../../lab/lab.ts";
import type { Cluster } from "../live/hosts_cluster.ts";
import type { Member } from "../live/hosts_member.ts";
import { contains, parse, union } from "../../mysql/gtid.ts";
import { describeResult, succeeded } from "../../lib/process.ts";

/** A server that waits for space on its disk looks for some once a minute. */
const wholeMs = 90_000;
/** How long a node must be INVALID before somebody rebuilds it. */
const invalidMs = 1_000;
const rebuildMs = 300_000;
const stableMs = 750;

export interface Convergence {
  /** What the members said that could not follow, as they hold transactions that nobody acknowledged. */
  readonly invalid: readonly string[];
  /** Monotonic time from which on all members were healthy. */
  readonly wholeAt: number;
}

/** Who cannot follow is rebuilt; everything else must mend itself. */
export async function converge(lab: Cluster): Promise<Convergence> {
  const said: string[] = [];
  let endsAt = performance.now() + wholeMs;
  const since = new Map<Member, number>();
  const caughtUp = catchingUp(lab);
  let wholeSince = Infinity;
  const whole = await poll(wholeMs + rebuildMs, async () => {
    const now = performance.now();
    wholeSince = await lab.whole(0) && await caughtUp() ? Math.min(wholeSince, now) : Infinity;
    // An answer may be a moment old, from before a member noticed what it cannot follow.
    if (now - wholeSince >= stableMs) return true;
    for (const { node, sentence } of await invalidOf(lab, since)) {
      said.push(sentence);
      await rebuild(node);
      // A copy has a limit of its own, and the time to catch up begins behind it.
      endsAt = performance.now() + wholeMs;
    }
    return performance.now() > endsAt ? false : null;
  });
  if (whole === true) return { invalid: said, wholeAt: wholeSince };
  const statuses = await Promise.all(lab.nodes.map((node) => node.status()));
  const replication = statuses.map((status) => {
    const { receiverRunning, applierRunning, lastError } = status?.mysql ?? {};
    return `${status?.id} receiver ${receiverRunning}, applier ${applierRunning}: ${lastError}`;
  });
  throw new Error(
    `The cluster is not whole after ${wholeMs / 1000} s: ${await lab.sentences()}; ` +
      replication.join("; "),
  );
}

/**
 * Have all received what the leader had when this was first asked? A receiver that runs may stand still, as on a
 * disk that was full.
 */
function catchingUp(lab: Cluster): () => Promise<boolean> {
  let written: string | undefined;
  return async () => {
    const statuses = await Promise.all(lab.nodes.map((node) => node.status()));
    written ??= statuses.find((status) => status?.role === "LEADER")?.mysql.executed;
    return statuses.every((status) => {
      if (status === null || written === undefined) return false;
      const { executed, received } = status.mysql;
      return contains(union(parse(executed), parse(received)), parse(written));
    });
  };
}

/** As an operator does it who has read which transactions go. */
async function rebuild(node: Member): Promise<void> {
  const result = await node.xenon(["mysql", "rebuildme", "--force"], rebuildMs);
  if (!succeeded(result)) throw new Error(describeResult(result));
}

async function invalidOf(
  lab: Cluster,
  since: Map<Member, number>,
): Promise<readonly { readonly node: Member; readonly sentence: string }[]> {
  const statuses = await Promise.all(lab.nodes.map((node) => node.status()));
  const now = performance.now();
  return lab.nodes.flatMap((node, index) => {
    const status = statuses[index];
    if (status?.role !== "INVALID") {
      since.delete(node);
      return [];
    }
    const from = since.get(node) ?? now;
    since.set(node, from);
    return now - from < invalidMs ? [] : [{ node, sentence: status.sentence }];
  });
}
