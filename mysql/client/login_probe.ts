/**
 * A login probe: one new login to a local or remote MySQL server. Existing connections do not prove
 * that the logins in a failover would succeed.
 *
 * A probe changes nothing. Repeat a failed one with care: refused logins can lock the account
 * (FAILED_LOGIN_ATTEMPTS), and aborted ones can block the host (max_connect_errors).
 */
import { Connection, type Endpoint } from "./client.ts";
import { DatabaseError, type DatabaseErrorKind } from "./client_error.ts";
import { lacksSocket } from "./login.ts";
import { backoffMs } from "../../lib/backoff.ts";
import { messageOf } from "../../lib/text.ts";
import { integer, rowsOf, text } from "../sql/rows.ts";
import { type ReplicaName, replicationAccount } from "../accounts/replication_account.ts";
import type { Sessions } from "./sessions.ts";
import { quoteString } from "../sql/quote.ts";
import type { MemberTransports, SourceTransport } from "../replication/source_tls.ts";
import { PasswordRing } from "./password_ring.ts";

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
    /** Such as ENOTFOUND. */
    readonly code?: string | undefined;
    /** Where and why, with MySQL's text and no password. */
    readonly because: string;
    /** Only the why, if the error is from MySQL or the connection. */
    readonly detail?: string | undefined;
    /** The TCP connection was accepted. */
    readonly connected: boolean;
    /** Null if the server sent no greeting. */
    readonly greetingMs: number | null;
  };

/** The session's program_name attribute. */
const probeProgramName = "xenon-visit";

/** Logs in, reads the server's identity and disconnects. Never rejects. */
export async function probeLogin(
  { deadlineMs, ...endpoint }: Endpoint & {
    /** Timeout for the whole probe. */
    readonly deadlineMs: number;
  },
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
    return { ...failureOf(error), connected, greetingMs };
  }
}

/** The settings for a probe of another member, or the failure if its agent does not report them. */
export async function probeTransport(
  members: MemberTransports,
  server: { readonly host: string; readonly port: number },
): Promise<SourceTransport | LoginProbeResult> {
  try {
    return await members.transportTo(server, { use: "probe", fresh: true });
  } catch (error) {
    return { ...failureOf(error), reason: "unreachable", connected: false, greetingMs: null };
  }
}

function failureOf(error: unknown) {
  const { kind = "sql", errno = 0, code, detail } = error instanceof DatabaseError ? error : {};
  const reason = messageOf(error);
  return {
    kind: "failed",
    reason: kind,
    errorNumber: errno,
    code: error instanceof DatabaseError && lacksSocket(error) ? "ENOENT" : code,
    because: reason,
    detail,
  } as const;
}

export interface LoginsParts {
  readonly sessions: Sessions;
  /** How the agent reaches its own server. */
  readonly endpoint: Endpoint;
  readonly replication: Pick<Endpoint, "user" | "password" | "passwords"> & {
    readonly members: MemberTransports;
  };
  readonly statementMs: () => number;
  /** Monotonic milliseconds. */
  readonly now: () => number;
}

export interface ReplicaLogin {
  /** Null for the local server. */
  readonly source: { readonly host: string; readonly port: number } | null;
  readonly replica: ReplicaName;
  /** The account that its receiver currently uses, if any. */
  readonly user: string | null;
  /** Ignores the backoff, except that after wrong passwords. */
  readonly urgent?: boolean;
}

/** Long enough to measure a greeting that DNS lookups delay by ten seconds. */
const probeMs = 15_000;
/** A wrong password or plugin. The server counts these, and may lock the account (FAILED_LOGIN_ATTEMPTS). */
const wrongPassword: ReadonlySet<number> = new Set([1045, 1698]);
/** Below any sensible lockout threshold. */
const triesMax = 2;
/**
 * The first backoff after an aborted handshake. It doubles, since 100 aborts block the host
 * (max_connect_errors).
 */
const againMs = 30_000;

/** A fingerprint of an account that changes whenever its password is set. */
function stampQuery(condition: string): string {
  const parts = "plugin, authentication_string, password_last_changed";
  return `SELECT SHA2(GROUP_CONCAT(CONCAT_WS(' ', ${parts})), 256) AS stamp FROM mysql.user WHERE ${condition}`;
}

