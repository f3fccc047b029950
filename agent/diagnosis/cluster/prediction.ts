/**
 * Predicts the next election, the effect of further failures, and the failure tolerance. Whether a
 * candidate wins is decided by `raft/election/election.ts`.
 */
import { pollUntil } from "../../../lib/clock.ts";
import { plural } from "../../../lib/text.ts";
import { countIn } from "../../../mysql/gtid.ts";
import { answering } from "../../../raft/describe.ts";
import { type Defeat, defeatOf, type Elector } from "../../../raft/election/election.ts";
import { gapToOthers } from "../../../raft/switchover/followable.ts";
import {
  acknowledges,
  isNeverPrimary,
  pairMustWait,
  unreplicableSet,
} from "../../../raft/roles/peer_status.ts";
import {
  compareSuccessors,
  type Preference,
  PRIORITY_MAX,
} from "../../../raft/election/priority.ts";
import {
  ackers,
  coversReduction,
  quorum,
  reducedCount,
  toleratedFailures,
  voters,
  votesNeeded,
} from "../../../raft/model/quorum.ts";
import { awaitedCount, type Leader, type State } from "../../../raft/model/state.ts";
import {
  type Config,
  EMPTY_POSITION,
  type Member,
  type Membership,
  type NodeId,
  type Reduction,
} from "../../../raft/model/types.ts";
import type { Clock } from "../../ports.ts";
import { callEach, type Peers } from "../../transport/rpc/calls.ts";
import type { Finding } from "../registry/finding.ts";
import { carries } from "../registry/effects.ts";
import { gtidPositions as positions, position } from "../../schemas/positions.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import {
  canAcknowledge,
  cannotWriteState,
  electionOf,
  hasLostState,
  hasServingPrimary,
  hasWarning,
  isAcknowledging,
  isCrashing,
  isIntended,
  isReverted,
  votingPosition,
} from "./conditions.ts";
import {
  type ClusterView,
  type Gathered,
  isTooOld,
  leaderOf,
  roundDeadlineMs,
  statusesOf,
  type StatusResult,
} from "./gather.ts";
import { oneLine } from "./text.ts";
import { electionEffectOf, withTrait } from "../registry/checks.ts";
import { named, type ProblemName } from "../registry/problems.ts";
import { neighborCount, reductionOf } from "./redundancy.ts";

/** One voter with a MySQL server. The keys here and in `Outlook` appear in JSON output. */
export interface CandidateOutlook extends Pick<NodeStatus, "id" | "priority" | "zone"> {
  /** Why it would not become the primary; null if it is eligible. */
  readonly blocker: { readonly name: string; readonly message: string } | null;
}

/** The predicted result of an election. */
export interface Outlook {
  readonly winner: string | null;
  /** The winner first, then the other eligible nodes, then the rest. */
  readonly chances: readonly CandidateOutlook[];
  /** The votes that count, and how many are needed. */
  readonly votes: number;
  readonly needed: number;
}

interface Forecast extends Outlook {
  /** The nodes that would get enough votes, whether or not they can become writable. */
  readonly electable: readonly string[];
  /** The node that is elected first, because it has writes that the winner lacks. */
  readonly interim: string | undefined;
  /** The voters whose conditional votes prevent an election. */
  readonly uncertain: readonly string[];
  /** A candidate that can fetch what it lacks. */
  readonly fetching: string | undefined;
  /** The record of a lowered wait count, if these voters may lack the writes made under it. */
  readonly elsewhere: Reduction | null;
}

