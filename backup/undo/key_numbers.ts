/** Numbers distinct byte strings from 1, in a hash table outside the heap. Pure. */
import { NumberList } from "./number_list.ts";
import { isSame } from "./rows.ts";

export class KeyNumbers {
  #bytes = new Uint8Array(64);
  /** By number: where its key ends in `#bytes`. */
  readonly #ends = new NumberList();
  #slots = new Uint32Array(16);
  #count = 0;

  /** 0 if the key was never added. */
  find(key: Uint8Array): number {
    return this.#slots[this.#slotOf(key)]!;
  }

  add(key: Uint8Array): number {
    const slot = this.#slotOf(key);
    if (this.#slots[slot] !== 0) return this.#slots[slot]!;
    const start = this.#ends.at(this.#count);
    const end = start + key.length;
    if (end > this.#bytes.length) {
      this.#bytes = new Uint8Array(this.#bytes.buffer.transfer(2 * end));
    }
    this.#bytes.set(key, start);
    this.#slots[slot] = ++this.#count;
    this.#ends.set(this.#count, end);
    if (2 * this.#count > this.#slots.length) this.#grow();
    return this.#count;
  }

  /** Valid until the next key is added. */
  keyOf(number: number): Uint8Array {
    return this.#bytes.subarray(this.#ends.at(number - 1), this.#ends.at(number));
  }

  #slotOf(key: Uint8Array): number {
    let hash = 1;
    for (let at = 0; at < key.length; at++) {
      hash = Math.imul(hash ^ key[at]!, 0x9e3779b1);
      hash ^= hash >>> 15;
    }
    for (;; hash++) {
      const slot = hash & (this.#slots.length - 1);
      const number = this.#slots[slot]!;
      if (number === 0 || isSame(this.keyOf(number), key)) return slot;
    }
  }

  #grow(): void {
    this.#slots = new Uint32Array(2 * this.#slots.length);
    for (let number = 1; number <= this.#count; number++) {
      this.#slots[this.#slotOf(this.keyOf(number))] = number;
    }
  }
}
