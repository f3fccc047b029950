/**
 * Sets the locked rows of a batch back, and reads them again. The session has foreign_key_checks = OFF,
 * so that nothing cascades. Locking reads check the foreign keys after the writes instead.
 */
import { quoteTable } from "../../mysql/facts/engines.ts";
import { tableLabel } from "../../mysql/verify/table.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import { writeMs } from "../table_import/session.ts";
import { updatesAny } from "./changes.ts";
import type { Finding } from "./findings.ts";
import { type Changed, findTimeZones, readGenerated } from "./generated.ts";
import type { Plan } from "./plan.ts";
import {
  copied,
  equal,
  exactForms,
  hasNoNull,
  hasNumber,
  numberColumn,
  references,
  rowWithKey,
  same,
  stagedRows,
} from "./sql.ts";
import { affected, writableColumns } from "./staging.ts";
import type { ConflictReason } from "./states.ts";
import type { Column, Reference } from "./tables.ts";

/** Changes that one statement can undo. */
interface Step extends Changed {
  /** Updated rows that are deleted and inserted, because they exchange unique values. */
  readonly moves: boolean;
}

/** Only the write has found it. */
export class RowConflict extends Error {
  /** `changes` are the rows in conflict, if they are known. */
  constructor(readonly reason: ConflictReason, readonly changes?: readonly number[]) {
    super("A row cannot be restored");
  }
}

/** Runs in an open transaction, which the caller must roll back after an error. */
export async function writeRows(
  plan: Plan,
  findings: ReadonlyMap<number, Finding>,
  waitsForLocks: boolean,
): Promise<void> {
  const { primary, order } = plan;
  const stepsOf = (changes: Iterable<number>): readonly Step[] =>
    [...Map.groupBy(changes, (change) => findings.get(change)!)].flatMap(([finding, equal]) => {
      const isMoved = (change: number) =>
        finding.kind === "updated" && order.vacates.at(change) === 1;
      return [...Map.groupBy(equal, isMoved)].map(([moves, numbers]) => ({
        ...finding,
        moves,
        numbers,
      }));
    });
  const all = stepsOf(findings.keys());
  const kept = await Array.fromAsync(all, (step) => sumKeptColumns(primary, step));
  const computed = await Array.fromAsync(all, (step) => readGenerated(plan, step, "expected"));
  const ofSteps = await Array.fromAsync(all, (step) => findTimeZones(plan, step));
  const zones = new Map(ofSteps.flatMap((own) => [...own]));
  const levels = Map.groupBy(findings.keys(), (change) => order.levels.at(change));
  for (const [, changes] of [...levels].sort(([one], [other]) => one - other)) {
    const steps = stepsOf(changes);
    for (const step of steps) {
      if (step.moves) await saveRows(primary, step);
      if (step.moves || step.kind === "inserted") await deleteRows(primary, step);
    }
    for (const step of steps.filter(({ kind }) => kind !== "inserted")) {
      for (const [zone, numbers] of Map.groupBy(step.numbers, (change) => zones.get(change))) {
        const write = step.moves || step.kind === "deleted" ? insertRows : updateRows;
        await write(plan, { ...step, numbers }, zone && `'${zone}'`);
      }
    }
  }
  const rejected: number[] = [];
  for (const [at, step] of all.entries()) {
    if (step.kind !== "inserted") await readBack(primary, step, kept[at]!);
    await checkForeignKeys(primary, step, waitsForLocks ? "" : "NOWAIT");
    for (const [column, sums] of await readGenerated(plan, step, "written")) {
      const expected = computed[at]!.get(column)!;
      const others = step.numbers.filter((change) => sums.get(change) !== expected.get(change));
      if (others.length > 0) step.table.recomputed.add(column);
      rejected.push(...others);
    }
  }
  if (rejected.length > 0) throw new RowConflict("rejected", rejected);
}

/** Joins the staged values with the rows as the selection left them. */
function currentRows({ table, kind }: Step): string {
  return `${stagedRows(table, kind)} STRAIGHT_JOIN ${rowWithKey(table, "n")}`;
}

