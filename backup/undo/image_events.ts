/**
 * Divides row events into their images, and builds events that insert those images as rows of another
 * table. MySQL then decodes the values. Pure.
 */
import { Buffer } from "node:buffer";
import { crc32 } from "node:zlib";
import { eventType, headerBytes } from "../../mysql/binary_log/events.ts";
import {
  columnType,
  hasBit,
  hasBytes,
  integerAt,
  type LoggedColumn,
  partialJsonOption,
  partialUpdate,
  rowVerbOf,
} from "../../mysql/binary_log/row_events.ts";
import type { TableName } from "../../mysql/verify/table.ts";
import { nullValue, type Row, type RowChange, type Value } from "./rows.ts";

/** The table ID and the flags, with which Table_map events and row events begin. */
export const prefixBytes = 8;
const writeRows = 30;
/** From here on, a packed integer needs more bytes. */
const oneByteEnd = 251;
const noForeignKeyChecks = 0x2;
/** From MySQL 9.6 on, the server runs cascades itself and logs their rows. */
const loggedCascades = 0x10;

/** Whether InnoDB may have cascaded the changes of this row event without logging that. */
export function hidesCascades(body: Uint8Array): boolean {
  return (integerAt(body, prefixBytes - 2, 2) & (noForeignKeyChecks | loggedCascades)) === 0;
}

/** Where the columns of a logged table are in the table as it is now. */
export interface Layout {
  readonly columns: readonly LoggedColumn[];
  readonly positions: readonly number[];
  /** The number of columns that the table has now. */
  readonly width: number;
}

interface Image {
  /** The indexes of the logged columns that it has. */
  readonly present: readonly number[];
  /** By position, for the current row: the offset and then the size of the value. NULL has no bytes. */
  readonly bounds: number[];
}

const absent = -1;

/** Goes through the rows of an event. It only finds their values, so that comparing them creates nothing. */
export class RowReader {
  readonly #body: Uint8Array;
  readonly #layout: Layout;
  readonly #isPartial: boolean;
  readonly #before: Image | null;
  readonly #after: Image | null;
  #at: number;
  #changed: readonly number[] = [];

  constructor(type: number, body: Uint8Array, layout: Layout) {
    this.#body = body;
    this.#layout = layout;
    this.#isPartial = type === partialUpdate;
    const verb = rowVerbOf(type);
    const extraBytes = type >= writeRows ? integerAt(body, prefixBytes, 2) : 0;
    this.#at = prefixBytes + extraBytes + (layout.columns.length < oneByteEnd ? 1 : 3);
    this.#before = verb === "INSERT" ? null : this.#openImage();
    this.#after = verb === "DELETE" ? null : this.#openImage();
  }

