/**
 * Raises max_connections when clients waiting for acknowledgements have locked the replicas out.
 */

import { done, type Plan, run, statement } from "./plan.ts";
import { integer, type Row } from "../sql/rows.ts";

export interface ConnectionFacts {
  readonly connected: number;
  readonly connectionsMax: number;
}

/** Runs only while the primary is waiting for disconnected replicas. */
export const connectionsQuery = "SELECT @@GLOBAL.max_connections AS connections_max, " +
  "(SELECT VARIABLE_VALUE FROM performance_schema.global_status " +
  "WHERE VARIABLE_NAME = 'Threads_connected') AS connected";

/** Reads the row of `connectionsQuery`. */
export function connectionsOf(row: Row): ConnectionFacts {
  return {
    connected: integer(row, "connected"),
    connectionsMax: integer(row, "connections_max"),
  };
}

/**
 * Raises the limit by `more` if it is reached. Replicas are refused like any client (error 1040),
 * while the clients that hold the connections wait for those replicas.
 */
export function raiseConnectionLimit(
  { connected, connectionsMax }: ConnectionFacts,
  more: number,
): Plan {
  if (connected < connectionsMax) return done;
  const sql = `SET GLOBAL max_connections = ${connectionsMax + more}`;
  return run(statement(sql, `raise max_connections by ${more}`));
}