function rowsWithOldKey({ table }: Step): string {
  return `${stagedRows(table, "deleted")} STRAIGHT_JOIN ${rowWithKey(table, "o")}`;
}

/** The rows that an UPDATE will write. The new values are needed only to find them by a changed key. */
function updatedRows(step: Step): Readonly<Record<"rows" | "where", string>> {
  return updatesAny(step.table.log, step.table.key.columns)
    ? { rows: currentRows(step), where: hasNumber("n", step.numbers) }
    : { rows: rowsWithOldKey(step), where: hasNumber("o", step.numbers) };
}

/** The saved rows are compared too, because the read-back relies on them. */
async function saveRows(primary: TableReader, step: Step): Promise<void> {
  const { table, numbers } = step;
  const columns = writableColumns(table.log.table);
  const sourceOf = (column: Column) => step.columns.includes(column) ? "o" : "t";
  const values = columns.map((column) => copied(column, sourceOf(column)));
  await primary.query(
    `INSERT INTO ${table.movedRows} SELECT n.${numberColumn}, ${values} ` +
      `FROM ${currentRows(step)} WHERE ${hasNumber("n", numbers)}`,
    writeMs,
  );
  const isSame = columns.map((column) => same([column], "m", sourceOf(column))).join(" AND ");
  const saved = `${currentRows(step)} ${joinSaved(step)} ` +
    `WHERE ${hasNumber("n", numbers)} AND IF(${isSame}, TRUE, FALSE)`;
  if (await countRows(primary, saved) !== numbers.length) throw unexpectedRows(step);
}

function joinSaved({ table }: Step): string {
  return `STRAIGHT_JOIN ${table.movedRows} AS m ON m.${numberColumn} = o.${numberColumn}`;
}

async function deleteRows(primary: TableReader, step: Step): Promise<void> {
  const rows = `${currentRows(step)} WHERE ${hasNumber("n", step.numbers)}`;
  await primary.query(`DELETE t FROM ${rows}`, writeMs);
  if (await countRows(primary, rows) > 0) throw unexpectedRows(step);
}

function insertRows(plan: Plan, { table, moves, numbers }: Step, zone?: string): Promise<void> {
  const columns = writableColumns(moves ? table.log.table : table);
  const names = columns.map(({ name }) => name);
  const values = columns.map((column) => copied(column, "o"));
  const sql = `INSERT INTO ${quoteTable(table)} (${names}) SELECT ${values} ` +
    `FROM ${moves ? table.movedRows : table.oldRows} AS o WHERE ${hasNumber("o", numbers)}`;
  return writeWith(plan, zone && `SET SESSION time_zone = ${zone}`, sql);
}

function updateRows(plan: Plan, step: Step, zone?: string): Promise<void> {
  const { table, columns } = step;
  const kept = table.log.table.columns.filter((column) =>
    column.isAutomatic && !columns.includes(column)
  );
  const assignments = [
    ...columns.map((column) => `t.${column.name} = ${copied(column, "o")}`),
    ...kept.map(({ name }) => `t.${name} = t.${name}`),
  ];
  const { rows, where } = updatedRows(step);
  // Unlike INSERT, an UPDATE with a join validates dates, and converts a TIMESTAMP to local time and back.
  const converts = [...columns, ...kept].some(({ type }) => /^(date|timestamp)/.test(type));
  const own = zone ?? (table.needsLocalTime ? "DEFAULT" : "'+00:00'");
  const settings = `SET SESSION time_zone = ${own}, ` +
    "sql_mode = CONCAT(@@sql_mode, ',ALLOW_INVALID_DATES')";
  return writeWith(
    plan,
    converts || zone ? settings : undefined,
    `UPDATE ${rows} SET ${assignments} WHERE ${where}`,
  );
}

/** `other` is a statement that changes the settings for this write. */
async function writeWith({ primary, settings }: Plan, other: string | undefined, sql: string) {
  if (other) await primary.query(other);
  try {
    await primary.query(sql, writeMs);
  } finally {
    if (other && primary.connection.usable) await primary.query(settings);
  }
}

