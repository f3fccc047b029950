/**
 * A unit is a set of rows that an undo restores all or none of: those of a transaction whose selected
 * changes are in several tables. Two such transactions that changed the same row are one unit. Pure.
 */
import { NumberList } from "./number_list.ts";
import type { NumberPages } from "./number_pages.ts";

/** A union-find structure. Units are numbered from 1, and 0 stands for none. */
export class Units {
  /** By unit: the one that it was merged into, or 0. */
  readonly #parents: NumberList;
  #count = 0;

  constructor(pages: NumberPages) {
    this.#parents = new NumberList(pages);
  }

  create(): number {
    return ++this.#count;
  }

  /** Returns the unit that has the rows of both. */
  merge(one: number, other: number): number {
    const first = this.rootOf(one);
    const second = this.rootOf(other);
    if (first === 0 || second === 0 || first === second) return first || second;
    this.#parents.set(Math.max(first, second), Math.min(first, second));
    return Math.min(first, second);
  }

  /** The same number for all units that were merged. */
  rootOf(unit: number): number {
    while (this.#parents.at(unit) !== 0) {
      const parent = this.#parents.at(unit);
      this.#parents.set(unit, this.#parents.at(parent) || parent);
      unit = parent;
    }
    return unit;
  }
}
