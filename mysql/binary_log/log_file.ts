/** The reader of binary log files: finds events and transactions by their headers. */
import {
  dataViewOf,
  eventType,
  type Gtid,
  GtidDecoder,
  type GtidEvent,
  headerBytes,
  isGtidEvent,
  magic,
  readHeader,
  readPreviousGtids,
  serverVersionOf,
} from "./events.ts";
import { emptySet, type GtidSet, parse } from "../gtid.ts";
import { integerAt } from "./row_events.ts";

export interface Transaction extends GtidEvent {
  readonly start: number;
  readonly end: number;
}

export interface LogEvent {
  readonly type: number;
  readonly start: number;
  readonly end: number;
}

const windowBytes = 2 ** 18;
const scanBytes = 2 ** 22;
/** Enough of an event's body to classify it. */
export const bodyBytesMax = 2 ** 16;
const copyBytes = 2 ** 20;
const fromStart: Deno.SeekMode.Start = 0;
const encryptedMagic = 0xfd;
/** In the header of an event. */
const sizeOffset = 9;
/** The flags of the first event. */
const flagsOffset = magic.length + 17;
const inUseFlag = 0x1;
/** These events end the transaction before them. */
const boundaries: ReadonlySet<number> = new Set([
  eventType.gtid,
  eventType.taggedGtid,
  eventType.anonymousGtid,
  eventType.rotate,
  eventType.stop,
]);

/** A snapshot of a file that may still be growing: only the bytes present at opening are read. */
export class LogFile implements Disposable {
  readonly path: string;
  readonly size: number;
  /** The magic number, the format description and the set of previous GTIDs. */
  readonly header: Uint8Array;
  readonly previous: GtidSet = emptySet;
  readonly serverVersion: string = "";
  /** MySQL clears this flag when it closes the file, and after crash recovery. */
  readonly inUse: boolean;
  readonly #gtids = new GtidDecoder();
  readonly #source: Deno.FsFile | Uint8Array;
  #window: Uint8Array = new Uint8Array();
  #windowStart = 0;
  #view = dataViewOf(this.#window);

  /** Takes ownership of an open file. `path` appears only in errors. */
  constructor(path: string, source: Deno.FsFile | Uint8Array) {
    this.path = path;
    this.#source = source;
    try {
      this.size = source instanceof Uint8Array ? source.length : source.statSync().size;
      this.#checkMagic();
      let end = magic.length;
      for (const event of this.events(end)) {
        if (event.type === eventType.previousGtids) {
          this.previous = readPreviousGtids(this.body(event));
        } else if (event.type === eventType.formatDescription) {
          this.serverVersion = serverVersionOf(this.body(event));
        } else break;
        end = event.end;
      }
      this.header = this.#bytes(0, end).slice();
      this.inUse = ((this.header[flagsOffset] ?? 0) & inUseFlag) !== 0;
      // The event's checksum is computed without this flag, so clearing it keeps the event valid.
      if (this.inUse) this.header[flagsOffset]! &= ~inUseFlag;
    } catch (error) {
      this[Symbol.dispose]();
      throw error;
    }
  }