/** The election that would follow if these nodes were lost. */
export function nextLeader(gathered: Gathered, lost: readonly string[] = []): Forecast {
  const { view } = gathered;
  const left = gathered.nodes.filter(({ id }) => view.voters.includes(id) && !lost.includes(id));
  const electors = statusesOf(left).map((status) => ({ ...electionOf(status), status }));
  const needed = electors.find(({ status }) => status.cluster !== null)?.needed ?? view.quorum.q;
  const membership = { cluster: view.cluster ?? "" };
  const reduced = reductionOf(statusesOf(gathered.nodes));
  const electorate = { membership, n: view.quorum.n, needed, reduced, electors };
  const voting = electors.filter(({ votes }) => votes).map(({ id }) => id);
  const results = electors.filter(({ id }) => id !== view.witness).map((one) => ({
    ...one,
    defeat: hasLostState(one.status)
      ? null
      : defeatOf({ positions }, asCandidate(one, gathered), electorate),
  }));
  const elected = results.filter(({ votes, stands, defeat }) => votes && stands && !defeat);
  const interim = elected.find(({ readOnly }) => readOnly)?.id;
  const ranked = left.filter(({ id }) => id !== view.witness).map((node) => {
    const result = results.find(({ id }) => id === node.id);
    const wins = elected.some(({ id, readOnly }) => id === node.id && !readOnly);
    const blocker = blockerOf(node, wins) ??
      (interim ? null : dataBlocker(gathered, result?.defeat));
    const { priority = PRIORITY_MAX, zone = "", ...preference } = preferenceOf(node);
    const rank = "failed" in node ? 2 : Number(blocker !== null);
    return {
      ...preference,
      id: node.id,
      blocker,
      priority,
      zone,
      rank,
      wins,
      defeat: result?.defeat,
    };
  });
  // Ties keep the order of the member list, as in a real election.
  const zone = view.role === "LEADER" ? view.zone : "";
  ranked.sort((one, other) => one.rank - other.rank || compareSuccessors(one, other, zone));
  const winner = ranked.find(({ blocker, wins }) => !blocker && (wins || interim));
  const [first] = ranked.flatMap(({ defeat }) => defeat ?? []);
  const uncertain = elected.length === 0 && first?.name === "votes_conditional" ? first.nodes : [];
  const hasLacked = ({ name, nodes: [source], lacks }: Defeat) =>
    name !== "writes_elsewhere" &&
    electors.some(({ id, position }) => id === source && positions.contains(position, lacks));
  return {
    winner: winner?.id ?? null,
    chances: [...new Set([winner ?? [], ranked].flat())]
      .map(({ id, blocker, priority, zone }) => ({ id, blocker, priority, zone })),
    votes: voting.filter((id) => !uncertain.includes(id)).length,
    needed,
    electable: elected.map(({ id }) => id),
    interim: winner?.wins ? undefined : interim,
    uncertain,
    fetching: ranked.find(({ blocker, defeat }) =>
      defeat && blocker?.name === defeat.name && hasLacked(defeat)
    )?.id,
    elsewhere: coversReduction(reduced, voting) ? null : reduced,
  };
}

/** A replica of a running primary lacks only the transactions in transit. */
function asCandidate(one: Elector & { status: NodeStatus }, { nodes, view }: Gathered): Elector {
  if (view.role !== "LEADER" || !one.status.mysql.receiverRunning) return one;
  const sets = statusesOf(nodes).filter(({ role }) => role === "LEADER" || role === "FOLLOWER");
  return { ...one, position: sets.map(votingPosition).reduce(positions.union, one.position) };
}

function blockerOf(node: StatusResult, wins: boolean): CandidateOutlook["blocker"] {
  if ("failed" in node) return { name: "silent", message: "it is unreachable" };
  const { ineligible, role, mysql } = node.ok;
  if (hasLostState(node.ok)) {
    return { name: "state_file_new", message: "it has lost its state file" };
  }
  if (mysql.state !== "ALIVE") {
    return { name: "server_unavailable", message: "its MySQL is not available" };
  }
  const name = ineligible?.reasons[0]?.name ?? "server_unfit";
  if (ineligible !== null) {
    return wins && name === "transactions_uncertain"
      ? null
      : { name, message: oneLine(ineligible.message) };
  }
  // A job that controls the server makes its node a learner.
  const runs = role === "LEADER" || role === "FOLLOWER" || role === "CANDIDATE";
  return runs ? null : { name, message: `it is ${role}` };
}

function dataBlocker(
  { nodes }: Gathered,
  defeat: Defeat | null = null,
): CandidateOutlook["blocker"] {
  if (defeat === null || defeat.name === "votes_missing" || defeat.name === "votes_conditional") {
    return null;
  }
  const { name, nodes: [voter], lacks } = defeat;
  if (name === "writes_elsewhere") {
    return { name, message: `it may lack writes that ${voter} committed with fewer copies` };
  }
  if (name === "candidate_stray") {
    return { name, message: `it has transactions that the last primary of ${voter} lacked` };
  }
  const lacked = plural(countIn(lacks), "transaction");
  const holder = statusesOf(nodes).find(({ id }) => id === voter);
  const onlyKnows = holder !== undefined &&
    (holder.role === "WITNESS" ||
      isReverted(holder) && !positions.contains(votingPosition(holder), lacks));
  return { name, message: `it lacks ${lacked} that ${voter} ${onlyKnows ? "knows of" : "has"}` };
}

