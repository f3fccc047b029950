/**
 * One new login at a MySQL server, here or on another host. Connections that were opened long ago prove
 * nothing about the logins that a failover needs.
 *
 * A visit changes nothing and ends its session. Who repeats one that failed must be careful: refused logins
 * lock accounts (FAILED_LOGIN_ATTEMPTS), broken ones lock whole hosts out (max_connect_errors).
 */

import { Connection, type Endpoint } from "./client.ts";
import { DatabaseError, type DatabaseErrorKind } from "./client_error.ts";
import { messageOf } from "../../lib/message_of.ts";
import { integer, rowsOf, text } from "../sql/rows.ts";

export interface LoginProbeRequest extends Endpoint {
  /** Limit of the whole visit. */
  readonly deadlineMs: number;
}

export type LoginProbeResult =
  | {
    readonly kind: "in";
    /** Who answered: two addresses may lead to one server. */
    readonly serverUuid: string;
    readonly serverId: number;
    /** Until the server's first word. It looks up the visitor's name before that, unless told not to. */
    readonly greetingMs: number;
    readonly loggedInMs: number;
  }
  | {
    readonly kind: "failed";
    readonly reason: DatabaseErrorKind;
    /** MySQL's number, 0 where the server said none. */
    readonly errorNumber: number;
    /** Name of the error, such as ENOTFOUND; agents of earlier versions do not tell it. */
    readonly code?: string | undefined;
    /** Where and why, with MySQL's text and no password. */
    readonly because: string;
    /** Somebody took the connection. */
    readonly connected: boolean;
    /** Null where the server never said a word. */
    readonly greetingMs: number | null;
  };

/** How the server shows such a session: the attribute program_name. */
const visitName = "xenon-visit";

/** Logs in, asks who is there and leaves. Never rejects. */
export async function probeLogin(
  { deadlineMs, ...endpoint }: LoginProbeRequest,
): Promise<LoginProbeResult> {
  const begunAt = performance.now();
  const passedMs = () => Math.round(performance.now() - begunAt);
  let connected = false;
  let greetingMs: number | null = null;
  try {
    await using connection = await Connection.connect({
      ...endpoint,
      connectMs: deadlineMs,
      programName: visitName,
      connected: () => connected = true,
      greeted: () => greetingMs = passedMs(),
    });
    const loggedInMs = passedMs();
    const sql = "SELECT @@GLOBAL.server_uuid AS server_uuid, @@GLOBAL.server_id AS server_id";
    const leftMs = Math.max(1, deadlineMs - loggedInMs);
    const [row = {}] = rowsOf(await connection.query(sql, { deadlineMs: leftMs }));
    return {
      kind: "in",
      serverUuid: text(row, "server_uuid"),
      serverId: integer(row, "server_id"),
      greetingMs: greetingMs ?? loggedInMs,
      loggedInMs,
    };
  } catch (error) {
    const known = error instanceof DatabaseError ? error : null;
    return {
      kind: "failed",
      reason: known?.kind ?? "sql",
      errorNumber: known?.errno ?? 0,
      code: known?.code,
      because: messageOf(error),
      connected,
      greetingMs,
    };
  }
}
