/** Finds an incomplete dump, whose GTID set claims all of the source's transactions. */
import { abbreviateNames } from "../../../../backup/physical/copy_losses.ts";
import { quoteTable } from "../../../../mysql/facts/engines.ts";
import { integer, type Query } from "../../../../mysql/sql/rows.ts";
import { listTables, systemSchemas } from "../../../../mysql/facts/tables.ts";

const tablesPerQuery = 200;
const queryMs = 20_000;

/**
 * Names the source's tables that this cluster lacks; null if there are none. While `readRows` returns true, it
 * also opens the tables, to find those that are empty only here.
 */
export async function missingTables(
  query: (sql: string, deadlineMs: number) => ReturnType<Query>,
  source: Query,
  { readRows }: { readonly readRows: () => boolean },
): Promise<string | null> {
  const local = (sql: string) => query(sql, queryMs);
  const theirs = await tablesOf(source);
  const ours = await tablesOf(local);
  const missing = [...theirs.difference(ours)];
  for (const left = [...theirs.intersection(ours)]; left.length > 0 && readRows();) {
    const batch = left.splice(0, tablesPerQuery);
    const filled = await withRows(local, batch);
    missing.push(...await withRows(source, batch.filter((table) => !filled.includes(table))));
  }
  return missing.length === 0 ? null : `this cluster lacks the data of ${abbreviateNames(missing)}`;
}

async function tablesOf(query: Query): Promise<ReadonlySet<string>> {
  return new Set((await listTables(query, systemSchemas)).map(quoteTable));
}

async function withRows(query: Query, tables: readonly string[]): Promise<readonly string[]> {
  if (tables.length === 0) return [];
  const selects = tables.map((table, at) => `(SELECT ${at} AS position FROM ${table} LIMIT 1)`);
  return (await query(selects.join(" UNION ALL "))).map((row) =>
    tables[integer(row, "position")] ?? ""
  );
}
