/** Divides the pending changes of an undo into transactions, and commits those. */
import { DatabaseError } from "../../mysql/client/client_error.ts";
import { tableLabel } from "../../mysql/verify/table.ts";
import { writeMs } from "../table_import/session.ts";
import { whenCaughtUp } from "./backlog.ts";
import { type ChangedTable, sizeOf, tableOf } from "./changes.ts";
import { holdBack } from "./findings.ts";
import { inspect } from "./inspect.ts";
import { setMarker } from "./markers.ts";
import { changesIn, halves, partsIn, type Span } from "./order.ts";
import type { Plan } from "./plan.ts";
import { UndoRefusal } from "./refusal.ts";
import { type ConflictReason, isConflict } from "./states.ts";
import { readFingerprint } from "./tables.ts";
import { RowConflict, writeRows } from "./write.ts";

const batchRows = 1_000;
const batchBytes = 4 * 2 ** 20;
/** Each waits for up to one second. */
const lockAttempts = 60;
/** A tied part asks this often for the rows of a list, before it releases all its rows for a while. */
const lockPolls = 10;
/** If the command is suspended or loses its host, MySQL ends the session, which releases its locks. */
const limitIdleTime = "SET @idle_seconds = @@wait_timeout, SESSION wait_timeout = 10";
const resetIdleTime = "SET SESSION wait_timeout = @idle_seconds";
/** ER_LOCK_NOWAIT, which ends only the statement. */
const lockNowait = 3572;
/** With ER_LOCK_WAIT_TIMEOUT and ER_LOCK_DEADLOCK. */
const lockErrors = [1205, 1213, lockNowait];
const conflictErrors: Readonly<Record<number, ConflictReason>> = {
  1062: "duplicate", // ER_DUP_ENTRY
  1526: "rejected", // ER_NO_PARTITION_FOR_GIVEN_VALUE
  1690: "rejected", // ER_DATA_OUT_OF_RANGE, in a generated column
  3819: "rejected", // ER_CHECK_CONSTRAINT_VIOLATED
};

/** What a batch does if a client has locked one of its rows. */
type OnLock = "fail" | "wait" | "poll";

/** The changes of a span that pass a filter. */
interface Batch extends Span {
  readonly has: (change: number) => boolean;
}

/** `percent` is the share of the changes that precede the batch. */
export function* pendingBatches(plan: Plan): Generator<Span & { readonly percent: number }> {
  const { order, states, tables } = plan;
  const total = order.changes.length;
  let start = 0;
  let size = { rows: 0, bytes: 0 };
  for (const part of partsIn(order, { start, end: total })) {
    for (let at = part.start; at < part.end; at++) {
      const change = order.changes.at(at);
      if (states.of(change) !== "pending") continue;
      if (size.rows++ === 0) start = part.start;
      size.bytes += sizeOf(tableOf(tables, change), change);
    }
    if (!isFull(size) && (part.end < total || size.rows === 0)) continue;
    yield { start, end: part.end, percent: Math.floor(100 * start / total) };
    size = { rows: 0, bytes: 0 };
  }
}

function isFull({ rows, bytes }: { readonly rows: number; readonly bytes: number }): boolean {
  return rows >= batchRows || bytes >= batchBytes;
}

/** The pending changes, in lists for one statement. Only a tied part makes a batch need several. */
function* listsOf({ order, states, tables }: Plan, batch: Batch): Generator<readonly number[]> {
  let list: number[] = [];
  let bytes = 0;
  for (const change of changesIn(order, batch)) {
    if (states.of(change) !== "pending" || !batch.has(change)) continue;
    const isNewGroup = order.groups.at(change) !== order.groups.at(list.at(-1) ?? change);
    if (isNewGroup && isFull({ rows: list.length, bytes })) {
      yield list;
      list = [];
      bytes = 0;
    }
    bytes += sizeOf(tableOf(tables, change), change);
    list.push(change);
  }
  if (list.length > 0) yield list;
}

/** Finds the conflicts without locking a row. */
export async function previewBatch(plan: Plan, span: Span): Promise<void> {
  // Other changes of the batch may need those that are held back.
  do {
    for (const list of listsOf(plan, { ...span, has: () => true })) {
      for (const [change, { kind, hasNewKey }] of await inspect(plan, list, "")) {
        if (kind !== "updated" || hasNewKey || plan.dependencies.hasNeeds(change)) continue;
        plan.plainUpdates.set(change, 1);
      }
    }
  } while (holdBack(plan, span));
}

/**
 * Plain updates get their own transaction. A client that waits for one of those rows may have locked
 * the gap before it, and an insert into that gap would be a deadlock.
 */
