/** The rules for granting a vote. */
import { divergedRefusal, type ReplicaData } from "../data/diverged.ts";
import type { Common, Follower, KnownLeader, State } from "../model/state.ts";
import {
  addressOf,
  type Config,
  type Durable,
  type Membership,
  type Millis,
  type NodeId,
  type Reduction,
} from "../model/types.ts";
import {
  canVote,
  coversReduction,
  isNewer,
  lacksReduction,
  lacksUnlogged,
  type ListVersion,
  memberOf,
  quorum,
  votesNeeded,
  wasEvicted,
} from "../model/quorum.ts";
import type { Reason } from "../model/reason.ts";
import type { ServerView } from "../model/server_view.ts";

/** Why this node cannot vote at all, or null. */
export function voterRefusal(config: Config, durable: Durable): Reason | null {
  if (durable.membership === null) return { name: "no_cluster" };
  const mine = memberOf(durable.membership, config.id);
  if (mine === undefined) {
    if (!wasEvicted(durable.membership, config.id)) return { name: "no_member" };
    return { name: "left_out", self: config.id, node: null, transactions: null };
  }
  if (mine.member !== durable.member) return { name: "state_file_new" };
  if (!canVote(mine)) return { name: "no_vote", kind: mine.kind };
  if (durable.disabled) return { name: "disabled" };
  return null;
}

/** Why the candidate is ineligible under the member list, or null. */
export function candidateRefusal(
  durable: Durable,
  candidate: { readonly id: NodeId; readonly member: string; readonly list: ListVersion },
): Reason | null {
  const membership = durable.membership;
  if (membership === null) return { name: "no_cluster" };
  const { list } = candidate;
  if (
    isNewer(membership, list) || lacksReduction(list, membership) || lacksUnlogged(list, membership)
  ) {
    return { name: "candidate_list_outdated", epoch: membership.epoch };
  }
  const entry = memberOf(membership, candidate.id);
  if (entry === undefined) return { name: "candidate_unknown" };
  if (entry.member !== candidate.member) return { name: "candidate_replaced" };
  if (entry.kind !== "voter") return { name: "candidate_without_vote", kind: entry.kind };
  return null;
}

/**
 * Refuses an election while a leader was heard within the timeout. If its port has refused a
 * connection since, that depends on its server, as in `onLeaderGone`.
 */
export function liveLeader(config: Config, state: Common, at: Millis): Reason | null {
  const leader = (state as Partial<Follower>).leader;
  if (!leader || state.leaderHeardAt === null) return null;
  const sinceHeartbeatMs = at - state.leaderHeardAt;
  const refusedForMs = (state.gone[leader.id] ?? -Infinity) - state.leaderHeardAt;
  if (refusedForMs > 0 && !primaryStillRuns(leader, state.server)) return null;
  const extraMs = Math.min(Math.max(0, refusedForMs), config.restartMs);
  if (sinceHeartbeatMs >= config.electionMs + extraMs) return null;
  return { name: "leader_alive", node: leader.id, ms: Math.round(sinceHeartbeatMs) };
}

/**
 * A vote counts towards the winner's first lease, as the reply to a heartbeat does. Until that ends or
 * the winner is heard, the voter supports a later term only for the same candidate, which has then lost.
 */
export function awaitedWinner(state: State, candidate: NodeId, at: Millis): Reason | null {
  if (state.role !== "follower" || at >= (state.awaitsWinnerUntil ?? -Infinity)) return null;
  const { votedFor: node, term } = state.durable;
  return node === candidate ? null : { name: "vote_given", node, term };
}

/** Whether the leader's server was writable, and this node's receiver is still connected to it. */
export function primaryStillRuns({ writable, source }: KnownLeader, server: ServerView): boolean {
  return writable && server.receivingFrom === addressOf(source);
}

/** What decides the strength of a node's vote. */
export interface Certainty
  extends Pick<Durable, "lastLeader" | "bound">, Pick<ReplicaData, "checked"> {
  readonly uncertain: string | boolean | null;
}

/** A candidate as its voters see it. */
export interface Standing extends ReplicaData, Pick<Durable, "lastLeader"> {
  readonly id: NodeId;
}

type Grant = "yes" | "conditional";

/**
 * The strength of a vote, also of the candidate's own. An uncertain voter may have lost acknowledged
 * transactions. Its vote counts fully only for the leader that it last followed, if that node knows no
 * later leader, and for a candidate that has its bound (see rebuild.ts).
 */
export function grantOf(
  config: Pick<Config, "positions">,
  cluster: string,
  { candidate, voter }: { readonly candidate: Standing; readonly voter: Certainty },
): Grant {
  const { uncertain, lastLeader, bound } = voter;
  if (uncertain === null || uncertain === false) return "yes";
  if (lastLeader?.id === candidate.id && candidate.lastLeader?.id === candidate.id) return "yes";
  if (bound === undefined) return "conditional";
  const copies = { candidate, voter: { ...voter, position: bound, promised: bound } };
  return divergedRefusal(config, cluster, copies) === null ? "yes" : "conditional";
}

interface GrantedVote {
  readonly id: NodeId;
  readonly granted: Grant;
}

/** What an election among `n` voters needs. */
export interface Requirement {
  readonly n: number;
  readonly needed: number;
  readonly reduced?: Reduction | null | undefined;
}

export function requirementOf(membership: Membership): Requirement {
  return { n: quorum(membership).n, needed: votesNeeded(membership), reduced: membership.reduced };
}

/**
 * Counts the granted votes. Conditional votes, and all votes for a candidate whose own is conditional,
 * count only if every voter has granted its vote.
 */
export function isElected(
  { n, needed, reduced }: Requirement,
  own: GrantedVote,
  others: readonly GrantedVote[],
): boolean {
  if (others.length + 1 >= n) return true;
  const full = [own, ...others].filter(({ granted }) => granted === "yes").map(({ id }) => id);
  return own.granted === "yes" && full.length >= needed && coversReduction(reduced, full);
}
