/** Computes the histograms of a restored table again for the imported table. */
import { has } from "../../mysql/capabilities.ts";
import { quoteTable } from "../../mysql/facts/engines.ts";
import { quoteIdentifier, quoteString } from "../../mysql/sql/quote.ts";
import { text } from "../../mysql/sql/rows.ts";
import { tableLabel } from "../../mysql/verify/table.ts";
import type { ImportOptions, PlannedTable } from "./plan.ts";

export async function importHistograms(options: ImportOptions, { table, staging }: PlannedTable) {
  const { source, primary, report } = options;
  if (!has(source.version, "histograms")) return;
  const histograms = await source.query(
    "SELECT COLUMN_NAME AS name, " +
      `JSON_EXTRACT(HISTOGRAM, '$."number-of-buckets-specified"') AS buckets, ` +
      `JSON_EXTRACT(HISTOGRAM, '$."auto-update"') AS updates ` +
      "FROM information_schema.COLUMN_STATISTICS " +
      `WHERE SCHEMA_NAME = ${quoteString(table.schema)} ` +
      `AND TABLE_NAME = ${quoteString(table.name)}`,
  );
  for (const row of histograms) {
    const name = text(row, "name");
    const updates = text(row, "updates", "") === "true" ? "AUTO UPDATE" : "";
    const results = await primary.scan(
      table,
      `ANALYZE TABLE ${quoteTable(staging)} UPDATE HISTOGRAM ON ${quoteIdentifier(name)} ` +
        `WITH ${text(row, "buckets")} BUCKETS ${updates}`,
    );
    if (results.some(({ Msg_type }) => Msg_type === "status")) continue;
    report(`Not copied: the histogram of ${tableLabel({ schema: tableLabel(table), name })}`);
  }
}
