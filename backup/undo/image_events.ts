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

/** The rows refer to the bytes of `body`. */
export function* changesIn(type: number, body: Uint8Array, layout: Layout): Generator<RowChange> {
  const { columns, positions, width } = layout;
  const verb = rowVerbOf(type);
  const extraBytes = type >= writeRows ? integerAt(body, prefixBytes, 2) : 0;
  let at = prefixBytes + extraBytes + packed(columns.length).length;
  const skipBits = (count: number) => (at += Math.ceil(count / 8)) - Math.ceil(count / 8);
  const readPresent = () => {
    const bitmap = skipBits(columns.length);
    return columns.map((_, index) => index).filter((index) => hasBit(body, bitmap, index));
  };
  const readRow = (present: readonly number[]) => {
    const row = Array<Value>(width).fill(undefined);
    const nulls = skipBits(present.length);
    present.forEach((index, bit) => {
      const { fixedBytes, lengthBytes } = columns[index]!;
      row[positions[index]!] = hasBit(body, nulls, bit)
        ? nullValue
        : body.subarray(at, at += fixedBytes + lengthBytes + integerAt(body, at, lengthBytes));
    });
    return row;
  };
  const json = columns.flatMap(({ type, lengthBytes }, index) =>
    type === columnType.json ? [{ position: positions[index]!, lengthBytes }] : []
  );
  const inBefore = verb === "INSERT" ? null : readPresent();
  const inAfter = verb === "DELETE" ? null : readPresent();
  while (at < body.length) {
    const start = at;
    const before = inBefore && readRow(inBefore);
    const hasDiffs = type === partialUpdate && (body[at++]! & partialJsonOption) !== 0;
    const diffBits = hasDiffs ? skipBits(json.length) : 0;
    const after = inAfter && readRow(inAfter);
    if (hasDiffs && before && after) {
      // MySQL logs an unchanged JSON column as an empty list of differences.
      json.forEach(({ position, lengthBytes }, bit) => {
        const isEmpty = hasBit(body, diffBits, bit) && after[position]?.length === lengthBytes;
        if (isEmpty) after[position] = before[position];
      });
    }
    if (at === start || at > body.length) throw new SyntaxError("Cannot read a row event");
    yield { before, after };
  }
}

/** A full image. A value that the row lacks becomes NULL. */
export function imageOf(row: Row, { positions }: Layout): Uint8Array {
  const values = positions.map((position) => row[position] ?? nullValue);
  const nulls = new Uint8Array(Math.ceil(values.length / 8));
  values.forEach(({ length }, index) => nulls[index >> 3]! |= Number(length === 0) << (index & 7));
  return Buffer.concat([nulls, ...values]);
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
  return number < 251 ? Uint8Array.of(number) : Uint8Array.of(252, number & 0xff, number >> 8);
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
