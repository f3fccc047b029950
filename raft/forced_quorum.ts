/**
 * A majority that is lost for good. An operator may give it up, and with it whatever only the lost nodes
 * held: those that are left store a list of their own and go on by its arithmetic. All of them must vote for
 * its first leader, so nothing that one of them holds is lost as well.
 *
 * Whether the others are lost or only cut off nobody here can know. So the terms of the new list begin far
 * above theirs: where the two meet, the others hear of a later term and of the list that left them out.
 */
import type { OverrideRequest, SurveyReply } from "./message.ts";
import type { Follower, State } from "./state.ts";
import type { Config, Durable, Member, Membership, Millis, NodeId, Position } from "./types.ts";
import { persisting, type Step, verdict, withTerm } from "./common.ts";
import { committedLacking } from "./committed.ts";
import { isNewer } from "./list_version.ts";
import { campaignRefusal } from "./eligibility.ts";
import { memberOf, quorum, replicaOf, voters, votesNeeded } from "./quorum.ts";
import type { Reason, ReasonName } from "./reason.ts";
import { reportedIneligibility } from "./reason_messages.ts";
import { electionTimer } from "./timing.ts";
import { EMPTY_POSITION } from "./types.ts";
import { divergedPart, divergedRefusal } from "./diverged.ts";
import { dataRefusal, liveLeader, voterRefusal } from "./vote.ts";

/** What this node knows, for whoever considers to give a majority up. */
export function survey(config: Config, state: State, at: Millis): SurveyReply {
  const { durable, server, leaderHeardAt } = state;
  const follows = state.role === "follower" && liveLeader(config, state, at) !== null;
  const alive = config.witness || server.health === "alive";
  const votes = alive && voterRefusal(config, durable) === null;
  const hasVote = memberOf(durable.membership, config.id)?.kind === "voter";
  return {
    kind: "surveyReply",
    term: durable.term,
    membership: durable.membership,
    leader: state.role === "leader" ? config.id : follows ? state.leader?.id ?? null : null,
    leaderSilentMs: leaderHeardAt === null ? null : Math.round(at - leaderHeardAt),
    lastLeader: durable.lastLeader,
    checked: durable.checked,
    ...durable.committed === undefined ? {} : { committed: durable.committed },
    held: server.held,
    promised: durable.promised,
    uncertain: durable.uncertain !== null,
    ready: hasVote ? votes : alive,
    votes,
    ...reportedIneligibility(
      campaignRefusal(config, { ...state, durable: withVote(config, durable) }),
    ),
  };
}

/** A list that leaves others out may give this node a vote: what else is in its way? */
function withVote({ id }: Config, durable: Durable): Durable {
  const { membership } = durable;
  if (membership === null) return durable;
  const members = membership.members.map((member) =>
    member.id === id && member.kind !== "witness" ? { ...member, kind: "voter" as const } : member
  );
  return { ...durable, membership: { ...membership, members } };
}

type Judge = Pick<Config, "positions">;

/** What each member said that answered. */
export type SurveyResult = ReadonlyMap<NodeId, SurveyReply>;

export interface Assessment {
  /** The newest list that any of them has. */
  readonly membership: Membership;
  readonly silent: readonly NodeId[];
  /** Who would win an election that loses nothing. */
  readonly electable: readonly NodeId[];
  /** Why the named node may not go on with those that answer; null when it may. */
  readonly refused: Reason | null;
}

/** What can be done for `id` to lead; null where nobody knows a cluster. */
export function assess(config: Judge, id: NodeId, surveyed: SurveyResult): Assessment | null {
  const membership = newestList(surveyed);
  if (membership === null) return null;
  const silent = membership.members.map((member) => member.id).filter((one) => !surveyed.has(one));
  const electable = voters(membership).map((voter) => voter.id)
    .filter((one) => isElectable(config, one, { membership, surveyed }));
  const leader = [...surveyed.values()].find((reply) => reply.leader !== null)?.leader ?? null;
  const refused: Reason | null = leader !== null
    ? { name: "cluster_led", node: leader }
    : electable.length > 0
    ? { name: "election_possible", nodes: electable }
    : unableToGoOn(config, id, { membership, surveyed });
  return { membership, silent, electable, refused };
}

interface Known {
  readonly membership: Membership;
  readonly surveyed: SurveyResult;
}

function newestList(surveyed: SurveyResult): Membership | null {
  return [...surveyed.values()].reduce<Membership | null>(
    (newest, { membership }) =>
      membership !== null && isNewer(membership, newest) ? membership : newest,
    null,
  );
}

/** As voters decide, and as a candidate counts (`vote.ts`, `candidate.ts`). */
function isElectable(config: Judge, id: NodeId, { membership, surveyed }: Known): boolean {
  const own = surveyed.get(id);
  const stands = own?.votes === true && own.unfit === null;
  if (!stands || memberOf(membership, id)?.kind !== "voter") return false;
  if (committedLost(config, own.held, { membership, surveyed }) !== EMPTY_POSITION) return false;
  const grants = voters(membership).flatMap((voter) => {
    const reply = voter.id === id ? undefined : surveyed.get(voter.id);
    if (reply?.votes !== true) return [];
    const promised = config.positions.union(reply.promised, reply.held);
    const copies = { candidate: own, voter: { ...reply, promised, held: promised } };
    return divergedRefusal(config, membership.cluster, copies) === null ? [reply] : [];
  });
  const led = own.lastLeader?.id === id;
  const full = grants.filter(({ uncertain, lastLeader }) =>
    !uncertain || (led && lastLeader?.id === id)
  );
  const certain = !own.uncertain || led;
  return grants.length + 1 >= quorum(membership).n ||
    (certain && full.length + 1 >= votesNeeded(membership));
}