function preferenceOf(node: StatusResult): Preference {
  if ("failed" in node) return { unapplied: 0 };
  const { priority, zone, mysql: { received, executed }, suspect, warnings, clients } = node.ok;
  return {
    priority,
    zone,
    suspect: suspect !== null || warnings.some(withTrait("suspect")),
    reachable: clients.reachable ?? true,
    unrouted: warnings.some(withTrait("unrouted")),
    objectsDiffer: node.ok.election?.objectsDiffer ?? false,
    healthWarning: node.ok.election?.healthWarning ?? null,
    unapplied: countIn(positions.subtract(position(received), position(executed))),
  };
}

/** Why an election prefers other members to this eligible one; null if it does not. */
export function drawbackOf(status: NodeStatus): string | null {
  const { suspect, clients } = status;
  if (suspect?.damaged !== undefined) return "it has a damaged InnoDB page";
  if (isCrashing(status)) return "its MySQL keeps crashing";
  if (suspect) return "its data is suspect";
  if (clients.reachable === false) return "clients could not reach it at the virtual IP";
  if (hasWarning(status, "load_balancer_missing")) return "a load balancer does not check it";
  return status.election?.objectsDiffer ? "its accounts or definitions differ" : null;
}

export interface Loss {
  readonly node: string;
  /** The keys and these values appear in JSON output and must not change. */
  readonly then: "writes_go_on" | "another_leads" | "writes_wait" | "writes_down";
  readonly successor: string | null;
  /** The successor's first health warning, which might keep it from taking over. */
  readonly warning?: string;
  /** Writes would need these members, which the failure tolerance counts as failed. */
  readonly dependsOn?: readonly string[];
}

/** Empty if writes are down already, or a member is too old to tell. */
export function nextLosses(gathered: Gathered): readonly Loss[] {
  if (gathered.view.readOnly?.suspended || gathered.nodes.some(isTooOld)) return [];
  if (!hasServingPrimary(gathered) || gathered.view.clients.reachable === false) return [];
  return statusesOf(gathered.nodes).filter(({ id }) => gathered.view.voters.includes(id))
    .map(({ id }) => ({ node: id, ...effectOfLosing(gathered, [id]) }));
}

/** What happens if these nodes fail together. */
function effectOfLosing(gathered: Gathered, lost: readonly string[]): Omit<Loss, "node"> {
  const { nodes, view: { tolerance } } = gathered;
  const effect = outcomeOf(gathered, lost);
  const dependsOn = statusesOf(nodes).map(({ id }) => id).filter((id) =>
    !lost.includes(id) &&
    tolerance.reasons.some(({ node, name }) => node === id && !isIntended(name))
  );
  const writes = ({ then }: typeof effect) => then === "writes_go_on" || then === "another_leads";
  const depends = tolerance.losses < lost.length && writes(effect) &&
    !writes(outcomeOf(gathered, [...lost, ...dependsOn]));
  return depends ? { ...effect, dependsOn } : effect;
}

/** Whether commits would wait while this replica's server is stopped, and do not wait now. */
export function isLastAcknowledger(gathered: Gathered, id: string): boolean {
  const able = acknowledgers(gathered);
  return able.length === gathered.view.lowestCount && able.includes(id);
}

function acknowledgers({ nodes, view }: Gathered): readonly string[] {
  return statusesOf(nodes).filter((status) => status.leader === view.id && canAcknowledge(status))
    .map(({ id }) => id);
}

