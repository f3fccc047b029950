/** Reads the binary log of a running server as a replica does, for what the archive lacks. */
import { Buffer } from "node:buffer";
import { statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { crc32 } from "node:zlib";
import { writeAllSync } from "../../lib/files.ts";
import { dumpRequest, prepareDump } from "../../mysql/binary_log/commit_identity.ts";
import {
  dataViewOf,
  eventType,
  GtidDecoder,
  headerBytes,
  isGtidEvent,
  magic,
} from "../../mysql/binary_log/events.ts";
import { isLaterLog, LogFile } from "../../mysql/binary_log/log_file.ts";
import { integerAt } from "../../mysql/binary_log/row_events.ts";
import type { Connection } from "../../mysql/client/client.ts";
import { type GtidSet, parse } from "../../mysql/gtid.ts";
import { commandUuid } from "../../mysql/replication/state.ts";
import { type Query, text } from "../../mysql/sql/rows.ts";

export interface LogPosition {
  readonly file: string;
  readonly offset: number;
}

export interface LogRequest {
  readonly excluded: GtidSet;
  /** Whether to wait for new transactions at the end of the log. */
  readonly follows: boolean;
  /** For a transaction that is too large for the memory. */
  readonly directory?: string;
}

const silenceMs = 60_000;
const weekMs = 7 * 86_400_000;
const heartbeat = 27;
const partBytes = 2 ** 19;
const bufferBytesMax = 4 * partBytes;
const freeBytesMin = 2 ** 27;
const headerOffset = { type: 4, nextPosition: 13 };

export async function readGtidSets(query: Query) {
  const [row = {}] = await query(
    "SELECT @@GLOBAL.gtid_executed AS executed, @@GLOBAL.gtid_purged AS purged",
  );
  return { executed: parse(text(row, "executed")), purged: parse(text(row, "purged")) };
}

/** The file in which a dump without these transactions begins. Closes the connection. */
export function firstFile(connection: Connection, excluded: GtidSet): Promise<string | null> {
  return findEvent(
    connection,
    excluded,
    (event) => event[headerOffset.type] === eventType.rotate ? rotatedTo(event) : null,
  );
}

/** The commit time of the first other transaction. Closes the connection. */
export function firstCommit(connection: Connection, excluded: GtidSet): Promise<number | null> {
  return findEvent(
    connection,
    excluded,
    (event) =>
      isGtidEvent(event[headerOffset.type]!)
        ? new GtidDecoder().read(dataViewOf(event), 0).at
        : null,
  );
}

async function findEvent<T>(
  connection: Connection,
  excluded: GtidSet,
  read: (event: Uint8Array) => T | null,
): Promise<T | null> {
  let found: T | null = null;
  try {
    await prepareReader(connection);
    const limits = { deadlineMs: silenceMs, silenceMs, eventBytesMax: Infinity };
    await connection.readDump(
      dumpRequest(excluded),
      (event) => (found = read(event)) !== null,
      limits,
    );
    return found;
  } finally {
    connection.destroy();
  }
}

/** With a UUID, the server ID displaces no replica. The timeout limits how long a purge is held back. */
async function prepareReader(connection: Connection): Promise<void> {
  await prepareDump(connection);
  const uuid = commandUuid(crypto.randomUUID());
  const names = ["slave", "replica"].map((name) => `@${name}_uuid = '${uuid}'`);
  await connection.query(`SET ${names}, SESSION net_write_timeout = 3600`, {
    deadlineMs: silenceMs,
  });
}

/** The first Rotate event precedes the format description, which would say whether it has a checksum. */
function rotatedTo(event: Uint8Array): string {
  const hasChecksum = crc32(event.subarray(0, -4)) === integerAt(event, event.length - 4, 4);
  return new TextDecoder().decode(event.subarray(headerBytes + 8, hasChecksum ? -4 : undefined));
}

export class ServerLog implements Disposable {
  readonly #connection: Connection;
  readonly #request: LogRequest;
  /** Events that have arrived. The server waits while they exceed `partBytes`. */
  #arrived: Uint8Array[] = [];
  #arrivedBytes = 0;
  /** Events that precede those, in reverse order. */
  #unread: Uint8Array[] = [];
  #end: { readonly error: unknown } | null = null;
  #wake = () => {};
  #format: Uint8Array = new Uint8Array();
  #file = "";
  #offset = 0;

  private constructor(connection: Connection, request: LogRequest) {
    this.#connection = connection;
    this.#request = request;
  }

  /** Takes ownership of the connection. */
  static async open(connection: Connection, request: LogRequest): Promise<ServerLog> {
    const log = new ServerLog(connection, request);
    await prepareReader(connection);
    const dump = dumpRequest(request.excluded, request.follows ? 2 ** 32 - 1 : 0);
    const limits = { deadlineMs: weekMs, silenceMs: 0, eventBytesMax: Infinity };
    connection.readDump(dump, (event) => log.#receive(event), limits).then(
      () => log.#finish(request.follows ? new Error("the server ended its binary log") : null),
      (error) => log.#finish(error),
    );
    return log;
  }

  [Symbol.dispose](): void {
    this.#connection.destroy();
  }

  /** Continues up to a position between two transactions, or the end. Each part has whole transactions. */
  async *readTo(end: LogPosition | null): AsyncGenerator<LogFile> {
    using part = new Part(this.#request.directory);
    while (end === null || this.#precedes(end)) {
      const event = this.#unread.pop() ?? await this.#nextEvent();
      if (event === undefined) break;
      const type = event[headerOffset.type]!;
      const isFormat = type === eventType.formatDescription;
      if (isFormat || isGtidEvent(type) && part.bytes >= partBytes) yield* part.take();
      this.#offset = type === eventType.rotate ? 0 : integerAt(event, headerOffset.nextPosition, 4);
      if (type === eventType.rotate) this.#file = rotatedTo(event);
      else if (isFormat) this.#format = Buffer.concat([magic, event]);
      else if (type !== heartbeat && type !== eventType.previousGtids) {
        if (part.bytes === 0) part.add(this.#format);
        part.add(event);
      }
    }
    yield* part.take();
  }

  #precedes({ file, offset }: LogPosition): boolean {
    return this.#file === file ? this.#offset < offset : !isLaterLog(this.#file, file);
  }

  async #nextEvent(): Promise<Uint8Array | undefined> {
    if (this.#arrived.length === 0 && this.#end === null) {
      const silence = () => this.#finish(new Error("the server stopped sending its binary log"));
      const timer = setTimeout(silence, silenceMs);
      await new Promise<void>((resolve) => this.#wake = resolve);
      clearTimeout(timer);
    }
    if (this.#end?.error) throw this.#end.error;
    this.#unread = this.#arrived.reverse();
    this.#arrived = [];
    this.#arrivedBytes = 0;
    this.#connection.pauseDump(false);
    return this.#unread.pop();
  }

  #receive(event: Uint8Array): false {
    this.#arrived.push(event);
    this.#arrivedBytes += event.length;
    if (this.#arrivedBytes >= partBytes) this.#connection.pauseDump(true);
    this.#wake();
    return false;
  }

  #finish(error: unknown): void {
    this.#end ??= { error };
    this.#wake();
  }
}

/** Collects events in memory, and those of a large transaction in a private file without a name. */
class Part implements Disposable {
  bytes = 0;
  readonly #directory: string;
  #buffer = new Uint8Array();
  #bufferedBytes = 0;
  #file: Deno.FsFile | null = null;

  constructor(directory = tmpdir()) {
    this.#directory = directory;
  }

  [Symbol.dispose](): void {
    this.#file?.close();
  }

  add(event: Uint8Array): void {
    this.bytes += event.length;
    const bytes = this.#bufferedBytes + event.length;
    if (bytes > bufferBytesMax) return this.#write(event);
    if (bytes > this.#buffer.length) {
      const larger = new Uint8Array(Math.min(4 * bytes, bufferBytesMax));
      larger.set(this.#buffered);
      this.#buffer = larger;
    }
    this.#buffer.set(event, this.#bufferedBytes);
    this.#bufferedBytes = bytes;
  }

  *take(): Generator<LogFile> {
    if (this.bytes === 0) return;
    if (this.#file !== null) this.#write(new Uint8Array());
    const source = this.#file ?? this.#buffered.slice();
    this.#file = null;
    this.bytes = this.#bufferedBytes = 0;
    using file = new LogFile("the server's binary log", source);
    yield file;
  }

  get #buffered(): Uint8Array {
    return this.#buffer.subarray(0, this.#bufferedBytes);
  }

  #write(last: Uint8Array): void {
    const { bavail, bsize } = statfsSync(this.#directory);
    if (bavail * bsize < freeBytesMin) {
      throw new Error(`${this.#directory} has too little free space for a large transaction`);
    }
    if (this.#file === null) {
      const path = Deno.makeTempFileSync({ dir: this.#directory, prefix: "xenon-binlog-" });
      this.#file = Deno.openSync(path, { read: true, write: true });
      Deno.removeSync(path);
    }
    for (const bytes of [this.#buffered, last]) writeAllSync(this.#file, bytes);
    this.#bufferedBytes = 0;
  }
}