/** What `held` lacks of the commits that any member has a record of. */
export function committedLost(
  config: Judge,
  held: Position,
  { membership, surveyed }: Known,
): Position {
  return [...surveyed.values()].map((reply) =>
    committedLacking(config, { ...reply, membership }, held)
  )
    .reduce(config.positions.union, EMPTY_POSITION);
}

const losses: readonly (string | null)[] = [
  "transactions_lost",
  "committed_missing",
] satisfies ReasonName[];

/** All that answer must be able to say what they hold: what only they have is not given up. */
function unableToGoOn(config: Judge, id: NodeId, { membership, surveyed }: Known): Reason | null {
  const own = surveyed.get(id);
  if (own === undefined || memberOf(membership, id) === undefined) return { name: "no_member" };
  for (const [node, { ready, unfit, unfitName: reason = null }] of surveyed) {
    if (ready) continue;
    return { name: "survivor_unready", node, because: unfit ?? "it is not ready", reason };
  }
  const { unfit: because, unfitName: reason = null } = own;
  // What it promised and lost is given up with the rest.
  if (because !== null && !losses.includes(reason)) {
    return { name: "successor_unfit", node: id, because, reason };
  }
  for (const [node, other] of surveyed) {
    const refused = besideSurvivor(config, membership.cluster, { id, own, node, other });
    if (refused !== null) return refused;
  }
  return null;
}

/** Would something of `node` be lost if `id` led? What makes a stray one was given up long ago. */
function besideSurvivor(
  config: Judge,
  cluster: string,
  { id, own, node, other }: Readonly<
    Record<"id" | "node", NodeId> & Record<"own" | "other", SurveyReply>
  >,
): Reason | null {
  const { subtract } = config.positions;
  const mine = divergedPart(config, cluster, { copy: own, sound: other });
  if (mine !== EMPTY_POSITION) return { name: "survivor_stray", node: id, transactions: mine };
  const theirs = divergedPart(config, cluster, { copy: other, sound: own });
  const promised = subtract(other.held, theirs);
  if (dataRefusal(config, cluster, { candidate: own.held, promised }) !== null) {
    return { name: "survivor_ahead", node, transactions: subtract(promised, own.held) };
  }
  const voter = { ...other, promised: other.held };
  const votes = divergedRefusal(config, cluster, { candidate: own, voter }) === null;
  return votes ? null : { name: "survivor_stray", node, transactions: theirs };
}

/**
 * Terms of two lists that do not know each other stay apart by this: no cluster changes its leader as often
 * before somebody looks, and the first leader still writes a marker for each of them. Every node that may be
 * named has a range of its own, should two operators name two.
 */
const termsApart = 100;

/** The list of those that are left, under which `id` stands. */
export function listWithout(
  id: NodeId,
  { membership }: Assessment,
  surveyed: SurveyResult,
): Membership {
  const { unsettled: _, newVoter: __, ...before } = membership;
  const epoch = before.epoch + 1;
  const members = before.members.flatMap((member) => staying(member, { id, surveyed, epoch }));
  const former = before.members
    .filter((member) => !members.some((one) => one.id === member.id && one.since === member.since))
    .map((member) => replicaOf(member));
  const place = before.members.findIndex((member) => member.id === id);
  const terms = [...surveyed.values()].map(({ term }) => term);
  const term = Math.max(...terms) + termsApart * (place + 1);
  const { former: earlier, shut } = before.override ?? { former: [], shut: 0 };
  const override = { term, former: [...earlier, ...former], shut };
  return { ...before, term, epoch, members, unsettled: true, override };
}

/** Whoever answers stays what it is; who had begun to leave is gone, and who is named gets a vote. */
function staying(
  member: Member,
  { id, surveyed, epoch }: {
    readonly id: NodeId;
    readonly surveyed: SurveyResult;
    readonly epoch: number;
  },
): readonly Member[] {
  if (!surveyed.has(member.id)) return [];
  // What its account was before may be shut out already.
  if (member.id === id && member.kind !== "voter") {
    return [{ ...member, kind: "voter", since: epoch }];
  }
  return member.kind === "leaving" ? [] : [member];
}

/** Stores the list that leaves the lost nodes out, unless this node knows better. */
export function onForcedQuorum(
  config: Config,
  state: Follower,
  asked: { readonly wish: OverrideRequest; readonly request: number | null; readonly at: Millis },
): Step {
  const { wish: { membership, before }, request, at } = asked;
  const { durable, server } = state;
  const answer = (next: State, refused: Reason | null) =>
    request === null ? [] : [{ kind: "reply", request, message: verdict(next, refused) } as const];
  const mine = durable.membership;
  const term = membership.term ?? 0;
  const refused: Reason | null = term <= durable.term
    ? { name: "term_passed", term: durable.term }
    : mine !== null && isNewer(mine, before)
    ? { name: "candidate_list_outdated", epoch: mine.epoch }
    : memberOf(membership, config.id)?.member !== durable.member
    ? { name: "no_member" }
    : liveLeader(config, state, at);
  if (refused !== null) return [state, answer(state, refused)];
  // Of what it promised and lost nothing is left: that is given up as well.
  const promised = server.health === "alive" ? server.held : durable.promised;
  const next = { ...withTerm(durable, term), membership, promised };
  const [seed, electionAt] = electionTimer(config, state, at);
  const known = { leader: null, ballot: null, why: null };
  const after: Follower = { ...state, ...known, durable: next, seed, electionAt };
  return [after, [persisting(next), ...answer(after, null)]];
}