  /** Moves to the next row, if there is one. */
  next(): boolean {
    const body = this.#body;
    const start = this.#at;
    if (start >= body.length) return false;
    if (this.#before) this.#read(this.#before);
    if (this.#isPartial && (body[this.#at++]! & partialJsonOption) !== 0) this.#readWithDiffs();
    else if (this.#after) this.#read(this.#after);
    if (this.#at === start || this.#at > body.length) {
      throw new SyntaxError("Cannot read a row event");
    }
    return true;
  }

  /** The rows refer to the bytes of the event. */
  change(): RowChange {
    return { before: this.#rowOf(this.#before), after: this.#rowOf(this.#after) };
  }

  value(side: keyof RowChange, position: number): Value {
    return this.#valueOf((side === "before" ? this.#before : this.#after)!, position);
  }

  /**
   * The positions to which an update has written another value, or one that it cannot compare. It is
   * the same object as for the previous row if they are equal.
   */
  changed(): readonly number[] {
    if (this.#before === null || this.#after === null) return this.#changed;
    const body = this.#body;
    const old = this.#before.bounds;
    const { bounds } = this.#after;
    const changed: number[] = [];
    let isEqual = true;
    for (let at = 0; at < bounds.length; at += 2) {
      if (bounds[at] === absent) continue;
      const bytes = bounds[at + 1]!;
      const isKept = old[at] !== absent && old[at + 1] === bytes &&
        hasBytes(body, old[at]!, body, bounds[at]!, bytes);
      if (isKept) continue;
      isEqual &&= this.#changed[changed.length] === at >> 1;
      changed.push(at >> 1);
    }
    if (!isEqual || changed.length !== this.#changed.length) this.#changed = changed;
    return this.#changed;
  }

  #openImage(): Image {
    const { columns, width } = this.#layout;
    const bitmap = this.#skipBits(columns.length);
    const present: number[] = [];
    for (let index = 0; index < columns.length; index++) {
      if (hasBit(this.#body, bitmap, index)) present.push(index);
    }
    const bounds: number[] = [];
    while (bounds.length < 2 * width) bounds.push(absent);
    return { present, bounds };
  }

  #read({ present, bounds }: Image): void {
    const body = this.#body;
    const { columns, positions } = this.#layout;
    const nulls = this.#skipBits(present.length);
    for (let bit = 0; bit < present.length; bit++) {
      const index = present[bit]!;
      const { fixedBytes, lengthBytes } = columns[index]!;
      const bytes = hasBit(body, nulls, bit)
        ? 0
        : fixedBytes + lengthBytes + integerAt(body, this.#at, lengthBytes);
      bounds[2 * positions[index]!] = this.#at;
      bounds[2 * positions[index]! + 1] = bytes;
      this.#at += bytes;
    }
  }

  /** MySQL logs an unchanged JSON column as an empty list of differences. */
  #readWithDiffs(): void {
    const { columns, positions } = this.#layout;
    const json = [...columns.keys()].filter((index) => columns[index]!.type === columnType.json);
    const diffBits = this.#skipBits(json.length);
    const after = this.#after!;
    this.#read(after);
    json.forEach((index, bit) => {
      const at = 2 * positions[index]!;
      const isEmpty = hasBit(this.#body, diffBits, bit) && after.present.includes(index) &&
        after.bounds[at + 1] === columns[index]!.lengthBytes;
      if (isEmpty) after.bounds.splice(at, 2, ...this.#before!.bounds.slice(at, at + 2));
    });
  }

  #skipBits(count: number): number {
    const start = this.#at;
    this.#at += Math.ceil(count / 8);
    return start;
  }

  #rowOf(image: Image | null): Row | null {
    if (image === null) return null;
    const row: Value[] = [];
    while (row.length < this.#layout.width) row.push(this.#valueOf(image, row.length));
    return row;
  }

  #valueOf({ bounds }: Image, position: number): Value {
    const start = bounds[2 * position]!;
    const bytes = bounds[2 * position + 1]!;
    if (start === absent) return undefined;
    return bytes === 0 ? nullValue : this.#body.subarray(start, start + bytes);
  }
}

/** A full image. A value that the row lacks becomes NULL. */
export function imageOf(row: Row, { positions }: Layout): Uint8Array {
  let at = Math.ceil(positions.length / 8);
  const bytes = positions.reduce((sum, position) => sum + (row[position]?.length ?? 0), at);
  // It comes from a pool. An array with its own memory takes much longer to create.
  const image = Buffer.allocUnsafe(bytes);
  for (let index = 0; index < at; index++) image[index] = 0;
  positions.forEach((position, index) => {
    const value = row[position] ?? nullValue;
    if (value.length === 0) image[index >> 3]! |= 1 << (index & 7);
    image.set(value, at);
    at += value.length;
  });
  return image;
}

/** Table ID 1, and flag 1: exact BIT lengths in a Table_map event, the end of a statement in a row event. */
const prefix = Uint8Array.of(1, 0, 0, 0, 0, 0, 1, 0);

/** The body of a Table_map event with the same columns. `table` has ASCII names. */
export function renamedMap(map: Uint8Array, table: TableName): Buffer {
  const tableAt = prefixBytes + map[prefixBytes]! + 2;
  const names = [table.schema, table.name].map((name) =>
    Buffer.from(`${String.fromCharCode(name.length)}${name}\0`)
  );
  return Buffer.concat([prefix, ...names, map.subarray(tableAt + map[tableAt]! + 2)]);
}

export function insertEvents(
  map: Buffer,
  width: number,
  images: readonly Uint8Array[],
  hasChecksums: boolean,
): Buffer {
  const noExtraData = Uint8Array.of(2, 0);
  const allColumns = Buffer.alloc(Math.ceil(width / 8), 0xff);
  return Buffer.concat([
    event(eventType.tableMap, [map], hasChecksums),
    event(writeRows, [prefix, noExtraData, packed(width), allColumns, ...images], hasChecksums),
  ]);
}

function event(type: number, body: readonly Uint8Array[], hasChecksum: boolean): Buffer {
  const checksum = Buffer.alloc(hasChecksum ? 4 : 0);
  const bytes = Buffer.concat([Buffer.alloc(headerBytes), ...body, checksum]);
  bytes.writeUInt8(type, 4);
  bytes.writeUInt32LE(bytes.length, 9);
  if (hasChecksum) bytes.writeUInt32LE(crc32(bytes.subarray(0, -4)), bytes.length - 4);
  return bytes;
}

function packed(number: number): Uint8Array {
  return number < oneByteEnd
    ? Uint8Array.of(number)
    : Uint8Array.of(252, number & 0xff, number >> 8);
}

/** Encodes in parts, because the heap has room for only one copy of a large statement. */
export function binlogStatement(events: Buffer): Buffer {
  const partBytes = 3 * 2 ** 18;
  const parts = [Buffer.from("BINLOG '")];
  for (let start = 0; start < events.length; start += partBytes) {
    parts.push(Buffer.from(events.subarray(start, start + partBytes).toString("base64")));
  }
  return Buffer.concat([...parts, Buffer.from("'")]);
}
