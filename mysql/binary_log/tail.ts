/**
 * Decides whether unacknowledged transactions at the end of a crashed server's binary log can be
 * rewound.
 *
 * A commit that waits for its acknowledgement is in the binary log, but only prepared in InnoDB.
 * Crash recovery commits prepared transactions that are in the log and rolls back the others, so
 * truncating the log undoes them. Rows outside InnoDB stay changed, until they are repaired.
 */

import { eventType, type Gtid, isGtidEvent, type QueryEvent, readQuery } from "./events.ts";
import { bodyBytesMax, GtidCollector, type LogFile } from "./log_file.ts";
import { plural } from "../../lib/text.ts";
import {
  contains,
  count,
  emptySet,
  formatLine,
  fromInterval,
  type GtidSet,
  isEmpty,
  union,
} from "../gtid.ts";

/** One transaction near the end of the file. */
export interface LoggedTransaction {
  readonly gtid: Gtid;
  /** Its offset in the file. */
  readonly at: number;
  /** Why crash recovery would not roll it back; null if it would. */
  readonly blocker: string | null;
  /** The schema that it creates. */
  readonly schema?: string;
  /** It has changed rows outside InnoDB, which stay changed. */
  readonly keepsRows?: true;
}

/** The tail of a file. */
export interface LogEnd {
  /** The last transactions in order: at least as many as requested, if the file has them. */
  readonly last: readonly LoggedTransaction[];
  /** The server closed or recovered this file, so all of its transactions are committed. */
  readonly closed: boolean;
}

/** Event types that occur inside a transaction: rows, table maps and statement context. */
const inside: ReadonlySet<number> = new Set(
  [5, 9, 13, 14, 17, 18, 19, 23, 24, 25, 28, 29, 30, 31, 32, 39],
);
const unfinished = "it is not complete";

/** Each waiting commit holds a connection, so there cannot be more than this. */
const tailMax = 20_000;

export interface LogSummary {
  /** The GTID set of this file and all earlier ones. */
  readonly gtids: GtidSet;
  /** The offsets of its last transactions, in order. */
  readonly starts: readonly number[];
  readonly closed: boolean;
}

/**
 * A file can have twenty million events, and a crashed primary restarts only after this scan, so
 * only Gtid events are decoded. A crash may leave a partial last event, which the server removes.
 */
export async function summarizeLog(file: LogFile): Promise<LogSummary> {
  const collector = new GtidCollector();
  const starts: number[] = [];
  let closed = !file.inUse;
  await file.scan(file.header.length, (event) => {
    closed ||= closesLog(event.type);
    if (!isGtidEvent(event.type)) return;
    collector.add(file.gtid(event));
    if (starts.push(event.start) === 2 * tailMax) starts.splice(0, tailMax);
  });
  return { gtids: union(file.previous, collector.set), starts: starts.slice(-tailMax), closed };
}

/** Classifies the last `transactions` transactions, or as many as exist. */
export async function readTail(
  file: LogFile,
  { starts, closed }: LogSummary,
  transactions: number,
): Promise<LogEnd> {
  const last: { -readonly [Key in keyof LoggedTransaction]: LoggedTransaction[Key] }[] = [];
  let eventsSinceGtid = 0;
  await file.scan(starts[Math.max(0, starts.length - transactions)] ?? file.size, (event) => {
    const { type, start } = event;
    const transaction = last.at(-1);
    if (isGtidEvent(type)) {
      last.push({ gtid: file.gtid(event), at: start, blocker: unfinished });
      eventsSinceGtid = 0;
    } else if (transaction !== undefined && !closesLog(type)) {
      const body = file.body(event, bodyBytesMax);
      const query = type === eventType.query ? readQuery(body) : null;
      // The event's default database is the new one.
      if (query !== null && createsSchema.test(query.text)) transaction.schema = query.database;
      // An empty transaction, such as the agent commits, has only BEGIN before its COMMIT.
      const changesRows = eventsSinceGtid++ > 1 && commit.test(query?.text ?? "");
      if (changesRows || query !== null && isLastingTruncate(query)) transaction.keepsRows = true;
      transaction.blocker = blockerAfter(transaction.blocker, type, body);
    }
  });
  return { last, closed };
}

function closesLog(type: number): boolean {
  return type === eventType.stop || type === eventType.rotate;
}

