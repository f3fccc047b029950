/** The first half of a failover: collects what the reachable members have, and decides on a plan. */
import type { FailoverInventory } from "../../agent/schemas/cluster.ts";
import type { Cluster } from "../../agent/transport/rpc/agents.ts";
import { mayAcceptWrites } from "../../agent/diagnosis/cluster/conditions.ts";
import {
  type ClusterView,
  refuseTooOld,
  roundDeadlineMs,
} from "../../agent/diagnosis/cluster/gather.ts";
import { isFailingPromotion } from "../../agent/diagnosis/cluster/outage_advice.ts";
import { callOrRefuse } from "../calls.ts";
import { gatherAnywhere } from "../gather.ts";
import {
  decideFailover,
  type FailoverDecision,
  type FailoverGoal,
  leaderObstacle,
} from "./plan.ts";
import { failoverPollMs, type FailoverPorts } from "./ports.ts";
import { fetchMissing, startServers } from "./survivors.ts";

/** Long, because the agent waits for unreachable members before it responds. */
const inventoryMs = 10_000;

/** Starts stopped servers and fetches missing transactions, except in a dry run. Evicts nobody. */
export async function prepareFailover(
  goal: FailoverGoal & { readonly dryRun: boolean },
  ports: FailoverPorts,
): Promise<FailoverDecision> {
  const { to, dryRun } = goal;
  const { cluster, notify } = ports;
  const before = await afterFailingPromotion(to, ports);
  refuseTooOld(before);
  const obstacle = leaderObstacle(before, to);
  if (obstacle !== null) return { obstacle };
  const ask = () => inventoryFrom(cluster, to, before.view !== null && !mayAcceptWrites(before));
  let inventory = await ask();
  if (!dryRun && (goal.allowDataLoss || !needsSilentLeader(inventory))) {
    inventory = await startServers(inventory, ask, ports);
  }
  const fetching = inventory.fetch;
  if (dryRun && fetching?.suffices) return { plan: { kind: "election", sources: fetching.from } };
  if (!dryRun && fetching !== undefined) {
    notify({ kind: "fetching", sources: fetching.from });
    await fetchMissing(to, ports);
    const { fetch: _, ...after } = await ask();
    inventory = after;
  }
  const gathered = await gatherAnywhere(cluster, roundDeadlineMs);
  return decideFailover(goal, { inventory, gathered, neededFetch: fetching !== undefined });
}

/** Then no start allows a lossless election, and it would cost a former primary its rewind. */
function needsSilentLeader({ reduced, silent, stopped = [] }: FailoverInventory): boolean {
  return reduced?.k === 0 && !stopped.includes(reduced.leader) &&
    silent.some(({ id }) => id === reduced.leader);
}

/** The cluster's state, once no other member whose server keeps crashing is being promoted. */
async function afterFailingPromotion(
  to: string,
  { cluster, clock, limitMs, notify }: FailoverPorts,
): Promise<ClusterView> {
  const endsAt = clock.now() + limitMs;
  for (let round = 0;; round++) {
    const gathered = await gatherAnywhere(cluster, roundDeadlineMs);
    const { view } = gathered;
    const isFailing = view !== null && view.id !== to && isFailingPromotion(view);
    if (!isFailing || clock.now() >= endsAt) return gathered;
    if (round === 0) notify({ kind: "awaiting_promotion", node: view.id });
    await clock.sleep(failoverPollMs);
  }
}

/** Only the candidate itself knows which members it can reach. */
async function inventoryFrom(
  cluster: Cluster,
  to: string,
  isOutage: boolean,
): Promise<FailoverInventory> {
  const giveUp = ", or give up its data by stopping its agent";
  return await callOrRefuse(cluster, {
    node: to,
    method: "cluster.survey",
    params: {},
    deadlineMs: inventoryMs,
    action: `get a failover plan from ${to}`,
    next: "check that it is a member, then retry. If the error names " +
      `another member, correct that one${isOutage ? giveUp : ""}`,
  });
}