function outcomeOf(gathered: Gathered, lost: readonly string[]): Omit<Loss, "node"> {
  const { nodes, view } = gathered;
  const { n, q } = view.quorum;
  // A member without its state file responds, but does not count for the primary's quorum.
  const left = statusesOf(nodes).filter((one) =>
    view.voters.includes(one.id) && !lost.includes(one.id) && !hasLostState(one)
  );
  const canCommit = (primary: string) => {
    const status = left.find(({ id }) => id === primary) ?? view;
    // The leader lowers its wait count only after a quorum has stored the record of the lower
    // count. Members that cannot write their state file do not count for that.
    const k = left.filter((one) => !cannotWriteState(one)).length >= q
      ? status.lowestCount
      : status.quorum.k;
    return acknowledgers(gathered).filter((id) => id !== primary && !lost.includes(id)).length >= k;
  };
  if (!lost.includes(view.id)) {
    // With an even number of voters, half of them can acknowledge but are no quorum. Two need none.
    if (n > q && left.length < q && canCommit(view.id)) {
      return { then: "writes_down", successor: null };
    }
    return { then: canCommit(view.id) ? "writes_go_on" : "writes_wait", successor: null };
  }
  const { winner: successor } = nextLeader(gathered, lost);
  if (successor === null) return { then: "writes_down", successor };
  if (!canCommit(successor)) return { then: "writes_wait", successor };
  const warning = statusesOf(nodes).find(({ id }) => id === successor)?.warnings[0];
  return { then: "another_leads", successor, ...warning && { warning: warning.name } };
}

/** The keys appear in JSON output and must not change. */
export interface ZoneLoss extends Omit<Loss, "node"> {
  readonly zone: string;
  readonly nodes: readonly string[];
  /** Every acknowledged write also exists outside the zone. */
  readonly lossless: boolean;
}

/** The reasons for which a commit may be confirmed before a member has received it. */
export const isUnprotected = named("semi_sync_loose", "outsider_acknowledges");

/** Empty without zones, if writes are down already, or a member is too old to tell. */
export function zoneLosses(gathered: ClusterView): readonly ZoneLoss[] {
  if (!hasServingPrimary(gathered) || gathered.view.clients.reachable === false) return [];
  if (gathered.nodes.some(isTooOld)) return [];
  const { view } = gathered;
  const voters = statusesOf(gathered.nodes).filter(({ id, zone }) =>
    view.voters.includes(id) && zone !== ""
  );
  return [...Map.groupBy(voters, ({ zone }) => zone)].map(([zone, members]) => {
    const nodes = members.map(({ id }) => id);
    return {
      zone,
      nodes,
      ...effectOfLosing(gathered, nodes),
      lossless: isLossless(gathered, nodes),
    };
  });
}

/** MySQL counts the first acknowledgements, wherever they come from. */
function isLossless(gathered: Gathered, lost: readonly string[]): boolean {
  const { view } = gathered;
  if (!lost.includes(view.id)) return true;
  if (view.tolerance.reasons.some(isUnprotected)) return false;
  return neighborCount(gathered, view) < (view.reduced ?? view.quorum).k;
}

type Tolerance = NodeStatus["tolerance"];

interface ToleranceContext {
  readonly config: Config;
  readonly state: State;
  /** The connected semi-sync replicas; undefined without a poll. */
  readonly clients?: number | undefined;
  /** Why commits do not wait for them. */
  readonly loose?: string | null;
  /** This node's health warnings. */
  readonly warnings?: readonly Pick<Finding, "name">[];
  /** The members that run, but whose version is too old to work with this one. */
  readonly tooOld?: readonly string[];
}