/** The last failed login of one account at one server. */
interface Failure {
  readonly result: LoginProbeResult;
  /** The credentials and account fingerprint at the time. A change resets the backoff. */
  readonly of: string;
  readonly times: number;
  readonly notBefore: number;
}

/**
 * Periodic login probes, which verify that a failover could log in. Each costs a few milliseconds,
 * and failures back off so that no account is locked.
 *
 * No method rejects.
 */
export class Logins {
  readonly #parts: LoginsParts;
  readonly #probe: typeof probeLogin;
  readonly #failures = new Map<string, Failure>();

  constructor(parts: LoginsParts, once = probeLogin) {
    this.#parts = parts;
    this.#probe = once;
  }

  /** Probes the agent's own login, subject to the usual backoff. */
  async agent(): Promise<LoginProbeResult> {
    const { now, sessions } = this.#parts;
    const begunAt = now();
    try {
      await sessions.probeLogin();
      const loggedInMs = now() - begunAt;
      return { kind: "in", serverUuid: "", serverId: 0, greetingMs: loggedInMs, loggedInMs };
    } catch (error) {
      return { ...failureOf(error), connected: true, greetingMs: null };
    }
  }

  /** Probes a replication login: to another member, or to the local server as a future source. */
  async replica({ source, replica, user, urgent }: ReplicaLogin): Promise<LoginProbeResult> {
    const { endpoint, replication } = this.#parts;
    const name = user ?? replicationAccount(replication.user, replica);
    const transport = source && await probeTransport(replication.members, source);
    if (transport && "kind" in transport) return transport;
    const server = transport === null ? endpoint : { ...source, transport };
    const { password } = replication;
    // A copy, because another server's password says nothing about the receiver's source.
    const passwords = replication.passwords && new PasswordRing(replication.passwords.all);
    const target = { ...server, user: name, preferredUser: name, password, passwords };
    const key = source === null ? "replica" : `${source.host}:${source.port}`;
    const last = this.#failures.get(key)?.result;
    if (urgent && last?.kind === "failed" && !wrongPassword.has(last.errorNumber)) {
      this.#failures.delete(key);
    }
    // Accounts are replicated, so a change on the primary is visible locally.
    return await this.#login(key, target, `User = ${quoteString(name)}`);
  }

  /** During the backoff, returns the cached failure. */
  async #login(key: string, endpoint: Endpoint, account: string): Promise<LoginProbeResult> {
    const { user, password, transport } = endpoint;
    const of = JSON.stringify([user, password, transport, await this.#stamp(account)]);
    const last = this.#failures.get(key);
    const before = last?.of === of ? last : undefined;
    if (before !== undefined && this.#parts.now() < before.notBefore) return before.result;
    const result = await this.#probe({ ...endpoint, deadlineMs: probeMs });
    const times = (before?.times ?? 0) + 1;
    if (result.kind === "in") this.#failures.delete(key);
    else {
      const notBefore = this.#parts.now() + pauseAfter(result, times);
      this.#failures.set(key, { result, of, times, notBefore });
    }
    return result;
  }

  /** Uses an existing session, because a new login is what must be avoided. */
  async #stamp(account: string): Promise<string> {
    const { sessions, statementMs } = this.#parts;
    try {
      const sql = stampQuery(account);
      const rows = rowsOf(
        await sessions.openNow("diagnostics")?.query(sql, { deadlineMs: statementMs() }),
      );
      return rows[0] === undefined ? "" : text(rows[0], "stamp", "");
    } catch {
      // Without a fingerprint, only a new configured password triggers a retry.
      return "";
    }
  }
}

/** The backoff after `times` failures. */
function pauseAfter(
  { connected, errorNumber }: LoginProbeResult & { readonly kind: "failed" },
  times: number,
): number {
  if (wrongPassword.has(errorNumber)) return times < triesMax ? 0 : Infinity;
  const harmless = errorNumber !== 0 || !connected;
  return harmless ? 0 : backoffMs({ firstMs: againMs }, Math.min(times - 1, 12));
}
