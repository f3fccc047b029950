/** Finds the transactions in a binary log file by their event headers, without decoding row data. */
import {
  eventType,
  headerBytes,
  magic,
  readGtid,
  readPreviousGtids,
  readTaggedGtid,
} from "../../mysql/binary_log/events.ts";
import { emptySet, type GtidSet, parse } from "../../mysql/gtid.ts";

export interface Transaction {
  /** `uuid` or `uuid:tag`. */
  readonly source: string;
  readonly number: bigint;
  /** The commit on the original primary, in milliseconds since 1970. MySQL 5.7 records whole seconds. */
  readonly at: number;
  readonly start: number;
  readonly end: number;
}

export interface LogEvent {
  readonly type: number;
  readonly start: number;
  readonly end: number;
}

const windowBytes = 2 ** 18;
const copyBytes = 2 ** 20;
const encryptedMagic = 0xfd;
const flagsOffset = 17;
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
  readonly #source: Deno.FsFile | Uint8Array;
  #window: Uint8Array = new Uint8Array();
  #windowStart = 0;
  #uuid = { bytes: new Uint8Array(), text: "" };

  /** With `content`, no file is opened, and `path` appears only in errors. */
  constructor(path: string, content?: Uint8Array) {
    this.path = path;
    const source = this.#source = content ?? Deno.openSync(path);
    try {
      this.size = source instanceof Uint8Array ? source.length : source.statSync().size;
      this.#checkMagic();
      let end = magic.length;
      for (const event of this.events(end)) {
        if (event.type === eventType.previousGtids) {
          this.previous = readPreviousGtids(this.body(event));
        } else if (event.type !== eventType.formatDescription) break;
        end = event.end;
      }
      this.header = this.#bytes(0, end).slice();
      // The event's checksum is computed without this flag, so clearing it keeps the event valid.
      if (end > magic.length) this.header[magic.length + flagsOffset]! &= ~inUseFlag;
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
    return this.header[magic.length + littleEndian(this.header, magic.length + 9, 4) - 5] === 1;
  }

  /** The complete events from `start` on. An event that is still being written is left out. */
  *events(start: number, end = this.size): Generator<LogEvent> {
    while (start + headerBytes <= end) {
      const header = this.#bytes(start, headerBytes);
      const length = littleEndian(header, 9, 4);
      if (length < headerBytes || start + length > end) return;
      yield { type: header[4]!, start, end: start + length };
      start += length;
    }
  }

  /** The last one may be incomplete, unless the server has reported it as executed. */
  *transactions(start = this.header.length): Generator<Transaction> {
    let open: Omit<Transaction, "end"> | null = null;
    let end = start;
    for (const event of this.events(start)) {
      if (boundaries.has(event.type)) {
        if (open !== null) yield { ...open, end };
        open = this.#begin(event);
      }
      end = event.end;
    }
    if (open !== null) yield { ...open, end };
  }

  /** The event without its header, cut at `limit` bytes. Valid until the next read. */
  body({ start, end }: LogEvent, limit = Infinity): Uint8Array {
    return this.#bytes(start + headerBytes, Math.min(limit, end - start - headerBytes));
  }

  *copy(start: number, end: number): Generator<Uint8Array> {
    for (; start < end; start += copyBytes) {
      yield this.#read(start, Math.min(copyBytes, end - start));
    }
  }

  #begin(event: LogEvent): Omit<Transaction, "end"> | null {
    const { type, start } = event;
    if (type !== eventType.gtid && type !== eventType.taggedGtid) return null;
    const seconds = littleEndian(this.#bytes(start, 4), 0, 4);
    const body = this.body(event);
    if (type === eventType.taggedGtid) {
      return { ...readTaggedGtid(body), start, at: taggedCommitMicros(body) / 1_000 };
    }
    if (!this.#sameUuid(body)) {
      this.#uuid = { bytes: body.slice(1, 17), text: readGtid(body).source };
    }
    const number = new DataView(body.buffer, body.byteOffset).getBigUint64(17, true);
    return {
      source: this.#uuid.text,
      number,
      start,
      at: commitMicros(body) / 1_000 || seconds * 1_000,
    };
  }

  #sameUuid(body: Uint8Array): boolean {
    const { bytes } = this.#uuid;
    for (let index = 0; index < 16; index++) if (bytes[index] !== body[index + 1]) return false;
    return true;
  }

  #checkMagic(): void {
    const first = this.#bytes(0, Math.min(magic.length, this.size));
    if (magic.every((byte, index) => first[index] === byte)) return;
    throw new Error(
      first[0] === encryptedMagic
        ? `${this.path} is encrypted and cannot be archived: set binlog_encryption = OFF`
        : `${this.path} is not a binary log`,
    );
  }

  #bytes(start: number, length: number): Uint8Array {
    const offset = start - this.#windowStart;
    if (offset >= 0 && offset + length <= this.#window.length) {
      return this.#window.subarray(offset, offset + length);
    }
    this.#window = this.#read(start, Math.min(Math.max(length, windowBytes), this.size - start));
    this.#windowStart = start;
    return this.#window.subarray(0, length);
  }

  #read(start: number, length: number): Uint8Array {
    const source = this.#source;
    if (source instanceof Uint8Array) return source.subarray(start, start + length);
    const bytes = new Uint8Array(length);
    source.seekSync(start, Deno.SeekMode.Start);
    for (let done = 0; done < length;) {
      const read = source.readSync(bytes.subarray(done));
      if (read === null) throw new Error(`${this.path} was truncated while it was being read`);
      done += read;
    }
    return bytes;
  }
}

