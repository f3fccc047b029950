/** Conditions that an operator can wait for. Each returns null if it holds, otherwise what is missing. */
import { lacksRows } from "../../schemas/verify.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import {
  type ClusterView,
  type Gathered,
  isTooOld,
  leaderOf,
  statusesOf,
  type StatusResult,
  tooOldMessage,
} from "./gather.ts";
import { downOrStarting, oneLine } from "./text.ts";
import { gtidPositions, position } from "../../schemas/positions.ts";
import type { Elector } from "../../../raft/election/election.ts";
import { EMPTY_POSITION, type Position } from "../../../raft/model/types.ts";
import { isNeverWritable } from "../../../raft/election/priority.ts";
import { quorumOf } from "../../../raft/model/quorum.ts";
import { isRevertName } from "../../../raft/model/state.ts";
import type { ReasonName } from "../../../raft/model/reason.ts";
import { contains, countIn, parse } from "../../../mysql/gtid.ts";
import { type CheckName, withTrait } from "../registry/checks.ts";
import { named } from "../registry/problems.ts";
import { fullCount, hasVacancy } from "./redundancy.ts";

export type Condition = (gathered: Gathered) => string | null;

const noPrimary = "there is no primary";
/** A busy replica is often a few seconds behind. */
const lagSecondsMax = 5;

/** Whether the node has finished its promotion. In a read-only cluster, its server stays read-only. */
export function servesClients({ role, mysql, readOnlyPrimary }: NodeStatus): boolean {
  return role === "LEADER" && (mysql.option === "READWRITE" || readOnlyPrimary);
}

export function primaryServesClients(gathered: Gathered): string | null {
  const leader = leaderOf(gathered.nodes);
  if (leader === undefined) return tooOldMessage(gathered) ?? noPrimary;
  if (hasLostQuorum(leader)) {
    return tooOldMessage(gathered) ?? `${leader.id} has no contact with a quorum`;
  }
  const { mysql, promotion } = leader;
  if (mysql.state === "ALIVE" && servesClients(leader) && promotion === "") return null;
  if (leader.mysqld.inaccessible) return `MySQL on ${leader.id} is ${downOrStarting(leader)}`;
  if (leader.reasons[0]?.name === "server_stalled") return `MySQL on ${leader.id} is stalled`;
  if (leader.reasons.some(named("diverged"))) {
    return `${leader.id} has diverged, and stays read-only until another node can take over`;
  }
  if (leader.reasons.some(named("objects_differ"))) {
    return `the objects of ${leader.id} differ, so it stays read-only until another node takes over`;
  }
  if (leader.reasons.some(named("rows_unverified"))) {
    return `${leader.id} may lack rows, and stays read-only until another node can take over`;
  }
  if (leader.reasons.some(named("virtual_ip_unreachable", "load_balancer_missing"))) {
    return `clients would not reach ${leader.id}, which stays read-only until another node takes over`;
  }
  return leader.reasons[0]?.name === "successor_awaited"
    ? `${leader.id} is configured never to be writable, and keeps the data until another node takes over`
    : `${leader.id} was elected, but its server is not writable yet`;
}

/** The primary serves clients, and they can reach it at the virtual IP. */
export function clientsReachPrimary(gathered: Gathered): string | null {
  const leader = leaderOf(gathered.nodes);
  return leader?.clients.reachable === false
    ? `clients cannot reach ${leader.id} at the virtual IP`
    : primaryServesClients(gathered);
}

/** Whether `view` is the status of a primary that serves clients. */
export function hasServingPrimary(
  cluster: ClusterView,
): cluster is Gathered & { view: { role: "LEADER" } } {
  return cluster.view !== null && cluster.view.role === "LEADER" &&
    primaryServesClients(cluster) === null;
}

/** Whether writes may depend on a member that is too old to report its state. */
export function isStateUnknown(cluster: ClusterView): boolean {
  return cluster.nodes.some(isTooOld) && !hasServingPrimary(cluster);
}

/** Such a leader keeps its role for a grace period, although another may have been elected. */
export function hasLostQuorum({ reasons }: NodeStatus): boolean {
  return reasons[0]?.name === "quorum_silent";
}

