/**
 * Forced failover after too many voters are permanently lost. The operator accepts the loss of any
 * transactions that only the lost nodes had. The survivors store a new member list and use its
 * quorum. All of them must vote for its first leader, so no transaction on a survivor is lost.
 * A reachable member that cannot give that vote is evicted too, after `fetch.ts` has read its logs.
 *
 * The survivors cannot know whether the other nodes are down or partitioned. The new list therefore
 * starts at a much higher term: when the partition heals, the other nodes learn of a later term and
 * of the list that evicted them.
 */
import type { InventoryReply, OverrideRequest } from "../model/message.ts";
import { connected } from "../roles/peer_status.ts";
import {
  type Follower,
  gtidFault,
  isLeading,
  isRevertName,
  type Leader,
  type State,
  withoutFault,
} from "../model/state.ts";
import {
  type Config,
  type Durable,
  EMPTY_POSITION,
  type Member,
  type Membership,
  type Millis,
  type NodeId,
  type Position,
} from "../model/types.ts";
import { persisting, type Step, verdict, withTerm } from "../roles/common.ts";
import { committedLacking } from "../data/committed.ts";
import {
  isForcedAsynchronous,
  isNewer,
  memberOf,
  quorum,
  reducedCount,
  replicaOf,
  voters,
  wasEvicted,
  withPairWaiting,
  withVersion,
} from "../model/quorum.ts";
import { defeatOf } from "../election/election.ts";
import { errantField } from "../data/errant.ts";
import { heardField, heardLacking } from "../data/heard.ts";
import { requiredOfCandidate } from "../data/held.ts";
import { lackedUnlogged, unloggedField } from "../data/unlogged.ts";
import { campaignRefusal } from "../election/eligibility.ts";
import type { Reason, ReasonName } from "../model/reason.ts";
import { reportedIneligibility } from "../model/reason_messages.ts";
import { electionTimer } from "../model/timing.ts";
import { divergedPart, divergedRefusal } from "../data/diverged.ts";
import { liveLeader, requirementOf, voterRefusal } from "../election/vote.ts";
import { fenceServer } from "../roles/resignation.ts";
import { dataRefusal } from "../election/term_marker.ts";

/** This node's state, for the assessment of a forced failover. */
export function inventory(config: Config, state: State, at: Millis): InventoryReply {
  const { durable, leaderHeardAt } = state;
  // Commits that wait for lost replicas are no fault of this server.
  const blocked = state.server.health === "blocked";
  const server = blocked ? { ...state.server, health: "alive" as const } : state.server;
  const follows = state.role === "follower" && liveLeader(config, state, at) !== null;
  const followed = follows ? state.leader?.id ?? null : null;
  const alive = config.witness || server.health === "alive";
  const votes = alive && voterRefusal(config, durable) === null;
  const hasVote = memberOf(durable.membership, config.id)?.kind === "voter";
  const required = requiredOfCandidate(config, state, server.position);
  return {
    kind: "inventoryReply",
    term: durable.term,
    membership: durable.membership,
    leader: state.role === "leader" ? config.id : followed,
    leaderSilentMs: leaderHeardAt === null ? null : Math.round(at - leaderHeardAt),
    lastLeader: durable.lastLeader,
    checked: durable.checked,
    ...durable.committed === undefined ? {} : { committed: durable.committed },
    // A member that follows a live leader omits its heard record. That record may be newer than the
    // leader's own reply, and the leader would then seem to have lost commits.
    ...!follows && heardField(config, durable),
    ...durable.bound === undefined ? {} : { bound: durable.bound },
    position: server.position,
    ...errantField(server),
    ...required === server.position ? {} : { required },
    promised: durable.promised,
    uncertain: durable.uncertain !== null,
    ...unloggedField(server),
    ready: hasVote ? votes : alive,
    votes,
    ...server.crashing && { crashing: true },
    ...(blocked || lacksReplicas(config, state, at)) && { blocked: true },
    ...reducedCount(durable, config.minAcknowledgements) !== null && { reducible: true },
    ...reportedIneligibility(
      // Only members are asked for an inventory, so a node without a member list has lost its state
      // file. Agents of every version leave a reply with this reason out of their assessment.
      durable.membership === null
        ? { name: "state_file_new" }
        : campaignRefusal(config, { ...state, server, durable: withVote(config, durable) }),
    ),
  };
}

/** Whether a commit with the full wait count would wait. Clients may have stopped trying. */
function lacksReplicas(config: Config, state: State, at: Millis): boolean {
  const { membership } = state.durable;
  return isLeading(state) && membership !== null &&
    connected(config, state, at).length < quorum(membership).k;
}

