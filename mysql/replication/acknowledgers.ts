/**
 * Whether a commit begun now would be acknowledged. While a change of an account waits for its
 * acknowledgement the server lets nobody log in, the replica that would give it neither: such a change is
 * begun only where the acknowledgement is sure to come.
 */
import type { SemiSyncSourceFacts } from "../facts/facts.ts";
import { plural } from "../../lib/plural.ts";
import { isReplicationAccount } from "../accounts/replication_account.ts";
import { integer, rowsOf, text } from "../sql/rows.ts";
import { quoteString } from "../sql/quote.ts";

/** Why a commit would wait now, with the remedy; null where enough replicas are connected. */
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
    `bring ${missing === 1 ? "a follower" : `${missing} followers`} back first`;
}

/** A session whose acknowledgements count. */
export interface Acknowledger {
  /** Of the session. */
  readonly id: number;
  readonly user: string;
  readonly host: string;
  /** Of the server that replicates by it; "" where that does not say it. */
  readonly serverUuid: string;
  /** It logged in by an account of the cluster. */
  readonly ofCluster: boolean;
}

/** What a receiver says of itself it says by variables of its session, of which older ones have other names. */
const said = (names: readonly string[]) =>
  `MAX(IF(variable.VARIABLE_NAME IN (${names.map((name) => quoteString(name)).join(", ")}), ` +
  "CONVERT(variable.VARIABLE_VALUE USING utf8mb4), NULL))";

/** Everybody who asked for semi-sync when he connected. */
export const acknowledgersQuery = "SELECT thread.PROCESSLIST_ID AS id, " +
  "thread.PROCESSLIST_USER AS user, thread.PROCESSLIST_HOST AS host, " +
  `${said(["replica_uuid", "slave_uuid"])} AS uuid, ` +
  `${said(["rpl_semi_sync_replica", "rpl_semi_sync_slave"])} AS semi ` +
  "FROM performance_schema.threads AS thread JOIN " +
  "performance_schema.user_variables_by_thread AS variable ON " +
  "variable.THREAD_ID = thread.THREAD_ID " +
  "WHERE thread.PROCESSLIST_COMMAND LIKE 'Binlog Dump%' " +
  "GROUP BY thread.PROCESSLIST_ID, thread.PROCESSLIST_USER, thread.PROCESSLIST_HOST " +
  "HAVING semi = '1'";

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
    };
  });
}
