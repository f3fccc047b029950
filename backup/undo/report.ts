/** The counts of an undo, and the row values for its samples and its file of conflicts. */
import { Buffer } from "node:buffer";
import { writeAllSync } from "../../lib/files.ts";
import { quoteTable } from "../../mysql/facts/engines.ts";
import type { TableName } from "../../mysql/verify/table.ts";
import { type ChangedTable, changesOf, kindOf } from "./changes.ts";
import type { Changes, Plan } from "./plan.ts";
import type { ChangeKind } from "./rows.ts";
import { hasNumber, numberColumn, rowWithKey, same, stagedRows } from "./sql.ts";
import type { StagedTable } from "./staging.ts";
import { type ConflictReason, conflictReasons, isConflict, type State } from "./states.ts";
import type { ChangeGroup } from "./table_log.ts";
import type { Column } from "./tables.ts";
import { createPrivateFile } from "./work_files.ts";

export interface TableCounts extends TableName, Readonly<Record<ChangeKind, number>> {
  /** The rows that can be restored, and have not been yet. */
  readonly pending: number;
  readonly restored: number;
  readonly alreadyRestored: number;
  readonly conflicts: number;
  readonly reasons: Readonly<Partial<Record<ConflictReason, number>>>;
  readonly groups: readonly ChangeGroup[];
  /** The columns that are newer than the rows. A deleted row gets their defaults. */
  readonly addedColumns: readonly string[];
  /** The stored generated columns that would get other values in rejected rows. */
  readonly recomputedColumns: readonly string[];
}

export interface SampleValue {
  readonly column: string;
  readonly isKey: boolean;
  readonly isChanged: boolean;
  /** It is a TIMESTAMP. */
  readonly isUtc: boolean;
  /** The beginning of the value. */
  readonly before: string | null;
  readonly after: string | null;
  /** The current value, if that causes the conflict. */
  readonly later?: string | null | undefined;
}

export interface Sample extends TableName {
  readonly kind: ChangeKind;
  readonly conflict: ConflictReason | null;
  /** Other work came between two selected changes, so `before` and `after` also differ by that. */
  readonly changedBetween?: boolean;
  readonly values: readonly SampleValue[];
}

const samplesMax = 3;
const sampleCharacters = 100;
const readChangesMax = 1_000;
const partBytes = 2 ** 18;

export function countChanges({ tables, states }: Changes): readonly TableCounts[] {
  return tables.map((table, index) => {
    const reasons = conflictReasons.map((reason) => [reason, states.count(index, reason)] as const)
      .filter(([, count]) => count > 0);
    return {
      schema: table.schema,
      name: table.name,
      ...table.counts,
      pending: states.count(index, "pending"),
      restored: states.count(index, "restored"),
      alreadyRestored: states.count(index, "alreadyRestored"),
      conflicts: reasons.reduce((sum, [, count]) => sum + count, 0),
      reasons: Object.fromEntries(reasons),
      groups: [...table.log.groups.values()].sort((one, other) => other.count - one.count),
      addedColumns: table.added.map(({ label }) => label),
      recomputedColumns: [...table.recomputed].map(({ label }) => label),
    };
  });
}

/** A few pending changes and conflicts of each table. */
export async function* readSamples(plan: Plan): AsyncGenerator<Sample> {
  const { tables, states, decoder } = plan;
  for (const table of tables) {
    const changes = [
      ...changesOf(table).filter((change) => states.of(change) === "pending").take(samplesMax),
      ...changesOf(table).filter((change) => isOwnConflict(states.of(change))).take(samplesMax),
    ];
    if (changes.length === 0) continue;
    const columns = [...new Set([...table.key.columns, ...table.compared])];
    const selected = columns.flatMap((column) => [
      ...["o", "n"].map((alias) => `LEFT(${readable(column, alias)}, ${sampleCharacters})`),
      same([column], "o", "n"),
    ]);
    const rows = decoder.connection.streamBytes(imagesQuery(table, changes, selected));
    for await (const [change, ...row] of rows) {
      const state = states.of(Number(change));
      const later = state === "changed" ? await readLaterValues(plan, table, Number(change)) : null;
      yield {
        schema: table.schema,
        name: table.name,
        kind: kindOf(table, Number(change)),
        conflict: isConflict(state) ? state : null,
        ...betweenOf(table, Number(change)),
        values: columns.map((column, at) => ({
          column: column.label,
          isKey: table.key.columns.includes(column),
          isChanged: String(row[3 * at + 2]) === "0",
          isUtc: column.type.startsWith("timestamp"),
          later: later?.get(column),
          before: sampleValue(column, row[3 * at]),
          after: sampleValue(column, row[3 * at + 1]),
        })),
      };
    }
  }
}

function isOwnConflict(state: State): boolean {
  return isConflict(state) && state !== "transaction";
}

/** A binary string that is readable UTF-8 becomes text. The sample may end within a character. */
function sampleValue({ type }: Column, value: unknown): string | null {
  const shown = value?.toString() ?? null;
  if (shown === null || !/^(\w*blob|(var)?binary)/.test(type)) return shown;
  const text = new TextDecoder().decode(Buffer.from(shown.slice(2), "hex"), { stream: true });
  return /[^\P{C}\t\n\r]|\ufffd/u.test(text) || text === "" && shown !== "0x" ? shown : text;
}

