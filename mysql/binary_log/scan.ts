/**
 * Scans a binary log file for its GTID set and the offsets of its last transactions. A file can
 * have twenty million events, and a crashed primary restarts only after the scan, so for most
 * events only the header is read. The caller supplies the file in chunks.
 */

import {
  eventType,
  headerBytes,
  magic,
  readGtid,
  readPreviousGtids,
  readTaggedGtid,
  serverVersionOf,
} from "./events.ts";
import type { Gtid } from "./events.ts";
import { emptySet, type GtidSet, parse, union } from "../gtid.ts";

/** Each waiting commit holds a connection, so there cannot be more than this. */
const lastMax = 20_000;
/** Larger numbers lose precision. */
const exactMax = 2 ** 52;
/** In the header of the first event. MySQL clears it when it closes the file, and after crash recovery. */
const inUseFlag = 0x1;

/** Reads a file from its beginning to its end. */
export class LogScan {
  #at = magic.length;
  #headEnd = 0;
  #closed = false;
  #version = "";
  #before: GtidSet = emptySet;
  /** The GTID intervals of each source. */
  readonly #sources = new Map<string, { first: bigint; last: bigint }[]>();
  readonly #run = new Run();
  readonly #begins = new Float64Array(lastMax);
  #transactions = 0;

  /** The offset of the next event; after the scan, the end of the last complete event. */
  get at(): number {
    return this.#at;
  }

  /** The version of the server that wrote the file. */
  get version(): string {
    return this.#version;
  }

  /** The end of the Format_description and Previous_gtids events. */
  get headEnd(): number {
    return this.#headEnd;
  }

  /** The server closed or recovered this file, so all of its transactions are committed. */
  get closed(): boolean {
    return this.#closed;
  }

  /** The offset of the last `transactions` transactions, or of as many as exist; `at` for none. */
  beginOf(transactions: number): number {
    const count = Math.min(transactions, this.#transactions, lastMax);
    return count === 0
      ? this.#at
      : this.#begins[(this.#transactions - count) % lastMax] ?? this.#at;
  }

  /**
   * Reads the events in `piece`, which starts at offset `at` of a file of `size` bytes. Returns
   * false at the end of the log. A crash may leave a partial event there, which the server removes.
   */
  read(piece: Uint8Array, size: number): boolean {
    const view = new DataView(piece.buffer, piece.byteOffset, piece.byteLength);
    const from = this.#at;
    let offset = 0;
    while (offset + headerBytes <= piece.length) {
      const bytes = view.getUint32(offset + 9, true);
      if (bytes < headerBytes || from + offset + bytes > size) return false;
      const type = view.getUint8(offset + 4);
      if (parsedTypes[type] === 1) {
        if (type === eventType.formatDescription) {
          this.#closed = (view.getUint16(offset + 17, true) & inUseFlag) === 0;
        }
        // The event is read with the next chunk.
        if (offset + bytes > piece.length && offset > 0) return true;
        if (type !== eventType.gtid || !this.#run.accepts(view, offset + headerBytes)) {
          this.#note(type, piece.subarray(offset + headerBytes, offset + bytes));
        }
        if (type === eventType.gtid || type === eventType.taggedGtid) {
          this.#begins[this.#transactions++ % lastMax] = this.#at;
        }
      }
      offset += bytes;
      this.#at = from + offset;
      if (this.#headEnd === 0 || type === eventType.previousGtids) this.#headEnd = this.#at;
    }
    return offset > 0 && this.#at + headerBytes <= size;
  }

  /** The GTID set of this file and all earlier ones. */
  held(): GtidSet {
    this.#endRun();
    const parts = [...this.#sources].flatMap(([source, intervals]) =>
      intervals.map(({ first, last }) => `${source}:${first}-${last}`)
    );
    return union(this.#before, parse(parts.join(",")));
  }

  #note(type: number, body: Uint8Array): void {
    switch (type) {
      case eventType.formatDescription:
        this.#version = serverVersionOf(body);
        return;
      case eventType.previousGtids:
        this.#before = readPreviousGtids(body);
        return;
      case eventType.stop:
      case eventType.rotate:
        this.#closed = true;
        return;
      case eventType.gtid:
        this.#endRun();
        this.#add(readGtid(body));
        return this.#run.begin(body);
      case eventType.taggedGtid:
        return this.#add(readTaggedGtid(body));
    }
  }

  #add({ source, number }: Gtid): void {
    const intervals = this.#sources.get(source) ?? [];
    if (intervals.length === 0) this.#sources.set(source, intervals);
    const latest = intervals.at(-1);
    if (latest !== undefined && latest.last + 1n === number) latest.last = number;
    else intervals.push({ first: number, last: number });
  }

  #endRun(): void {
    const { source, last } = this.#run;
    const latest = this.#sources.get(source)?.at(-1);
    if (latest !== undefined && latest.last < last) latest.last = last;
  }
}

/** 1 for each event type that the scan parses. */
const parsedTypes = new Uint8Array(256);
for (
  const type of [
    eventType.formatDescription,
    eventType.previousGtids,
    eventType.stop,
    eventType.rotate,
    eventType.gtid,
    eventType.taggedGtid,
  ]
) parsedTypes[type] = 1;

/** A fast path for consecutive GTIDs of one source: each is only compared with the previous one. */
class Run {
  source = "";
  /** The source UUID as four 32-bit words. */
  readonly #words = new Uint32Array(4);
  #next = 0;

  /** The number of the newest one. */
  get last(): bigint {
    return BigInt(this.#next) - 1n;
  }

  begin(body: Uint8Array): void {
    const { source, number } = readGtid(body);
    const view = new DataView(body.buffer, body.byteOffset, body.byteLength);
    this.source = source;
    for (let word = 0; word < 4; word++) this.#words[word] = view.getUint32(1 + 4 * word, true);
    this.#next = number < exactMax ? Number(number) + 1 : 0;
  }

  /** Accepts the event at `at` if it has the next GTID. */
  accepts(view: DataView, at: number): boolean {
    const number = view.getUint32(at + 21, true) * 2 ** 32 + view.getUint32(at + 17, true);
    if (number !== this.#next || number === 0 || number >= exactMax) return false;
    const words = this.#words;
    if (view.getUint32(at + 1, true) !== words[0] || view.getUint32(at + 5, true) !== words[1]) {
      return false;
    }
    if (view.getUint32(at + 9, true) !== words[2] || view.getUint32(at + 13, true) !== words[3]) {
      return false;
    }
    this.#next = number + 1;
    return true;
  }
}