/** How many more voters can fail with a lossless failover still possible. Only the leader knows. */
export function failureTolerance(
  { config, state, clients, loose, warnings, tooOld = [] }: ToleranceContext,
): Tolerance {
  const { membership } = state.durable;
  if (membership === null) return none("no cluster yet");
  const { n, k } = quorum(membership);
  if (n === 1) return none("ASYNC: one voter; its failure is an outage", "one_voter");
  const asynchronous = k === 0 ? "ASYNC: two voters replicate asynchronously; " : "";
  if (state.role !== "leader") {
    return none(`${asynchronous}only the leader knows the failure tolerance`);
  }
  if (loose) return none(loose, "semi_sync_loose");
  const outsiders = warnings?.filter(named("outsider_acknowledges")).length ?? 0;
  // With a higher wait count, MySQL can confirm a commit after two acknowledgements.
  if (outsiders > 0 && k + outsiders > 2) {
    const message =
      "Unmanaged replicas raise the wait count above 2; a failover could lose commits";
    return none(message, "outsider_acknowledges");
  }
  const present = answering(config, state).filter((id) => !hasExited(state, id));
  const others = voters(membership).filter(({ id }) => id !== config.id);
  const unable = voters(membership).flatMap((voter) => {
    const name = voter.id === config.id
      ? failureOfPrimary(state, warnings)
      : unableBy(config, state, { voter, answers: present.includes(voter.id) });
    if (name === null) return [];
    return [{ name: tooOld.includes(voter.id) ? "agent_older" : name, node: voter.id }];
  });
  // A suspect voter still votes and acknowledges, but may lack rows as the primary.
  const suspect = others
    .filter(({ id }) => state.replies[id]?.suspect && !unable.some(({ node }) => node === id))
    .map(({ id }) => ({ name: "data_suspect", node: id }));
  const fails = unable.some(({ node }) => node === config.id);
  const suspects = suspect.length + Number(!fails && state.server.suspect === true);
  const health = `${n - unable.length - suspects}/${n} voters healthy` +
    (suspects > 0 ? `, ${suspects} suspect` : "");
  const reported =
    ackers(membership).filter(({ id }) =>
      id !== config.id && present.includes(id) && acknowledges(config, state, id)
    ).length;
  // The server notices a lost replica before its agent's last reply expires.
  const acknowledging = Math.min(reported, clients ?? reported);
  const extra = extraVotes(state, present);
  const unsettled = extra > 0 ? [{ name: "list_unsettled", node: null }] : [];
  const isRaising = k === 0 && pairMustWait(config, state);
  const reduced = membership.reduced || isRaising
    ? [{ name: "redundancy_reduced", node: null }]
    : [];
  if (acknowledging < k || membership.reduced) {
    const needed = plural(awaitedCount(state), "acknowledgement");
    const usual = awaitedCount(state) < k ? ` instead of ${k}` : "";
    const description = `${health}; commits need ${needed}${usual}, ` +
      `and ${plural(acknowledging, "replica")} can acknowledge now`;
    return { losses: 0, message: description, reasons: [...reduced, ...unsettled, ...unable] };
  }
  const left = toleratedFailures(membership, n - unable.length) - extra;
  const neverPrimary = others.filter(({ id }) => isNeverPrimary(state, id))
    .map(({ id }) => ({ name: state.replies[id]?.ineligibleName ?? "", node: id }));
  const passedOver = [...neverPrimary, ...suspect];
  const out = [...unable, ...passedOver].map(({ node }) => node);
  const writers = others.filter(({ id, kind }) => kind === "voter" && !out.includes(id)).length;
  const limited = passedOver.length > 0 && writers < left;
  const servers =
    ackers(membership).filter(({ id }) => !unable.some(({ node }) => node === id)).length;
  const tolerates = limited && writers === 0
    ? `no other node ${suspect.length > 0 ? "is known to have all data" : "may become writable"}`
    : describeTolerance(
      limited ? writers : left,
      servers - 1 - (commonLowerCount(config, state) ?? k),
    );
  const note = (extra > 0 ? " (the member list is not settled yet)" : "") +
    (isRaising ? " (commits wait for the replica once it has caught up)" : "");
  return {
    losses: Math.max(0, limited ? writers : left),
    message: `${asynchronous}${health}; ${tolerates}${note}`,
    reasons: [
      ...k === 0 ? [{ name: "asynchronous", node: null }] : [],
      ...reduced,
      ...unsettled,
      ...unable,
      ...limited ? passedOver : [],
    ],
  };
}

/** The lower wait count with which this primary and each possible successor would continue, or null. */
function commonLowerCount(config: Config, state: Leader): number | null {
  const { durable, durable: { membership }, replies } = state;
  const minimums = (membership === null ? [] : ackers(membership))
    .filter(({ id }) => !isNeverPrimary(state, id))
    .flatMap(({ id }) => replies[id]?.minAcknowledgements ?? []);
  return reducedCount(durable, Math.max(config.minAcknowledgements, ...minimums));
}

function failureOfPrimary(
  { server }: Leader,
  warnings: ToleranceContext["warnings"],
): string | null {
  if (server.vipDownSince !== undefined) return "virtual_address";
  return warnings?.find(withTrait("failsPrimary"))?.name ?? null;
}

/** Whether the voter's port has refused a connection since its last reply. */
function hasExited({ gone, acks }: Leader, id: NodeId): boolean {
  return (gone[id] ?? -Infinity) > (acks[id] ?? -Infinity);
}

