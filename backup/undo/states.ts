/** What has become of each change of an undo. Pure. */
import { obstacles } from "./order.ts";

export const conflictReasons = ["changed", "missing", ...obstacles, "rejected"] as const;
export type ConflictReason = typeof conflictReasons[number];

const states = ["pending", "restored", "alreadyRestored", ...conflictReasons] as const;
export type State = typeof states[number];

export function isConflict(state: State): state is ConflictReason {
  return state !== "pending" && state !== "restored" && state !== "alreadyRestored";
}

export class States {
  readonly #codes: Uint8Array;

  /** All are pending. */
  constructor(changes: number) {
    this.#codes = new Uint8Array(changes);
  }

  of(change: number): State {
    return states[this.#codes[change]!]!;
  }

  set(change: number, state: State): void {
    this.#codes[change] = states.indexOf(state);
  }
}
