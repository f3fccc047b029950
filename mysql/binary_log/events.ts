/**
 * Events of a binary log file, as far as the question "could this transaction be undone?" needs them.
 * Bytes in, values out. Layout: https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_replication_binlog_event.html
 */

import { type GtidSet, parse } from "../gtid.ts";

/** Bytes in front of every event's own data. */
export const headerBytes = 19;
/** The first bytes of a file that is not encrypted. */
export const magic: Uint8Array = Uint8Array.of(0xfe, 0x62, 0x69, 0x6e);

export const eventType = {
  query: 2,
  stop: 3,
  rotate: 4,
  formatDescription: 15,
  xid: 16,
  gtid: 33,
  anonymousGtid: 34,
  previousGtids: 35,
  xaPrepare: 38,
  payload: 40,
  taggedGtid: 42,
} as const;

export interface EventHeader {
  readonly type: number;
  /** Of the whole event, this header and a checksum included. */
  readonly bytes: number;
}

/** One transaction's name. */
export interface Gtid {
  /** `uuid` or `uuid:tag`. */
  readonly source: string;
  readonly number: bigint;
}

/** A statement as the log holds it, or what frames the changes of rows. */
export interface QueryEvent {
  /** The beginning of its text. */
  readonly text: string;
  /** A statement that InnoDB undoes as a whole, such as CREATE TABLE, carries the number for that. */
  readonly undoable: boolean;
}

export function readHeader(bytes: Uint8Array): EventHeader {
  const view = viewOf(bytes);
  return { type: view.getUint8(4), bytes: view.getUint32(9, true) };
}

const versionBytes = 50;

/** The version of the server that wrote the file, as a Format_description event says it. */
export function serverVersionOf(body: Uint8Array): string {
  return utf8.decode(body.subarray(2, 2 + versionBytes)).replace(/\0.*$/, "");
}

const utf8 = new TextDecoder();

/** The name in a Gtid event; `body` begins behind the header. */
export function readGtid(body: Uint8Array): Gtid {
  return { source: uuidOf(body.subarray(1, 17)), number: viewOf(body).getBigUint64(17, true) };
}

const fields = { flags: 0n, uuid: 1n, number: 2n, tag: 3n } as const;

/** The same of an event that may carry a tag: numbered fields of numbers without a fixed width. */
export function readTaggedGtid(body: Uint8Array): Gtid {
  const reader = new Packed(body);
  // Version, length, and the last field that a reader must know.
  for (let skipped = 0; skipped < 3; skipped++) reader.number();
  reader.expect(fields.flags);
  reader.number();
  reader.expect(fields.uuid);
  const uuid = uuidOf(Uint8Array.from({ length: 16 }, () => Number(reader.number())));
  reader.expect(fields.number);
  // Signed ones have their sign in the lowest bit.
  const number = reader.number() >> 1n;
  reader.expect(fields.tag);
  const tag = reader.text();
  return { source: tag === "" ? uuid : `${uuid}:${tag}`, number };
}

/** What all earlier files of the log hold. */
export function readPreviousGtids(body: Uint8Array): GtidSet {
  const view = viewOf(body);
  const tagged = view.getUint8(7) === 1;
  const sources = tagged ? view.getUint32(1, true) : view.getUint32(0, true);
  const reader = new Packed(body, 8);
  const parts: string[] = [];
  for (let source = 0; source < sources; source++) {
    const uuid = uuidOf(reader.bytes(16));
    const tag = tagged ? reader.text() : "";
    const intervals = reader.fixed();
    for (let interval = 0n; interval < intervals; interval++) {
      const [first, end] = [reader.fixed(), reader.fixed()];
      parts.push(`${uuid}${tag === "" ? "" : `:${tag}`}:${first}-${end - 1n}`);
    }
  }
  return parse(parts.join(","));
}

