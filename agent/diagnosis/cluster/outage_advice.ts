/** The commands that end an outage of writes, with the cheapest first, or replace a lost host. */
import { count, parse } from "../../../mysql/gtid.ts";
import { plural } from "../../../lib/text.ts";
import { isUnreachable } from "../../transport/rpc/calls.ts";
import { gtidPositions } from "../../schemas/positions.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import { type Advice, remedy } from "./advice.ts";
import {
  canAcknowledge,
  cannotWriteState,
  canStand,
  commitsWait,
  hasServingPrimary,
  isCrashing,
  isReverted,
  isStoppedByJob,
  isUnreachableOnlyFromHere,
  lacksServers,
  leaderReaches,
  lostEverywhere,
  mayAcceptWrites,
  overdueElectionMs,
  votingPosition,
} from "./conditions.ts";
import { type ClusterView, type Gathered, statusesOf, type StatusResult } from "./gather.ts";
import { nextLeader } from "./prediction.ts";
import { listed } from "./text.ts";
import type { Verdict } from "./verdict.ts";
import type { ProblemName } from "../registry/problems.ts";
import { describeCopies, fullCount, lowestCountOf, startOf } from "./redundancy.ts";
import { coversReduction } from "../../../raft/model/quorum.ts";
import type { NodeId } from "../../../raft/model/types.ts";

/** A primary that evicts members gives up its term, and is elected again. */
export const evictionDowntime = "writes stop for one election, usually about 5 s";

/** The cost of an eviction by a primary that has a quorum. */
export const evictionCost = `No acknowledged write is lost, but ${evictionDowntime}`;

/** Empty while a primary can commit, or is about to be elected. */
export function outageAdvice(
  cluster: ClusterView,
  { name }: Pick<Verdict, "name">,
): readonly Advice[] {
  if (cluster.view === null || cluster.view.cluster === null || name === "leader_silent") return [];
  const { view, nodes } = cluster;
  if (view.role === "LEADER" && !isFailingPromotion(view)) return unblockCommits(cluster);
  const statuses = statusesOf(nodes);
  const target = bestTarget(statuses);
  const { winner, votes, needed, elsewhere } = nextLeader(cluster);
  if (target === undefined) return [];
  if (winner !== null && !statuses.some(isCrashing)) {
    if (overdueElectionMs(cluster) === null) return [];
    const what = 'the election does not end: correct what "xenon why" and the logs ' +
      "report, or request an election, which names what prevents it";
    const fix = `xenon cluster failover --to ${winner}`;
    return [{ node: winner, name: "election_blocked", ...remedy(what, fix) }];
  }
  const forced = mayAcceptWrites(cluster) ? [] : lastResorts(cluster, target, "forced_failover");
  const noQuorum = name === "majority_silent";
  // Without force, the command can add votes only by starting servers.
  const stopped = statuses.some((status) =>
    status.role !== "WITNESS" && status.mysql.state !== "ALIVE" && !isStoppedByJob(status)
  );
  const startHelps = stopped && coversReduction(elsewhere, statuses.map(({ id }) => id as NodeId));
  if (elsewhere !== null && !startHelps) {
    const since = startOf(elsewhere);
    return [...cancelJobs(cluster), {
      node: elsewhere.leader,
      name: "writes_elsewhere",
      message: `bring this member back with its data: it has all writes since ${since}`,
    }, ...forced];
  }
  const cannotFetch = lostEverywhere(cluster) > 0 && statuses.some(isReverted);
  if (hasFailedApplier(target) || cannotFetch || votes < needed && !noQuorum && !stopped) {
    return [...cancelJobs(cluster), ...forced];
  }
  const what = noQuorum
    ? "if the other members are permanently lost, see what a forced failover would cost"
    : "start stopped servers, fetch what this node lacks from the others' logs, and elect it if " +
      "that loses nothing";
  return [...cancelJobs(cluster), {
    node: target.id,
    name: noQuorum ? "majority_gone" : "election_blocked",
    ...remedy(what, `xenon cluster failover --to ${target.id}`),
  }, ...forced];
}

