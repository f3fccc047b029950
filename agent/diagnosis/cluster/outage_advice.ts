/** The commands that end an outage of writes, with the cheapest first. */
import { countIn } from "../../../mysql/gtid.ts";
import { plural } from "../../../lib/text.ts";
import { gtidPositions, position } from "../../schemas/positions.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import { type Advice, remedy } from "./advice.ts";
import {
  canLowerCount,
  cannotWriteState,
  canStand,
  electionOf,
  hasLostQuorum,
  hasLostState,
  hasReplicaAhead,
  isCrashing,
  isFailing,
  isStoppedByJob,
  lacksAcknowledgers,
  lacksData,
  leaderReaches,
  lostEverywhere,
  mayAcceptWrites,
  overdueElectionMs,
  reachesQuorum,
  votingPosition,
} from "./conditions.ts";
import { type ClusterView, type Gathered, isTooOld, statusesOf } from "./gather.ts";
import { endPause, problemsOf } from "./member_problems.ts";
import { bringBack, losesDataOf, statelessAdvice } from "./stateless_servers.ts";
import { nextLeader } from "./prediction.ts";
import { listed } from "./text.ts";
import { pauseOf, type Verdict } from "./verdict.ts";
import { commands } from "../registry/commands.ts";
import { named, type ProblemName } from "../registry/problems.ts";
import { describeCopies, fullCount, hasVacancy, startOf } from "./redundancy.ts";
import { coversReduction } from "../../../raft/model/quorum.ts";
import { describeUnlogged } from "../../../raft/model/reason_messages.ts";
import type { NodeId } from "../../../raft/model/types.ts";

/** A primary that evicts members gives up its term, and is elected again. */
export const evictionDowntime = "writes stop for one election, usually about 5 s";

/** The cost of an eviction by a primary that has a quorum. */
export const evictionCost = `No acknowledged write is lost, but ${evictionDowntime}`;

/** Empty while a primary can commit or is about to be elected, and if a member is too old to tell. */
export function outageAdvice(
  known: ClusterView,
  { name }: Pick<Verdict, "name">,
): readonly Advice[] {
  const { view } = known;
  if (view === null || view.cluster === null || name === "leader_silent") return [];
  if (known.nodes.some(isTooOld)) return [];
  const cluster = { view, nodes: known.nodes.filter(({ id }) => view.members.includes(id)) };
  if (view.role === "LEADER" && !isFailingPromotion(view)) return unblockCommits(cluster);
  const statuses = statusesOf(cluster.nodes);
  // The members have yet to notice that their leader is gone.
  if (statuses.some((one) => one.id === view.leader && hasLostState(one))) return [];
  const target = bestTarget(statuses);
  const { winner, needed, elsewhere } = nextLeader(cluster);
  if (winner !== null && !statuses.some(isCrashing)) {
    if (overdueElectionMs(cluster) === null) return [];
    const what = 'the election does not end: correct what "xenon why" and the logs ' +
      "report, or request an election, which names what prevents it";
    const fix = `xenon cluster failover --to ${winner}`;
    return [{ node: winner, name: "election_blocked", ...remedy(what, fix) }];
  }
  const successor = winner === null ? nextLeader(without(cluster, "paused")).winner : null;
  if (successor !== null) return [{ node: successor, name: "paused", ...endPause }];
  if (mayAcceptWrites(cluster) && name === "majority_silent") return cancelJobs(cluster);
  const stateless = statelessAdvice(cluster, target, elsewhere);
  if (stateless !== null || target === undefined) return stateless ?? [];
  const forced = mayAcceptWrites(cluster) ? [] : lastResorts(cluster, target, "forced_failover");
  if (target.lacksUnlogged && !mayAcceptWrites(cluster)) {
    const { node } = target.lacksUnlogged;
    const message = "bring back this member and its MySQL server, or another that has " +
      `${describeUnlogged(target.lacksUnlogged)}. It then becomes the primary, and nothing is lost`;
    return [...cancelJobs(cluster), { node, name: "unlogged_elsewhere", message }, ...forced];
  }
  // Without force, the command can add votes only by starting servers.
  const stopped = statuses.filter((status) => view.voters.includes(status.id) && canStart(status));
  const voters = statuses.filter((status) => stopped.includes(status) || electionOf(status).votes);
  const couldVote = voters.map(({ id }) => id as NodeId);
  if (elsewhere !== null && !coversReduction(elsewhere, couldVote)) {
    const isBack = statuses.some((one) => one.id === elsewhere.leader && hasLostState(one));
    const holder = isBack ? [] : [bringBack(elsewhere)];
    return [...cancelJobs(cluster), ...holder, ...forced];
  }
  const mayWin = stopped.length > 0 ? voters.length >= needed : winsAfterFetch(cluster, target);
  if (hasFailedApplier(target) || lostEverywhere(cluster) > 0 || !mayWin) {
    return [...cancelJobs(cluster), ...forced];
  }
  const what = "start stopped servers, fetch what this node lacks from the others' logs, and " +
    "elect it if that loses nothing";
  return [...cancelJobs(cluster), {
    node: target.id,
    name: "election_blocked",
    ...remedy(what, `xenon cluster failover --to ${target.id}`),
  }, ...forced];
}