/** Updates `blocker` for one more event. */
function blockerAfter(blocker: string | null, type: number, body: Uint8Array): string | null {
  if (blocker !== null && blocker !== unfinished) return blocker;
  switch (type) {
    case eventType.xid:
    case eventType.payload:
      return null;
    case eventType.xaPrepare:
      return body[0] === 0 ? null : "it commits an XA transaction";
    case eventType.query:
      return afterQuery(readQuery(body));
  }
  return inside.has(type) ? blocker : `it has an event of the unknown type ${type}`;
}

/** Not anchored at the end, because the event's checksum follows a short statement. */
const frame = /^(BEGIN|XA START |XA END |SAVEPOINT |ROLLBACK TO )/;
const commit = /^COMMIT/;
/** Spaces, comments, and the delimiters of executable comments. */
const gap = String.raw`(?:\s|/\*!\d*|\*/|/\*(?!!)(?:(?!\*/)[^])*\*/|(?:--|#)[^\n]*\n)*`;
/** `CREATE DATABASE shop`, also with comments around its first word. */
const createsSchema = new RegExp(`^${gap}CREATE${gap}(?:DATABASE|SCHEMA)`, "i");
/** These are logged as atomic DDL, but have deleted or rewritten the file before their commit. */
const changesFile = new RegExp(
  `^${gap}ALTER${gap}TABLE(?:SPACE[^]*ENCRYPTION|[^]*(?:DISCARD|IMPORT)\\b[^]*TABLESPACE)`,
  "i",
);

/** `TRUNCATE TABLE t`, also after comments. */
const truncates = new RegExp(`^${gap}TRUNCATE\\b`, "i");

/** Outside InnoDB, it has removed the rows before its commit, and changes nothing else. */
function isLastingTruncate({ text, undoable }: QueryEvent): boolean {
  return !undoable && truncates.test(text);
}

function afterQuery(query: QueryEvent): string | null {
  const { text, undoable } = query;
  if (changesFile.test(text)) return "it discards, imports or encrypts a tablespace";
  if (undoable || commit.test(text) || isLastingTruncate(query)) return null;
  if (frame.test(text)) return unfinished;
  return /^XA /.test(text) ? "it ends an XA transaction" : "it is a non-transactional statement";
}

/** The decision about truncating the file. */
export type Cut =
  | { readonly kind: "nothing" }
  /** Truncate at `at`, which removes exactly `gtids`. They create `schemas`. */
  | {
    readonly kind: "cut";
    readonly at: number;
    readonly gtids: GtidSet;
    readonly schemas: readonly string[];
    /** Tables outside InnoDB keep changes of these transactions, and need a repair. */
    readonly keepsRows?: true;
  }
  | { readonly kind: "refused"; readonly reason: string };

/**
 * Decides about `extra`, the transactions that the cluster lacks. They must all be at the end of
 * the file and be rolled back by crash recovery, or nothing is changed. Interleaved transactions of
 * `idle`, such as term markers, are removed with them.
 */
export function cutOf(end: LogEnd, extra: GtidSet, idle: GtidSet = emptySet): Cut {
  if (isEmpty(extra)) return { kind: "nothing" };
  const refused = (reason: string): Cut => ({ kind: "refused", reason });
  if (end.closed) {
    return refused(
      "the server closed or recovered its binary log, so every transaction is committed",
    );
  }
  const backwards: LoggedTransaction[] = [];
  let missing = Number(count(extra));
  for (const transaction of end.last.toReversed()) {
    const isExtra = contains(extra, setOf(transaction.gtid));
    if (missing === 0 || !isExtra && !contains(idle, setOf(transaction.gtid))) break;
    if (isExtra) missing--;
    backwards.push(transaction);
  }
  if (missing > 0) {
    const what = plural(Number(count(extra)), "transaction");
    return refused(`its ${what} that the primary lacks are not at the end of its binary log`);
  }
  const tail = backwards.toReversed();
  // Crash recovery removes a partial last transaction anyway.
  const blocked = tail.find((transaction, index) =>
    transaction.blocker !== null &&
    !(transaction.blocker === unfinished && index === tail.length - 1)
  );
  if (blocked !== undefined) {
    return refused(`${formatLine(setOf(blocked.gtid))} cannot be undone: ${blocked.blocker}`);
  }
  const gtids = tail.map(({ gtid }) => setOf(gtid)).reduce(union);
  const schemas = tail.flatMap(({ schema }) => schema ?? []);
  const keepsRows = tail.some((transaction) => transaction.keepsRows);
  return { kind: "cut", at: tail[0]?.at ?? 0, gtids, schemas, ...keepsRows && { keepsRows } };
}

function setOf({ source, number }: Gtid): GtidSet {
  return fromInterval(source, { first: number, last: number });
}
