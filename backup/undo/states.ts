/** What has become of each change of an undo. Pure. */
import { NumberList } from "./number_list.ts";
import type { NumberPages } from "./number_pages.ts";
import { obstacles } from "./order.ts";

export const conflictReasons = [
  "changed",
  "missing",
  ...obstacles,
  "rejected",
  "transaction",
] as const;
export type ConflictReason = typeof conflictReasons[number];

const states = ["pending", "restored", "alreadyRestored", ...conflictReasons] as const;
export type State = typeof states[number];

export function isConflict(state: State): state is ConflictReason {
  return state !== "pending" && state !== "restored" && state !== "alreadyRestored";
}

/** The changes of one table. */
interface ChangeRange {
  readonly first: number;
  readonly records: { readonly length: number };
}

export class States {
  /** By change: the index in `states`. */
  readonly #codes: NumberList;
  /** They are in memory, so that an undo can report its progress after a disk error too. */
  readonly #tables: readonly { readonly first: number; readonly counts: number[] }[];

  /** All are pending. */
  constructor(pages: NumberPages, tables: readonly ChangeRange[]) {
    this.#codes = new NumberList(pages);
    this.#tables = tables.map(({ first, records }) => ({
      first,
      counts: states.map((state) => state === "pending" ? records.length : 0),
    }));
  }

  of(change: number): State {
    return states[this.#codes.at(change)]!;
  }

  set(change: number, state: State): void {
    const earlier = this.#codes.at(change);
    const code = states.indexOf(state);
    if (code === earlier) return;
    this.#codes.set(change, code);
    const { counts } = this.#tables.findLast(({ first }) => first <= change)!;
    counts[earlier]!--;
    counts[code]!++;
  }

  count(tableIndex: number, state: State): number {
    return this.#tables[tableIndex]!.counts[states.indexOf(state)]!;
  }
}
