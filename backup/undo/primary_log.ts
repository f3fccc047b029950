/** Downloads transactions from the binary log of the primary, for what the archive lacks. */
import { writeAllSync } from "../../lib/files.ts";
import { dumpRequest, prepareDump } from "../../mysql/binary_log/commit_identity.ts";
import {
  dataViewOf,
  eventType,
  GtidDecoder,
  headerBytes,
  isGtidEvent,
  magic,
  readHeader,
  readQuery,
} from "../../mysql/binary_log/events.ts";
import { openLogFile } from "../../mysql/binary_log/files.ts";
import { GtidCollector, gtidOf, holds, type LogFile } from "../../mysql/binary_log/log_file.ts";
import type { Connection } from "../../mysql/client/client.ts";
import { count, type GtidSet, subtract } from "../../mysql/gtid.ts";
import { checkSpaceForCopy, createPrivateFile } from "./work_files.ts";

export interface LogRequest {
  readonly directory: string;
  readonly wanted: GtidSet;
  /** Only this transaction is kept, and it ends the download. Null keeps the SQL statements of all. */
  readonly target: string | null;
}

const limits = { deadlineMs: 24 * 3_600_000, silenceMs: 60_000, eventBytesMax: Infinity };
const heartbeatTypes = [27, 41];
const spaceCheckBytes = 2 ** 24;

export class LogDownload {
  readonly #request: LogRequest;
  readonly #received = new GtidCollector();
  readonly #decoder = new GtidDecoder();
  readonly #paths: string[] = [];
  /** The number of wanted transactions that have not begun. */
  #left: bigint;
  #writtenBytes = 0;
  #checkedBytes = 0;
  #file: Deno.FsFile | null = null;
  #keeps: "nothing" | "statements" | "everything" = "nothing";
  /** It is written before the first event of its transaction that is kept. */
  #gtidEvent: Uint8Array | null = null;

  private constructor(request: LogRequest) {
    this.#request = request;
    this.#left = BigInt(count(request.wanted));
  }

  /** Closes the connection. */
  static async run(connection: Connection, request: LogRequest): Promise<LogDownload> {
    const download = new LogDownload(request);
    // The connection would report an error of the local disk as its own.
    let failure: unknown = null;
    const isLast = (event: Uint8Array) => {
      try {
        return download.#add(event);
      } catch (error) {
        failure = error;
        return true;
      }
    };
    try {
      const excluded = subtract(await prepareDump(connection), request.wanted);
      await connection.readDump(dumpRequest(excluded), isLast, limits);
      if (failure !== null) throw failure;
      return download;
    } finally {
      connection.destroy();
      download.#file?.close();
    }
  }

  get received(): GtidSet {
    return this.#received.set;
  }

  /** Each file is deleted when the next one is requested. */
  *files(): Generator<LogFile> {
    for (const path of this.#paths) {
      using file = openLogFile(path);
      Deno.removeSync(path);
      yield file;
    }
  }

  /** Returns true at the end of the last wanted transaction. */
  #add(event: Uint8Array): boolean {
    const { type } = readHeader(dataViewOf(event));
    if (isGtidEvent(type)) {
      if (this.#left === 0n || this.#keeps === "everything") return true;
      this.#startTransaction(event);
    } else if (type === eventType.formatDescription) {
      if (this.#keeps === "everything") return true;
      this.#startFile(event);
    } else if (this.#isKept(type, event)) {
      this.#write(event);
    }
    return false;
  }

  #write(event: Uint8Array): void {
    if (this.#gtidEvent !== null) writeAllSync(this.#file!, this.#gtidEvent);
    this.#gtidEvent = null;
    writeAllSync(this.#file!, event);
    this.#writtenBytes += event.length;
    if (this.#writtenBytes - this.#checkedBytes < spaceCheckBytes) return;
    this.#checkedBytes = this.#writtenBytes;
    checkSpaceForCopy(this.#request.directory, this.#writtenBytes);
  }

  #startFile(format: Uint8Array): void {
    const path = `${this.#request.directory}/log-${crypto.randomUUID()}`;
    const file = createPrivateFile(path);
    this.#file?.close();
    this.#file = file;
    this.#paths.push(path);
    writeAllSync(file, magic);
    writeAllSync(file, format);
  }

  #startTransaction(event: Uint8Array): void {
    const { wanted, target } = this.#request;
    const gtid = this.#decoder.read(dataViewOf(event), 0);
    this.#keeps = "nothing";
    if (!holds(wanted, gtid)) return;
    this.#left--;
    this.#received.add(gtid);
    this.#gtidEvent = event;
    if (target === null) this.#keeps = "statements";
    else if (target === gtidOf(gtid)) this.#keeps = "everything";
  }

  #isKept(type: number, event: Uint8Array): boolean {
    if (this.#keeps === "nothing" || heartbeatTypes.includes(type)) return false;
    if (this.#keeps === "everything" || type === eventType.payload) return true;
    return type === eventType.query &&
      !readQuery(event.subarray(headerBytes, 2 ** 16)).text.startsWith("BEGIN");
  }
}