/** Whether a member's server is down, and the member could vote once that server is started. */
function canStart(status: NodeStatus): boolean {
  const { role, mysql, mysqld } = status;
  return role !== "WITNESS" && mysql.state !== "ALIVE" && !isStoppedByJob(status) &&
    !mysqld.noData && !hasLostState(status);
}

/**
 * The cluster as it would be if the reasons in `names` no longer kept any member from being
 * promoted.
 */
function without({ nodes, view }: Gathered, ...names: readonly ProblemName[]): Gathered {
  const cleared = (status: NodeStatus): NodeStatus => {
    const { ineligible, election } = status;
    if (!election || !ineligible?.reasons.some(named(...names))) return status;
    const reasons = ineligible.reasons.filter((reason) => !named(...names)(reason));
    return {
      ...status,
      ineligible: reasons.length > 0 ? { ...ineligible, reasons } : null,
      election: { ...election, stands: reasons.every(named("transactions_uncertain")) },
    };
  };
  const members = nodes.map((node) => "ok" in node ? { ...node, ok: cleared(node.ok) } : node);
  return { view, nodes: members };
}

/** Whether `target` would be elected on request, once it has fetched what the others have. */
function winsAfterFetch(cluster: Gathered, target: NodeStatus): boolean {
  const executed = statusesOf(cluster.nodes).map(votingPosition).reduce(gtidPositions.union);
  const fetched = { id: target.id, ok: { ...target, mysql: { ...target.mysql, executed } } };
  const nodes = cluster.nodes.map((node) => node.id === target.id ? fetched : node);
  const after = without({ ...cluster, nodes }, "paused", "committed_missing", "transactions_lost");
  return nextLeader(after).electable.includes(target.id);
}

/** Empty if the leader in `view` can commit, or is about to lower its wait count. */
function unblockCommits(cluster: Gathered): readonly Advice[] {
  const { view, nodes } = cluster;
  // During maintenance, agents may be stopped on purpose while their servers acknowledge.
  const isImpaired = view.reduced || !mayAcceptWrites(cluster);
  if (pauseOf(nodes) !== null && !reachesQuorum(cluster) && isImpaired && !view.pair) {
    const what = "it has no quorum, and stays the primary only during the pause. If the other " +
      "voters are permanently lost, a forced failover evicts them. It needs the pause to end, " +
      "which stops writes";
    return [{ node: view.id, name: "paused", ...remedy(what, commands.resume) }];
  }
  // Continuing without such a replica would reuse the GTIDs of its transactions.
  if (hasReplicaAhead(cluster)) return [];
  // The successor of a removed voter can be added only with a quorum.
  if (hasVacancy(view) && !reachesQuorum(cluster) && !hasLostQuorum(view)) {
    return lastResorts(cluster, view, "servers_gone");
  }
  const k = view.reducible && reachesQuorum(cluster) ? view.lowestCount : view.quorum.k;
  if (!lacksAcknowledgers(cluster, k) || mayAcceptWrites(cluster)) return [];
  const lower = fullCount(view) - 1;
  if (!canLowerCount(cluster) && !view.pair) {
    const forced = rebuildsHelp(cluster, k) ? [] : lastResorts(cluster, view, "servers_gone");
    return [...cancelJobs(cluster), ...forced];
  }
  const copies = describeCopies({ leader: view.id, k: lower });
  const setting = remedy(
    `to continue at once, with new writes ${copies} until a replica is back, run on that host ` +
      "(and again with --cluster once all members are back)",
    `xenon config set raft.min-acknowledgements ${lower}`,
  );
  const lost = view.pair ? nodes.filter((node) => "failed" in node) : [];
  return [
    { node: view.id, name: "servers_gone", ...setting },
    ...lost.filter(({ id }) => view.voters.includes(id)).map(({ id }) => removalFromPair(view, id)),
  ];
}

