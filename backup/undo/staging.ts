/**
 * Copies the old and new values from the decoder into temporary tables of the session on the primary.
 * Those are not logged, and end with the session.
 */
import { quoteTable } from "../../mysql/facts/engines.ts";
import { quoteIdentifier } from "../../mysql/sql/quote.ts";
import { tableLabel } from "../../mysql/verify/table.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import { readLiterals } from "../table_import/rows.ts";
import { runDdlBytes, writeMs } from "../table_import/session.ts";
import { toBytes } from "../table_import/sql.ts";
import { type ChangedTable, isOldImage } from "./changes.ts";
import { UndoRefusal } from "./refusal.ts";
import { exactForms, hasExactOrder, longMs, numberColumn } from "./sql.ts";
import { type Column, usesTimestamp } from "./tables.ts";

export interface StagedTable extends ChangedTable {
  /** The columns that the undo may set back. */
  readonly compared: readonly Column[];
  /** The stored generated columns whose logged values are staged. */
  readonly stagedGenerated: readonly Column[];
  /** The quoted names of the temporary tables, whose key is the number of the change. */
  readonly oldRows: string;
  readonly newRows: string;
  /** Rows that exchange unique values are deleted and inserted. It holds them in between. */
  readonly movedRows: string;
  /** By stored generated column that uses a TIMESTAMP: a table that computes it from its inputs. */
  readonly probes: ReadonlyMap<Column, string>;
}

export interface Servers {
  readonly decoder: TableReader;
  readonly primary: TableReader;
}

export interface StagingOptions {
  readonly progress: (line: string) => void;
  readonly checkPrimaryDisk: () => Promise<void>;
}

const diskCheckBytes = 2 ** 24;

/** The keys of which the selection may have changed a column. Their columns are staged. */
export function affected<Key extends { readonly columns: readonly Column[] }>(
  table: ChangedTable,
  keys: readonly Key[],
): readonly Key[] {
  return keys.filter(({ columns }) => columns.some((column) => mayDiffer(table, column)));
}

function mayDiffer({ log: { verbs, updated } }: ChangedTable, column: Column): boolean {
  return updated.has(column) || verbs.has("INSERT") || verbs.has("DELETE");
}

export function writableColumns({ columns }: Pick<ChangedTable, "columns">): readonly Column[] {
  return columns.filter(({ isGenerated }) => !isGenerated);
}

export async function stageTable(
  servers: Servers,
  table: ChangedTable,
  { progress, checkPrimaryDisk }: StagingOptions,
): Promise<StagedTable> {
  const { decoder, primary } = servers;
  const compared = writableColumns(table).filter((column) => mayDiffer(table, column));
  const plainKeys = table.uniqueKeys.filter(({ isPlain }) => isPlain);
  const keys = [table.key, ...affected(table, [...plainKeys, ...table.parents, ...table.children])];
  const generated = table.columns.filter((column) =>
    table.generated.has(column) &&
    [column, ...table.generated.get(column)!.inputs].some((one) => mayDiffer(table, one))
  );
  const inputs = generated.flatMap((column) => table.generated.get(column)!.inputs);
  const columns = [
    ...new Set([...compared, ...generated, ...inputs, ...keys.flatMap(({ columns }) => columns)]),
  ];
  const create = async (
    suffix: string,
    columns: readonly Column[],
    more: readonly string[] = [],
    collation = "",
  ) => {
    const name = quoteTable({ ...table, name: `xenon_undo_${table.images.name}_${suffix}` });
    const collate = collation && `COLLATE=${quoteIdentifier(collation)}`;
    await runDdlBytes(
      primary,
      `CREATE TEMPORARY TABLE ${toBytes(name)} (${numberColumn} INT UNSIGNED PRIMARY KEY, ` +
        `${[...columns.map(({ definition }) => definition), ...more.map(toBytes)]}) ` +
        `ENGINE=InnoDB ROW_FORMAT=DYNAMIC ${collate}`,
    );
    return name;
  };
  const probes = new Map<Column, string>();
  for (const [column, computation] of table.generated) {
    if (!usesTimestamp(computation)) continue;
    probes.set(
      column,
      await create(
        `probe${probes.size}`,
        computation.inputs,
        computation.definitions,
        column.collation,
      ),
    );
  }
  const staged = {
    ...table,
    probes,
    compared,
    stagedGenerated: generated,
    oldRows: await create("old", columns),
    newRows: await create("new", columns),
    movedRows: await create("moved", writableColumns(table.log.table)),
  };
  const read = [{ name: numberColumn, type: "int" }, ...columns];
  let inserting: Promise<unknown> = Promise.resolve();
  let uncheckedBytes = 0;
  for await (const batch of readLiterals({ source: decoder, primary }, table.images, read)) {
    const percent = Math.floor(100 * imageOf(batch[0]!) / table.sizes.length);
    progress(`Sending the values of ${tableLabel(table)} to the primary: ${percent}%`);
    for (const row of batch) uncheckedBytes += table.sizes.at(imageOf(row));
    if (uncheckedBytes >= diskCheckBytes) {
      await checkPrimaryDisk();
      uncheckedBytes = 0;
    }
    // The next batch is read meanwhile, and an error is thrown after that.
    await inserting;
    inserting = insertImages(primary, staged, batch);
    inserting.catch(() => {});
  }
  await inserting;
  await verifyValues(servers, staged, columns);
  return staged;
}

/** The literals of a row start with its number, as in ('17', ...). */
function imageOf(row: string): number {
  return parseInt(row.slice(2, 13));
}

/** Queues its statements at once, so that they run before the next batch replaces their variables. */
function insertImages(primary: TableReader, table: StagedTable, batch: readonly string[]) {
  const targetOf = (row: string) => isOldImage(table, imageOf(row)) ? table.oldRows : table.newRows;
  return Promise.all([...Map.groupBy(batch, targetOf)].map(([target, rows]) => {
    const numbered = rows.map((row) =>
      `(${table.changeOf.at(imageOf(row))}${row.slice(row.indexOf(","))}`
    );
    return primary.query(`INSERT INTO ${target} VALUES ${numbered}`, writeMs);
  }));
}

/** The literals of integers, decimals and times are always exact. */
async function verifyValues(
  { decoder, primary }: Servers,
  table: StagedTable,
  columns: readonly Column[],
): Promise<void> {
  const values = columns.filter(({ type }) => !hasExactOrder(type))
    .flatMap((column) => exactForms(column, "i"))
    .map((form) => `IFNULL(CRC32(${form}), 1)`);
  if (values.length === 0) return;
  const checksum = async (server: TableReader, name: string) => {
    const sum = `IFNULL(SUM(CRC32(CONCAT_WS(',', ${values}))), 0)`;
    const [row = {}] = await server.query(`SELECT ${sum} AS sum FROM ${name} AS i`, longMs);
    return BigInt(String(row.sum));
  };
  const [expected, ofOld, ofNew] = await Promise.all([
    checksum(decoder, quoteTable(table.images)),
    checksum(primary, table.oldRows),
    checksum(primary, table.newRows),
  ]);
  if (expected === ofOld + ofNew) return;
  throw new UndoRefusal("value", `a value of ${tableLabel(table)} cannot be reproduced exactly`);
}