/** Treats this node as a voter, because a forced failover may give it a vote. */
function withVote({ id }: Config, durable: Durable): Durable {
  const { membership } = durable;
  if (membership === null) return durable;
  const members = membership.members.map((member) =>
    member.id === id && member.kind !== "witness" ? { ...member, kind: "voter" as const } : member
  );
  return { ...durable, membership: { ...membership, members } };
}

type PositionConfig = Pick<Config, "positions">;

/** The reply of each reachable member. */
export type InventoryResult = ReadonlyMap<NodeId, InventoryReply>;

export interface Assessment {
  /** The newest list that any reachable member has. */
  readonly membership: Membership;
  readonly unreachable: readonly NodeId[];
  /** Reachable members that are evicted too, because they cannot help to elect the named node. */
  readonly excluded: readonly NodeId[];
  /** Nodes that could win a normal election, without data loss. */
  readonly electable: readonly NodeId[];
  /** Why the failover to the named node cannot be forced, or null. */
  readonly refused: Reason | null;
}

/** Assesses a forced failover to `id`. Null if no reply has a member list. */
export function assess(
  config: PositionConfig,
  id: NodeId,
  replies: InventoryResult,
): Assessment | null {
  const membership = newestList(replies);
  if (membership === null) return null;
  const unreachable = membership.members.map((member) => member.id).filter((node) =>
    !replies.has(node)
  );
  const known = { membership, replies };
  const excluded = [...replies.keys()].filter((node) => isExcluded(config, { id, node }, known));
  const only = (keeps: (reply: InventoryReply, node: NodeId) => boolean) => ({
    membership,
    replies: new Map([...replies].filter(([node, reply]) => keeps(reply, node))),
  });
  // An election that depends on a crashing server restores writes only until its next crash.
  const stable = only((reply, node) => node === id || !reply.crashing);
  const electable = electableAmong(config, known);
  const own = replies.get(id);
  const waits = own?.leader === id && own.blocked && unreachable.length + excluded.length > 0;
  const commits = canCommit(stable) && !waits;
  const leader = [...replies.values()].map((reply) => reply.leader)
    .find((node) => node !== null && (commits || node !== id)) ?? null;
  const lasting = electableAmong(config, stable).filter((node) => electable.includes(node));
  const assessment = { membership, unreachable, excluded, electable: waits ? [] : electable };
  if (leader !== null) return { ...assessment, refused: { name: "cluster_led", node: leader } };
  if (commits && lasting.length > 0) {
    return { ...assessment, refused: { name: "election_possible", nodes: lasting } };
  }
  const survivors = only((_, node) => !excluded.includes(node));
  return { ...assessment, refused: survivorRefusal(config, id, survivors) };
}

/** With a witness, the survivors may elect a leader that can never get its acknowledgements. */
function canCommit({ membership, replies }: Known): boolean {
  const servers = voters(membership).filter(({ id, kind }) => {
    const reply = replies.get(id);
    return kind !== "witness" && reply !== undefined && !isDown(reply);
  });
  const reducible = servers.some(({ id }) => replies.get(id)?.reducible);
  return servers.length > quorum(membership).k - Number(reducible);
}

function electableAmong(config: PositionConfig, known: Known): readonly NodeId[] {
  if (!canCommit(known)) return [];
  const { membership, replies } = known;
  const electors = voters(membership).flatMap(({ id, kind }) => {
    const reply = replies.get(id);
    if (reply === undefined) return [];
    const promised = config.positions.union(reply.promised, reply.required ?? reply.position);
    return { ...reply, id, promised, stands: kind === "voter" && reply.ineligible === null };
  });
  const electorate = { membership, electors, ...requirementOf(membership) };
  return electors.filter((one) => one.votes && one.stands && !defeatOf(config, one, electorate))
    .map(({ id }) => id);
}

/** Its agent responds, but its server does not. */
export function isDown({ ineligibleName }: InventoryReply): boolean {
  return ineligibleName === "server_unavailable";
}

/** Whether nothing but missing transactions keeps the node from a promotion. */
export function canLead({ ineligible, ineligibleName = "" }: InventoryReply): boolean {
  return ineligible === null || losses.includes(ineligibleName);
}

/** Whether `node` has no working server, or would refuse its vote and cannot be promoted instead. */
function isExcluded(
  config: PositionConfig,
  { id, node }: Readonly<Record<"id" | "node", NodeId>>,
  { membership, replies }: Known,
): boolean {
  const own = replies.get(id);
  const other = replies.get(node);
  if (node === id || own === undefined || other === undefined) return false;
  if (isDown(other) || other.crashing) return true;
  return other.ready && !canLead(other) && own.leader !== id &&
    compareSurvivors(config, membership.cluster, { id, own, node, other }) !== null;
}

interface Known {
  readonly membership: Membership;
  readonly replies: InventoryResult;
}

