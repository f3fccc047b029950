/**
 * Decides whether unacknowledged transactions at the end of a crashed server's binary log can be
 * rewound.
 *
 * A commit that waits for its acknowledgement is in the binary log, but only prepared in InnoDB.
 * Crash recovery commits prepared transactions that are in the log and rolls back the others, so
 * truncating the log undoes them.
 */

import {
  type EventHeader,
  eventType,
  type Gtid,
  readGtid,
  readQuery,
  readTaggedGtid,
} from "./events.ts";
import { plural } from "../../lib/plural.ts";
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
  readonly firm: string | null;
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

/** Reads the tail event by event, starting at a transaction boundary. */
export class TailReader {
  readonly last: { gtid: Gtid; at: number; firm: string | null }[] = [];
  /** The number of events since the last GTID event. */
  #events = 0;

  /** `body` may be truncated to a few kilobytes. */
  read(header: EventHeader, body: Uint8Array, at: number): void {
    switch (header.type) {
      case eventType.stop:
      case eventType.rotate:
        return;
      case eventType.gtid:
        return this.#begin(readGtid(body), at);
      case eventType.taggedGtid:
        return this.#begin(readTaggedGtid(body), at);
    }
    const transaction = this.last.at(-1);
    if (transaction === undefined) return;
    // An empty transaction, such as the agent commits.
    const empty = this.#events++ === 1 && header.type === eventType.query &&
      commit.test(readQuery(body).text);
    transaction.firm = empty ? null : firmAfter(transaction.firm, header, body);
  }

  #begin(gtid: Gtid, at: number): void {
    this.last.push({ gtid, at, firm: unfinished });
    this.#events = 0;
  }
}

/** Updates `firm` for one more event. */
function firmAfter(firm: string | null, header: EventHeader, body: Uint8Array): string | null {
  if (firm !== null && firm !== unfinished) return firm;
  switch (header.type) {
    case eventType.xid:
    case eventType.payload:
      return null;
    case eventType.xaPrepare:
      return body[0] === 0 ? null : "it commits an XA transaction";
    case eventType.query:
      return afterQuery(readQuery(body));
  }
  return inside.has(header.type) ? firm : `it has an event of the unknown type ${header.type}`;
}

/** Not anchored at the end, because the event's checksum follows a short statement. */
const frame = /^(BEGIN|XA START |XA END |SAVEPOINT |ROLLBACK TO )/;
const commit = /^COMMIT/;

function afterQuery({ text, undoable }: ReturnType<typeof readQuery>): string | null {
  if (undoable) return null;
  if (frame.test(text)) return unfinished;
  if (/^XA /.test(text)) return "it ends an XA transaction";
  return commit.test(text)
    ? "it changed a non-transactional table, such as a MyISAM table"
    : "it is a non-transactional statement";
}

/** The decision about truncating the file. */
export type Cut =
  | { readonly kind: "nothing" }
  /** Truncate at `at`, which removes exactly `gtids`. */
  | { readonly kind: "cut"; readonly at: number; readonly gtids: GtidSet }
  | { readonly kind: "refused"; readonly because: string };

/**
 * Decides about `extra`, the transactions that the cluster lacks. They must all be at the end of
 * the file and be rolled back by crash recovery, or nothing is changed. Interleaved transactions of
 * `idle`, such as term markers, are removed with them.
 */
export function cutOf(end: LogEnd, extra: GtidSet, idle: GtidSet = emptySet): Cut {
  if (isEmpty(extra)) return { kind: "nothing" };
  const refused = (because: string): Cut => ({ kind: "refused", because });
  if (end.closed) {
    return refused(
      "the server closed or recovered its binary log, so every transaction is committed",
    );
  }
  const backwards: LoggedTransaction[] = [];
  let missing = Number(count(extra));
  for (const one of end.last.toReversed()) {
    const isExtra = contains(extra, setOf(one.gtid));
    if (missing === 0 || !isExtra && !contains(idle, setOf(one.gtid))) break;
    if (isExtra) missing--;
    backwards.push(one);
  }
  if (missing > 0) {
    const what = plural(Number(count(extra)), "transaction");
    return refused(`its ${what} that the primary lacks are not at the end of its binary log`);
  }
  const tail = backwards.toReversed();
  // Crash recovery removes a partial last transaction anyway.
  const firm = tail.find((one, index) =>
    one.firm !== null && !(one.firm === unfinished && index === tail.length - 1)
  );
  if (firm !== undefined) {
    return refused(`${formatLine(setOf(firm.gtid))} cannot be undone: ${firm.firm}`);
  }
  const gtids = tail.map(({ gtid }) => setOf(gtid)).reduce(union);
  return { kind: "cut", at: tail[0]?.at ?? 0, gtids };
}

function setOf({ source, number }: Gtid): GtidSet {
  return fromInterval(source, { first: number, last: number });
}
