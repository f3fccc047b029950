/** Writes the buffered rows of tables outside InnoDB to their files, without blocking their users. */
import { pause, stopwatch } from "../../lib/real_clock.ts";
import { type EngineTable, quoteTable } from "../../mysql/facts/engines.ts";
import { type Query, text } from "../../mysql/sql/rows.ts";

const waitMs = 5_000;
const pollMs = 100;

/** False if the table is in use: FLUSH would then make other queries wait. */
export async function flushTable(query: Query, table: EngineTable): Promise<boolean> {
  const used = await query("SHOW OPEN TABLES WHERE In_use > 0");
  if (
    used.some((row) => text(row, "Database") === table.schema && text(row, "Table") === table.name)
  ) return false;
  await query(`FLUSH LOCAL TABLES ${quoteTable(table)}`);
  return true;
}

/** Gives short statements time to end, and returns the tables that stayed in use. */
export async function flushTables(
  query: Query,
  tables: readonly EngineTable[],
): Promise<readonly EngineTable[]> {
  const waited = stopwatch();
  for (let remaining = tables;; await pause(pollMs)) {
    const inUse: EngineTable[] = [];
    for (const table of remaining) {
      if (!await flushTable(query, table)) inUse.push(table);
    }
    if (inUse.length === 0 || waited() >= waitMs) return inUse;
    remaining = inUse;
  }
}
