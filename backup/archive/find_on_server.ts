/** Continues a search in the binary logs of running servers, for the transactions that the archive lacks. */
import { exponentialSearch } from "../../lib/exponential_search.ts";
import type { LogFile } from "../../mysql/binary_log/log_file.ts";
import { readPreviousGtids } from "../../mysql/binary_log/previous_gtids.ts";
import type { Connection } from "../../mysql/client/client.ts";
import { DatabaseError } from "../../mysql/client/client_error.ts";
import {
  contains,
  emptySet,
  formatLine,
  type GtidSet,
  intersect,
  isEmpty,
  parse,
  subtract,
  union,
} from "../../mysql/gtid.ts";
import type { Query } from "../../mysql/sql/rows.ts";
import {
  type Found,
  type FoundInArchive,
  lookAheadBytes,
  type Match,
  matchesIn,
  type Search,
} from "./find.ts";
import { findMemberLogs, type MemberLog, type Members } from "./member_logs.ts";
import { firstCommit, firstFile, readGtidSets, ServerLog } from "./server_log.ts";

const limits = { deadlineMs: 60_000 };
/** ER_ERROR_WHEN_EXECUTING_COMMAND. */
const noSuchLog = 1220;

/** Where a search continues if the primary's binary log begins too late. */
export interface Earlier {
  readonly members: Members;
  /** The transactions that the archive shows to precede this time. */
  readonly before: (at: number) => GtidSet;
}

/** Adds to what was found in the archive. The account needs only REPLICATION SLAVE. */
export async function findOnServer(
  connect: () => Promise<Connection>,
  { covered, ...inArchive }: FoundInArchive,
  search: Search,
  earlier?: Earlier,
): Promise<Found> {
  let bytesDone = 0;
  const progress = (bytes: number, matches: number) =>
    search.progress?.(bytesDone += bytes, Infinity, matches);
  const { executed, purged } = await gtidSetsOf(connect);
  const gtids = subtract(subtract(executed, purged), covered);
  let found = await searchLog({ connect, executed, gtids }, inArchive, search, progress);
  let lacking = subtract(purged, covered);
  if (isEmpty(lacking)) return found;
  let until = await firstCommit(await connect(), purged) ?? Infinity;
  const since = found.limited ? found.matches[0]?.at ?? search.since : search.since;
  const logs = earlier ? await logsSince(connect, earlier, covered, since) : [];
  for (const log of logs.toReversed()) {
    try {
      found = await searchLog(log, found, search, progress);
      const startsAt = await firstCommit(await log.connect(), log.purged) ?? Infinity;
      lacking = subtract(lacking, log.gtids);
      if (contains(log.purged, lacking)) until = Math.min(until, startsAt);
    } catch {
      // The result says that these transactions were not searched.
      break;
    }
  }
  return isEmpty(lacking) ? found : { ...found, purged: { gtids: lacking, until } };
}

