/** Numbers distinct byte strings from 1, in a hash table with linear probing. Pure. */
import { NumberList } from "./number_list.ts";
import { isSame, type Storage } from "./rows.ts";

export class KeyNumbers {
  readonly #storage: Storage;
  /** By number: the stored row whose only value is the key. */
  readonly #rows: NumberList;
  /** A slot has two entries: a number, and the hash of its key, which saves reading other keys. */
  #slots: NumberList;
  #capacity = 16;
  #count = 0;

  constructor(storage: Storage) {
    this.#storage = storage;
    this.#rows = new NumberList(storage.pages);
    this.#slots = new NumberList(storage.pages);
  }

  /** 0 if the key was never added. */
  find(key: Uint8Array): number {
    const hash = hashOf(key);
    for (let probe = hash;; probe++) {
      const slot = this.#slotOf(probe);
      const number = this.#slots.at(slot);
      if (number === 0) return 0;
      if (this.#slots.at(slot + 1) === hash && isSame(this.keyOf(number), key)) return number;
    }
  }

  add(key: Uint8Array): number {
    const known = this.find(key);
    if (known !== 0) return known;
    this.#rows.set(++this.#count, this.#storage.rows.add([key]));
    this.#insert(this.#count, hashOf(key));
    if (2 * this.#count > this.#capacity) this.#grow();
    return this.#count;
  }

  keyOf(number: number): Uint8Array {
    return this.#storage.rows.get(this.#rows.at(number))![0]!;
  }

  #slotOf(probe: number): number {
    return 2 * (probe & (this.#capacity - 1));
  }

  #insert(number: number, hash: number): void {
    let probe = hash;
    while (this.#slots.at(this.#slotOf(probe)) !== 0) probe++;
    this.#slots.set(this.#slotOf(probe), number);
    this.#slots.set(this.#slotOf(probe) + 1, hash);
  }

  /** In the order of the slots, each page is loaded about once. */
  #grow(): void {
    const slots = this.#slots;
    this.#slots = new NumberList(this.#storage.pages);
    this.#capacity *= 2;
    for (let slot = 0; slot < slots.length; slot += 2) {
      if (slots.at(slot) !== 0) this.#insert(slots.at(slot), slots.at(slot + 1));
    }
  }
}

export function hashOf(key: Uint8Array): number {
  let hash = 1;
  for (let at = 0; at < key.length; at++) {
    hash = Math.imul(hash ^ key[at]!, 0x9e3779b1);
    hash ^= hash >>> 15;
  }
  return hash >>> 0;
}
