/**
 * Decodes binary log events, except for row data. Layout:
 * https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_replication_binlog_event.html
 */

import { type GtidSet, parse } from "../gtid.ts";
import { type DecodedText, decodeStatement } from "./character_sets.ts";

/** The size of the common event header. */
export const headerBytes = 19;
/** The first bytes of a file that is not encrypted. */
export const magic: Uint8Array = Uint8Array.of(0xfe, 0x62, 0x69, 0x6e);

export const eventType = {
  query: 2,
  stop: 3,
  rotate: 4,
  formatDescription: 15,
  xid: 16,
  /** LOAD DATA in statement format. */
  loadQuery: 18,
  tableMap: 19,
  /** The original SQL, which the server logs with binlog_rows_query_log_events = ON. */
  rowsQuery: 29,
  gtid: 33,
  anonymousGtid: 34,
  previousGtids: 35,
  xaPrepare: 38,
  payload: 40,
  taggedGtid: 42,
} as const;

export interface EventHeader {
  readonly type: number;
  /** The size of the whole event, including header and checksum. */
  readonly bytes: number;
}

export interface Gtid {
  /** `uuid` or `uuid:tag`. */
  readonly source: string;
  readonly number: bigint;
}

export interface GtidEvent extends Gtid {
  /** The commit on the original primary, in milliseconds since 1970. MySQL 5.7 records whole seconds. */
  readonly at: number;
}

/** A logged statement, or the BEGIN or COMMIT around row events. */
export interface QueryEvent extends DecodedText {
  /** The default database. */
  readonly database: string;
  /** It has a DDL XID, so it is atomic DDL that InnoDB can roll back. */
  readonly undoable: boolean;
}

export function readHeader(view: DataView, offset = 0): EventHeader {
  return { type: view.getUint8(offset + 4), bytes: view.getUint32(offset + 9, true) };
}

export function isGtidEvent(type: number): boolean {
  return type === eventType.gtid || type === eventType.taggedGtid;
}

const versionBytes = 50;

/** The server version in a Format_description event. */
export function serverVersionOf(body: Uint8Array): string {
  return utf8.decode(body.subarray(2, 2 + versionBytes)).replace(/\0.*$/, "");
}

const utf8 = new TextDecoder();
const truncated = "Cannot read a truncated binary log event";

/** Offsets in a Gtid event. The commit times follow the logical clock. */
const gtidLayout = { uuid: headerBytes + 1, number: headerBytes + 17, times: headerBytes + 42 };
const timeBytes = 7;

/** A file has millions of Gtid events, so they are decoded in place, and a repeated UUID is formatted once. */
export class GtidDecoder {
  /** The last UUID as four 32-bit words, and as text. */
  readonly #words = new Uint32Array(4);
  #uuid = uuidOf(new Uint8Array(16));

  /** Decodes the tagged or untagged event whose header is at `offset`. */
  read(view: DataView, offset: number): GtidEvent {
    const { type, bytes } = readHeader(view, offset);
    if (type === eventType.taggedGtid) {
      return readTaggedGtid(bytesOf(view, offset + headerBytes, bytes - headerBytes));
    }
    if (bytes < gtidLayout.number + 8) throw new SyntaxError(truncated);
    const hasTimes = bytes >= gtidLayout.times + timeBytes;
    const micros = hasTimes ? commitMicros(view, offset + gtidLayout.times) : 0;
    return {
      source: this.#uuidAt(view, offset + gtidLayout.uuid),
      number: view.getBigUint64(offset + gtidLayout.number, true),
      at: micros / 1_000 || view.getUint32(offset, true) * 1_000,
    };
  }

  #uuidAt(view: DataView, offset: number): string {
    let changed = false;
    for (let index = 0; index < 4; index++) {
      const word = view.getUint32(offset + 4 * index, true);
      changed ||= word !== this.#words[index];
      this.#words[index] = word;
    }
    if (changed) this.#uuid = uuidOf(bytesOf(view, offset, 16));
    return this.#uuid;
  }
}

/** The top bit of the immediate commit time announces a different original one. */
function commitMicros(view: DataView, immediate: number): number {
  const hasOriginal = view.getUint8(immediate + timeBytes - 1) >= 0x80;
  const offset = hasOriginal ? immediate + timeBytes : immediate;
  const highBytes = view.getUint32(offset + 3, true) >>> 8;
  return highBytes * 2 ** 32 + view.getUint32(offset, true);
}

const fields = { flags: 0n, uuid: 1n, number: 2n, tag: 3n, immediateTime: 6n, originalTime: 7n };

/** A tagged Gtid event has numbered fields of variable-length integers. */
function readTaggedGtid(body: Uint8Array): GtidEvent {
  const reader = new ByteReader(body);
  // Version, length, and the last field that a reader must know.
  for (let skipped = 0; skipped < 3; skipped++) reader.number();
  reader.expect(fields.flags);
  reader.number();
  reader.expect(fields.uuid);
  const uuid = uuidOf(Uint8Array.from({ length: 16 }, () => Number(reader.number())));
  reader.expect(fields.number);
  // Signed integers have their sign in the lowest bit.
  const number = reader.number() >> 1n;
  reader.expect(fields.tag);
  const tag = reader.text();
  let micros = 0n;
  // The original commit time is present only if it differs from the immediate one.
  for (let field = reader.number(); field <= fields.originalTime; field = reader.number()) {
    const value = reader.number();
    if (field >= fields.immediateTime) micros = value;
  }
  return { source: tag === "" ? uuid : `${uuid}:${tag}`, number, at: Number(micros) / 1_000 };
}

