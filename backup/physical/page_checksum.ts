/** Decides whether one InnoDB page has a checksum that the server accepts. Pure. */
import { inflateSync } from "node:zlib";

/** Of the tablespace's flags, in its first page. */
export const flagsOffset = 54;
export const encryptionFlag = 1 << 13;
export const pageTypeOffset = 24;

const headerBytes = 38;
const trailerBytes = 8;
const lsnOffset = 16;
/** The checksum omits the header from here on. With page compression, it describes the content. */
const uncheckedOffset = 26;
const spaceIdOffset = 34;
const compressedType = 14;
const encryptedTypes = [15, 16, 17];
/** Written with innodb_checksum_algorithm = none. */
const noChecksum = 0xdeadbeef;

/** The flags hold the compressed and the uncompressed page size as shifts; 0 means 16 kB. */
export function pageBytes({ flags }: { readonly flags: number }): number {
  return 512 << ((flags >> 1) & 15 || (flags >> 6) & 15 || 5);
}

export function hasValidSizes(flags: number): boolean {
  return ((flags >> 1) & 15) <= 5 && [0, 3, 4, 5, 6, 7].includes((flags >> 6) & 15);
}

/** Before MySQL 8.0.20, the second and third extent of the system tablespace held copies of any pages. */
export function isDoublewritePage(number: number, size: number): boolean {
  const extent = Math.max(64, 2 ** 20 / size);
  return number >= extent && number < 3 * extent;
}

export function stateOfPage(page: Uint8Array, flags: number): "valid" | "invalid" | "encrypted" {
  const isValid = ((flags >> 1) & 15) === 0 ? isValidUncompressed : isValidRowCompressed;
  // First, because very old pages have any value as their type.
  if (isValid(page) || isEmpty(page)) return "valid";
  const type = viewOf(page).getUint16(pageTypeOffset);
  if (encryptedTypes.includes(type)) return "encrypted";
  const plain = type === compressedType ? decompressed(page) : null;
  return plain !== null && (isValid(plain) || isEmpty(plain)) ? "valid" : "invalid";
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** A page that was allocated, but never written. */
function isEmpty(page: Uint8Array): boolean {
  const view = viewOf(page);
  // The words from 24 to 36 include the unchecked bytes.
  for (let at = 0; at < page.length; at += 4) {
    if (view.getUint32(at) !== 0 && (at < pageTypeOffset || at > spaceIdOffset)) return false;
  }
  return view.getUint16(pageTypeOffset) === 0 && view.getUint16(spaceIdOffset) === 0;
}

function isValidUncompressed(page: Uint8Array): boolean {
  const view = viewOf(page);
  const end = page.length - trailerBytes;
  if (view.getUint32(lsnOffset + 4) !== view.getUint32(end + 4)) return false;
  const first = view.getUint32(0);
  const last = view.getUint32(end);
  const header = page.subarray(4, uncheckedOffset);
  const body = page.subarray(headerBytes, end);
  if (first === last && first === noChecksum) return true;
  if (first === last && first === (crc32c(header) ^ crc32c(body)) >>> 0) return true;
  // The default algorithm up to MySQL 5.6.
  return last === fold(page.subarray(0, uncheckedOffset)) &&
    first === (fold(header) + fold(body)) >>> 0;
}

/** A page of ROW_FORMAT=COMPRESSED has no trailer. */
function isValidRowCompressed(page: Uint8Array): boolean {
  const stored = viewOf(page).getUint32(0);
  const parts = [
    page.subarray(4, lsnOffset),
    page.subarray(pageTypeOffset, uncheckedOffset),
    page.subarray(spaceIdOffset),
  ];
  return stored === noChecksum ||
    stored === parts.reduce((sum, part) => sum ^ crc32c(part), 0) >>> 0 ||
    (stored !== 0 && stored === parts.reduce(adler32, 0));
}

/** The page as it was before page compression, or null. */
function decompressed(page: Uint8Array): Uint8Array | null {
  const view = viewOf(page);
  const algorithm = page[uncheckedOffset + 1];
  const data = page.subarray(headerBytes, headerBytes + view.getUint16(uncheckedOffset + 6));
  const plain = new Uint8Array(page.length);
  plain.set(page.subarray(0, headerBytes));
  viewOf(plain).setUint16(pageTypeOffset, view.getUint16(uncheckedOffset + 2));
  try {
    if (algorithm === 1) {
      plain.set(inflateSync(data, { maxOutputLength: page.length }), headerBytes);
    } else if (algorithm === 2) decodeLz4(data, plain.subarray(headerBytes));
    else return null;
    return plain;
  } catch {
    return null;
  }
}

/** An LZ4 block. Malformed input throws, or gives bytes that fail the checksum. */
function decodeLz4(input: Uint8Array, output: Uint8Array): void {
  let at = 0;
  const lengthFrom = (length: number) => {
    for (let more = length === 15; more; more = input[at++] === 255) length += input[at] ?? 0;
    return length;
  };
  for (let written = 0; at < input.length;) {
    const token = input[at++]!;
    const literals = lengthFrom(token >> 4);
    output.set(input.subarray(at, at += literals), written);
    written += literals;
    if (at >= input.length) return;
    const distance = input[at++]! | input[at++]! << 8;
    const end = Math.min(written + lengthFrom(token & 15) + 4, output.length);
    for (; written < end; written++) output[written] = output[written - distance]!;
  }
}

/** Eight tables of 256 entries, to process eight bytes in each step. */
let crcTables: Int32Array | undefined;

function createCrcTables(): Int32Array {
  const tables = new Int32Array(8 * 256);
  for (let index = 0; index < tables.length; index++) {
    let value = index < 256 ? index : tables[index - 256]!;
    for (let bit = 0; bit < 8; bit++) value = value >>> 1 ^ (value & 1 ? 0x82f63b78 : 0);
    tables[index] = value;
  }
  return tables;
}

/** The runtime has only the CRC-32 of zlib, whose polynomial is another one. */
function crc32c(bytes: Uint8Array): number {
  const tables = crcTables ??= createCrcTables();
  const view = viewOf(bytes);
  let crc = -1;
  let at = 0;
  for (; at + 8 <= bytes.length; at += 8) {
    const low = crc ^ view.getInt32(at, true);
    const high = view.getInt32(at + 4, true);
    crc = tables[1792 + (low & 255)]! ^ tables[1536 + (low >>> 8 & 255)]! ^
      tables[1280 + (low >>> 16 & 255)]! ^ tables[1024 + (low >>> 24)]! ^
      tables[768 + (high & 255)]! ^ tables[512 + (high >>> 8 & 255)]! ^
      tables[256 + (high >>> 16 & 255)]! ^ tables[high >>> 24]!;
  }
  for (; at < bytes.length; at++) crc = crc >>> 8 ^ tables[(crc ^ bytes[at]!) & 255]!;
  return ~crc;
}

/** InnoDB's own hash. */
function fold(bytes: Uint8Array): number {
  let hash = 0;
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at]!;
    hash = (((hash ^ byte ^ 1_653_893_711) << 8) + hash ^ 1_463_735_687) + byte | 0;
  }
  return hash >>> 0;
}

function adler32(start: number, bytes: Uint8Array): number {
  let low = start & 0xffff;
  let high = start >>> 16;
  for (const byte of bytes) {
    low = (low + byte) % 65_521;
    high = (high + low) % 65_521;
  }
  return (high << 16 | low) >>> 0;
}
