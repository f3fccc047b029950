/** Divides the pending changes of an undo into transactions, and commits those. */
import { DatabaseError } from "../../mysql/client/client_error.ts";
import { tableLabel } from "../../mysql/verify/table.ts";
import { writeMs } from "../table_import/session.ts";
import { whenCaughtUp } from "./backlog.ts";
import { sizeOf, tableOf } from "./changes.ts";
import { inspect } from "./inspect.ts";
import { setMarker } from "./markers.ts";
import { halves } from "./order.ts";
import type { Plan } from "./plan.ts";
import { UndoRefusal } from "./refusal.ts";
import type { ConflictReason } from "./states.ts";
import { readFingerprint } from "./tables.ts";
import { ForeignKeyViolation, writeRows } from "./write.ts";

const batchRows = 1_000;
const batchBytes = 4 * 2 ** 20;
/** Each waits for one second. */
const lockAttempts = 60;
/** If the command is suspended or loses its host, MySQL ends the session, which releases its locks. */
const limitIdleTime = "SET @idle_seconds = @@wait_timeout, SESSION wait_timeout = 10";
const resetIdleTime = "SET SESSION wait_timeout = @idle_seconds";
/** ER_LOCK_WAIT_TIMEOUT, ER_LOCK_DEADLOCK and ER_LOCK_NOWAIT. */
const lockErrors = [1205, 1213, 3572];
const conflictErrors: Readonly<Record<number, ConflictReason>> = {
  1062: "duplicate", // ER_DUP_ENTRY
  1526: "rejected", // ER_NO_PARTITION_FOR_GIVEN_VALUE
  1690: "rejected", // ER_DATA_OUT_OF_RANGE, in a generated column
  3819: "rejected", // ER_CHECK_CONSTRAINT_VIOLATED
};

/** `percent` is the share of the changes that precede the batch. */
export function* pendingBatches({ order, states, tables }: Plan) {
  let batch = { changes: [] as number[], percent: 0 };
  let bytes = 0;
  for (let at = 0; at < order.changes.length; at++) {
    const change = order.changes.at(at);
    if (states.of(change) !== "pending") continue;
    const isFull = batch.changes.length >= batchRows || bytes >= batchBytes;
    if (isFull && order.groups.at(change) !== order.groups.at(batch.changes.at(-1)!)) {
      yield batch;
      batch = { changes: [], percent: Math.floor(100 * at / order.changes.length) };
      bytes = 0;
    }
    bytes += sizeOf(tableOf(tables, change), change);
    batch.changes.push(change);
  }
  if (batch.changes.length > 0) yield batch;
}

/** Finds the conflicts without locking a row. */
export async function previewBatch(plan: Plan, batch: readonly number[]): Promise<void> {
  for (const [change, { kind, hasNewKey }] of await inspect(plan, batch, "")) {
    if (kind !== "updated" || hasNewKey || plan.dependencies.hasNeeds(change)) continue;
    plan.plainUpdates.set(change, 1);
  }
}

/**
 * Plain updates get their own transaction. A client that waits for one of those rows may have locked
 * the gap before it, and an insert into that gap would be a deadlock.
 */
export async function restoreBatch(plan: Plan, batch: readonly number[]): Promise<void> {
  const { primary } = plan;
  const isPlain = (change: number) => plan.plainUpdates.at(change) === 1;
  await whenCaughtUp(plan.readLaterWork, async () => {
    await primary.query(limitIdleTime);
    try {
      for (const part of [batch.filter(isPlain), batch.filter((change) => !isPlain(change))]) {
        if (part.length > 0) await restoreOrDivide(plan, part);
      }
    } finally {
      if (primary.connection.usable) await primary.query(resetIdleTime);
    }
  });
}

/**
 * A batch that fails is divided until the cause is one group. Only that waits for a client's row lock,
 * because InnoDB would end a deadlock by rolling back the smaller transaction: the client's.
 */
async function restoreOrDivide(plan: Plan, batch: readonly number[]): Promise<void> {
  const { primary, states, order, tables } = plan;
  const pending = () => batch.filter((change) => states.of(change) === "pending");
  const parts = halves(batch, order);
  for (let attempt = 1; pending().length > 0; attempt++) {
    try {
      await commitChanges(plan, pending(), parts === null);
    } catch (error) {
      if (primary.connection.usable) await primary.query("ROLLBACK", writeMs);
      const errno = error instanceof DatabaseError ? error.errno : 0;
      const reason = error instanceof ForeignKeyViolation ? error.obstacle : conflictErrors[errno];
      if (reason === undefined && !lockErrors.includes(errno)) throw error;
      if (parts !== null) {
        for (const part of parts) await restoreOrDivide(plan, part);
      } else if (reason !== undefined) {
        for (const change of pending()) states.set(change, reason);
      } else if (attempt === lockAttempts) {
        const label = tableLabel(tableOf(tables, batch[0]!));
        throw new Error(`another session holds a lock that a row of ${label} needs`);
      }
    }
  }
}

async function commitChanges(plan: Plan, changes: readonly number[], waits: boolean) {
  const { primary, states, tables } = plan;
  await primary.query("START TRANSACTION");
  const findings = await inspect(
    plan,
    changes,
    waits ? "FOR UPDATE OF t" : "FOR UPDATE OF t NOWAIT",
  );
  // From here on, the transaction's metadata locks keep DDL out.
  for (const table of new Set(changes.map((change) => tableOf(tables, change)))) {
    if (await readFingerprint(primary, table) === table.fingerprint) continue;
    throw new UndoRefusal("ddl", `DDL has changed ${tableLabel(table)} during the undo`);
  }
  const recomputed = await writeRows(plan, findings, waits);
  if (findings.size > 0) await primary.query(setMarker(plan.gtid));
  const gtid = await primary.connection.commit({ deadlineMs: writeMs });
  if (gtid !== "") plan.committed.push(gtid);
  for (const change of findings.keys()) states.set(change, "restored");
  for (const [table, column] of recomputed) table.recomputed.add(column);
}
