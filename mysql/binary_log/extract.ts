/**
 * Finds the transactions that another server lacks in binary logs and relay logs, and turns them into
 * one relay log. It reads only files, so mysqld need not run.
 */
import { Buffer } from "node:buffer";
import { contains, emptySet, type GtidSet, union } from "../gtid.ts";
import { eventType, type Gtid, isGtidEvent, magic, readQuery } from "./events.ts";
import { listLogFiles, openLogFile } from "./files.ts";
import { bodyBytesMax, GtidCollector, holds, type LogEvent, LogFile } from "./log_file.ts";
import { rotateEvent } from "./rotate_event.ts";

interface FileRange {
  readonly path: string;
  readonly start: number;
  end: number;
}

export interface Extract {
  /** The complete transactions that were found. */
  readonly gtids: GtidSet;
  /** Everything that the logs have, or had before they were purged. */
  readonly logged: GtidSet;
  /** The servers on which the missing transactions originated. */
  readonly serverIds: readonly number[];
  /** The content of the relay log. */
  readonly parts: readonly (FileRange | Uint8Array)[];
}

/** These belong to no transaction. In a relay log they can interrupt one. */
const controlEvents: ReadonlySet<number> = new Set([
  eventType.formatDescription,
  eventType.previousGtids,
  eventType.rotate,
  eventType.stop,
]);
const lastEvents: ReadonlySet<number> = new Set([
  eventType.xid,
  eventType.xaPrepare,
  eventType.payload,
]);

/** `bases` are paths without a file number. The log with the older transactions comes first. */
export async function extractMissing(bases: readonly string[], have: GtidSet): Promise<Extract> {
  let extract: Extract = { gtids: emptySet, logged: emptySet, serverIds: [], parts: [magic] };
  for (const base of bases) {
    const skipped = union(have, extract.gtids);
    const scanner = new Scanner(skipped);
    let { logged } = extract;
    for (const path of await filesAfter(base, skipped)) {
      using file = openLogFile(path);
      logged = union(logged, file.previous);
      await file.scan(magic.length, (event) => scanner.visit(file, event));
    }
    extract = {
      gtids: union(extract.gtids, scanner.missing.set),
      logged: union(logged, scanner.complete.set),
      serverIds: [...extract.serverIds, ...scanner.serverIds],
      parts: [...extract.parts, ...scanner.parts],
    };
  }
  return extract;
}

/** The files from the newest one that starts with a whole transaction and follows nothing missing. */
async function filesAfter(base: string, have: GtidSet): Promise<readonly string[]> {
  const paths: string[] = [];
  for (const path of (await listLogFiles(base)).toReversed()) {
    // A crash can leave a new file without its header.
    if ((await Deno.stat(path)).size <= magic.length) continue;
    using file = openLogFile(path);
    paths.unshift(path);
    const first = file.events(magic.length).find(({ type }) => !controlEvents.has(type));
    if (first !== undefined && isGtidEvent(first.type) && contains(have, file.previous)) break;
  }
  return paths;
}

/** Reads the files of one log in order. A transaction of a relay log can span several. */
class Scanner {
  readonly complete = new GtidCollector();
  readonly missing = new GtidCollector();
  readonly parts: (FileRange | Uint8Array)[] = [];
  readonly serverIds = new Set<number>();
  readonly #skipped: GtidSet;
  /** The last format description, as a file of its own. */
  #format: LogFile | null = null;
  #open: { readonly gtid: Gtid; readonly ranges: FileRange[] | null; begun: boolean } | null = null;

  constructor(skipped: GtidSet) {
    this.#skipped = skipped;
  }

  visit(file: LogFile, event: LogEvent): void {
    const { type, start, end } = event;
    if (type === eventType.formatDescription) {
      const bytes = new Uint8Array(Buffer.concat([magic, ...file.copy(start, end)]));
      this.#format = new LogFile(file.path, bytes);
    }
    if (controlEvents.has(type)) return;
    // This drops a partly received transaction, which the source sends again from its start.
    if (isGtidEvent(type)) {
      const gtid = file.gtid(event);
      this.#open = { gtid, ranges: holds(this.#skipped, gtid) ? null : [], begun: false };
      if (this.#open.ranges !== null) this.serverIds.add(file.serverId(event));
    }
    const open = this.#open;
    if (open === null) return;
    const { gtid, ranges } = open;
    const range = { path: file.path, start, end };
    if (ranges !== null && !extend(ranges.at(-1), range)) ranges.push(range);
    if (type === eventType.query) {
      const sql = this.#statement(file, event);
      open.begun ||= /^BEGIN$|^XA START |^CREATE TABLE [^]* START TRANSACTION$/.test(sql);
      if (open.begun && sql !== "COMMIT" && sql !== "ROLLBACK") return;
    } else if (!lastEvents.has(type)) return;
    this.#open = null;
    this.complete.add(gtid);
    if (ranges !== null) this.#keep(gtid, ranges);
  }

  /** A long statement is cut, unless its end decides whether rows follow. */
  #statement(file: LogFile, event: LogEvent): string {
    const read = (limit: number) =>
      readQuery(file.body(event, limit).subarray(0, this.#format?.hasChecksums ? -4 : undefined));
    const { text } = read(bodyBytesMax);
    return text.startsWith("CREATE TABLE ") ? read(Infinity).text : text;
  }

  #keep(gtid: Gtid, [first, ...rest]: readonly FileRange[]): void {
    const format = this.#format;
    if (first === undefined || format === null) return;
    this.missing.add(gtid);
    if (!extend(this.parts.at(-1), first)) {
      this.parts.push(format.header.subarray(magic.length), rotateEvent(format), first);
    }
    this.parts.push(...rest);
  }
}

/** Adds `next` to `last` if they are adjacent. */
function extend(last: FileRange | Uint8Array | undefined, next: FileRange): boolean {
  if (last === undefined || last instanceof Uint8Array) return false;
  if (last.path !== next.path || last.end !== next.start) return false;
  last.end = next.end;
  return true;
}

function lengthOf(part: FileRange | Uint8Array): number {
  return part instanceof Uint8Array ? part.length : part.end - part.start;
}

export function extractBytes({ parts }: Extract): number {
  return parts.reduce((sum, part) => sum + lengthOf(part), 0);
}

/** Between one and `limit` bytes from `offset`. */
export async function readExtract(
  { parts }: Extract,
  offset: number,
  limit: number,
): Promise<Uint8Array> {
  for (const part of parts) {
    const length = Math.min(limit, lengthOf(part) - offset);
    if (length <= 0) {
      offset -= lengthOf(part);
      continue;
    }
    if (part instanceof Uint8Array) return part.subarray(offset, offset + length);
    using file = await Deno.open(part.path);
    // A primary that lost these transactions in a power failure would reuse their GTIDs.
    if (offset === 0) await file.syncData();
    await file.seek(part.start + offset, Deno.SeekMode.Start);
    const bytes = new Uint8Array(length);
    const read = await file.read(bytes);
    if (read === null) throw new Error(`${part.path} was truncated while it was being read`);
    return bytes.subarray(0, read);
  }
  throw new RangeError("The offset is beyond the end of the transactions");
}