/** Searches `gtids`, from the last file to the first. */
async function searchLog(
  { connect, executed, gtids: rest }: Pick<MemberLog, "connect" | "executed" | "gtids">,
  found: Found,
  search: Search,
  progress: (bytes: number, matches: number) => void,
): Promise<Found> {
  if (isEmpty(rest)) return found;
  await using connection = await connect();
  const query = (sql: string) => connection.query(sql, limits);
  let { matches, limited } = found;
  let bytesAhead = 0;
  let from = await firstFile(await connect(), executed) ?? "";
  while (!isEmpty(rest)) {
    const { name, previous } = await lastFile(query, from, (before) => !contains(before, rest));
    from = numbered(name, -1);
    const gtids = subtract(rest, previous);
    rest = intersect(rest, previous);
    const excluded = subtract(executed, gtids);
    const startsAt = await firstCommit(await connect(), excluded) ?? Infinity;
    if (startsAt > search.until) continue;
    using log = await ServerLog.open(await connect(), { excluded, follows: false });
    const inFile: Match[] = [];
    for await (const file of log.readTo({ file: numbered(name, 1), offset: 0 })) {
      inFile.push(...await matchesIn(file, { gtids, history: null }, search));
      limited = inFile.splice(0, inFile.length - search.limit).length > 0 || limited;
      if (matches.length === search.limit) bytesAhead += file.size;
      progress(file.size, matches.length + inFile.length);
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

/** Asks the other members only if neither the archive nor the primary reaches back to `since`. */
export async function logsSince(
  connect: () => Promise<Connection>,
  { members, before }: Earlier,
  covered: GtidSet,
  since: number,
): Promise<readonly MemberLog[]> {
  await using connection = await connect();
  const query = (sql: string) => connection.query(sql, limits);
  const { purged } = await readGtidSets(query);
  const lacking = subtract(subtract(purged, covered), before(since));
  if (isEmpty(lacking) || await beginsBefore(connect, purged, since)) return [];
  return (await findMemberLogs(members, query, lacking)).logs;
}

/** Reads the transactions that are not excluded, from the last file that begins before `since`. */
export async function* readSince(
  connect: () => Promise<Connection>,
  excluded: GtidSet,
  since: number,
): AsyncGenerator<LogFile> {
  const { executed, purged } = await gtidSetsOf(connect);
  const gtids = subtract(subtract(executed, purged), excluded);
  const last = await firstFile(await connect(), executed) ?? "";
  const before = await precedingIn({ connect, executed, purged, gtids }, since);
  const request = { excluded: subtract(executed, subtract(gtids, before)), follows: false };
  using log = await ServerLog.open(await connect(), request);
  yield* log.readTo({ file: numbered(last, 1), offset: 0 });
}

/**
 * The transactions before the last file that begins before both `since` and `range`. It is empty if that
 * file would precede all of `gtids`.
 */
export async function precedingIn(
  { connect, executed, purged, gtids }: Omit<MemberLog, "id">,
  since: number,
  range = emptySet,
): Promise<GtidSet> {
  await using connection = await connect();
  const query = (sql: string) => connection.query(sql, limits);
  if (isEmpty(intersect(executed, gtids))) return emptySet;
  // Files without a transaction have the same set, and the server reads through all of them to answer.
  const answers = new Map<string, Promise<boolean>>();
  const isEarlier = (before: GtidSet) => {
    if (!isEmpty(intersect(before, range))) return false;
    const key = formatLine(before);
    if (!answers.has(key)) answers.set(key, beginsBefore(connect, before, since));
    return answers.get(key)!;
  };
  const last = await firstFile(await connect(), executed) ?? "";
  const { previous } = await lastFile(query, last, (previous) => {
    const before = union(previous, purged);
    return isEmpty(intersect(before, gtids)) || isEarlier(before);
  });
  const before = union(previous, purged);
  return await isEarlier(before) ? before : emptySet;
}

/**
 * The last file up to `from` whose Previous_gtids pass, as must those of all earlier files. The account may
 * not list the files, so the search can reach one that is purged.
 */
async function lastFile(
  query: Query,
  from: string,
  passes: (previous: GtidSet) => boolean | Promise<boolean>,
): Promise<{ readonly name: string; readonly previous: GtidSet }> {
  const found = await exponentialSearch(async (steps) => {
    const name = numbered(from, -steps);
    const logged = await readPreviousGtids(query, name).catch((error) => {
      if (error instanceof DatabaseError && error.errno === noSuchLog) return error;
      throw error;
    });
    if (logged instanceof DatabaseError) return logged;
    const previous = parse(logged ?? "");
    return await passes(previous) ? { name, previous } : null;
  });
  if (found instanceof DatabaseError) throw found;
  return found;
}

async function beginsBefore(connect: () => Promise<Connection>, excluded: GtidSet, at: number) {
  return (await firstCommit(await connect(), excluded) ?? Infinity) < at;
}

async function gtidSetsOf(connect: () => Promise<Connection>) {
  await using connection = await connect();
  return await readGtidSets((sql) => connection.query(sql, limits));
}

/** The name of a neighboring file. */
function numbered(name: string, step: number): string {
  return name.replace(/\d+$/, (number) => String(Number(number) + step).padStart(6, "0"));
}

/** MySQL 5.7 logs whole seconds. */
function inOrder(one: Match, other: Match): number {
  return one.at - other.at || one.gtid.localeCompare(other.gtid, "en", { numeric: true });
}
