/** What ends the outage when `cluster failover` is refused. */
import { agentControl } from "../../agent/config/agent_control.ts";
import type { FailoverInventory } from "../../agent/schemas/cluster.ts";
import { assessMember } from "../../agent/diagnosis/cluster/assessment.ts";
import { canStand, mayAcceptWrites } from "../../agent/diagnosis/cluster/conditions.ts";
import {
  type ClusterView,
  type Gathered,
  statusesOf,
} from "../../agent/diagnosis/cluster/gather.ts";
import { remediesByReason } from "../../agent/diagnosis/cluster/member_problems.ts";
import { listed, oneLine } from "../../agent/diagnosis/cluster/text.ts";
import type { LeaderState } from "./plan.ts";

/** A member without an agent can always be evicted. */
function giveUp(nodes: readonly string[], to: string): string {
  const stops = new Set(nodes.map((node) => `"${agentControl(node).stop}"`));
  const stop = `run ${listed([...stops], "and")} there`;
  return `to give up what exists only on ${listed(nodes, "and")}, ${stop}, then: ${forced(to)}`;
}

function forced(to: string): string {
  return `xenon cluster failover --to ${to} --allow-data-loss`;
}

/** What `xenon why` advises for a member. `reason` is used if it does not respond here. */
export function repair(cluster: ClusterView, id: string, reason = ""): string {
  const advice = cluster.nodes.filter((node) => node.id === id && "ok" in node)
    .flatMap((node) => assessMember(cluster, node).advice).map(({ message }) => message);
  const fallback =
    remediesByReason(id, id)[reason === "server_unavailable" ? "server_stopped" : reason]
      ?.message ?? "follow xenon why";
  return `on ${id}, ${advice.join("; ") || fallback}`;
}

export const primaryMayRun = "the primary may still accept writes: bring the unavailable members " +
  "back as xenon why advises, or power their hosts off and retry";

/** Neither a dry run nor a failover that cannot be lossless starts a server that waits for its rewind. */
function startForPlan(to: string): string {
  return "bring the other members back, or repeat the command with --allow-data-loss, but without " +
    `--dry-run and --cluster: it starts MySQL, shows the plan and asks before it evicts. If you then decline, ${to} may need a ` +
    "rebuild, because it starts without a rewind";
}

function remedyWithLeader(cluster: ClusterView, leader: string, to: string): string {
  if (leader !== to) {
    const retry = `if ${leader} is lost, retry in a few seconds`;
    if (mayAcceptWrites(cluster)) return `${retry}; otherwise run xenon why on that host`;
    return `${retry}; if it runs and accepts no writes, then ${giveUp([leader], to)}`;
  }
  const lossless = "repair a replica as xenon why advises";
  const replicas = statusesOf(cluster.nodes)
    .filter(({ id, role }) => id !== to && role !== "WITNESS").map(({ id }) => id);
  if (replicas.length === 0 || mayAcceptWrites(cluster)) return lossless;
  return `${lossless}; or, ${giveUp(replicas, to)}`;
}

export function failoverRemedy(
  { refused, alternative }: FailoverInventory,
  to: string,
  cluster: ClusterView,
): string {
  const first = refused?.reasons[0];
  const name = first?.name;
  const node = String(first?.node ?? to);
  const reason = String(first?.reason);
  const others = statusesOf(cluster.nodes).filter(({ id }) => id !== to);
  if (name === "cluster_led") return remedyWithLeader(cluster, node, to);
  if (mayAcceptWrites(cluster)) return primaryMayRun;
  if (node === to) {
    if (alternative === undefined && (reason === "gtids_reset" || reason === "binlog_closed")) {
      const { stop, startAndWait } = agentControl(to);
      return "bring back another member. Only if all are permanently lost and powered off, give up " +
        `their later writes and start a new cluster on ${to}: ${stop} && ` +
        `xenon cluster leave --force && ${startAndWait} && xenon cluster add ${to} --alone`;
    }
    const own = statusesOf(cluster.nodes).find(({ id }) => id === to);
    if (alternative === undefined && own?.mysqld.awaitsLeader) return startForPlan(to);
    return alternative === undefined
      ? `${repair(cluster, to, reason)}; then retry`
      : `promote another node: xenon cluster failover --to ${alternative}`;
  }
  const stands = others.every((status) => status.id !== node || canStand(status));
  const lossless = (name === "survivor_ahead" || name === "survivor_has_unlogged") && stands
    ? `promote that node instead: ${forced(node)}`
    : `${repair(cluster, node, reason)}, and retry`;
  return `${lossless}; or, ${giveUp([node], to)}`;
}

/** What to do instead of a failover while there is a leader. */
export function insteadOfFailover(state: LeaderState, cluster: Gathered, to: string): string {
  const { view } = cluster;
  switch (state) {
    case "paused_without_majority":
      return "failovers are paused; run xenon cluster resume first";
    case "unacknowledged":
      if (mayAcceptWrites(cluster)) return primaryMayRun;
      return `to continue without the unreachable members: xenon cluster failover --to ${view.id}`;
    case "promoting":
      return `its promotion is still in progress: ${oneLine(view.message)}`;
    case "not_writable":
      return repair(cluster, view.id);
    case "serving":
      if (view.id === to) return "check xenon cluster status";
      return `switch over without data loss: xenon cluster switchover --to ${to}`;
  }
}
