/** Asks a server which transactions precede one of its binary logs. */
import { quoteString } from "../sql/quote.ts";
import { type Query, rowsOf, text } from "../sql/rows.ts";

/** Previous_gtids follows the format description at the start of a file. */
const firstEvents = 3;

/** The GTID set of the file's Previous_gtids event; null if it has none. */
export async function readPreviousGtids(query: Query, file: string): Promise<string | null> {
  const rows = await query(`SHOW BINLOG EVENTS IN ${quoteString(file)} LIMIT ${firstEvents}`);
  const event = rowsOf(rows).find((row) => text(row, "Event_type", "") === "Previous_gtids");
  return event === undefined ? null : text(event, "Info", "").replaceAll(/\s+/g, "");
}
