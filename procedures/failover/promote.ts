/** The second half of a failover: carries out the plan, and waits for a primary. */
import { callPeer } from "../../agent/transport/rpc/calls.ts";
import type { FailoverInventory } from "../../agent/schemas/cluster.ts";
import type { MethodCall } from "../../agent/schemas/methods.ts";
import type { NodeStatus } from "../../agent/schemas/status.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { primaryServesClients } from "../../agent/diagnosis/cluster/conditions.ts";
import { type ClusterView, roundDeadlineMs } from "../../agent/diagnosis/cluster/gather.ts";
import { nextLeader } from "../../agent/diagnosis/cluster/prediction.ts";
import { oneLine } from "../../agent/diagnosis/cluster/text.ts";
import { assessCluster } from "../../agent/diagnosis/cluster/verdict.ts";
import { gatherAnywhere } from "../gather.ts";
import type { FailoverPlan } from "./plan.ts";
import { failoverPollMs, type FailoverPorts } from "./ports.ts";
import { repair } from "./remedies.ts";

export interface FailoverResult {
  readonly primary: string;
  /** Null after a normal election, which loses nothing. */
  readonly eviction: FailoverInventory | null;
}

type PromoteCall = MethodCall<"raft.tryToLeader" | "cluster.failover">;

export async function runFailover(
  to: string,
  plan: FailoverPlan,
  ports: FailoverPorts,
): Promise<FailoverResult> {
  if (plan.kind === "election") {
    const leader = await promote(to, { method: "raft.tryToLeader", params: {} }, ports);
    return { primary: leader.id, eviction: null };
  }
  const { inventory, leads } = plan;
  const params = {
    without: inventory.silent.map(({ id }) => id),
    ...inventory.lost !== "" && { lost: inventory.lost },
  };
  const call = { method: "cluster.failover", params } as const;
  if (leads) {
    await promoteAgain(to, call, ports);
    return { primary: to, eviction: inventory };
  }
  const leader = await promote(to, call, ports);
  // If the unreachable members returned in time, the election was a normal one.
  const returned = leader.members.some((id) => params.without.includes(id));
  return { primary: leader.id, eviction: returned ? null : inventory };
}

/** Returns the resulting primary. That is another node if the candidate has priority 0. */
async function promote(
  to: string,
  call: PromoteCall,
  ports: FailoverPorts,
): Promise<Pick<NodeStatus, "id" | "members">> {
  const { cluster, clock, limitMs, notify } = ports;
  const endsAt = clock.now() + limitMs;
  const answer = await callPeer(cluster, to, { ...call, deadlineMs: limitMs });
  if ("ok" in answer) return { id: to, members: [] };
  const poll = () => gatherAnywhere(cluster, roundDeadlineMs).catch(() => null);
  let gathered = await poll();
  if (isPending(gathered)) {
    const kind = gathered?.view?.role === "LEADER" ? "awaiting_writes" : "awaiting_election";
    notify({ kind, message: answer.failed.message });
  }
  while (isPending(gathered) && clock.now() < endsAt) {
    await clock.sleep(failoverPollMs);
    gathered = await poll();
  }
  if (gathered !== null && gathered.view !== null && gathered.view.role === "LEADER") {
    const { view } = gathered;
    const awaitsSuccessor = view.reasons[0]?.name === "successor_awaited";
    // A promotion that is still in progress counts as success.
    if (primaryServesClients(gathered) === null || (view.id === to && !awaitsSuccessor)) {
      return view;
    }
    if (awaitsSuccessor) {
      const next = repair(gathered, view.id);
      throw new Refusal(`${view.id}: ${oneLine(view.message)}`, { next });
    }
  }
  const now = gathered === null ? "" : `; now: ${assessCluster(gathered).message}`;
  throw new Refusal(`Failover to ${to} failed: ${oneLine(answer.failed.message)}${now}`, {
    next: "retry, or find the cause with xenon why",
  });
}

/** The leader gives up its term, and is elected under the new member list. */
async function promoteAgain(to: string, call: PromoteCall, ports: FailoverPorts): Promise<void> {
  const { cluster, clock, limitMs, notify } = ports;
  const endsAt = clock.now() + limitMs;
  const next = "check xenon cluster status";
  const answer = await callPeer(cluster, to, { ...call, deadlineMs: limitMs });
  if ("failed" in answer) {
    throw new Refusal(`Failover to ${to} failed: ${oneLine(answer.failed.message)}`, { next });
  }
  notify({ kind: "awaiting_reelection", node: to });
  for (; clock.now() < endsAt; await clock.sleep(failoverPollMs)) {
    const gathered = await gatherAnywhere(cluster, roundDeadlineMs);
    if (gathered.view !== null && primaryServesClients(gathered) === null) return;
  }
  throw new Refusal("The lost members are evicted, but no primary is writable yet", { next });
}

/**
 * True if a primary will emerge by waiting. A receiver thread that is still connected to a dead
 * host can take a minute to stop.
 */
function isPending(gathered: ClusterView | null): boolean {
  if (gathered === null || gathered.view === null) return false;
  if (gathered.view.role === "LEADER") return primaryServesClients(gathered) !== null;
  return nextLeader(gathered).winner !== null;
}