/** Empty if the leader in `view` can commit, or is about to lower its wait count. */
function unblockCommits(cluster: Gathered): readonly Advice[] {
  const { view } = cluster;
  const { votes, needed } = nextLeader(cluster);
  const isReducible = view.reducible && votes >= needed;
  const k = isReducible ? lowestCountOf(view) : view.quorum.k;
  if (!lacksAcknowledgers(cluster, k) || mayAcceptWrites(cluster)) return [];
  const lower = fullCount(view) - 1;
  const copies = describeCopies({ leader: view.id, k: lower });
  const setting = remedy(
    `to continue at once, with new writes ${copies} until a replica is back, run on that host ` +
      "(and again with --cluster once all members are back)",
    `xenon config set raft.min-acknowledgements ${lower}`,
  );
  const helps = isReducible && !lacksAcknowledgers(cluster, lower);
  return [
    ...helps ? [{ node: view.id, name: "servers_gone", ...setting }] : [],
    ...cancelJobs(cluster),
    ...lastResorts(cluster, view, "servers_gone"),
  ];
}

/** A clone does not finish while commits wait on its donor. */
function cancelJobs({ nodes, view }: Gathered): readonly Advice[] {
  const starts = (status: NodeStatus) => status.mysqld.starting && !isStoppedByJob(status);
  if (statusesOf(nodes).some(starts)) return [];
  const what =
    "writes need another replica. If no other can come back, and this one still received " +
    "transactions before its rebuild and has its old data (no --discard-old), cancel the job on that host";
  return statusesOf(nodes).filter((status) =>
    view.voters.includes(status.id) && isStoppedByJob(status)
  )
    .map(({ id }) => ({
      node: id,
      name: "server_unavailable",
      ...remedy(what, "xenon jobs cancel"),
    }));
}

/** A server that keeps crashing may never get through its relay log. */
export function isFailingPromotion(leader: NodeStatus): boolean {
  return isCrashing(leader) && leader.promotion !== "";
}

/** Whether fewer than `k` replicas can acknowledge the commits of the leader in `view`. */
export function lacksAcknowledgers(cluster: Gathered, k = fullCount(cluster.view)): boolean {
  const { nodes, view } = cluster;
  const hidden = nodes.filter((node) =>
    "failed" in node && node.id !== view.witness && leaderReaches(cluster, node.id)
  );
  const able = statusesOf(nodes).filter((status) =>
    status.id !== view.id && view.voters.includes(status.id) && status.role === "FOLLOWER" &&
    !isFailing(status) &&
    (canAcknowledge(status) || status.ineligible === null && status.warnings.length === 0)
  );
  return able.length + (commitsWait(view) ? 0 : hidden.length) < k;
}

function isFailing(status: NodeStatus): boolean {
  if (cannotWriteState(status)) return true;
  return status.role !== "WITNESS" && (status.mysql.state !== "ALIVE" || isCrashing(status));
}

/** Whether its server is in an ordinary start, such as a crash recovery. */
function isReturning(status: NodeStatus): boolean {
  return status.mysqld.starting === true && !isStoppedByJob(status) && !isCrashing(status) &&
    !cannotWriteState(status);
}

function hasFailedApplier({ ineligible }: NodeStatus): boolean {
  return ineligible?.reasons[0]?.name === "applier_failed";
}

/** A server that is down ranks before one that is known to be ineligible, because it may start. */
function eligibilityRank(status: NodeStatus): number {
  if (status.mysql.state !== "ALIVE") return 2;
  if (canStand(status)) return 3;
  return hasFailedApplier(status) ? 0 : 1;
}

function bestTarget(statuses: readonly NodeStatus[]): NodeStatus | undefined {
  const ranks = (status: NodeStatus) => [
    Number(!isCrashing(status) && !cannotWriteState(status)),
    eligibilityRank(status),
    gtidPositions.markerTerm(votingPosition(status), status.cluster ?? ""),
    Number(count(parse(hasFailedApplier(status) ? status.mysql.executed : votingPosition(status)))),
    Number(status.voters.includes(status.id)),
    status.priority,
  ];
  return statuses.filter(({ role, id, members }) => role !== "WITNESS" && members.includes(id))
    .map((status) => ({ status, ranks: ranks(status) }))
    .sort((left, right) => right.ranks.map((rank, at) => rank - left.ranks[at]!).find(Boolean) ?? 0)
    .at(0)?.status;
}

