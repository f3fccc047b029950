/** Predicates on the stages of a leadership. */
import type { Leader, State } from "./state.ts";

/** Whether this node is the leader and its server has been made writable. */
export function acceptsWrites(state: State): state is Leader & { readonly stage: "leading" } {
  return state.role === "leader" && state.stage === "leading";
}

/**
 * Whether the term marker, and so everything before it, is acknowledged. The server may still be
 * read-only.
 */
export function hasMarker({ stage }: Pick<Leader, "stage">): boolean {
  return stage !== "promoting";
}
