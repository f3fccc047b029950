/** Reads Table_map events, and finds where the rows of a row event end. It decodes no values. */

export type RowVerb = "INSERT" | "UPDATE" | "DELETE";

export interface TableMap {
  readonly database: string;
  readonly table: string;
  /** Null if a column has an unknown type. */
  readonly columns: readonly LoggedColumn[] | null;
}

/** A value has either a fixed size, or starts with its length. The other number is 0. */
export interface LoggedColumn {
  readonly type: number;
  readonly fixedBytes: number;
  readonly lengthBytes: number;
  /** The fractional digits of a time or DECIMAL, or the largest size of a VARCHAR. Otherwise 0. */
  readonly precision: number;
}

/** From this type on, a row event has extra data in its header. */
const firstVersion2 = 30;
/** Logged with binlog_row_value_options = PARTIAL_JSON. */
export const partialUpdate = 39;
export const partialJsonOption = 0x1;
const rowVerbs: Readonly<Record<number, RowVerb>> = {
  23: "INSERT",
  24: "UPDATE",
  25: "DELETE",
  30: "INSERT",
  31: "UPDATE",
  32: "DELETE",
  [partialUpdate]: "UPDATE",
};

export const columnType = {
  tiny: 1,
  short: 2,
  long: 3,
  float: 4,
  double: 5,
  oldTimestamp: 7,
  longLong: 8,
  int24: 9,
  date: 10,
  oldTime: 11,
  oldDatetime: 12,
  year: 13,
  varchar: 15,
  bit: 16,
  timestamp: 17,
  datetime: 18,
  time: 19,
  vector: 242,
  json: 245,
  decimal: 246,
  enum: 247,
  set: 248,
  blob: 252,
  string: 254,
  geometry: 255,
} as const;

/** Without fractional seconds. */
const typeBytes: Readonly<Record<number, number>> = {
  [columnType.tiny]: 1,
  [columnType.short]: 2,
  [columnType.int24]: 3,
  [columnType.long]: 4,
  [columnType.longLong]: 8,
  [columnType.year]: 1,
  [columnType.date]: 3,
  [columnType.time]: 3,
  [columnType.oldTime]: 3,
  [columnType.timestamp]: 4,
  [columnType.oldTimestamp]: 4,
  [columnType.datetime]: 5,
  [columnType.oldDatetime]: 8,
};

const tableIdBytes = 6;
const flagsBytes = 2;
const utf8 = new TextDecoder();

/** Undefined for an event without rows. */
export function rowVerbOf(eventType: number): RowVerb | undefined {
  return rowVerbs[eventType];
}

/** Of a Table_map event or a row event. */
export function tableIdOf(body: Uint8Array): number {
  return integerAt(body, 0, tableIdBytes);
}

export function readTableMap(body: Uint8Array): TableMap {
  const cursor = new Cursor(body, tableIdBytes + flagsBytes);
  return { database: cursor.name(), table: cursor.name(), columns: readColumns(body, cursor) };
}

/** With a copy of the event's body. */
export interface KnownMap extends TableMap {
  readonly body: Uint8Array;
  /** Identifies the table. */
  readonly key: string;
}

const knownMaps = new Map<number, KnownMap>();
const knownBytesMax = 2 ** 16;
let knownBytes = 0;

/** Each transaction repeats the events of its tables, so equal bytes usually give the same object. */
export function knownMapOf(body: Uint8Array): KnownMap {
  const id = tableIdOf(body);
  const known = knownMaps.get(id);
  if (known?.body.length === body.length && hasBytes(body, 0, known.body, 0, body.length)) {
    return known;
  }
  if ((knownBytes += body.length) > knownBytesMax) {
    knownMaps.clear();
    knownBytes = body.length;
  }
  const map = readTableMap(body);
  const added = { ...map, body: new Uint8Array(body), key: tableKey(map.database, map.table) };
  knownMaps.set(id, added);
  return added;
}

export function tableKey(schema: string, name: string): string {
  return `${schema}\0${name}`;
}

/** Whether both have the same `count` bytes at these offsets. */
export function hasBytes(
  one: Uint8Array,
  oneAt: number,
  other: Uint8Array,
  otherAt: number,
  count: number,
): boolean {
  for (let at = 0; at < count; at++) if (one[oneAt + at] !== other[otherAt + at]) return false;
  return true;
}

