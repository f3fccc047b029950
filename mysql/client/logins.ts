/**
 * Logins that an agent repeats to prove that a failover would work: sessions that were opened long ago say
 * nothing about new ones. They cost a few milliseconds each, and never lock an account.
 */

import type { Endpoint } from "./client.ts";
import { DatabaseError } from "./client_error.ts";
import { messageOf } from "../../lib/message_of.ts";
import { type ReplicaName, replicationAccount } from "../accounts/replication_account.ts";
import { rowsOf, text } from "../sql/rows.ts";
import type { Sessions } from "./sessions.ts";
import { quoteString } from "../sql/quote.ts";
import { type LoginProbeResult, probeLogin } from "./login_probe.ts";

export interface LoginsParts {
  readonly sessions: Sessions;
  /** How the agent reaches its own server. */
  readonly endpoint: Endpoint;
  readonly replication: { readonly user: string; readonly password: string };
  readonly statementMs: () => number;
  /** Monotonic milliseconds. */
  readonly now: () => number;
}

/** Where a replica would log in, and as whom. */
export interface ReplicaLogin {
  /** Null for the server beside this agent. */
  readonly source: { readonly host: string; readonly port: number } | null;
  readonly replica: ReplicaName;
  /** As whom its receiver logs in already; null where it has none. */
  readonly user: string | null;
}

/** A server that looks up names may take ten seconds for its first word, and that is worth knowing. */
const visitMs = 15_000;
/** A wrong password or plugin. The server counts these, and may lock the account (FAILED_LOGIN_ATTEMPTS). */
const wrongPassword: ReadonlySet<number> = new Set([1045, 1698]);
/** No sensible limit for wrong passwords is lower. */
const triesMax = 2;
/** After a handshake that broke off; then twice as long each time, as 100 lock a host out (max_connect_errors). */
const againMs = 30_000;

/** An account as it is: another text as soon as its password was set. */
function stampQuery(condition: string): string {
  const parts = "plugin, authentication_string, password_last_changed";
  return `SELECT SHA2(GROUP_CONCAT(CONCAT_WS(' ', ${parts})), 256) AS stamp FROM mysql.user WHERE ${condition}`;
}

/** What is remembered of the last login with one account at one server, while it failed. */
interface Failure {
  readonly visited: LoginProbeResult;
  /** Password and account as they were: with others it is another login. */
  readonly of: string;
  readonly times: number;
  readonly notBefore: number;
}

/** The new logins of one agent. None of them ever rejects. */
export class Logins {
  readonly #parts: LoginsParts;
  readonly #visit: typeof probeLogin;
  readonly #failures = new Map<string, Failure>();

  constructor(parts: LoginsParts, once = probeLogin) {
    this.#parts = parts;
    this.#visit = once;
  }

  /** As the agent at its own server, by the same rules as all its logins there. */
  async agent(): Promise<LoginProbeResult> {
    const { now, sessions } = this.#parts;
    const begunAt = now();
    try {
      await sessions.prove();
      const loggedInMs = now() - begunAt;
      return { kind: "in", serverUuid: "", serverId: 0, greetingMs: loggedInMs, loggedInMs };
    } catch (error) {
      return failed(error);
    }
  }

  /** As a replica: at another member, or at the own server, where the others may log in one day. */
  async replica({ source, replica, user }: ReplicaLogin): Promise<LoginProbeResult> {
    const { endpoint, replication } = this.#parts;
    const name = user ?? replicationAccount(replication.user, replica);
    const place = { ...(source ?? endpoint), user: name, password: replication.password };
    const key = source === null ? "replica" : `${source.host}:${source.port}`;
    // All servers get the accounts of the leader, so a change there can be seen here.
    return await this.#login(key, place, `User = ${quoteString(name)}`);
  }

  /** Where a failure must not be repeated yet, its answer is given again. */
  async #login(key: string, endpoint: Endpoint, account: string): Promise<LoginProbeResult> {
    const of = [endpoint.user, endpoint.password, await this.#stamp(account)].join(" ");
    const last = this.#failures.get(key);
    const before = last?.of === of ? last : undefined;
    if (before !== undefined && this.#parts.now() < before.notBefore) return before.visited;
    const visited = await this.#visit({ ...endpoint, deadlineMs: visitMs });
    const times = (before?.times ?? 0) + 1;
    if (visited.kind === "in") this.#failures.delete(key);
    else {
      const notBefore = this.#parts.now() + pauseAfter(visited, times);
      this.#failures.set(key, { visited, of, times, notBefore });
    }
    return visited;
  }

  /** Asked over a session that is there: opening one would be the very login that must not be repeated. */
  async #stamp(account: string): Promise<string> {
    const { sessions, statementMs } = this.#parts;
    try {
      const sql = stampQuery(account);
      const rows = rowsOf(
        await sessions.openNow("look")?.query(sql, { deadlineMs: statementMs() }),
      );
      return rows[0] === undefined ? "" : text(rows[0], "stamp", "");
    } catch {
      // Without a way to see a change only another password of the config makes a new try.
      return "";
    }
  }
}

function failed(error: unknown): LoginProbeResult {
  const { kind = "sql", errno = 0, code } = error instanceof DatabaseError ? error : {};
  const because = messageOf(error);
  return {
    kind: "failed",
    reason: kind,
    errorNumber: errno,
    code,
    because,
    connected: true,
    greetingMs: null,
  };
}

/** How long a login that failed so often is not tried again. */
function pauseAfter(
  { connected, errorNumber }: LoginProbeResult & { readonly kind: "failed" },
  times: number,
): number {
  if (wrongPassword.has(errorNumber)) return times < triesMax ? 0 : Infinity;
  const harmless = errorNumber !== 0 || !connected;
  return harmless ? 0 : againMs * 2 ** Math.min(times - 1, 12);
}
