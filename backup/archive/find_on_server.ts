/** Continues a search in the binary log of a running server, for the transactions that the archive lacks. */
import { readPreviousGtids } from "../../mysql/binary_log/previous_gtids.ts";
import type { Connection } from "../../mysql/client/client.ts";
import { intersect, isEmpty, parse, subtract } from "../../mysql/gtid.ts";
import {
  type Found,
  type FoundInArchive,
  lookAheadBytes,
  type Match,
  matchesIn,
  type Search,
} from "./find.ts";
import { firstCommit, firstFile, readGtidSets, ServerLog } from "./server_log.ts";

const limits = { deadlineMs: 60_000 };

/** Adds to what was found in the archive. The account needs only REPLICATION SLAVE. */
export async function findOnServer(
  connect: () => Promise<Connection>,
  { covered, ...found }: FoundInArchive,
  search: Search,
): Promise<Found> {
  await using connection = await connect();
  const query = (sql: string) => connection.query(sql, limits);
  const { executed, purged } = await readGtidSets(query);
  let { matches, limited } = found;
  let rest = subtract(subtract(executed, purged), covered);
  let bytesDone = 0;
  let bytesAhead = 0;
  let name = isEmpty(rest) ? "" : await firstFile(await connect(), executed) ?? "";
  for (; !isEmpty(rest); name = numbered(name, -1)) {
    const previous = parse(await readPreviousGtids(query, name) ?? "");
    const gtids = subtract(rest, previous);
    rest = intersect(rest, previous);
    if (isEmpty(gtids)) continue;
    const excluded = subtract(executed, gtids);
    const startsAt = await firstCommit(await connect(), excluded) ?? Infinity;
    if (startsAt > search.until) continue;
    using log = await ServerLog.open(await connect(), { excluded, follows: false });
    const inFile: Match[] = [];
    for await (const file of log.readTo({ file: numbered(name, 1), offset: 0 })) {
      inFile.push(...await matchesIn(file, { gtids, history: null }, search));
      limited = inFile.splice(0, inFile.length - search.limit).length > 0 || limited;
      if (matches.length === search.limit) bytesAhead += file.size;
      search.progress?.(bytesDone += file.size, Infinity, matches.length + inFile.length);
    }
    const all = [...inFile, ...matches].sort(inOrder);
    matches = all.slice(-search.limit);
    limited ||= all.length > search.limit;
    if (startsAt < search.since || isEmpty(rest)) break;
    const hasNewest = matches.length === search.limit && startsAt <= matches[0]!.at;
    if (hasNewest && (limited ||= bytesAhead > lookAheadBytes)) break;
  }
  return { ...found, matches, limited };
}

/** The name of a neighboring file. */
function numbered(name: string, step: number): string {
  return name.replace(/\d+$/, (number) => String(Number(number) + step).padStart(6, "0"));
}

/** MySQL 5.7 logs whole seconds. */
function inOrder(one: Match, other: Match): number {
  return one.at - other.at || one.gtid.localeCompare(other.gtid, "en", { numeric: true });
}
