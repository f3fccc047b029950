/**
 * Divides row events into their images, and builds events that insert those images as rows of another
 * table. MySQL then decodes the values. Pure.
 */
import { Buffer } from "node:buffer";
import { crc32 } from "node:zlib";
import { eventType, headerBytes } from "../../mysql/binary_log/events.ts";
import type { LoggedColumn } from "../../mysql/binary_log/row_events.ts";
import type { TableName } from "../../mysql/verify/table.ts";

/** The table ID and the flags, with which Table_map events and row events begin. */
const prefixBytes = 8;
const writeRows = 30;
const noForeignKeyChecks = 0x2;
/** From MySQL 9.6 on, the server runs cascades itself and logs their rows. */
const loggedCascades = 0x10;

/** Whether InnoDB may have cascaded the changes of this row event without logging that. */
export function hidesCascades(body: Buffer): boolean {
  return (body.readUInt16LE(prefixBytes - 2) & (noForeignKeyChecks | loggedCascades)) === 0;
}

/** The part of a row event after its column bitmaps, of which an update has two. */
export function imagesOf(type: number, body: Buffer, width: number, bitmaps: number): Buffer {
  const extraBytes = type >= writeRows ? body.readUInt16LE(prefixBytes) : 0;
  const bitmapsAt = prefixBytes + extraBytes + packed(width).length;
  return body.subarray(bitmapsAt + bitmaps * Math.ceil(width / 8));
}

/** Fills `offsets` with the start of each value of a full image, and then its end. NULL has no bytes. */
export function locateValues(
  images: Buffer,
  start: number,
  columns: readonly LoggedColumn[],
  offsets: Uint32Array,
): number {
  let at = start + Math.ceil(columns.length / 8);
  for (let index = 0; index < columns.length; index++) {
    offsets[index] = at;
    if (images[start + (index >> 3)]! >> (index & 7) & 1) continue;
    const { fixedBytes, lengthBytes } = columns[index]!;
    at += lengthBytes === 0 ? fixedBytes : lengthBytes + images.readUIntLE(at, lengthBytes);
  }
  offsets[columns.length] = at;
  return at;
}

/** The first value of an image, read as an integer. Equal values of any type give equal numbers. */
export function firstNumber(images: Buffer, offsets: Uint32Array): number {
  const bytes = Math.min(6, offsets[1]! - offsets[0]!);
  return bytes === 0 ? 0 : images.readUIntLE(offsets[0]!, bytes);
}

/** Compares a column of two images that `locateValues` has read. */
export function isSameValue(
  images: Buffer,
  one: Uint32Array,
  other: Uint32Array,
  column: number,
): boolean {
  const end = one[column + 1]!;
  const distance = other[column]! - one[column]!;
  if (other[column + 1] !== end + distance) return false;
  for (let at = one[column]!; at < end; at++) {
    if (images[at] !== images[at + distance]) return false;
  }
  return true;
}

/** Table ID 1, and flag 1: exact BIT lengths in a Table_map event, the end of a statement in a row event. */
const prefix = Uint8Array.of(1, 0, 0, 0, 0, 0, 1, 0);

/** The body of a Table_map event with the same columns. `table` has ASCII names. */
export function renamedMap(map: Buffer, table: TableName): Buffer {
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
