/** May this node vote for that one? */
import type { Vote } from "./message.ts";
import type { Common, Follower } from "./state.ts";
import type { Config, Durable, Millis, NodeId, Position } from "./types.ts";
import { canVote, memberOf, wasEvicted } from "./quorum.ts";
import type { Reason } from "./reason.ts";
import { isNewer, type ListVersion } from "./list_version.ts";

/**
 * Compares data by the marker rule: a higher term marker wins; with equal markers the candidate must
 * hold everything that the voter may have acknowledged. Superset votes alone can block each other
 * for ever; the marker, which only an opened leader can have spread, breaks the tie safely.
 */
export function dataRefusal(
  config: Pick<Config, "positions">,
  cluster: string,
  sets: { readonly candidate: Position; readonly promised: Position },
): Reason | null {
  const { positions } = config;
  const theirs = positions.markerTerm(sets.candidate, cluster);
  const mine = positions.markerTerm(sets.promised, cluster);
  if (theirs > mine) return null;
  if (theirs < mine) return { name: "candidate_outdated", term: mine, candidateTerm: theirs };
  if (positions.contains(sets.candidate, sets.promised)) return null;
  const transactions = positions.subtract(sets.promised, sets.candidate);
  return { name: "candidate_lacks", transactions };
}

/** Why this node has no vote to give at all; null when it has one. */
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

/** Why the asker cannot be voted for; null when it can. */
export function candidateRefusal(
  durable: Durable,
  candidate: { readonly id: NodeId; readonly member: string; readonly list: ListVersion },
): Reason | null {
  const membership = durable.membership;
  if (membership === null) return { name: "no_cluster" };
  if (isNewer(membership, candidate.list)) {
    return { name: "candidate_list_outdated", epoch: membership.epoch };
  }
  const entry = memberOf(membership, candidate.id);
  if (entry === undefined) return { name: "candidate_unknown" };
  if (entry.member !== candidate.member) return { name: "candidate_replaced" };
  if (entry.kind !== "voter") return { name: "candidate_without_vote", kind: entry.kind };
  return null;
}

/** Does a live leader stand in the way of an election? Elapsed time and refused connections decide. */
export function liveLeader(config: Config, state: Common, at: Millis): Reason | null {
  const leader = (state as Partial<Follower>).leader;
  if (!leader || state.leaderHeardAt === null) return null;
  const silentMs = at - state.leaderHeardAt;
  if (silentMs >= config.electionMs) return null;
  const goneAt = state.gone[leader.id];
  if (goneAt !== undefined && goneAt > state.leaderHeardAt) return null;
  return { name: "leader_alive", node: leader.id, ms: Math.round(silentMs) };
}

/**
 * What this voter's grant is worth. A voter whose relay log may have lost acknowledged transactions
 * votes fully only for the leader it last followed, if that one knows of no later leader; any other
 * grant of it counts only when all voters granted.
 */
export function grantOf(durable: Durable, candidate: NodeId, vote: Vote): "yes" | "conditional" {
  if (durable.uncertain === null) return "yes";
  const followedIt = durable.lastLeader?.id === candidate;
  return followedIt && vote.lastLeader?.id === candidate ? "yes" : "conditional";
}