/** Bytes of each status variable of a Query event; a function where the width stands in the data. */
const statusBytes: Readonly<Record<number, number | ((rest: Uint8Array) => number)>> = {
  0: 4, // options of the session
  1: 8, // sql_mode
  3: 4, // auto_increment
  4: 6, // character sets
  5: oneText, // time zone
  6: oneText, // catalog
  7: 2, // names of months and days
  8: 2, // character set of the database
  9: 8, // tables of a multi-table update
  10: 4, // length at the source
  11: (rest) => oneText(rest) + oneText(rest.subarray(oneText(rest))), // invoker
  12: databases,
  13: 3, // microseconds
  16: 1, // explicit_defaults_for_timestamp
  18: 2, // default_collation_for_utf8mb4
  19: 1, // sql_require_primary_key
  20: 1, // default_table_encryption
};
const undoNumber = 17;
/** Databases that changed are not named where there are more than the log holds. */
const tooManyDatabases = 254;
const queryFixedBytes = 13;
const textMax = 64;

/** The beginning of `body` is enough: status variables and the first words. */
export function readQuery(body: Uint8Array): QueryEvent {
  const view = viewOf(body);
  const databaseBytes = view.getUint8(8);
  const statusEnd = queryFixedBytes + view.getUint16(11, true);
  const begin = statusEnd + databaseBytes + 1;
  const text = utf8.decode(body.subarray(begin, begin + textMax));
  return { text, undoable: hasUndoNumber(body.subarray(queryFixedBytes, statusEnd)) };
}

/** False also behind a variable that is unknown: who cannot tell must not undo. */
function hasUndoNumber(status: Uint8Array): boolean {
  for (let at = 0; at < status.length;) {
    const code = status[at] ?? 0;
    if (code === undoNumber) return true;
    const bytes = statusBytes[code];
    if (bytes === undefined) return false;
    at += 1 + (typeof bytes === "number" ? bytes : bytes(status.subarray(at + 1)));
  }
  return false;
}

function oneText(rest: Uint8Array): number {
  return 1 + (rest[0] ?? 0);
}

function databases(rest: Uint8Array): number {
  const count = rest[0] ?? 0;
  if (count === tooManyDatabases) return 1;
  let end = 1;
  for (let name = 0; name < count; name++) end = rest.indexOf(0, end) + 1;
  return end;
}

function uuidOf(bytes: Uint8Array): string {
  const hex = bytes.toHex();
  const [a, b, c] = [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16)];
  return `${a}-${b}-${c}-${hex.slice(16, 20)}-${hex.slice(20)}`;
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** Reads one value after the other. */
class Packed {
  readonly #bytes: Uint8Array;
  #at: number;

  constructor(bytes: Uint8Array, at = 0) {
    this.#bytes = bytes;
    this.#at = at;
  }

  /** A number without a fixed width: so many ones at its lower end, so many bytes follow the first. */
  number(): bigint {
    const first = this.#bytes[this.#at] ?? 0;
    let more = 0;
    while (more < 8 && (first >> more & 1) === 1) more++;
    const all = this.bytes(more + 1);
    let value = 0n;
    for (const byte of all.toReversed()) value = value << 8n | BigInt(byte);
    return value >> BigInt(more === 8 ? 8 : more + 1);
  }

  /** A number of eight bytes. */
  fixed(): bigint {
    return viewOf(this.bytes(8)).getBigUint64(0, true);
  }

  text(): string {
    return utf8.decode(this.bytes(Number(this.number())));
  }

  bytes(count: number): Uint8Array {
    const end = this.#at + count;
    if (end > this.#bytes.length) throw new SyntaxError("Cannot read an event that ends too early");
    const read = this.#bytes.subarray(this.#at, end);
    this.#at = end;
    return read;
  }

  expect(field: bigint): void {
    const found = this.number();
    if (found !== field) throw new SyntaxError(`Cannot read an event: field ${found} of a GTID`);
  }
}
