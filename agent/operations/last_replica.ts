/** Whether commits would wait once a member stops acknowledging them. */
import { pollUntil } from "../../lib/clock.ts";
import { canAcknowledge, isAcknowledging, receiverRuns } from "../diagnosis/cluster/conditions.ts";
import {
  type ClusterView,
  gatherCluster,
  type Gathered,
  roundDeadlineMs,
  statusesOf,
} from "../diagnosis/cluster/gather.ts";
import { RpcError } from "../schemas/rpc.ts";
import type { NodeStatus } from "../schemas/status.ts";
import { continueAloneHint, type Waiting } from "./wait_count.ts";

/** The voters whose servers take part in commits. The `expected` ones count as running. */
export function committingServers(
  { nodes, view: { leader, quorum, voters } }: Gathered,
  id: string,
  expected: readonly string[] = [],
): readonly NodeStatus[] {
  const runs = (status: NodeStatus) => {
    if (status.id !== id && status.mysqld.stopping) return false;
    // With k = 0, no replica acknowledges.
    if (status.id === leader || quorum.k === 0) return receiverRuns(status);
    return status.id === id ? canAcknowledge(status) : isAcknowledging(status);
  };
  return statusesOf(nodes).filter((status) =>
    voters.includes(status.id) && (expected.includes(status.id) || runs(status))
  );
}

/** Why the `running` servers could not commit without `id`, which is one of them; otherwise null. */
export function shortageWithout(
  gathered: Gathered,
  id: string,
  running: readonly NodeStatus[],
): string | null {
  const { view } = gathered;
  const primaries = id === view.leader ? running.filter((status) => status.id !== id) : [view];
  const needed = Math.max(0, ...primaries.map(({ lowestCount }) => lowestCount ?? view.quorum.k));
  // One of the others is the primary.
  if (running.length - 2 >= needed) return null;
  return `too few replicas remain to acknowledge${needed > 0 ? continueAloneHint(gathered) : ""}`;
}

/** Waits for receivers that are restarting, as after a switchover. */
export async function gatherSettled(
  { cluster, clock }: Waiting,
  { deadlineMs, signal }: { readonly deadlineMs: number; readonly signal?: AbortSignal },
): Promise<ClusterView> {
  const polling = { everyMs: 250, limitMs: deadlineMs, ...signal && { signal } };
  return await pollUntil(clock, polling, async () => {
    const gathered = await gatherCluster(cluster, deadlineMs);
    return statusesOf(gathered.nodes).every((one) => one.acknowledges !== "restarting") && gathered;
  }) ?? await gatherCluster(cluster, deadlineMs);
}

/**
 * Refuses `command` on the local member if commits need it. Without a known primary there are no
 * writes to protect, and a primary without a successor has its own refusal.
 */
export async function requireSpare(waiting: Waiting, command: string): Promise<void> {
  const gathered = await gatherSettled(waiting, { deadlineMs: roundDeadlineMs });
  if (gathered.view === null || gathered.view.role !== "LEADER") return;
  const { local } = waiting.cluster;
  const running = committingServers(gathered, local);
  if (running.length < 2 || !running.some(({ id }) => id === local)) return;
  const shortage = shortageWithout(gathered, local, running);
  if (shortage === null) return;
  throw new RpcError(
    "refused",
    `Nothing was changed: all writes would stop, because ${shortage}; ` +
      `bring another replica back or add one, or run "${command} --force"`,
  );
}