  [Symbol.dispose](): void {
    if (!(this.#source instanceof Uint8Array)) this.#source.close();
  }

  /** The format description ends with the checksum algorithm and its own checksum of four bytes. */
  get hasChecksums(): boolean {
    const bytes = integerAt(this.header, magic.length + sizeOffset, 4);
    return this.header[magic.length + bytes - 5] === 1;
  }

  /** The complete events from `start` on. An event that is still being written is left out. */
  *events(start: number, end = this.size): Generator<LogEvent> {
    for (let event = this.eventAt(start, end); event !== null;) {
      yield event;
      event = this.eventAt(event.end, end);
    }
  }

  /**
   * Like `events`, for the agent's process, which a slow disk must not block. `visit` can read
   * `bodyBytesMax` of its event from memory.
   */
  async scan(start: number, visit: (event: LogEvent) => void): Promise<void> {
    const buffer = new Uint8Array(scanBytes + headerBytes + bodyBytesMax);
    for (let next: number | null = start; next !== null; next = this.#visitChunk(next, visit)) {
      await this.#prefetch(next, buffer);
    }
  }

  /** The last one may be incomplete, unless the server has reported it as executed. */
  *transactions(start = this.header.length): Generator<Transaction> {
    let open: (GtidEvent & { start: number; end: number }) | null = null;
    for (let event = this.eventAt(start); event !== null; event = this.eventAt(event.end)) {
      if (boundaries.has(event.type)) {
        if (open !== null) yield open;
        open = null;
      }
      if (isGtidEvent(event.type)) {
        const { source, number, at } = this.gtid(event);
        open = { source, number, at, start: event.start, end: event.end };
      } else if (open !== null) open.end = event.end;
    }
    if (open !== null) yield open;
  }

  /** The wanted transactions, from the last to the first. */
  *backwards(isWanted: (transaction: Transaction) => boolean): Generator<Transaction> {
    // The objects of a whole file would not fit into the heap.
    const starts: number[] = [];
    for (const one of this.transactions()) if (isWanted(one)) starts.push(one.start);
    for (const start of starts.reverse()) yield this.transactions(start).next().value;
  }

  /** Null unless a complete event is there. */
  eventAt(start: number, end = this.size): LogEvent | null {
    if (start + headerBytes > end) return null;
    const offset = this.#load(start, headerBytes);
    const { type, bytes } = readHeader(this.#view, offset);
    return bytes < headerBytes || start + bytes > end ? null : { type, start, end: start + bytes };
  }

  /** Decodes an event for which `isGtidEvent` holds. */
  gtid({ start, end }: LogEvent): GtidEvent {
    const offset = this.#load(start, end - start);
    return this.#gtids.read(this.#view, offset);
  }

  /** When the event's statement began, in milliseconds since 1970. The log has whole seconds. */
  timestamp({ start }: LogEvent): number {
    const offset = this.#load(start, headerBytes);
    return this.#view.getUint32(offset, true) * 1_000;
  }

  serverId({ start }: LogEvent): number {
    const offset = this.#load(start, headerBytes);
    return this.#view.getUint32(offset + 5, true);
  }

  /** The event without its header, from `offset` on and cut at `limit` bytes. Valid until the next read. */
  body({ start, end }: LogEvent, limit = Infinity, offset = 0): Uint8Array {
    const from = start + headerBytes + offset;
    return this.#bytes(from, Math.min(limit, end - from));
  }

  *copy(start: number, end: number): Generator<Uint8Array> {
    for (; start < end; start += copyBytes) {
      yield this.#read(start, Math.min(copyBytes, end - start));
    }
  }

  /** Returns the offset of the next chunk, or null at the end of the log. */
  #visitChunk(start: number, visit: (event: LogEvent) => void): number | null {
    for (const limit = start + scanBytes; start < limit;) {
      const event = this.eventAt(start);
      if (event === null) return null;
      visit(event);
      start = event.end;
    }
    return start;
  }

  #checkMagic(): void {
    const first = this.#bytes(0, Math.min(magic.length, this.size));
    if (magic.every((byte, index) => first[index] === byte)) return;
    throw new Error(
      first[0] === encryptedMagic
        ? `${this.path} is encrypted and cannot be read: set binlog_encryption = OFF`
        : `${this.path} is not a binary log`,
    );
  }

  #bytes(start: number, length: number): Uint8Array {
    const offset = this.#load(start, length);
    return this.#window.subarray(offset, offset + length);
  }

  /** Makes the window cover these bytes, and returns their offset in it. */
  #load(start: number, length: number): number {
    const offset = start - this.#windowStart;
    if (offset >= 0 && offset + length <= this.#window.length) return offset;
    // A reader that has gone back may go further back.
    const lead = offset < 0 ? Math.min(start, windowBytes) : 0;
    const bytes = Math.min(Math.max(length, windowBytes), this.size - start);
    this.#setWindow(start - lead, this.#read(start - lead, lead + bytes));
    return lead;
  }

  /** After a short read, `#load` gets the rest. */
  async #prefetch(start: number, buffer: Uint8Array): Promise<void> {
    const source = this.#source;
    if (source instanceof Uint8Array) return;
    await source.seek(start, fromStart);
    this.#setWindow(start, buffer.subarray(0, await source.read(buffer) ?? 0));
  }

  #setWindow(start: number, bytes: Uint8Array): void {
    this.#windowStart = start;
    this.#window = bytes;
    this.#view = dataViewOf(bytes);
  }

  #read(start: number, length: number): Uint8Array {
    const source = this.#source;
    if (source instanceof Uint8Array) return source.subarray(start, start + length);
    const bytes = new Uint8Array(length);
    source.seekSync(start, fromStart);
    for (let done = 0; done < length;) {
      const read = source.readSync(bytes.subarray(done));
      if (read === null) throw new Error(`${this.path} was truncated while it was being read`);
      done += read;
    }
    return bytes;
  }
}

export function gtidOf({ source, number }: Gtid): string {
  return `${source}:${number}`;
}

export function holds(set: GtidSet, { source, number }: Gtid): boolean {
  return set.sources.get(source)?.some(({ first, last }) => first <= number && number <= last) ??
    false;
}

/** Collects transactions into a set, cheaply for consecutive numbers. */
export class GtidCollector {
  readonly #runs = new Map<string, { first: bigint; last: bigint }[]>();

  add({ source, number }: Gtid): void {
    const runs = this.#runs.get(source) ?? [];
    if (runs.length === 0) this.#runs.set(source, runs);
    const run = runs.at(-1);
    if (run !== undefined && run.last + 1n === number) run.last = number;
    else runs.push({ first: number, last: number });
  }

  get set(): GtidSet {
    const text = [...this.#runs].flatMap(([source, runs]) =>
      runs.map(({ first, last }) => `${source}:${first}-${last}`)
    );
    return parse(text.join(","));
  }
}

/** Compares two binary log file names. Their numbers gain a digit after 999999. */
export function isLaterLog(name: string, than: string): boolean {
  return name.length === than.length ? name > than : name.length > than.length;
}
