/** A growing list of unsigned 32-bit numbers outside the heap, which is too small for one per row. Pure. */
export class NumberList {
  #numbers = new Uint32Array(16);
  #length = 0;

  get length(): number {
    return this.#length;
  }

  /** 0 if it was never set. */
  at(index: number): number {
    return this.#numbers[index] ?? 0;
  }

  set(index: number, number: number): void {
    while (index >= this.#numbers.length) {
      this.#numbers = new Uint32Array(this.#numbers.buffer.transfer(2 * this.#numbers.byteLength));
    }
    this.#numbers[index] = number;
    this.#length = Math.max(this.#length, index + 1);
  }

  push(number: number): void {
    this.set(this.#length, number);
  }

  /** Valid until the list grows. */
  view(): Uint32Array {
    return this.#numbers.subarray(0, this.#length);
  }
}