function readColumns(body: Uint8Array, cursor: Cursor): readonly LoggedColumn[] | null {
  const count = cursor.packedInteger();
  const types = cursor.skip(count);
  const metadataEnd = cursor.packedInteger() + cursor.at;
  const columns: LoggedColumn[] = [];
  for (let index = 0; index < count; index++) {
    const column = readColumn(integerAt(body, types + index, 1), cursor);
    if (column === null) return null;
    columns.push(column);
  }
  return cursor.at === metadataEnd ? columns : null;
}

function readColumn(type: number, metadata: Cursor): LoggedColumn | null {
  switch (type) {
    case columnType.float:
    case columnType.double:
      return fixed(type, metadata.integer(1));
    case columnType.time:
    case columnType.timestamp:
    case columnType.datetime: {
      const digits = metadata.integer(1);
      return fixed(type, typeBytes[type]! + Math.ceil(digits / 2), digits);
    }
    case columnType.bit: {
      const oddBits = metadata.integer(1);
      return fixed(type, metadata.integer(1) + bitmapBytes(oddBits));
    }
    case columnType.decimal: {
      const precision = metadata.integer(1);
      const scale = metadata.integer(1);
      return fixed(type, decimalBytes(precision - scale) + decimalBytes(scale), scale);
    }
    case columnType.varchar: {
      const bytes = metadata.integer(2);
      return variable(type, bytes > 255 ? 2 : 1, bytes);
    }
    case columnType.string: {
      const realType = metadata.integer(1);
      const bytes = metadata.integer(1);
      if (realType === columnType.enum || realType === columnType.set) {
        return fixed(realType, bytes);
      }
      // A CHAR of more than 255 bytes has the high bits of its size in the real type.
      return variable(type, realType === columnType.string ? 1 : 2);
    }
    case columnType.blob:
    case columnType.geometry:
    case columnType.json:
    case columnType.vector:
      return variable(type, metadata.integer(1));
    default:
      return typeBytes[type] === undefined ? null : fixed(type, typeBytes[type]);
  }
}

function fixed(type: number, fixedBytes: number, precision = 0): LoggedColumn {
  return { type, fixedBytes, lengthBytes: 0, precision };
}

function variable(type: number, lengthBytes: number, precision = 0): LoggedColumn {
  return { type, fixedBytes: 0, lengthBytes, precision };
}

/** Nine digits take four bytes, and the remaining ones half a byte each. */
function decimalBytes(digits: number): number {
  return 4 * Math.floor(digits / 9) + Math.ceil(digits % 9 / 2);
}

/** Counts the rows of one event. It reads the event in parts, because one value can have 1 GB. */
export class RowCounter {
  /** Whether each row has the whole value of every column. */
  readonly hasFullImages: boolean;
  /** The columns of each image of a row. An update has two images. */
  readonly #images: (readonly LoggedColumn[])[] = [];
  /** The size of the bitmap of JSON columns that precedes a partial image; null in other events. */
  readonly #partialBytes: number | null = null;
  readonly #bodyBytes: number;
  /** The next byte of the body to read. */
  #position: number;
  #imagesRead = 0;
  /** Set if the last part ended within an image. */
  #unfinished: { readonly nulls: Uint8Array; readonly column: number } | null = null;

  /** `start` is the first part of the event's body, and `bodyBytes` excludes the checksum. */
  constructor(
    eventType: number,
    columns: readonly LoggedColumn[],
    start: Uint8Array,
    bodyBytes: number,
  ) {
    const cursor = new Cursor(start, tableIdBytes + flagsBytes);
    // The length of the extra data includes its own two bytes.
    if (eventType >= firstVersion2) cursor.skip(cursor.integer(2) - 2);
    const width = cursor.packedInteger();
    for (let left = rowVerbOf(eventType) === "UPDATE" ? 2 : 1; left > 0; left--) {
      const bitmap = cursor.skip(bitmapBytes(width));
      this.#images.push(columns.filter((_, index) => hasBit(start, bitmap, index)));
    }
    if (eventType === partialUpdate) {
      const jsonColumns = columns.filter(({ type }) => type === columnType.json);
      this.#partialBytes = bitmapBytes(jsonColumns.length);
    }
    this.hasFullImages = eventType !== partialUpdate &&
      this.#images.every(({ length }) => length === width);
    this.#bodyBytes = bodyBytes;
    // A minimal image of a row of default values is empty, so such rows cannot be counted.
    const countable = width === columns.length && this.#images.some(({ length }) => length > 0);
    this.#position = countable ? cursor.at : Infinity;
  }