function removalFromPair({ id }: NodeStatus, lost: string): Advice {
  const what = `if ${lost} is permanently lost, remove it instead. Commits then wait again as ` +
    'soon as a new host has caught up after "xenon join"';
  return { node: id, name: "host_replacement", ...remedy(what, `xenon cluster remove ${lost}`) };
}

/** Whether the rebuilds that can run now would give the leader `k` acknowledgements. */
function rebuildsHelp(cluster: Gathered, k: number): boolean {
  const rebuilt = cluster.nodes.filter((node) =>
    "ok" in node && cluster.view.voters.includes(node.id) && !hasLostState(node.ok) &&
    problemsOf(node, cluster).some(({ needs }) => needs?.kind === "rebuild")
  );
  return !lacksAcknowledgers(cluster, k - rebuilt.length);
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

/** Whether its server is in an ordinary start, such as a crash recovery. */
function isReturning(status: NodeStatus): boolean {
  return status.mysqld.starting === true && !isStoppedByJob(status) && !isCrashing(status) &&
    !cannotWriteState(status) && !hasLostState(status);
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
    Number(!status.lacksUnlogged),
    gtidPositions.markerTerm(votingPosition(status), status.cluster ?? ""),
    countIn(hasFailedApplier(status) ? status.mysql.executed : votingPosition(status)),
    Number(status.voters.includes(status.id)),
    status.priority,
  ];
  // Before the first promotion, no server has a term marker.
  const hadData = statuses.some(({ election, cluster }) =>
    [election?.promised, election?.committed, election?.heard]
      .some((set = "") => gtidPositions.markerTerm(position(set), cluster ?? "") > 0)
  );
  return statuses.filter(({ role, id, members }) => role !== "WITNESS" && members.includes(id))
    .filter((status) => !hasLostState(status) && !(hadData && lacksData(status, status)))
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
  const stateless = statusesOf(others).filter((one) =>
    hasLostState(one) && one.mysql.state === "ALIVE" && !lacksData(one, target) &&
    target.mysql.state === "ALIVE"
  );
  const unfetched = stateless.filter((one) => target.role !== "LEADER" && losesDataOf(one, target))
    .map(({ id }) => id);
  const isFetched = (id: string) =>
    stateless.some((one) => one.id === id) && !unfetched.includes(id);
  const { awaitsLeader = false } = target.mysqld;
  const gainsVote = !target.voters.includes(target.id);
  const costs = [
    awaitsLeader && "first starts MySQL without a rewind",
    evicted.length > 0 && `evicts ${listed(evicted, "and")}`,
    gone > 0 && `loses ${plural(gone, "transaction")} that no reachable member has`,
    lost.length > 0 && name !== "servers_gone" &&
    `loses any writes that exist only on ${listed(lost, "or")}`,
    elsewhere !== null && elsewhere.leader !== target.id && !isFetched(elsewhere.leader) &&
    `may lose ALL WRITES SINCE ${startOf(elsewhere)}`,
    target.lacksUnlogged !== undefined && `LOSES ${describeUnlogged(target.lacksUnlogged)}`,
    ahead.length > 0 &&
    `evicts ${membersAhead} and loses the last writes, if they cannot be fetched from there`,
    unfetched.length > 0 && `loses the transactions that only ${listed(unfetched, "or")} has`,
    discards && "discards what this node's failed applier has not applied",
    gainsVote && "makes this member a voter",
    target.voters.filter((id) => !evicted.includes(id)).length + Number(gainsVote) < 2 &&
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
    ...lost.map((node) => laterReplacement(target, node)),
  ];
}

function laterReplacement({ witness }: NodeStatus, node: string): Advice {
  const join = commands.replace(node, { witness: node === witness }).line;
  const message = "if its host is permanently lost, replace it once writes are back: run " +
    `"xenon invite HOST" on a member, and "${join}" on the new host (without --replace once it ` +
    "is evicted)";
  return { node, name: "host_replacement", message };
}