function newestList(replies: InventoryResult): Membership | null {
  return [...replies.values()].reduce<Membership | null>(
    (newest, { membership }) =>
      membership !== null && isNewer(membership, newest) ? membership : newest,
    null,
  );
}

/** Transactions in any member's commit record or heard record that `position` lacks. */
export function committedLost(
  config: PositionConfig,
  position: Position,
  { membership, replies }: Known,
): Position {
  const members = [...replies.values()];
  return members.map((reply) => committedLacking(config, { ...reply, membership }, position))
    .reduce(config.positions.union, heardLacking(config, { membership, members }, position));
}

const losses: readonly (string | null)[] = [
  "transactions_lost",
  "committed_missing",
  "server_reverted",
  "gtids_reused",
] satisfies ReasonName[];

/**
 * Every survivor must report its GTID set, because no survivor's transactions may be lost.
 */
function survivorRefusal(
  config: PositionConfig,
  id: NodeId,
  { membership, replies }: Known,
): Reason | null {
  const own = replies.get(id);
  if (own === undefined || memberOf(membership, id) === undefined) return { name: "no_member" };
  for (const [node, { ready, ineligible, ineligibleName: reason = null }] of replies) {
    if (ready) continue;
    return { name: "survivor_unready", node, cause: ineligible ?? "it is not ready", reason };
  }
  const { ineligible: message, ineligibleName: reason = null } = own;
  // A forced failover also accepts the loss of transactions that the target promised and no longer
  // has.
  if (message !== null && !losses.includes(reason) && reason !== "unlogged_missing") {
    return { name: "successor_unfit", node: id, cause: message, reason };
  }
  const [holder] =
    [...replies].find(([, reply]) =>
      canLead(reply) && lackedUnlogged(membership, reply) === null
    ) ?? [];
  if (holder !== undefined && lackedUnlogged(membership, own) !== null) {
    return { name: "survivor_has_unlogged", node: holder };
  }
  for (const [node, other] of replies) {
    // A leader's GTID set omits its waiting commits, which its replicas may have received.
    if (other.leader === id && own.leader === id) continue;
    const refused = compareSurvivors(config, membership.cluster, { id, own, node, other });
    if (refused !== null) return refused;
  }
  return null;
}

/**
 * Refuses if electing `id` would lose transactions of `node`. Diverged transactions were already
 * discarded.
 */
function compareSurvivors(
  config: PositionConfig,
  cluster: string,
  { id, own, node, other }: Readonly<
    Record<"id" | "node", NodeId> & Record<"own" | "other", InventoryReply>
  >,
): Reason | null {
  const { subtract } = config.positions;
  const mine = divergedPart(config, cluster, { replica: own, reference: other });
  if (mine !== EMPTY_POSITION) return { name: "survivor_stray", node: id, transactions: mine };
  const theirs = divergedPart(config, cluster, { replica: other, reference: own });
  const isReused = other.ineligibleName === "gtids_reused";
  const position = isReused ? other.required ?? other.position : other.position;
  const promised = subtract(position, theirs);
  if (dataRefusal(config, cluster, { candidate: own.position, promised }) !== null) {
    return { name: "survivor_ahead", node, transactions: subtract(promised, own.position) };
  }
  const voter = { ...other, promised: position };
  const votes = divergedRefusal(config, cluster, { candidate: own, voter }) === null;
  return votes ? null : { name: "survivor_stray", node, transactions: theirs };
}

/**
 * The gap between the terms of the old and the new list. It is more than the number of elections
 * expected before an operator intervenes, yet small enough for the first leader to write a marker
 * for each skipped term. Each possible target has its own range, in case two operators name
 * different nodes.
 */
const termGap = 100;

/** The survivors' member list, under which `id` campaigns. */
export function listWithout(
  id: NodeId,
  { membership, excluded }: Assessment,
  replies: InventoryResult,
): Membership {
  const { unsettled: _, newVoter: __, vacancy: ___, reduced: ____, ...kept } = membership;
  const { unlogged: _lacked, ...givenUp } = kept;
  const before: Membership = lackedUnlogged(membership, replies.get(id) ?? {}) ? givenUp : kept;
  const epoch = before.epoch + 1;
  const survivors = before.members.filter((member) => !excluded.includes(member.id)).flatMap((
    member,
  ) => staying(member, id, replies, epoch));
  // Beside one server, a witness's vote would require an acknowledgement that no joining server may
  // give yet. As a learner it gets its vote back once there is a second server.
  const alone = survivors.filter(({ kind }) => kind === "voter").length === 1;
  const members = survivors.map((member): Member =>
    alone && member.kind === "witness" ? { ...member, kind: "learner" } : member
  );
  const former = before.members
    .filter((member) =>
      !members.some((kept) => kept.id === member.id && kept.since === member.since)
    )
    .map((member) => replicaOf(member));
  const index = before.members.findIndex((member) => member.id === id);
  const terms = [...replies.values()].map(({ term }) => term);
  const term = Math.max(...terms) + termGap * (index + 1);
  const { former: earlier, shut } = before.override ?? { former: [], shut: 0 };
  const byChoice = quorum(membership).k === 0 && !isForcedAsynchronous(membership);
  const override = {
    term,
    former: [...earlier, ...former],
    shut,
    ...byChoice && { asynchronousByChoice: byChoice },
  };
  const list = { ...withVersion(before, term, epoch), members, unsettled: true, override };
  // A leader with a minimum of 0 drops the mark after its election.
  return withPairWaiting(list, quorum(membership).k > 0);
}