/** Whether enough voters answer the leader in `view`. During a pause, it stays without them. */
export function reachesQuorum(gathered: Gathered): boolean {
  const { nodes, view } = gathered;
  const answering = nodes.filter((node) =>
    "ok" in node
      ? view.voters.includes(node.id) && !hasLostState(node.ok)
      : leaderReaches(gathered, node.id)
  );
  return answering.length >= view.quorum.q;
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

export function isFailing(status: NodeStatus): boolean {
  if (cannotWriteState(status) || hasLostState(status)) return true;
  return status.role !== "WITNESS" && (status.mysql.state !== "ALIVE" || isCrashing(status));
}

/** Whether the leader in `view` could commit with a lower wait count, whatever its minimum is. */
export function canLowerCount(cluster: Gathered): boolean {
  const { view } = cluster;
  return view.reducible && reachesQuorum(cluster) &&
    !lacksAcknowledgers(cluster, fullCount(view) - 1);
}

/**
 * Whether the leader in `view` could lower its wait count, so that a rebuild or a join can copy its
 * data. To go below its minimum it must suspend writes and be elected again, which needs a quorum
 * of votes.
 */
export function canUnblockCopy(cluster: Gathered): boolean {
  const { nodes, view } = cluster;
  const votes = statusesOf(nodes).filter((one) =>
    view.voters.includes(one.id) && electionOf(one).votes
  );
  return canLowerCount(cluster) &&
    (view.lowestCount < fullCount(view) || votes.length >= view.quorum.q);
}

/** Whether the leader could copy its data and change the member list. */
export function canReplaceMembers(cluster: ClusterView): cluster is Gathered {
  if (cluster.view === null || cluster.nodes.some(isTooOld)) return false;
  if (cluster.view.role !== "LEADER" || hasLostQuorum(cluster.view)) return false;
  if (lacksAcknowledgers(cluster)) return canUnblockCopy(cluster);
  return primaryServesClients(cluster) === null && !commitsWait(cluster.view) &&
    reachesQuorum(cluster);
}

/** Whether the reachable voters have too few servers for a primary and its acknowledgements. */
export function lacksServers({ nodes, view }: Gathered, k = fullCount(view)): boolean {
  const { voters, witness } = view;
  return statusesOf(nodes).filter(({ id }) => voters.includes(id) && id !== witness).length <= k;
}

/** A reinstalled member responds, but neither votes nor acknowledges. */
export function withoutReinstalled({ nodes, view }: Gathered): Gathered {
  return { view, nodes: nodes.filter((node) => !("ok" in node && hasLostState(node.ok))) };
}

/** Whether the removal of these members would end automatic failover, or semi-sync in a pair. */
export function leavesTooFewVoters(view: NodeStatus, removed: readonly string[]): boolean {
  const { voters, witness, quorum } = view;
  const votes = removed.filter((id) => voters.includes(id) || id === witness).length;
  return votes > 0 && fullCount(view) > 0 && quorumOf(quorum.n - votes).k === 0;
}

/** Whether only its minimum keeps this primary from lowering its count, and it can suspend writes instead. */
export function maySuspendWrites(leader: NodeStatus): boolean {
  return leader.role === "LEADER" && leader.reducible === true &&
    leader.lowestCount === fullCount(leader);
}

/** The primary is writable, every member replicates from it, and every voter could help in a failover. */
export function clusterIsHealthy(gathered: Gathered): string | null {
  const ids = gathered.nodes.map(({ id }) => id);
  return tooOldMessage(gathered) ?? clientsReachPrimary(gathered) ?? replicate(ids, gathered) ??
    fullTolerance(gathered) ??
    acknowledge(ids, gathered) ?? fullRedundancy(gathered) ?? lagging(gathered) ??
    readLockOf(gathered.view);
}

/** Fewer than three voters tolerate no failure at best, so their tolerance shows none of this. */
function fullRedundancy({ view }: Gathered): string | null {
  if (view.readOnly?.suspended) return "writes are suspended until a replica acknowledges";
  if (hasVacancy(view)) return "a replacement has not ended yet";
  if (commitsWait(view)) return "too few replicas acknowledge commits";
  const usual = named("one_voter", "asynchronous", "data_suspect");
  const isImpaired = view.tolerance.reasons.some((one) => !usual(one) && !isIntended(one.name));
  return isImpaired ? view.tolerance.message : null;
}

/** The primary of a pair lets commits wait only after its replica has caught up. */
function pairWaits({ view: { pair, tolerance } }: Gathered): string | null {
  const isRaising = pair && tolerance.reasons.some(named("redundancy_reduced"));
  return isRaising ? "commits do not wait for the replica yet" : null;
}

/** The warning about a global read lock on the primary, or null. */
export function readLockOf({ warnings }: NodeStatus): string | null {
  const lock = warnings.find(named("global_read_lock"));
  return lock === undefined ? null : oneLine(lock.message);
}

export function healthyAndCaughtUp(): Condition {
  const inSync = caughtUp();
  return (gathered) => clusterIsHealthy(gathered) ?? inSync(gathered);
}

/**
 * No voter lags, and each has applied what the primary had at the first check. MySQL reports no lag
 * while a receiver is still fetching a backlog.
 */
export function caughtUp(): Condition {
  let first: NodeStatus | undefined;
  return (gathered) => {
    const lag = lagging(gathered);
    if (lag !== null) return lag;
    const leader = leaderOf(gathered.nodes);
    if (first?.term !== leader?.term) first = leader;
    const target = parse(first?.mysql.executed ?? "");
    const behind = votingReplicas(gathered).find(({ mysql }) =>
      !contains(parse(mysql.executed), target)
    );
    return behind === undefined ? null : `${behind.id} has not caught up with the primary yet`;
  };
}

function lagging(gathered: Gathered): string | null {
  const behind = votingReplicas(gathered).find(({ mysql }) =>
    Number(mysql.secondsBehind) > lagSecondsMax
  );
  return behind === undefined ? null : `${behind.id} is ${behind.mysql.secondsBehind} s behind`;
}

/** Without those that are delayed on purpose. */
function votingReplicas({ nodes }: Gathered): readonly NodeStatus[] {
  return statusesOf(nodes).filter((status) => status.role === "FOLLOWER" && !isDelayed(status));
}

export function hasWarning({ warnings }: NodeStatus, name: CheckName): boolean {
  return warnings.some(named(name));
}

export function isDelayed({ ineligible }: NodeStatus): boolean {
  return ineligible?.reasons.some(({ name }) => name === "replica_delayed") ?? false;
}

/** Whether it acknowledges now, in a moment, or as soon as it is needed. */
export function canAcknowledge(status: NodeStatus): boolean {
  return status.acknowledges !== "no";
}

/** The same without a receiver that is restarting, and may fail to connect. */
export function isAcknowledging(status: NodeStatus): boolean {
  return canAcknowledge(status) && status.acknowledges !== "restarting";
}

/** A new voter, for example, has yet to restart its receiver. */
function acknowledge(ids: readonly string[], { nodes, view }: Gathered): string | null {
  const silent = statusesOf(nodes).find((status) =>
    ids.includes(status.id) && status.role === "FOLLOWER" && !isAcknowledging(status)
  );
  return silent && fullCount(view) > 0 ? `${silent.id} does not acknowledge commits yet` : null;
}

/** Whether an operator has chosen this reason against a promotion. */
export function isIntended(name: string): boolean {
  return isNeverWritable({ ineligibleName: name }) || ["replica_delayed", "paused"].includes(name);
}

/** Whether a job, such as a rebuild, keeps the server stopped. */
export function isStoppedByJob({ role, mysql, backup }: NodeStatus): boolean {
  return role === "LEARNER" && mysql.state !== "ALIVE" && backup.state !== "NONE";
}

/** Whether too few replicas are connected to this primary, or acknowledge its commits. */
export function commitsWait({ mysql: { semiSync }, mysqld }: NodeStatus): boolean {
  return mysqld.commitsBlocked === true || semiSync.source && semiSync.clients < semiSync.k;
}

/**
 * Whether the members that responded show a primary that may be completing commits. No advice then
 * risks data, whichever members are unreachable from here.
 */
export function mayAcceptWrites({ nodes, view }: ClusterView): boolean {
  if (view === null) return false;
  const isHidden = (id: string) => nodes.some((node) => node.id === id && "failed" in node);
  const statuses = statusesOf(nodes);
  if (statuses.some(({ leader, term }) => isHidden(leader) && term >= view.term)) return true;
  if (view.role === "LEADER") {
    const { overloaded = false, inaccessible = false } = view.mysqld;
    return (servesClients(view) || overloaded || inaccessible) && !commitsWait(view);
  }
  // A primary keeps running without its agent.
  return statuses.some(({ mysql, election }) =>
    mysql.receiverRunning && isHidden(election?.lastLeader?.id ?? "")
  );
}

/** Whether a leader with a quorum hears this voter, which may be unreachable only from here. */
export function leaderReaches({ view }: ClusterView, id: string): boolean {
  if (view?.role !== "LEADER" || hasLostQuorum(view) || !view.voters.includes(id)) return false;
  const { losses, reasons } = view.tolerance;
  // Without either, the leader has not rated its voters.
  const isRated = losses > 0 || reasons.some(({ node }) => node !== null);
  return isRated && !reasons.some(({ node, name }) => node === id && name === "silent");
}

/** A refused connection does not count, because the leader notices the end of an agent later. */
export function isUnreachableOnlyFromHere(cluster: ClusterView, node: StatusResult): boolean {
  return "failed" in node && node.failed.kind !== "refused" && leaderReaches(cluster, node.id);
}

/** Whether the primary refuses a replica that has more of the primary's own transactions. */
export function hasReplicaAhead({ nodes }: Pick<Gathered, "nodes">): boolean {
  return statusesOf(nodes).some((status) => hasWarning(status, "primary_lacks_transactions"));
}

/** A voter may replicate and still be disabled, uncertain, or stopped by an operator. */
function fullTolerance(gathered: Gathered): string | null {
  const leader = leaderOf(gathered.nodes);
  if (leader === undefined) return noPrimary;
  const { tolerance, quorum } = leader;
  // Waiting clears no suspicion, and removing its cause can take a rolling restart.
  if (tolerance.reasons.length > 0 && tolerance.reasons.every(named("data_suspect"))) return null;
  return tolerance.losses >= quorum.n - quorum.q ? null : tolerance.message;
}

/** These nodes are voters, and replicate and acknowledge. If one leads, its promotion has ended. */
export function nodesVote(ids: readonly string[]): Condition {
  return (gathered) => {
    const { voters, witness, leader } = gathered.view;
    const without = ids.find((id) => !voters.includes(id) && id !== witness);
    if (without !== undefined) return `${without} is not a voter yet`;
    const promotion = ids.includes(leader) ? primaryServesClients(gathered) : null;
    const unverified = statusesOf(gathered.nodes).find(({ id, suspect }) =>
      ids.includes(id) && lacksRows(suspect)
    );
    const comparison = unverified && `the rows of ${unverified.id} are not verified yet`;
    return replicate(ids, gathered) ?? acknowledge(ids, gathered) ?? comparison ?? promotion ??
      pairWaits(gathered);
  };
}

/** These nodes are idle members, and replicate. */
export function nodesAreIdle(ids: readonly string[]): Condition {
  return (gathered) => {
    const without = ids.find((id) => !gathered.view.idle.includes(id));
    return without === undefined ? replicate(ids, gathered) : `${without} is not idle yet`;
  };
}

export function nodesAreGone(ids: readonly string[]): Condition {
  return ({ view }) => {
    const left = ids.find((id) => view.members.includes(id));
    return left === undefined ? null : `${left} is still a member`;
  };
}

function replicate(ids: readonly string[], { nodes, view }: Gathered): string | null {
  for (const node of nodes.filter(({ id }) => ids.includes(id))) {
    const missing = unhealthy(node, view);
    if (missing !== null) return missing;
  }
  return null;
}

/** Why a member is not healthy under the leader that `view` names; null if it is. */
export function unhealthy(node: StatusResult, view: NodeStatus): string | null {
  if ("failed" in node) {
    const message = oneLine(node.failed.message);
    return isTooOld(node) ? message : `${node.id} is unreachable (${message})`;
  }
  const { id, ok: status } = node;
  const healthy: readonly NodeStatus["role"][] = ["LEADER", "FOLLOWER", "WITNESS"];
  const idle = status.role === "IDLE" && view.idle.includes(id);
  if (!healthy.includes(status.role) && !idle) return `${id} is ${status.role}: ${status.message}`;
  if (status.leader !== view.leader) return `${id} does not follow ${view.leader} yet`;
  if (status.role === "WITNESS") return null;
  if (status.mysql.state !== "ALIVE") return `MySQL on ${id} is ${downOrStarting(status)}`;
  return receiverRuns(status) && applierRuns(status) ? null : `${id} does not replicate yet`;
}

/** A running primary has no replication threads, but radondb/xenon reports them as running, and scripts rely on it. */
export function receiverRuns({ role, mysql }: NodeStatus): boolean {
  return mysql.state === "ALIVE" && (role === "LEADER" || mysql.receiverRunning);
}

/** See `receiverRuns`. */
export function applierRuns({ role, mysql }: NodeStatus): boolean {
  return mysql.state === "ALIVE" && (role === "LEADER" || mysql.applierRunning);
}

export function cannotWriteState(status: NodeStatus): boolean {
  return hasWarning(status, "state_unwritable");
}

/**
 * Whether a member has lost its state file. The next heartbeat gives it the member list again, but
 * not its vote, so a missing list is not the only sign.
 */
export function hasLostState({ cluster, ineligible }: NodeStatus): boolean {
  return cluster === null || (ineligible?.reasons.some(named("state_file_new")) ?? false);
}

/** Whether a member's data directory is empty, or its server has no term marker of this cluster. */
export function lacksData({ mysql, mysqld }: NodeStatus, { cluster }: NodeStatus): boolean {
  if (mysql.state !== "ALIVE") return mysqld.noData === true;
  return gtidPositions.markerTerm(position(mysql.executed), cluster ?? "") === 0;
}

export function isCrashing(status: NodeStatus): boolean {
  return hasWarning(status, "server_crashing");
}

/** These do not prevent a campaign, or a forced failover overrides them. */
const minorBlockers: readonly string[] = [
  "transactions_uncertain",
  "transactions_lost",
  "committed_missing",
  "unlogged_missing",
  "server_reverted",
  "gtids_reused",
  "no_vote",
  "paused",
  "priority_zero",
  "super_idle",
  "diverged",
  "rows_unverified",
] satisfies ReasonName[];

/** Whether the node can be the target of `cluster failover`. */
export function canStand({ ineligible }: NodeStatus): boolean {
  return ineligible === null || minorBlockers.includes(ineligible.reasons[0]?.name ?? "");
}

/** The set that voters compare: executed plus retrieved, without errant transactions. */
export function votingPosition({ mysql, errant, election, ineligible }: NodeStatus): Position {
  const all = gtidPositions.union(position(mysql.executed), position(mysql.received));
  // Transactions with reused GTIDs do not count.
  const reused = election && isRevertName(ineligible?.reasons[0]?.name)
    ? gtidPositions.subtract(all, position(election.promised))
    : EMPTY_POSITION;
  return gtidPositions.subtract(all, gtidPositions.union(position(errant), reused));
}

/** Whether the server went back in time, and lost its own transactions. */
export function isReverted({ ineligible }: NodeStatus): boolean {
  return ineligible?.reasons.some(named("server_reverted")) ?? false;
}

/**
 * Without a leader: the number of transactions that an election requires and no reachable member has. It is
 * 0 while a server that may have them is down.
 */
export function lostEverywhere({ nodes, view }: Gathered): number {
  const { subtract, union } = gtidPositions;
  const statuses = statusesOf(nodes);
  const servers = statuses.filter(({ id, role }) => role !== "WITNESS" && id !== view.witness);
  const isUnknown = ({ mysql, mysqld }: NodeStatus) => mysql.state !== "ALIVE" && !mysqld.noData;
  if (view.leader !== "" || servers.some(isUnknown)) return 0;
  const hasReverted = servers.some(isReverted);
  const required = statuses
    .flatMap(({ election }) => [election?.heard, hasReverted ? election?.promised : ""])
    .map((set) => position(set ?? "")).reduce(union, EMPTY_POSITION);
  return countIn(servers.map(votingPosition).reduce(subtract, required));
}

/** Several attempts fit into this time. */
const electionMsMax = 20_000;

/** For how long no reachable member has known a leader, if an election should have ended; else null. */
export function overdueElectionMs({ nodes }: ClusterView): number | null {
  const times = statusesOf(nodes).flatMap(({ election }) => election?.leaderlessMs ?? []);
  return times.length > 0 && Math.min(...times) > electionMsMax ? Math.min(...times) : null;
}

/** The node in an election. */
export function electionOf(
  status: NodeStatus,
): Elector & Readonly<Record<"stands" | "readOnly", boolean>> & { readonly needed: number } {
  const { id, ineligible, errant, quorum } = status;
  const name = ineligible?.reasons[0]?.name;
  // A node without a member list takes no part.
  const election = status.election ?? {
    votes: false,
    stands: false,
    readOnly: false,
    needed: quorum.q,
    uncertain: false,
    promised: votingPosition(status),
    lastLeader: null,
  };
  const votes = election.votes && name !== "disabled" && !hasLostState(status) &&
    !status.warnings.some(withTrait("preventsVote"));
  // The brands of ids and positions exist only in the types.
  return {
    ...election,
    id,
    votes,
    position: votingPosition(status),
    errantSet: errant,
  } as ReturnType<typeof electionOf>;
}
