/** A growing list of unsigned 32-bit numbers, for whatever an undo keeps for each row. Pure. */
import type { NumberPages } from "./number_pages.ts";

export class NumberList implements Iterable<number> {
  readonly #pages: NumberPages;
  /** By extent: what to add to an index to get its address. Each is twice as long as the one before. */
  readonly #offsets: number[] = [];
  #length = 0;

  constructor(pages: NumberPages) {
    this.#pages = pages;
  }

  get length(): number {
    return this.#length;
  }

  /** 0 if it was never set. */
  at(index: number): number {
    return index >= 0 && index < this.#length ? this.#pages.at(this.#addressOf(index)) : 0;
  }

  set(index: number, number: number): void {
    if (number !== this.at(index)) this.#pages.set(this.#addressOf(index), number);
    this.#length = Math.max(this.#length, index + 1);
  }

  push(number: number): void {
    this.set(this.#length, number);
  }

  /** Removes the numbers from this index on. */
  truncate(length: number): void {
    for (; this.#length > length; this.#length--) this.set(this.#length - 1, 0);
  }

  *values(start = 0): Generator<number> {
    for (let index = start; index < this.#length; index++) yield this.at(index);
  }

  [Symbol.iterator](): Iterator<number> {
    return this.values();
  }

  #addressOf(index: number): number {
    const extent = 31 - Math.clz32(index + 1);
    return index + (this.#offsets[extent] ??= this.#pages.allocate(2 ** extent) + 1 - 2 ** extent);
  }
}
