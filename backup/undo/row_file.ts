/** Keeps rows in a file. A row has its size, and then the size and bytes of each value. Pure. */
import { dataViewOf } from "../../mysql/binary_log/events.ts";
import { integerAt } from "../../mysql/binary_log/row_events.ts";
import type { PageFile } from "./number_pages.ts";
import { UndoRefusal } from "./refusal.ts";
import { bytesOf, type Row, type RowStore, type Value } from "./rows.ts";

/** The number of a row is its offset in these units. */
const unitBytes = 16;
const bufferBytes = 2 ** 20;
const readBytes = 2 ** 12;
const absent = 2 ** 32 - 1;

export class RowFile implements RowStore {
  readonly #file: PageFile;
  readonly #checkSpace: (fileBytes: number) => void;
  #written = 0;
  /** Rows refer to their buffer, so none is used twice. */
  #tail = new Uint8Array(bufferBytes);
  #view = dataViewOf(this.#tail);
  #used = unitBytes;
  #window = { start: 0, bytes: new Uint8Array() };

  /** `checkSpace` throws if the file must not grow to this size. */
  constructor(file: PageFile, checkSpace: (fileBytes: number) => void) {
    this.#file = file;
    this.#checkSpace = checkSpace;
  }

  add(row: Row | null): number {
    if (row === null) return 0;
    const size = 4 * row.length + bytesOf(row);
    const padded = unitBytes * Math.ceil((4 + size) / unitBytes);
    if (this.#used + padded > this.#tail.length) this.#flush(padded);
    const number = (this.#written + this.#used) / unitBytes;
    if (number >= 2 ** 32) throw new UndoRefusal("size", "its rows have more than 64 GB");
    this.#view.setUint32(this.#used, size, true);
    let at = this.#used + 4;
    for (const value of row) {
      this.#view.setUint32(at, value?.length ?? absent, true);
      if (value !== undefined) this.#tail.set(value, at + 4);
      at += 4 + (value?.length ?? 0);
    }
    this.#used += padded;
    return number;
  }

  get(number: number): Row | null {
    if (number === 0) return null;
    const start = number * unitBytes;
    const bytes = this.#read(start + 4, integerAt(this.#read(start, 4), 0, 4));
    const row: Value[] = [];
    for (let at = 0; at < bytes.length;) {
      const size = integerAt(bytes, at, 4);
      at += 4;
      row.push(size === absent ? undefined : bytes.subarray(at, at += size));
    }
    return row;
  }

  #flush(neededBytes: number): void {
    this.#checkSpace(this.#written + this.#used);
    this.#file.write(this.#written, this.#tail.subarray(0, this.#used));
    this.#written += this.#used;
    this.#used = 0;
    this.#tail = new Uint8Array(Math.max(bufferBytes, neededBytes));
    this.#view = dataViewOf(this.#tail);
  }

  #read(start: number, size: number): Uint8Array {
    const inTail = start - this.#written;
    if (inTail >= 0) return this.#tail.subarray(inTail, inTail + size);
    const at = start - this.#window.start;
    if (at >= 0 && at + size <= this.#window.bytes.length) {
      return this.#window.bytes.subarray(at, at + size);
    }
    const bytes = new Uint8Array(Math.min(Math.max(size, readBytes), -inTail));
    this.#file.read(start, bytes);
    this.#window = { start, bytes };
    return bytes.subarray(0, size);
  }
}
