/**
 * The end of a dead server's binary log: which transactions of it the cluster went on without, and
 * whether the next start would undo them once they are cut off. Pure: events come in one by one.
 *
 * A commit that waits for its acknowledgement is in the binary log and only prepared in InnoDB. A start
 * commits what the log holds and rolls back what it lacks.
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
  /** Where it begins in the file. */
  readonly at: number;
  /** Why the next start would not undo it; null when it would. */
  readonly firm: string | null;
}

/** How a file ends. */
export interface LogEnd {
  /** The last transactions, in their order; no fewer than were asked for, unless there are none more. */
  readonly last: readonly LoggedTransaction[];
  /** The server closed or recovered this file: none of its transactions is only prepared. */
  readonly closed: boolean;
}

/** Events within a transaction: rows, their tables, statements and what those need. */
const inside: ReadonlySet<number> = new Set(
  [5, 9, 13, 14, 17, 18, 19, 23, 24, 25, 28, 29, 30, 31, 32, 39],
);
const unfinished = "it is not complete";

/** Reads the last transactions of a file event by event, from the beginning of one of them on. */
export class TailReader {
  readonly last: { gtid: Gtid; at: number; firm: string | null }[] = [];
  /** Events of the newest transaction behind its name. */
  #events = 0;

  /** `body` may be cut after some kilobytes. */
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
    // Between BEGIN and COMMIT nothing was changed: the agent commits such ones.
    const empty = this.#events++ === 1 && header.type === eventType.query &&
      commit.test(readQuery(body).text);
    transaction.firm = empty ? null : firmAfter(transaction.firm, header, body);
  }

  #begin(gtid: Gtid, at: number): void {
    this.last.push({ gtid, at, firm: unfinished });
    this.#events = 0;
  }
}

/** What is known of a transaction after one more of its events. */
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

/** Behind a short text stands the checksum of its event. */
const frame = /^(BEGIN|XA START |XA END |SAVEPOINT |ROLLBACK TO )/;
const commit = /^COMMIT/;

function afterQuery({ text, undoable }: ReturnType<typeof readQuery>): string | null {
  if (undoable) return null;
  if (frame.test(text)) return unfinished;
  if (/^XA /.test(text)) return "it ends an XA transaction";
  return commit.test(text)
    ? "it changed a table that no engine undoes, such as one of MyISAM"
    : "it is a statement that no engine undoes";
}

/** What is to be done with the end of the file. */
export type Cut =
  | { readonly kind: "nothing" }
  /** Everything from `at` on goes: exactly `gtids`. */
  | { readonly kind: "cut"; readonly at: number; readonly gtids: GtidSet }
  | { readonly kind: "refused"; readonly because: string };

/**
 * Decides about `extra`, what the cluster went on without: all of it must be one unbroken end of the file
 * and be undone by the next start, else nothing is touched. What stands among it and is of `idle`, such as
 * markers of terms, goes with it.
 */
export function cutOf(end: LogEnd, extra: GtidSet, idle: GtidSet = emptySet): Cut {
  if (isEmpty(extra)) return { kind: "nothing" };
  const refused = (because: string): Cut => ({ kind: "refused", because });
  if (end.closed) {
    return refused("the server had closed its binary log or recovered it, so all is committed");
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
    return refused(`the ${what} that only this server has are not the last of its binary log`);
  }
  const tail = backwards.toReversed();
  // The server itself removes a piece of a transaction that the log ends with.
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