  /** Null unless the last row ended exactly with the event. */
  get rows(): number | null {
    const rows = this.#imagesRead / this.#images.length;
    const ended = this.#position === this.#bodyBytes && this.#unfinished === null;
    return ended && Number.isInteger(rows) ? rows : null;
  }

  /**
   * Reads the part of the body that starts at `offset`, which must have room for the bitmaps of an
   * image. Returns the offset of the next part that it needs, or null at the end.
   */
  read(part: Uint8Array, offset: number): number | null {
    while (this.#needsMore() && this.#readImage(part, offset)) this.#imagesRead++;
    const isLast = offset + part.length >= this.#bodyBytes;
    return isLast || this.#position >= this.#bodyBytes ? null : this.#position;
  }

  #needsMore(): boolean {
    return this.#position < this.#bodyBytes || this.#imagesRead % this.#images.length !== 0;
  }

  /** False if the part ends too early. */
  #readImage(part: Uint8Array, offset: number): boolean {
    const image = this.#imagesRead % this.#images.length;
    const columns = this.#images[image]!;
    const nullBytes = bitmapBytes(columns.length);
    const nulls = this.#unfinished?.nulls ?? part;
    let nullsAt = 0;
    let at = this.#position - offset;
    if (this.#unfinished === null) {
      if (image === 1 && this.#partialBytes !== null) {
        at += integerAt(part, at, 1) & partialJsonOption ? 1 + this.#partialBytes : 1;
      }
      nullsAt = at;
      at += nullBytes;
      if (nullBytes > 0 && at > part.length) return false;
    }
    let column = this.#unfinished?.column ?? 0;
    for (; column < columns.length; column++) {
      if (hasBit(nulls, nullsAt, column)) continue;
      const { fixedBytes, lengthBytes } = columns[column]!;
      if (lengthBytes > 0 && at + lengthBytes > part.length) break;
      at += fixedBytes + lengthBytes + integerAt(part, at, lengthBytes);
    }
    this.#position = offset + at;
    this.#unfinished = column === columns.length
      ? null
      : { nulls: Uint8Array.from(nulls.subarray(nullsAt, nullsAt + nullBytes)), column };
    return this.#unfinished === null;
  }
}

/** The first byte of a packed integer, with the number of bytes that follow it. */
const packedBytes: Readonly<Record<number, number>> = { 252: 2, 253: 3, 254: 8 };

export class Cursor {
  readonly #bytes: Uint8Array;
  at: number;

  constructor(bytes: Uint8Array, at: number) {
    this.#bytes = bytes;
    this.at = at;
  }

  /** Returns the offset of the skipped bytes. */
  skip(count: number): number {
    this.at += count;
    return this.at - count;
  }

  integer(count: number): number {
    return integerAt(this.#bytes, this.skip(count), count);
  }

  packedInteger(): number {
    const first = this.integer(1);
    return packedBytes[first] === undefined ? first : this.integer(packedBytes[first]);
  }

  /** A length, the text and a zero byte. */
  name(): string {
    const length = this.integer(1);
    const start = this.skip(length + 1);
    return utf8.decode(this.#bytes.subarray(start, start + length));
  }
}

/** The lowest byte first. Bytes past the end count as 0. */
export function integerAt(bytes: Uint8Array, at: number, count: number): number {
  let value = 0;
  for (let index = at + count - 1; index >= at; index--) value = value * 256 + (bytes[index] ?? 0);
  return value;
}

function bitmapBytes(bits: number): number {
  return Math.ceil(bits / 8);
}

export function hasBit(bytes: Uint8Array, bitmapAt: number, index: number): boolean {
  return ((bytes[bitmapAt + (index >> 3)] ?? 0) >> (index & 7) & 1) === 1;
}