export async function restoreBatch(plan: Plan, span: Span): Promise<void> {
  const { plainUpdates } = plan;
  await whenCaughtUp(plan.readLaterWork, async () => {
    await restoreOrDivide(plan, { ...span, has: (change) => plainUpdates.at(change) === 1 });
    await restoreOrDivide(plan, { ...span, has: (change) => plainUpdates.at(change) === 0 });
  });
}

/**
 * A batch that fails is divided until the cause is one part. Only that waits for a client's row lock,
 * because InnoDB would end a deadlock by rolling back the smaller transaction: the client's. A tied
 * part holds many rows, so it polls instead.
 */
async function restoreOrDivide(plan: Plan, batch: Batch): Promise<void> {
  const { primary, states, order, tables } = plan;
  const spans = halves(order, batch);
  const isTied = order.isTied.at(order.parts.at(order.changes.at(batch.start))) === 1;
  const alone = isTied ? "poll" : "wait";
  const hasPending = () =>
    changesIn(order, batch).some((one) => states.of(one) === "pending" && batch.has(one));
  for (let waited = 0; hasPending(); holdBack(plan, batch)) {
    let list: readonly number[] = [];
    try {
      await commitBatch(plan, batch, spans === null ? alone : "fail", (next) => list = next);
    } catch (error) {
      const errno = error instanceof DatabaseError ? error.errno : 0;
      const conflict = error instanceof RowConflict ? error : null;
      const reason = conflict?.reason ?? conflictErrors[errno];
      if (reason === undefined && !lockErrors.includes(errno)) throw error;
      if (spans !== null && !conflict?.changes) {
        for (const span of spans) await restoreOrDivide(plan, { ...batch, ...span });
      } else if (reason !== undefined) {
        for (const change of conflict?.changes ?? list) {
          if (states.of(change) === "pending") states.set(change, reason);
        }
      } else if (++waited === lockAttempts) {
        const label = tableLabel(tableOf(tables, list[0]!));
        throw new Error(`another session holds a lock that a row of ${label} needs`);
      } else if (isTied) await primary.query("DO SLEEP(0.5)");
    }
  }
}

/** Rolls back if a tied change has become a conflict. */
async function commitBatch(
  plan: Plan,
  batch: Batch,
  onLock: OnLock,
  onList: (changes: readonly number[]) => void,
): Promise<void> {
  const { primary, states, tables, order, uncommitted } = plan;
  const checked = new Set<ChangedTable>();
  const stopsItsPart = (change: number) =>
    order.isTied.at(order.parts.at(change)) === 1 && isConflict(states.of(change));
  let isCommitted = false;
  await primary.query(limitIdleTime);
  try {
    await primary.query("START TRANSACTION");
    for (const list of listsOf(plan, batch)) {
      onList(list);
      const findings = await lockAndInspect(plan, list, onLock);
      if (list.some(stopsItsPart)) return;
      // From here on, the transaction's metadata locks keep DDL out.
      for (const table of new Set(list.map((one) => tableOf(tables, one))).difference(checked)) {
        checked.add(table);
        if (await readFingerprint(primary, table) === table.fingerprint) continue;
        throw new UndoRefusal("ddl", `DDL has changed ${tableLabel(table)} during the undo`);
      }
      await writeRows(plan, findings, onLock === "wait");
      // The next list sees these writes, so they must not count as pending.
      for (const change of findings.keys()) {
        uncommitted.push(change);
        states.set(change, "restored");
      }
    }
    if (uncommitted.length > 0) await primary.query(setMarker(plan.gtid));
    const gtid = await primary.connection.commit({ deadlineMs: writeMs });
    isCommitted = true;
    if (gtid !== "") plan.committed.push(gtid);
  } finally {
    await endBatch(plan, isCommitted);
  }
}

async function lockAndInspect(plan: Plan, list: readonly number[], onLock: OnLock) {
  for (let polls = 1;; polls++) {
    try {
      return await inspect(
        plan,
        list,
        onLock === "wait" ? "FOR UPDATE OF t" : "FOR UPDATE OF t NOWAIT",
      );
    } catch (error) {
      const isLocked = error instanceof DatabaseError && error.errno === lockNowait;
      if (!isLocked || onLock !== "poll" || polls === lockPolls) throw error;
      await plan.primary.query("DO SLEEP(0.05)");
    }
  }
}

async function endBatch({ primary, states, uncommitted }: Plan, isCommitted: boolean) {
  try {
    if (!primary.connection.usable) return;
    if (!isCommitted) await primary.query("ROLLBACK", writeMs);
    await primary.query(resetIdleTime);
  } finally {
    for (const change of isCommitted ? [] : uncommitted) states.set(change, "pending");
    uncommitted.truncate(0);
  }
}
