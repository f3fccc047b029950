/** What the stages of a leadership mean. */
import type { Leader, State } from "./state.ts";

/** Does this node lead, and has it opened its server? */
export function acceptsWrites(state: State): state is Leader & { readonly stage: "leading" } {
  return state.role === "leader" && state.stage === "leading";
}

/** Do enough others hold the marker of its term, and everything before it? It may be closed all the same. */
export function hasMarker({ stage }: Pick<Leader, "stage">): boolean {
  return stage !== "promoting";
}