/** The expression for a checksum of the columns that an UPDATE must leave alone. Null for other steps. */
function keptSum({ table, kind, moves, columns }: Step): string | null {
  if (kind !== "updated" || moves) return null;
  const kept = writableColumns(table.log.table).filter((column) => !columns.includes(column));
  const values = kept.map((column) => `IFNULL(CRC32(${exactForms(column, "t")[0]}), '')`);
  return `SUM(CRC32(CONCAT_WS(',', ${[`o.${numberColumn}`, ...values]})))`;
}

async function sumKeptColumns(primary: TableReader, step: Step): Promise<string> {
  const sum = keptSum(step);
  if (sum === null) return "";
  const { rows, where } = updatedRows(step);
  const [row = {}] = await primary.query(
    `SELECT ${sum} AS sum FROM ${rows} WHERE ${where}`,
    writeMs,
  );
  return String(row.sum);
}

/** Before the commit, because clients may change the rows as soon as the locks are released. */
async function readBack(primary: TableReader, step: Step, kept: string): Promise<void> {
  const { table, kind, moves, numbers } = step;
  const written = kind === "deleted" ? writableColumns(table) : step.columns;
  const defaults = table.added.filter(({ fallback }) => kind === "deleted" && fallback !== "other");
  const expected = [
    moves ? same(writableColumns(table.log.table), "t", "m") : same(written, "t", "o"),
    ...defaults.map(({ name, fallback }) =>
      `t.${name} <=> ${fallback === "null" ? "NULL" : `DEFAULT(t.${name})`}`
    ),
  ];
  const moved = moves ? joinSaved(step) : "";
  const [row = {}] = await primary.query(
    `SELECT COUNT(*) AS count, ${keptSum(step) ?? "''"} AS sum ` +
      `FROM ${rowsWithOldKey(step)} ${moved} WHERE ${hasNumber("o", numbers)} ` +
      `AND IF(${expected.join(" AND ")}, TRUE, FALSE)`,
    writeMs,
  );
  if (Number(row.count) !== numbers.length || String(row.sum) !== kept) throw unexpectedRows(step);
}

/** A client that adds a child or deletes a parent from now on waits for the commit, and InnoDB checks it. */
async function checkForeignKeys(primary: TableReader, step: Step, wait: string): Promise<void> {
  const { table, kind, numbers } = step;
  const staged = stagedRows(table, kind);
  const isChanged = ({ columns }: Reference) =>
    kind === "updated" ? `NOT ${same(columns, "o", "n")}` : "TRUE";
  for (const key of kind === "inserted" ? [] : affected(table, table.parents)) {
    const orphans = `${staged} STRAIGHT_JOIN ${rowWithKey(table, "o")} ` +
      `LEFT JOIN ${quoteTable(key.other)} AS r ON ${references(key, "t", "r")} ` +
      `WHERE ${hasNumber("o", numbers)} AND ${isChanged(key)} AND ${hasNoNull(key.columns, "t")} ` +
      `AND r.${key.otherColumns[0]} <=> NULL FOR SHARE OF r ${wait}`;
    if (await countRows(primary, orphans) > 0) throw new RowConflict("parent");
  }
  for (const key of kind === "deleted" ? [] : affected(table, table.children)) {
    const orphans =
      `${staged} STRAIGHT_JOIN ${quoteTable(key.other)} AS r ON ${references(key, "n", "r")} ` +
      `LEFT JOIN ${quoteTable(table)} AS t ON ${equal(key.columns, "t", "n")} ` +
      `WHERE ${hasNumber("n", numbers)} AND ${isChanged(key)} ` +
      `AND t.${key.columns[0]!.name} <=> NULL FOR SHARE OF r, t ${wait}`;
    if (await countRows(primary, orphans) > 0) throw new RowConflict("children");
  }
}

async function countRows(primary: TableReader, from: string): Promise<number> {
  const [row = {}] = await primary.query(`SELECT COUNT(*) AS count FROM ${from}`, writeMs);
  return Number(row.count);
}

function unexpectedRows({ table }: Step): Error {
  return new Error(
    `rows of ${tableLabel(table)} were read back with other values, so their batch was rolled back`,
  );
}
