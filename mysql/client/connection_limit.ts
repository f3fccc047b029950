/**
 * Makes room when clients have taken all connections. MySQL refuses replicas like any client, and
 * keeps only one extra connection for administrators. Pools that retry take every connection that
 * becomes free, so the limit is raised in steps until they are satisfied.
 */
import type { Connection } from "./client.ts";
import { integer, type Row } from "../sql/rows.ts";
import { statusTable } from "../sql/performance_schema.ts";
import { plural } from "../../lib/text.ts";
import { done, type Plan, run, statement } from "../plans/plan.ts";

/** ER_CON_COUNT_ERROR */
export const tooManyConnections = 1040;

/** Enough for the agent's sessions or for all replicas. */
const freeMin = 10;
const step = 32;
/** Each connection takes memory, so the limit is at most doubled, or raised by this much. */
const smallRaiseMax = 256;
/** The longest idle first, and none of the agent's account. */
const idleQuery = "SELECT ID AS id FROM information_schema.PROCESSLIST WHERE COMMAND = 'Sleep' " +
  "AND TIME > 1 AND USER() NOT LIKE CONCAT(USER, '@%') ORDER BY TIME DESC LIMIT 64";
const limits = { deadlineMs: 5_000 };

export class ConnectionLimit {
  readonly #warn: (message: string) => void;
  /** The operator's value, and the last value that was set here. */
  #raised: { readonly from: number; readonly to: number } | null = null;

  constructor(warn: (message: string) => void) {
    this.#warn = warn;
  }

  /** False if too few connections are free and the limit cannot be raised any further. */
  async makeRoom(connection: Pick<Connection, "query">): Promise<boolean> {
    const [row = {}] = await connection.query(connectionsQuery, limits);
    const { connected, connectionsMax } = connectionsOf(row);
    if (connected + freeMin <= connectionsMax) return true;
    const from = this.#raised?.to === connectionsMax ? this.#raised.from : connectionsMax;
    const ceiling = from + Math.max(from, smallRaiseMax);
    const to = Math.min(ceiling, connectionsMax + Math.max(step, connectionsMax - from));
    if (to === connectionsMax) return false;
    await connection.query(`SET GLOBAL max_connections = ${to}`, limits);
    this.#raised = { from, to };
    this.#warn(
      "Clients left too few connections for the agent and replication: " +
        `max_connections is ${to} instead of ${from} until the next restart; raise it in my.cnf`,
    );
    return true;
  }

  /** False if there were none. */
  async closeIdleClients(connection: Connection): Promise<boolean> {
    const ids = (await connection.query(idleQuery, limits)).map((row) => integer(row, "id"));
    if (ids.length === 0) return false;
    // A session may have ended by itself.
    await Promise.allSettled(ids.map((id) => connection.query(`KILL ${id}`, limits)));
    this.#warn(
      `Closed ${plural(ids.length, "idle client session")}, because all connections were in use`,
    );
    return true;
  }
}

export interface ConnectionFacts {
  readonly connected: number;
  readonly connectionsMax: number;
}

/** Runs only while the primary is waiting for disconnected replicas. */
export const connectionsQuery = "SELECT @@GLOBAL.max_connections AS connections_max, " +
  `(SELECT VARIABLE_VALUE FROM ${statusTable} ` +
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