function littleEndian(bytes: Uint8Array, offset: number, length: number): number {
  let value = 0;
  for (let index = length - 1; index >= 0; index--) value = value * 256 + bytes[offset + index]!;
  return value;
}

/** After the flags, the UUID, the number and the logical clock. */
const timestampOffset = 42;
const timestampBytes = 7;

/** 0 if the event has no commit time. The top bit of the immediate time announces a different original one. */
function commitMicros(body: Uint8Array): number {
  if (body.length < timestampOffset + timestampBytes) return 0;
  const hasOriginal = body[timestampOffset + timestampBytes - 1]! >= 0x80;
  return littleEndian(body, timestampOffset + (hasOriginal ? timestampBytes : 0), timestampBytes);
}

const taggedFields = { uuid: 1, tag: 3, immediateTime: 6, originalTime: 7 } as const;

/** A tagged GTID event is a list of numbered fields with variable-length integers. */
function taggedCommitMicros(body: Uint8Array): number {
  let offset = 0;
  const next = (): number => {
    let extra = 0;
    while (extra < 8 && (body[offset]! >> extra & 1) === 1) extra++;
    const low = extra === 8 ? 0 : body[offset]! >> extra + 1;
    const value = littleEndian(body, offset + 1, extra) * 2 ** Math.max(0, 7 - extra) + low;
    offset += extra + 1;
    return value;
  };
  // The version, the length, and the last field that a reader must know.
  for (let skipped = 0; skipped < 3; skipped++) next();
  let micros = 0;
  for (let field = next(); field <= taggedFields.originalTime; field = next()) {
    const value = next();
    if (field === taggedFields.uuid) { for (let byte = 1; byte < 16; byte++) next(); }
    if (field === taggedFields.tag) offset += value;
    if (field >= taggedFields.immediateTime) micros = value;
  }
  return micros;
}

export function gtidOf({ source, number }: Pick<Transaction, "source" | "number">): string {
  return `${source}:${number}`;
}

export function holds(set: GtidSet, { source, number }: Transaction): boolean {
  return set.sources.get(source)?.some(({ first, last }) => first <= number && number <= last) ??
    false;
}

/** Collects transactions into a set, cheaply for consecutive numbers. */
export class GtidCollector {
  readonly #runs = new Map<string, { first: bigint; last: bigint }[]>();

  add({ source, number }: Transaction): void {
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
