/**
 * Finds the transactions that a client of this server committed under another server's GTID, which is
 * how an operator skips one. They have this server's server_id; replicated ones keep that of their source.
 */
import { magic } from "../binary_log/events.ts";
import { isLaterLog } from "../binary_log/log_file.ts";
import type { LogPosition } from "../facts/facts.ts";
import { emptySet, type GtidSet, parse, union } from "../gtid.ts";
import { quoteString } from "../sql/quote.ts";
import { integer, text } from "../sql/rows.ts";
import { endOf, type LogSearch } from "./log_search.ts";

export interface LocalCommits {
  /** Also those under the server's own UUID. */
  readonly gtids: GtidSet;
  /** Where the log ended when the search began. */
  readonly end: LogPosition;
}

const pageEvents = 2_000;
/** Enough for the statement of a GTID event. */
const infoBytesMax = 160;
/** Positions do not count it. */
const encryptionHeaderBytes = 512;

/** Reads the binary log from `from` on, or from the oldest later file. */
export async function findLocalCommits(
  ask: LogSearch["ask"],
  { from, serverId }: { readonly from: LogPosition; readonly serverId: number },
): Promise<LocalCommits> {
  const ends = (await ask("SHOW BINARY LOGS")).map((row) => ({
    file: text(row, "Log_name"),
    position: integer(row, "File_size") - (row.Encrypted === "Yes" ? encryptionHeaderBytes : 0),
  }));
  let gtids = emptySet;
  for (const { file, position: size } of ends.filter(({ file }) => !isLaterLog(from.file, file))) {
    for (let at = file === from.file ? from.position : magic.length; at < size;) {
      const sql = `SHOW BINLOG EVENTS IN ${quoteString(file)} FROM ${at} LIMIT ${pageEvents}`;
      const rows = await ask(sql, { infoBytesMax });
      for (const row of rows) {
        if (!text(row, "Event_type").startsWith("Gtid")) continue;
        if (integer(row, "Server_id") !== serverId) continue;
        gtids = union(gtids, parse(/'(.+)'/.exec(text(row, "Info"))?.[1] ?? ""));
      }
      const last = rows.at(-1);
      if (last === undefined || endOf(last) <= at) break;
      at = endOf(last);
    }
  }
  return { gtids, end: ends.at(-1) ?? from };
}
