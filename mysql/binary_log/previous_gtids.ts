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

const sampleFilesMax = 100;
/** With 10,000 server UUIDs, the sets of 200 files would fill the heap. */
const sampleCharactersMax = 4 * 2 ** 20;

/** By name: those of the oldest files after the first, and of as many spread over the rest. */
export async function samplePreviousGtids(
  query: Parameters<typeof readPreviousGtids>[0],
  names: readonly string[],
): Promise<ReadonlyMap<string, string>> {
  const sets = new Map<string, string>();
  const step = Math.ceil(names.length / sampleFilesMax);
  let left = sampleCharactersMax;
  for (const [index, name] of names.entries()) {
    if (index === 0 || (index > sampleFilesMax && index % step !== 0)) continue;
    const set = await readPreviousGtids(query, name);
    if (set !== null) sets.set(name, set);
    if ((left -= set?.length ?? 0) <= 0) break;
  }
  return sets;
}