/** Parses a Previous_gtids event: the GTID set of all earlier files. */
export function readPreviousGtids(body: Uint8Array): GtidSet {
  const view = dataViewOf(body);
  const tagged = view.getUint8(7) === 1;
  const sources = tagged ? view.getUint32(1, true) : view.getUint32(0, true);
  const reader = new ByteReader(body, 8);
  const parts: string[] = [];
  for (let source = 0; source < sources; source++) {
    const uuid = uuidOf(reader.bytes(16));
    const tag = tagged ? reader.text() : "";
    const intervals = reader.fixed();
    for (let interval = 0n; interval < intervals; interval++) {
      const first = reader.fixed();
      const end = reader.fixed();
      parts.push(`${uuid}${tag === "" ? "" : `:${tag}`}:${first}-${end - 1n}`);
    }
  }
  return parse(parts.join(","));
}

/** The size of each status variable of a Query event; a function if the size is variable. */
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
const characterSetsCode = 4;
const ddlXidCode = 17;
/** This count means that the changed databases were too many to list. */
const tooManyDatabases = 254;
const queryFixedBytes = 13;
const loadQueryFixedBytes = 26;

/** `body` starts after the header. If it is truncated, so is the text. */
export function readQuery(body: Uint8Array, type: number = eventType.query): QueryEvent {
  const view = dataViewOf(body);
  const statusStart = type === eventType.loadQuery ? loadQueryFixedBytes : queryFixedBytes;
  const statusEnd = statusStart + view.getUint16(11, true);
  const databaseEnd = statusEnd + view.getUint8(8);
  const status = body.subarray(statusStart, statusEnd);
  const [low = 0, high = 0] = statusVariable(status, characterSetsCode) ?? [];
  return {
    ...decodeStatement(body.subarray(databaseEnd + 1), low + 256 * high),
    database: utf8.decode(body.subarray(statusEnd, databaseEnd)),
    undoable: statusVariable(status, ddlXidCode) !== null,
  };
}

const begin = new TextEncoder().encode("BEGIN");

/** Nearly every Query event is one, so this decodes nothing. */
export function isBegin(body: Uint8Array): boolean {
  const start = queryFixedBytes + body[11]! + 256 * body[12]! + body[8]! + 1;
  if (body.length !== start + begin.length) return false;
  for (let at = 0; at < begin.length; at++) if (body[start + at] !== begin[at]) return false;
  return true;
}

/** Cuts a logged statement where a password or its hash may follow. */
export function withoutPasswords(sql: string): string {
  return sql.replace(/\b(IDENTIFIED|PASSWORD)\b[^]*/i, "$1 <hidden>");
}

/** Also null after an unknown variable, because an unverified transaction must not be rewound. */
function statusVariable(status: Uint8Array, wanted: number): Uint8Array | null {
  for (let at = 0; at < status.length;) {
    const code = status[at] ?? 0;
    if (code === wanted) return status.subarray(at + 1);
    const bytes = statusBytes[code];
    if (bytes === undefined) return null;
    at += 1 + (typeof bytes === "number" ? bytes : bytes(status.subarray(at + 1)));
  }
  return null;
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
  const a = hex.slice(0, 8);
  const b = hex.slice(8, 12);
  const c = hex.slice(12, 16);
  return `${a}-${b}-${c}-${hex.slice(16, 20)}-${hex.slice(20)}`;
}

function bytesOf(view: DataView, offset: number, length: number): Uint8Array {
  return new Uint8Array(view.buffer, view.byteOffset + offset, length);
}

export function dataViewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** A sequential reader. */
class ByteReader {
  readonly #bytes: Uint8Array;
  #at: number;

  constructor(bytes: Uint8Array, at = 0) {
    this.#bytes = bytes;
    this.#at = at;
  }

  /**
   * A variable-length integer. The trailing one bits of the first byte count the bytes that follow.
   */
  number(): bigint {
    const first = this.#bytes[this.#at] ?? 0;
    let more = 0;
    while (more < 8 && (first >> more & 1) === 1) more++;
    const all = this.bytes(more + 1);
    let value = 0n;
    for (const byte of all.toReversed()) value = value << 8n | BigInt(byte);
    return value >> BigInt(more === 8 ? 8 : more + 1);
  }

  /** An eight-byte integer. */
  fixed(): bigint {
    return dataViewOf(this.bytes(8)).getBigUint64(0, true);
  }

  text(): string {
    return utf8.decode(this.bytes(Number(this.number())));
  }

  bytes(count: number): Uint8Array {
    const end = this.#at + count;
    if (end > this.#bytes.length) throw new SyntaxError(truncated);
    const read = this.#bytes.subarray(this.#at, end);
    this.#at = end;
    return read;
  }

  expect(field: bigint): void {
    const found = this.number();
    if (found !== field) throw new SyntaxError(`Unexpected field ${found} in a GTID event`);
  }
}
