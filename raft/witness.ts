/**
 * Witnesses that join a running cluster. Like other nodes they start as learners, so that the
 * voters know early that k will rise. The leader recognizes a witness by its heartbeat replies.
 */
import type { Leader } from "./state.ts";
import type { Config, Member, Membership, Millis, NodeId } from "./types.ts";
import { hasAnswered } from "./peer_status.ts";

/**
 * Whether this learner is a witness that can get its vote. It has no data, so it only needs to be
 * reachable.
 */
export function isWitnessToBe(
  config: Config,
  state: Leader,
  who: { readonly member: Member; readonly at: Millis },
): boolean {
  const { member: { id, kind }, at } = who;
  const reason = state.replies[id]?.ineligibleName;
  return kind === "learner" && reason === "witness" && hasAnswered(config, state, { id, at });
}

/**
 * The witness that a newer one replaces, or null. Two witnesses are safe, but they raise k so far
 * that the loss of one server would stop all writes.
 */
export function replacedWitness({ members }: Membership): NodeId | null {
  const witnesses = members.filter(({ kind }) => kind === "witness");
  if (witnesses.length < 2) return null;
  const [oldest] = witnesses.toSorted((one, other) => (one.since ?? 0) - (other.since ?? 0));
  return oldest?.id ?? null;
}