/** Only an operator can know that the other members will not return. */
function lastResorts(cluster: Gathered, target: NodeStatus, name: ProblemName): readonly Advice[] {
  const others = cluster.nodes.filter((node) =>
    node.id !== target.id && ("ok" in node || !leaderReaches(cluster, node.id))
  );
  const failing = others.filter((node) => "failed" in node || isFailing(node.ok));
  const evicted = failing.map(({ id }) => id);
  const discards = hasFailedApplier(target);
  // The GTID set of a starting server is not known yet.
  const ahead = statusesOf(others).filter((status) =>
    target.role !== "LEADER" && !isReturning(target) && !isFailing(status) && !canStand(status) &&
    !gtidPositions.contains(votingPosition(target), votingPosition(status))
  ).map(({ id }) => id);
  const allReturn = failing.every((node) => "ok" in node && isReturning(node.ok));
  const gone = lostEverywhere(cluster);
  if (allReturn && ahead.length === 0 && !discards && gone === 0) return [];
  const lost = others.filter((node) => "failed" in node).map(({ id }) => id);
  const membersAhead = listed(ahead, "and");
  const { elsewhere } = nextLeader(cluster);
  const { awaitsLeader = false } = target.mysqld;
  const gainsVote = !target.voters.includes(target.id);
  const costs = [
    awaitsLeader && "first starts MySQL without a rewind",
    evicted.length > 0 && `evicts ${listed(evicted, "and")}`,
    gone > 0 && `loses ${plural(gone, "transaction")} that no reachable member has`,
    lost.length > 0 && name !== "servers_gone" &&
    `loses any writes that exist only on ${listed(lost, "or")}`,
    elsewhere !== null && elsewhere.leader !== target.id &&
    `may lose ALL WRITES SINCE ${startOf(elsewhere)}`,
    ahead.length > 0 &&
    `evicts ${membersAhead} and loses the last writes, if they cannot be fetched from there`,
    discards && "discards what this node's failed applier has not applied",
    gainsVote && "makes this member a voter",
    target.voters.filter((id) => !evicted.includes(id)).length + Number(gainsVote) < 3 &&
    "leaves replication asynchronous",
  ].filter((cost) => cost !== false);
  // A dry run starts no server, and has no plan without the target's GTID set.
  const preview = target.mysql.state === "ALIVE"
    ? "--dry-run shows the details"
    : "it shows the details and asks before it evicts";
  const what = `as a last resort, force a failover. It ${costs.join("; it ")} ` +
    `(power lost hosts off first; ${preview})`;
  const fix = `xenon cluster failover --to ${target.id} --allow-data-loss`;
  return [
    { node: target.id, name, ...remedy(what, fix) },
    ...lost.map((node) => ({
      node,
      name: "host_replacement",
      message: "if its host is permanently lost, replace it once writes are back, which copies " +
        `all data: run "xenon invite HOST" on a member, and "${joinCommand(target, node)}" on ` +
        "the new host (without --replace once it is evicted)",
    })),
  ];
}

/** For a member that is down. Empty during an outage, in which `join` would be refused. */
export function replacementAdvice(cluster: ClusterView, node: StatusResult): readonly Advice[] {
  if ("ok" in node || !isUnreachable(node.failed)) return [];
  if (isUnreachableOnlyFromHere(cluster, node)) return [];
  if (!hasServingPrimary(cluster) || commitsWait(cluster.view)) return [];
  const { reduced, voters } = cluster.view;
  if (reduced && voters.includes(node.id)) return evictionAdvice(cluster, node.id);
  if (lacksServers(cluster)) return [];
  const what = 'if its host is permanently lost, run "xenon invite HOST" on a member, ' +
    "and then on the new host";
  const fix = joinCommand(cluster.view, node.id);
  return [{ node: node.id, name: "host_replacement", ...remedy(what, fix) }];
}

/** While the wait count is lowered, a voter can be neither removed nor replaced. */
function evictionAdvice(cluster: Gathered, node: string): readonly Advice[] {
  if (!lacksAcknowledgers(cluster)) return [];
  const { id } = cluster.view;
  const what = "if the unavailable hosts are permanently lost, evict them before new ones join. " +
    evictionCost;
  const fix = `xenon cluster failover --to ${id} --allow-data-loss`;
  return [{ node, name: "host_replacement", ...remedy(what, fix), on: id }];
}

function joinCommand({ witness }: NodeStatus, lost: string): string {
  return `xenon join --replace ${lost}${lost === witness ? " --witness" : ""}`;
}
