/** Reads the events of a transaction in bounded memory, also if it is compressed. */
import { Buffer } from "node:buffer";
import { zstdDecompressSync } from "node:zlib";
import {
  dataViewOf,
  eventType,
  headerBytes,
  isGtidEvent,
  readHeader,
} from "../../mysql/binary_log/events.ts";
import { bodyBytesMax, type LogFile, type Transaction } from "../../mysql/binary_log/log_file.ts";
import { decompress } from "../repository/streams.ts";

/** Up to `bodyBytesMax` of an event's body. */
export interface EventPart {
  readonly type: number;
  /** The size of the whole body, without the checksum. */
  readonly bodyBytes: number;
  readonly offset: number;
  /** Valid only during the visit. */
  readonly bytes: Uint8Array;
}

/** Returns the offset of a later part of the same event to visit, or null for the next event. */
export type EventVisitor = (part: EventPart) => number | null;

/** A larger payload is decompressed as a stream, which costs more for each transaction. */
const smallPayloadBytes = 2 ** 20;
const checksumBytes = 4;

/** It may leave out the events that only begin and commit the transaction. */
export async function visitEvents(
  file: LogFile,
  { start, end }: Transaction,
  visit: EventVisitor,
): Promise<void> {
  const trailer = file.hasChecksums ? checksumBytes : 0;
  for (let event = file.eventAt(start, end); event; event = file.eventAt(event.end, end)) {
    const { type } = event;
    if (isGtidEvent(type) || type === eventType.xid) continue;
    const bodyBytes = event.end - event.start - headerBytes - trailer;
    if (type !== eventType.payload) {
      for (let offset: number | null = 0; offset !== null;) {
        const bytes = file.body(event, Math.min(bodyBytes - offset, bodyBytesMax), offset);
        offset = visit({ type, bodyBytes, offset, bytes });
      }
      continue;
    }
    // With binlog_transaction_compression, one event holds the others as a zstd frame without checksums.
    const { offset, compressed, bytes } = readPayloadHeader(file.body(event, bodyBytesMax));
    const frame = file.copy(event.start + headerBytes + offset, event.end - trailer);
    if (!compressed) await visitStream(frame, visit);
    else if (bytes <= smallPayloadBytes) {
      await visitStream([zstdDecompressSync(Buffer.concat([...frame]))], visit);
    } else await visitStream(decompress(ReadableStream.from(frame)), visit);
  }
}

async function visitStream(
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  visit: EventVisitor,
): Promise<void> {
  let pending: Uint8Array = new Uint8Array();
  // The next byte to read, which may lie beyond `pending`.
  let at = 0;
  let type = 0;
  let bodyBytes = 0;
  // Null between events.
  let offset: number | null = null;
  for await (const chunk of chunks) {
    const used = Math.min(at, pending.length);
    pending = used === pending.length ? chunk : Buffer.concat([pending.subarray(used), chunk]);
    at -= used;
    while (true) {
      if (offset === null) {
        if (at + headerBytes > pending.length) break;
        const header = readHeader(dataViewOf(pending), at);
        type = header.type;
        bodyBytes = Math.max(0, header.bytes - headerBytes);
        offset = 0;
        at += headerBytes;
      }
      const end = at + Math.min(bodyBytes - offset, bodyBytesMax);
      if (end > pending.length) break;
      const next = visit({ type, bodyBytes, offset, bytes: pending.subarray(at, end) });
      at += (next ?? bodyBytes) - offset;
      offset = next;
    }
  }
}

const payloadFields = { end: 0, compression: 2, uncompressedSize: 3 } as const;
const zstd = 0;

/** A list of type, length and value. A value of several bytes starts with a byte that repeats its length. */
function readPayloadHeader(body: Uint8Array) {
  const fields = new Map<number, number>();
  let offset = 0;
  while (offset < body.length && body[offset] !== payloadFields.end) {
    const end = offset + 2 + body[offset + 1]!;
    const value = body.subarray(Math.min(offset + 3, end - 1), end);
    fields.set(body[offset]!, value.reduceRight((sum, byte) => sum * 256 + byte, 0));
    offset = end;
  }
  return {
    offset: offset + 1,
    compressed: fields.get(payloadFields.compression) === zstd,
    bytes: fields.get(payloadFields.uncompressedSize) ?? Infinity,
  };
}
