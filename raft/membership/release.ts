/**
 * The safety rules of `xenon cluster release`. The members leave without a fence, and the primary then
 * stops waiting for acknowledgements. An election can no longer stop its commits, so none may be possible.
 */
import type { Envelope } from "../model/message.ts";
import { quorumOf } from "../model/quorum.ts";
import { isLeading, type State } from "../model/state.ts";

/** The cluster when the release was planned. */
export interface PlannedRelease {
  readonly cluster: string;
  readonly term: number;
  readonly members: readonly string[];
  readonly primary: string;
}

/** What a node stores when it leaves. */
export interface Departure {
  readonly plan: PlannedRelease;
  /** The voters at that time. A file of version 0.3.0 lacks them. */
  readonly voters?: readonly string[];
  readonly finished: boolean;
}

/** Why the member cannot leave now; null if it can. */
export function memberBlocker(state: State): string | null {
  if (state.role === "follower") return null;
  if (state.role !== "leader" || !isLeading(state)) {
    return "an election or a fence is in progress";
  }
  if (state.readOnly) return 'the cluster is read-only: run "xenon cluster read-write" first';
  if (state.transfer !== null) return "a switchover is in progress";
  if (state.durable.membership?.reduced) {
    return 'the wait count is lowered: run "xenon status --wait" first';
  }
  return state.change === null ? null : "a change of the member list is in progress";
}

/**
 * The primary's agent leaves first, while failovers are paused everywhere. After that no agent fences the
 * primary, and no follower takes over.
 */
export function detachRefusal(self: string, state: State, plan: PlannedRelease): string | null {
  const { membership, term } = state.durable;
  if (membership?.cluster !== plan.cluster) return `it is not a member of cluster ${plan.cluster}`;
  if (term > plan.term) return `term ${term} has begun since the release was planned`;
  if (self !== plan.primary) return null;
  if (state.role !== "leader") return "it is no longer the leader";
  if (!state.paused) return "failovers were resumed";
  const known = membership.members.every(({ id }) => plan.members.includes(id));
  return known ? memberBlocker(state) : "the member list has changed";
}

/**
 * Why a release must not go on with only the members in `released`; null if the others are too few
 * to elect a second primary.
 */
export function quorumRefusal(
  { plan, voters }: Pick<Departure, "plan" | "voters">,
  released: readonly string[],
): string | null {
  const remaining = (voters ?? plan.members).filter((id) => !released.includes(id));
  // If the voters are unknown, all released members but one may have been idle.
  const { q } = quorumOf(voters?.length ?? remaining.length + 1);
  if (remaining.length < q) return null;
  const names = remaining.join(", ");
  return `${names} may still be in the cluster, with enough votes to elect a primary`;
}

/**
 * A released node ignores its former cluster, and joins no other one before the release is finished. The
 * exception is a leader of a later term: the other members have abandoned the release, and this node follows.
 */
export function ignoresAfterRelease(
  { plan, finished }: Departure,
  { cluster, message }: Envelope,
): boolean {
  if (finished) return cluster === plan.cluster;
  return !(cluster === plan.cluster && message.kind === "heartbeat" && message.term > plan.term);
}