/**
 * Reachable members keep their kind, except that leaving members are dropped and the target becomes
 * a voter.
 */
function staying(
  member: Member,
  id: NodeId,
  replies: InventoryResult,
  epoch: number,
): readonly Member[] {
  if (!replies.has(member.id)) return [];
  // The target gets a new replication account, because its old one may already be revoked.
  if (member.id === id && member.kind !== "voter") {
    return [{ ...member, kind: "voter", since: epoch }];
  }
  return member.kind === "leaving" ? [] : [member];
}

/**
 * Stores the survivors' list, unless this node knows a later term, a newer list, or a live leader other
 * than the sender. A leader that is itself the sender fences its server first.
 */
export function onForcedQuorum(
  config: Config,
  state: Follower | Leader,
  asked: {
    readonly from: NodeId;
    readonly message: OverrideRequest;
    readonly request: number | null;
    readonly at: Millis;
  },
): Step {
  const { message: { membership }, request, at } = asked;
  const { durable, server } = state;
  const answer = (next: State, refused: Reason | null) =>
    request === null ? [] : [{ kind: "reply", request, message: verdict(next, refused) } as const];
  const term = membership.term ?? 0;
  const refused = overrideRefusal(config, state, asked);
  if (refused !== null) return [state, answer(state, refused)];
  // Promised transactions that the server no longer has are given up too.
  const promised = server.health === "alive" ? server.position : durable.promised;
  // The operator has chosen the data of this server as it is.
  const isChosen = asked.from === config.id && isRevertName(gtidFault(durable)?.name);
  const next = {
    ...withTerm(isChosen ? withoutFault(durable) : durable, term),
    membership,
    promised,
  };
  if (state.role === "leader") {
    const [fencing, effects] = fenceServer({ ...state, durable: next }, {
      name: "majority_given_up",
    });
    return [fencing, [...effects, persisting(next), ...answer(fencing, null)]];
  }
  const [seed, electionAt] = electionTimer(config, state, at);
  const known = { leader: null, ballot: null, why: null, ...isChosen && { receiverStopped: null } };
  const after: Follower = { ...state, ...known, durable: next, seed, electionAt };
  return [after, [persisting(next), ...answer(after, null)]];
}

/** Why this node does not store the forced member list, or null. */
function overrideRefusal(
  config: Config,
  state: Follower | Leader,
  asked: { readonly from: NodeId; readonly message: OverrideRequest; readonly at: Millis },
): Reason | null {
  const { message: { membership, before }, from, at } = asked;
  const { term, member, membership: mine } = state.durable;
  if ((membership.term ?? 0) <= term) return { name: "term_passed", term };
  if (mine !== null && isNewer(mine, before)) {
    return { name: "candidate_list_outdated", epoch: mine.epoch };
  }
  // An excluded member stores the list too, so that it votes no more under the old one.
  const isEvicted = wasEvicted(membership, config.id);
  if (memberOf(membership, config.id)?.member !== member && !isEvicted) {
    return { name: "no_member" };
  }
  if (state.role === "leader" || state.leader?.id === from) return null;
  return liveLeader(config, state, at);
}

/** A member other than `id` that could be promoted. */
export function alternativeTo(id: NodeId, replies: InventoryResult): NodeId | undefined {
  return [...replies].find(([node, reply]) => node !== id && canLead(reply) && !reply.crashing)
    ?.[0];
}

/**
 * The replies as they will be once `id`, whose applier has failed, has given up its relay log. Null if
 * another member can be promoted, which may lose less.
 */
export function withoutRelayLog(
  { id, positions }: Pick<Config, "id" | "positions">,
  replies: InventoryResult,
  unapplied: Position,
): InventoryResult | null {
  const own = replies.get(id);
  if (own === undefined || alternativeTo(id, replies) !== undefined) return null;
  return new Map(replies).set(id, {
    ...own,
    position: positions.subtract(own.position, unapplied),
    promised: positions.union(own.promised, own.position),
    ineligibleName: "transactions_lost",
  });
}
