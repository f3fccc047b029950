/**
 * The parts of a backup, kept outside the JavaScript heap as the JSON text of its record. As objects,
 * the 655,000 parts of 10 TB would not fit in it.
 */
import { Buffer } from "node:buffer";
import * as v from "valibot";

/**
 * The objects of one stream, in order: entry 0 describes the object whose name ends with .000000.
 */
export const partsSchema = v.array(v.object({
  bytes: v.pipe(v.number(), v.safeInteger(), v.minValue(0)),
  sha256: v.string(),
}));

export type Part = v.InferOutput<typeof partsSchema>[number];

/** An array or a `PartList`. */
export interface Parts extends Iterable<Part> {
  readonly length: number;
}

const sliceBytes = 2 ** 16;
const partsPerSlice = 500;

export class PartList implements Parts {
  /** Each is a JSON array without its brackets. */
  readonly #slices: Buffer[] = [];
  readonly #pending: Part[] = [];
  #length = 0;

  /** `json` is the array without its brackets. Throws if it holds anything but parts. */
  static parse(json: Buffer): PartList {
    const list = new PartList();
    for (const slice of jsonSlices(json, "bytes")) {
      list.#length += v.parse(partsSchema, JSON.parse(`[${slice}]`)).length;
      list.#slices.push(slice);
    }
    return list;
  }

  get length(): number {
    return this.#length;
  }

  push(part: Part): void {
    this.#length++;
    if (this.#pending.push(part) === partsPerSlice) this.#pack();
  }

  *[Symbol.iterator](): Iterator<Part> {
    this.#pack();
    for (const slice of this.#slices) yield* JSON.parse(`[${slice}]`);
  }

  /** The text of the array, in chunks. */
  *json(): Iterable<Uint8Array> {
    this.#pack();
    yield Buffer.from("[");
    for (const [index, slice] of this.#slices.entries()) {
      if (index > 0) yield Buffer.from(",");
      yield slice;
    }
    yield Buffer.from("]");
  }

  #pack(): void {
    if (this.#pending.length === 0) return;
    this.#slices.push(Buffer.from(JSON.stringify(this.#pending.splice(0)).slice(1, -1)));
  }
}

/**
 * Divides the content of a JSON array between its elements, which are flat objects that start with
 * `firstKey`. No string can contain the separator, because its quotes would be escaped there.
 */
export function* jsonSlices(json: Buffer, firstKey: string): Generator<Buffer> {
  for (let start = 0; start < json.length;) {
    const next = json.indexOf(`,{"${firstKey}":`, start + sliceBytes);
    const end = next < 0 ? json.length : next;
    yield json.subarray(start, end);
    start = end + 1;
  }
}
