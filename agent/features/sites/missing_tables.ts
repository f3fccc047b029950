/** Finds an incomplete dump, whose GTID set claims all of the source's transactions. */
import { listed } from "../../../backup/inventory.ts";
import { quoteTable } from "../../../mysql/facts/engines.ts";
import { integer, type Query, text } from "../../../mysql/sql/rows.ts";
import { systemSchemas } from "./follow_plan.ts";

const tablesPerQuery = 200;
const tablesSql = "SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name FROM information_schema.TABLES " +
  `WHERE TABLE_TYPE = 'BASE TABLE' AND TABLE_SCHEMA NOT IN ('${systemSchemas.join("', '")}')`;

/**
 * Names the source's tables that this cluster lacks; null if there are none. `readRows` opens every
 * table, to find those that are empty only here.
 */
export async function missingTables(
  local: Query,
  source: Query,
  { readRows }: { readonly readRows: boolean },
): Promise<string | null> {
  const theirs = await tablesOf(source);
  const ours = await tablesOf(local);
  const shared = readRows ? theirs.intersection(ours) : new Set<string>();
  const empty = await withRows(source, shared.difference(await withRows(local, shared)));
  const missing = [...theirs.difference(ours), ...empty];
  return missing.length === 0 ? null : `this cluster lacks the data of ${listed(missing)}`;
}

async function tablesOf(query: Query): Promise<ReadonlySet<string>> {
  const rows = await query(tablesSql);
  return new Set(
    rows.map((row) => quoteTable({ schema: text(row, "db"), name: text(row, "name") })),
  );
}

async function withRows(query: Query, tables: ReadonlySet<string>): Promise<ReadonlySet<string>> {
  const found = new Set<string>();
  for (const left = [...tables]; left.length > 0;) {
    const batch = left.splice(0, tablesPerQuery);
    const selects = batch.map((table, at) => `(SELECT ${at} AS position FROM ${table} LIMIT 1)`);
    for (const row of await query(selects.join(" UNION ALL "))) {
      found.add(batch[integer(row, "position")] ?? "");
    }
  }
  return found;
}
