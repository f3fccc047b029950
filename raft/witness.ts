/**
 * Witnesses that join a running cluster. Like everybody else they begin as learners, so that the voters know
 * early that more acknowledgements are coming. What such a learner is, its answers say.
 */
import type { Leader } from "./state.ts";
import type { Config, Member, Membership, Millis, NodeId } from "./types.ts";
import { hasAnswered } from "./peer_status.ts";

/** Is this a witness that waits for its vote? It has nothing to catch up with, and need only answer. */
export function isWitnessToBe(
  config: Config,
  state: Leader,
  who: { readonly member: Member; readonly at: Millis },
): boolean {
  const { member: { id, kind }, at } = who;
  const says = state.replies[id]?.unfitName;
  return kind === "learner" && says === "witness" && hasAnswered(config, state, { id, at });
}

/**
 * The witness whose place a later one has taken; null while there is only one. Two at once keep every
 * promise. With more votes than servers could acknowledge for, though, one lost server would stop all writes.
 */
export function replacedWitness({ members }: Membership): NodeId | null {
  const witnesses = members.filter(({ kind }) => kind === "witness");
  if (witnesses.length < 2) return null;
  const [oldest] = witnesses.toSorted((one, other) => (one.since ?? 0) - (other.since ?? 0));
  return oldest?.id ?? null;
}
