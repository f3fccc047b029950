/** Polls a server: all facts, or only the few that are needed quickly before a vote. */

import type { BinaryLogEnd } from "../binary_log/position.ts";
import type { Connection, QueryOptions, Row } from "../client/client.ts";
import { DatabaseError } from "../client/client_error.ts";
import { dialectOf, upstreamChannel } from "../sql/dialect.ts";
import type { Sessions } from "../client/sessions.ts";
import { applierHasFailed, type ServerFacts } from "./facts.ts";
import {
  type FactQueries,
  factQueries,
  namedSemiSyncQuery,
  ownedOf,
  readFactRows,
  readFacts,
  shortPoll,
  workerQuery,
} from "./poll.ts";
import { parse } from "../gtid.ts";
import { withoutQuotedPasswords } from "../row_values.ts";
import { flag, integer, type Query, rowsOf, text } from "../sql/rows.ts";
import { readVersion } from "../version.ts";
import { endOf } from "../../lib/real_clock.ts";

/** How long the first poll that finds the receiver stopped waits to learn the cause. */
const detectionMs = 100;
/** A connection's server version never changes. */
const pollQueries = new WeakMap<Connection, FactQueries>();
/** The by-name semi-sync query, once both plugins were seen. */
const namedQueries = new WeakMap<Connection, string>();

/** The connections and trackers that a poll uses. */
export interface PollContext {
  readonly connection: Connection;
  readonly log: BinaryLogEnd;
  /** Omitted if the applier's state is not of interest. */
  readonly sessions?: Pick<Sessions, "killedAppliers" | "threads" | "diagnose">;
}

/** Reads all facts. The binary log position is null if its query is slow or fails. */
export async function pollServer(
  { connection, log, sessions }: PollContext,
  deadlineMs: number,
): Promise<ServerFacts> {
  const query: Query = (sql) => connection.query(sql, { deadlineMs });
  const queries = pollQueries.get(connection) ?? factQueries(dialectOf(await readVersion(query)));
  pollQueries.set(connection, queries);
  const mark = sessions?.threads?.mark ?? 0;
  // The connection runs them back to back.
  const rest = Promise.all([
    query(queries.settings),
    askSemiSync(connection, { all: queries.semiSync, limits: { deadlineMs } }),
    query(queries.replication),
  ]);
  const [[settings, semiSync, replication], binaryLog] = await Promise.all([
    rest,
    log.rows(queries.binaryLog, rest),
  ]);
  const read = readFacts({ settings, semiSync, replication, binaryLog });
  const named = namedQueries.get(connection) ?? namedSemiSyncQuery(read);
  if (named !== null) namedQueries.set(connection, named);
  const corrected = sessions?.killedAppliers.withoutKillError(read) ?? read;
  const detection = sessions?.threads?.detectKill(corrected, (sql) => sessions.diagnose(sql));
  if (detection) await endOf(detection, detectionMs);
  const facts = await withWorker(sessions?.threads?.observe(corrected, mark) ?? corrected, query);
  if (!facts.logBin || facts.binlogEnd !== null) return facts;
  return {
    ...facts,
    blockedBinlogToken: await log.blockedToken(facts.binlogBase),
  };
}

/** A LIKE pattern scans all variables, which takes longer than the rest of the poll. */
async function askSemiSync(
  connection: Connection,
  { all, limits }: { readonly all: string; readonly limits: QueryOptions },
): Promise<readonly Row[]> {
  const named = namedQueries.get(connection);
  if (named === undefined) return await connection.query(all, limits);
  try {
    return await connection.query(named, limits);
  } catch (error) {
    if (!isUnknownVariable(error)) throw error;
    namedQueries.delete(connection);
    return await connection.query(all, limits);
  }
}

/** A plugin was removed. */
function isUnknownVariable(error: unknown): boolean {
  return error instanceof DatabaseError && error.errno === 1193;
}

/** With ORDER BY, MySQL 5.7 returns no row for a stopped worker. */
/** The replica status only reports that a worker failed; the worker's row has the cause. */
async function withWorker(facts: ServerFacts, query: Query): Promise<ServerFacts> {
  const [key, name] = facts.upstream
    ? ["upstream", upstreamChannel] as const
    : ["replication", ""] as const;
  const channel = facts[key];
  if (!channel || !applierHasFailed(channel)) return facts;
  const [row] = rowsOf(await query(`${workerQuery} AND CHANNEL_NAME = '${name}'`))
    .toSorted((one, other) => integer(one, "number") - integer(other, "number"));
  const workerError = row === undefined ? "" : withoutQuotedPasswords(text(row, "message", ""));
  return { ...facts, [key]: { ...channel, workerError } };
}

/** Reads all facts once, from a server that xenon does not manage yet. */
export async function firstPoll(connection: Connection, deadlineMs: number): Promise<ServerFacts> {
  const query: Query = (sql) => connection.query(sql, { deadlineMs });
  return readFacts(await readFactRows(query, await readVersion(query)));
}

const receiverStates = { ON: "running", CONNECTING: "connecting", OFF: "stopped" } as const;

/**
 * Refreshes only read-only state, GTID sets and the receiver, in a quarter of the time of a full
 * poll. Falls back to a full poll if the channel was created or reset since `base`, or if commits
 * may be waiting.
 */
export async function refresh(
  from: PollContext,
  base: ServerFacts,
  deadlineMs: number,
): Promise<ServerFacts> {
  const rows = await from.connection.query(shortPoll(base), { deadlineMs }).catch((error) => {
    if (isUnknownVariable(error)) return null;
    throw error;
  });
  if (rows === null) return await pollServer(from, deadlineMs);
  const [row] = rows;
  if (row === undefined) throw new SyntaxError("Cannot read facts: no row of positions");
  const owned = ownedOf(text(row, "gtid_owned"));
  const state = receiverStates[text(row, "receiver", "OFF") as keyof typeof receiverStates];
  const fits = flag(row, "configured") === (base.replication !== null);
  // A busy replica's applier always owns GTIDs, but its commits never wait for acknowledgements.
  const mayWait = owned !== "" && flag(row, "commits_may_wait");
  if (mayWait || state === undefined || !fits) return await pollServer(from, deadlineMs);
  const received = text(row, "received", "");
  const executed = text(row, "gtid_executed");
  for (const set of [received, executed]) parse(set);
  return {
    ...base,
    superReadOnly: flag(row, "super_read_only"),
    readOnly: flag(row, "read_only"),
    executed,
    owned,
    received,
    semiSyncSource: { ...base.semiSyncSource, waitSessions: 0 },
    replication: base.replication === null ? null : { ...base.replication, receiver: state },
  };
}

/**
 * The facts to report while the agent itself has turned super_read_only off for a plugin or an
 * account. read_only still blocks clients, so no fence is needed.
 */
export function isReadOnlyForClients(facts: ServerFacts): ServerFacts {
  return facts.readOnly && !facts.superReadOnly ? { ...facts, superReadOnly: true } : facts;
}
