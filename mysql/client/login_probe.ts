/**
 * A login probe: one new login to a local or remote MySQL server. Existing connections do not prove
 * that the logins in a failover would succeed.
 *
 * A probe changes nothing. Repeat a failed one with care: refused logins can lock the account
 * (FAILED_LOGIN_ATTEMPTS), and aborted ones can block the host (max_connect_errors).
 */

import { Connection, type Endpoint } from "./client.ts";
import { DatabaseError, type DatabaseErrorKind } from "./client_error.ts";
import { messageOf } from "../../lib/message_of.ts";
import { integer, rowsOf, text } from "../sql/rows.ts";

export interface LoginProbeRequest extends Endpoint {
  /** Timeout for the whole probe. */
  readonly deadlineMs: number;
}

export type LoginProbeResult =
  | {
    readonly kind: "in";
    /** Identifies the server, since two addresses may lead to the same one. */
    readonly serverUuid: string;
    readonly serverId: number;
    /**
     * Time until the greeting, which includes a reverse DNS lookup unless skip_name_resolve is on.
     */
    readonly greetingMs: number;
    readonly loggedInMs: number;
  }
  | {
    readonly kind: "failed";
    readonly reason: DatabaseErrorKind;
    /** The MySQL error number, or 0. */
    readonly errorNumber: number;
    /** Such as ENOTFOUND. Older agents do not report it. */
    readonly code?: string | undefined;
    /** Where and why, with MySQL's text and no password. */
    readonly because: string;
    /** The TCP connection was accepted. */
    readonly connected: boolean;
    /** Null if the server sent no greeting. */
    readonly greetingMs: number | null;
  };

/** The session's program_name attribute. */
const probeProgramName = "xenon-visit";

/** Logs in, reads the server's identity and disconnects. Never rejects. */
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
      programName: probeProgramName,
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
