/**
 * Which replicas acknowledge commits, and whether enough are connected. While an account change
 * waits for its acknowledgement the server blocks all logins, including that of the replica it
 * waits for. Such a change is therefore started only if enough replicas are connected.
 */
import type { OutsiderFacts, SemiSyncSourceFacts, ServerFacts } from "../facts/facts.ts";
import { plural } from "../../lib/text.ts";
import { isReplicationAccount } from "../accounts/replication_account.ts";
import { integer, type Query, type Row, rowsOf, text } from "../sql/rows.ts";
import { quoteString } from "../sql/quote.ts";

/** Why a commit would wait now, with the remedy; null if enough replicas are connected. */
export function missingAcknowledgers(
  { enabled, clients, waitForCount }: Pick<
    SemiSyncSourceFacts,
    "enabled" | "clients" | "waitForCount"
  >,
): string | null {
  if (!enabled || clients >= waitForCount) return null;
  const missing = waitForCount - clients;
  return `writes wait for ${plural(waitForCount, "acknowledgement")} and ` +
    `${plural(clients, "replica is", "replicas are")} connected: ` +
    `bring ${missing === 1 ? "a replica" : `${missing} replicas`} back first`;
}

/** The server's wait count and its semi-sync sessions, without what outsiders add to them. */
export function countsOfVoters(
  { waitForCount, clients, outsiders }: SemiSyncSourceFacts,
): Pick<SemiSyncSourceFacts, "waitForCount" | "clients"> {
  return {
    waitForCount: Math.max(0, waitForCount - (outsiders?.surplus ?? 0)),
    clients: Math.max(0, clients - (outsiders?.sessions ?? 0)),
  };
}

/** A session whose acknowledgements count. */
export interface Acknowledger {
  /** The session ID. */
  readonly id: number;
  readonly user: string;
  readonly host: string;
  /** The replica's server_uuid; "" if it did not announce one. */
  readonly serverUuid: string;
  /** It uses one of the cluster's replication accounts. */
  readonly ofCluster: boolean;
  /** It has not been sent the whole binary log. */
  readonly isBehind: boolean;
}

/** Decides which sessions are not a voter's own. That needs the member list and the voters' replies. */
export interface OutsiderRules {
  /** Null unless the server is the leader's. `k` is the count that was last requested. */
  poll(
    facts: ServerFacts,
    at: { readonly begunAt: number; readonly k: number | null },
  ): OutsiderStep | null;
  read(sessions: readonly Acknowledger[]): void;
  readonly current: OutsiderFacts;
}

export interface OutsiderStep {
  readonly k: number;
  /** The sessions to end. */
  readonly ended: readonly Pick<Acknowledger, "id" | "user" | "host">[];
  readonly readsSessions: boolean;
  readonly onRead: () => void;
}

/** Replicas request semi-sync with the value 1, and the shutdown guard with this one. */
export const guardMarker = "2";

/** A receiver announces itself in user variables, which have other names in older versions. */
const announced = (names: readonly string[]) =>
  `MAX(IF(variable.VARIABLE_NAME IN (${names.map((name) => quoteString(name)).join(", ")}), ` +
  "CONVERT(variable.VARIABLE_VALUE USING utf8mb4), NULL))";

/**
 * Every dump session that requested semi-sync when it connected. The join order matters: reading the
 * variables of all sessions takes quadratic time.
 */
export const acknowledgersQuery = "SELECT thread.PROCESSLIST_ID AS id, " +
  "thread.PROCESSLIST_USER AS user, thread.PROCESSLIST_HOST AS host, " +
  "MAX(thread.PROCESSLIST_STATE) AS state, " +
  `${announced(["replica_uuid", "slave_uuid"])} AS uuid, ` +
  `${announced(["rpl_semi_sync_replica", "rpl_semi_sync_slave"])} AS semi ` +
  "FROM performance_schema.threads AS thread STRAIGHT_JOIN " +
  "performance_schema.user_variables_by_thread AS variable ON " +
  "variable.THREAD_ID = thread.THREAD_ID " +
  "WHERE thread.PROCESSLIST_COMMAND LIKE 'Binlog Dump%' " +
  "GROUP BY thread.PROCESSLIST_ID, thread.PROCESSLIST_USER, thread.PROCESSLIST_HOST " +
  "HAVING semi = '1'";

const dumpsQuery = "SELECT PROCESSLIST_ID AS id, PROCESSLIST_STATE AS state " +
  "FROM performance_schema.threads WHERE PROCESSLIST_COMMAND LIKE 'Binlog Dump%'";

/**
 * Returns the rows of that query for one mysqld process, but runs it only for a new dump session, or
 * if the last result has fewer than the server's `clients`. MySQL 5.7 has no index for it, and takes
 * over 100 ms with 5,000 connections.
 */
export function acknowledgerReader(query: Query): (clients: number) => Promise<readonly Row[]> {
  let known: ReadonlySet<number> = new Set();
  let rows: readonly Row[] = [];
  return async (clients) => {
    const dumps = new Map(rowsOf(await query(dumpsQuery)).map((row) => [integer(row, "id"), row]));
    const ids = new Set(dumps.keys());
    const left = rows.filter((row) => ids.has(integer(row, "id")))
      .map((row) => ({ ...row, ...dumps.get(integer(row, "id")) }));
    if (ids.isSubsetOf(known) && left.length >= clients) return left;
    rows = rowsOf(await query(acknowledgersQuery));
    known = ids;
    return rows;
  };
}

/** Reads the rows of that query. `replicationUser` is the configured name of the cluster's accounts. */
export function acknowledgersOf(rows: unknown, replicationUser: string): readonly Acknowledger[] {
  return rowsOf(rows).map((row) => {
    const user = text(row, "user", "");
    return {
      id: integer(row, "id"),
      user,
      host: text(row, "host", ""),
      serverUuid: text(row, "uuid", "").toLowerCase(),
      ofCluster: isReplicationAccount(replicationUser, user),
      isBehind: !/^$|has sent all binlog/.test(text(row, "state", "")),
    };
  });
}