function betweenOf({ log, records, first }: ChangedTable, change: number) {
  return log.tracker.wasChangedBetween(records.at(change - first)) ? { changedBetween: true } : {};
}

/** The values on the primary that prevent this change from being undone. */
async function readLaterValues(
  { primary, settings }: Plan,
  table: StagedTable,
  change: number,
): Promise<ReadonlyMap<Column, string | null>> {
  const kind = kindOf(table, change);
  if (kind === "deleted" || table.compared.length === 0) return new Map();
  const selected = table.compared.flatMap((column, at) => {
    const accepted = [same([column], "t", "n")];
    if (kind === "updated") accepted.push(same([column], "o", "n"));
    return [
      `${accepted.join(" OR ")} AS accepted${at}`,
      `LEFT(${readable(column, "t")}, ${sampleCharacters}) AS value${at}`,
    ];
  });
  await primary.query("SET SESSION time_zone = '+00:00'");
  const [row = {}] = await primary.query(
    `SELECT ${selected} FROM ${stagedRows(table, kind)} STRAIGHT_JOIN ${rowWithKey(table, "n")} ` +
      `WHERE ${hasNumber("n", [change])}`,
  );
  await primary.query(settings);
  const values = new Map<Column, string | null>();
  for (const [at, column] of table.compared.entries()) {
    if (column.isIgnored || String(row[`accepted${at}`]) !== "0") continue;
    values.set(column, sampleValue(column, row[`value${at}`]));
  }
  return values;
}

/** One line of JSON for each conflict, with the whole row before and after the selection. */
export async function writeConflicts({ tables, states, decoder }: Changes, path: string) {
  using file = createPrivateFile(path);
  let buffered = "";
  const write = (text: string) => {
    buffered += text;
    if (buffered.length < partBytes) return;
    writeAllSync(file, Buffer.from(buffered));
    buffered = "";
  };
  for (const table of tables) {
    const columns = table.columns.filter(({ isVirtual }) => !isVirtual);
    const selected = ["o", "n"].flatMap((alias) => columns.map((one) => readable(one, alias)));
    for (const changes of inLists(changesOf(table).filter((one) => isConflict(states.of(one))))) {
      const rows = decoder.connection.streamBytes(imagesQuery(table, changes, selected));
      for await (const [number, ...row] of rows) {
        const change = kindOf(table, Number(number));
        const reason = states.of(Number(number));
        const head = JSON.stringify({
          schema: table.schema,
          table: table.name,
          change,
          reason,
          ...betweenOf(table, Number(number)),
        });
        write(`${head.slice(0, -1)},"before":`);
        writeRow(write, columns, change === "inserted" ? null : row);
        write(',"after":');
        writeRow(write, columns, change === "deleted" ? null : row.slice(columns.length));
        write("}\n");
      }
    }
  }
  writeAllSync(file, Buffer.from(buffered));
  await file.sync();
}

/** Writes a value in parts, because it may not fit the heap. */
function writeRow(
  write: (text: string) => void,
  columns: readonly Column[],
  row: readonly (Buffer | null)[] | null,
): void {
  if (row === null) return write("null");
  const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });
  for (const [at, { label }] of columns.entries()) {
    const value = row[at] ?? null;
    write(`${at === 0 ? "{" : ","}${JSON.stringify(label)}:${value === null ? "null" : '"'}`);
    if (value === null) continue;
    for (let start = 0; start < value.length; start += partBytes) {
      const end = start + partBytes;
      const part = utf8.decode(value.subarray(start, end), { stream: end < value.length });
      write(JSON.stringify(part).slice(1, -1));
    }
    write('"');
  }
  write("}");
}

function* inLists(changes: Iterable<number>): Generator<readonly number[]> {
  const list: number[] = [];
  for (const change of changes) {
    if (list.push(change) === readChangesMax) yield list.splice(0);
  }
  if (list.length > 0) yield list;
}

/** The value as UTF-8 text. */
function readable({ name, type, collation }: Column, alias: string): string {
  const value = `${alias}.${name}`;
  if (/^(float|double)/.test(type)) return `${value} * 1e0`;
  const isText = collation !== "" && collation !== "binary" ||
    /^((tiny|small|medium|big)?int|decimal|date|time|year|json)/.test(type);
  return isText ? `CONVERT(${value} USING utf8mb4)` : `CONCAT('0x', HEX(CAST(${value} AS BINARY)))`;
}

/** Selects the number of each change, and then these expressions. */
export function imagesQuery(
  { images, first, oldImages, newImages }: ChangedTable,
  changes: readonly number[],
  selected: readonly string[],
): string {
  const list = changes.map((one) => [one, oldImages.at(one - first), newImages.at(one - first)]);
  return `SELECT c.number, ${selected.map((sql) => `CAST(${sql} AS BINARY)`)} ` +
    `FROM JSON_TABLE('${JSON.stringify(list)}', '$[*]' COLUMNS ` +
    "(number INT PATH '$[0]', old_image INT PATH '$[1]', new_image INT PATH '$[2]')) AS c " +
    `LEFT JOIN ${quoteTable(images)} AS o FORCE INDEX (PRIMARY) ` +
    `ON o.${numberColumn} = c.old_image ` +
    `LEFT JOIN ${quoteTable(images)} AS n FORCE INDEX (PRIMARY) ` +
    `ON n.${numberColumn} = c.new_image`;
}