/** Votes above the majority that a candidate needs until it learns that the list is settled. */
function extraVotes(
  { durable: { membership }, replies }: Leader,
  present: readonly NodeId[],
): number {
  if (membership === null) return 0;
  // A voter that reported an earlier list may have stored this one, still unsettled, since then.
  // Any new list therefore counts as unsettled for one round trip.
  const unsettled = membership.unsettled === true ||
    present.flatMap((id) => replies[id] ?? [])
      .some((reply) => reply.unsettled === true || reply.epoch < membership.epoch);
  return votesNeeded({ ...membership, unsettled }) - quorum(membership).q;
}

/** No failure is tolerated, whichever voters respond. */
function none(message: string, reason?: ProblemName): Tolerance {
  const reasons = reason === undefined ? [] : [{ name: reason, node: null }];
  return { losses: 0, message, reasons };
}

/**
 * `left` is negative if too many voters have failed already. `spareServers` is smaller than that with
 * a witness, which acknowledges nothing.
 */
function describeTolerance(left: number, spareServers: number): string {
  if (left < 0) return "no lossless failover is possible now";
  if (left > 0 && spareServers < left) {
    const down = plural(Math.max(0, spareServers) + 1, "server is", "servers are");
    return `no data is lost in ${plural(left, "failure")}, but writes wait while ${down} down`;
  }
  return `tolerates ${left === 0 ? "no further failure" : plural(left, "failure")}`;
}

/** Why this voter could not take over within seconds, by its last reply. A witness only needs to vote. */
function unableBy(
  config: Config,
  state: Leader,
  { voter: { id, kind }, answers }: { readonly voter: Member; readonly answers: boolean },
): string | null {
  const reply = state.replies[id];
  if (!answers || (reply === undefined && kind !== "witness")) return "silent";
  if (kind === "witness" || reply === undefined) return reply?.healthWarning ?? null;
  // A node that is never writable still votes, acknowledges, and passes on the transactions that only it has.
  if (reply.ineligible !== null && !isNeverPrimary(state, id)) {
    return reply.ineligibleName ?? "server_unfit";
  }
  const warning = reply.healthWarning;
  // A failed login counts against the member that nobody can reach.
  const isExcused = carries(reply, "replica_login_failed") &&
    Object.values(state.replies).some((other) => carries(other, "server_unreachable"));
  if (warning !== null && electionEffectOf(warning) !== "avoided" && !isExcused) return warning;
  if (gapToOthers(config, state, id) !== null) return "transactions_out_of_reach";
  if (unreplicableSet(config, state, id) !== EMPTY_POSITION) return "transactions_out_of_reach";
  if (reply.receivingFrom === null) return "receiver_unconnected";
  // Under a lowered wait count, commits may not have waited for this replica, so it can be far
  // behind.
  return state.durable.membership?.reduced && !reply.caughtUp ? "replica_catching_up" : null;
}

/** What `raft disable` on this node means for the cluster. Waits briefly for replicas that are connecting. */
export async function effectOfDisabling(
  { self, clock, peers }: { readonly self: string; readonly clock: Clock; readonly peers: Peers },
  membership: Membership,
): Promise<readonly string[]> {
  const { n, q, k } = quorum(membership);
  const stays = `The cluster still has ${n} voters: an election needs ${q} of the others`;
  const ids = ackers(membership).map(({ id }): string => id);
  if (k === 0 || !ids.includes(self)) return [stays];
  const others = ids.filter((id) => id !== self);
  const call = { method: "node.status", params: {}, deadlineMs: roundDeadlineMs } as const;
  let left = 0;
  let lowest = k;
  await pollUntil(clock, { everyMs: 500, limitMs: 3_000 }, async () => {
    const nodes = await callEach(peers, others, call);
    left = statusesOf(nodes).filter(isAcknowledging).length;
    lowest = leaderOf(nodes)?.lowestCount ?? k;
    return left >= k;
  });
  const able = `${plural(left, "other replica")} can acknowledge now`;
  const blocked = `Writes are blocked: commits need ${plural(k, "acknowledgement")}, and ${able}`;
  const reduced = `Writes continue with reduced redundancy while the witness is reachable: ${able}`;
  return left >= k ? [stays] : [stays, left >= lowest ? reduced : blocked];
}
