/**
 * The agent's persistent connections to its server. They are opened in advance and tracked by
 * session ID.
 *
 * Abandoning a connection in the middle of a statement leaves an orphaned session, which may still
 * change the server. It is tracked until it is confirmed gone.
 */

import { isSkipGrantTables, skipGrantTables } from "../accounts/privileges.ts";
import { Connection, type ConnectOptions, type Endpoint, type Row } from "./client.ts";
import { bothFailed, DatabaseError, timeoutError, tlsFailed } from "./client_error.ts";
import { Login } from "./login.ts";
import { KilledAppliers, type ReplicationThreads } from "../replication/threads.ts";
import type { ServerCertificate } from "./server_certificate.ts";
import { OwnStalls } from "./own_stalls.ts";
import { loginMsMax } from "./slow_logins.ts";
import { helpUntil, within } from "../../lib/real_clock.ts";
import { ConnectionLimit, tooManyConnections } from "./connection_limit.ts";

/**
 * "poll" polls the status. "log" reads the binary log position, which can block. "work" runs the
 * change queue. "request" sets super_read_only and "release" releases waiting commits; both can block,
 * while "fence" polls and kills. "spare" is the next connection that `fresh` returns. Only
 * "request" accepts several statements in one query. "diagnostics" runs every other query that
 * must work without a new login, so that neither its duration nor its timeout affects a poll.
 * "logins" detects an account change that blocks logins, which can block "diagnostics" too.
 * "accounts" watches the grant tables, and restores the agent's account when it cannot log in.
 */
export type SessionName = typeof names[number];

export interface SessionSettings {
  /** The server's address and the agent's account. */
  readonly endpoint: Endpoint;
  /** See `LoginSettings`. */
  readonly renewPassword?: () => Promise<boolean>;
  /** Timeout for connecting and logging in together. */
  readonly connectMs: number;
  /** Called when the server closes a persistent connection, the first sign of a shutdown. */
  readonly lost?: () => void;
  /** If omitted, no thread counts as stopped by an operator. */
  readonly threads?: ReplicationThreads;
  /** Whether max_connections may be raised for the agent's own logins. */
  readonly isMember?: () => boolean;
  /** Called when the server rejects an operator-configured setting, or runs out of connections. */
  readonly warn?: (message: string) => void;
}

/** The program_name attribute of the agent's sessions. */
export const programName = "xenon";

const names = [
  "fence",
  "request",
  "release",
  "work",
  "poll",
  "log",
  "diagnostics",
  "logins",
  "accounts",
  "spare",
] as const;
/** More at once indicate a missing `release`. */
const freshMax = 8;
/** Beyond this many orphaned sessions, the oldest are forgotten. */
const orphansMax = 64;
const fullRetriesMax = 20;
const makeRoomMs = 100;
/** Long, because a timeout closes the connection, and the server may not accept another. */
const diagnosticsMs = 60_000;

export class Sessions implements AsyncDisposable {
  /** Server stalls caused by these sessions. */
  readonly stalls = new OwnStalls(() => performance.now());
  readonly killedAppliers: KilledAppliers;
  readonly threads: ReplicationThreads | undefined;
  readonly #settings: SessionSettings;
  readonly #kept = new Map<SessionName, Connection>();
  readonly #opening = new Map<SessionName, Promise<Connection>>();
  readonly #fresh = new Set<Connection>();
  readonly #dedicated = new Set<Connection>();
  readonly #closing = new Set<Promise<void>>();
  readonly #orphans = new Set<number>();
  readonly #waiting = new Set<number>();
  #grants: readonly string[] = [];
  readonly #login: Login;
  /** The TCP fallback for a missing socket file. Its refusals do not delay socket logins. */
  readonly #fallback: Login;
  /** Aborts pending logins. */
  readonly #ending = new AbortController();
  /** Since when logins have been waiting for a greeting. */
  #unresponsiveSince: number | null = null;
  #disposed = false;
  readonly #limit: ConnectionLimit;
  #makingRoom: Promise<boolean> | null = null;
  #promoting = false;
  #lacksTls = false;

  constructor(settings: SessionSettings) {
    this.#settings = settings;
    this.threads = settings.threads;
    this.#limit = new ConnectionLimit((message) => settings.warn?.(message));
    this.killedAppliers = new KilledAppliers(() => settings.threads?.applierKilled());
    const usual = {
      ...settings,
      connect: (options: ConnectOptions) => Connection.connect(options),
      account: () => this.#account(),
      now: () => performance.now(),
    };
    this.#login = new Login({
      ...usual,
      endpoint: () => ({ ...settings.endpoint, elsewhere: [] }),
    });
    this.#fallback = new Login({ ...usual, endpoint: () => fallbackOf(settings.endpoint) });
  }

  /** Why the server refused the agent's last login; null if it did not. */
  get refusal(): DatabaseError | null {
    return this.#login.refusal;
  }

  /** Ends the backoff after refused logins. */
  retryLogins(): void {
    for (const login of [this.#login, this.#fallback]) login.retryNow();
  }

  /** The session IDs of all open connections. */
  get ids(): ReadonlySet<number> {
    const all = [...this.#kept.values(), ...this.#fresh, ...this.#dedicated];
    return new Set(all.filter(({ usable }) => usable).map(({ id }) => id));
  }

  /** Whether this login is waiting for the greeting, for no longer than a DNS lookup can take. */
  awaitsGreeting(name: SessionName): boolean {
    const since = this.#unresponsiveSince;
    return this.#opening.has(name) && since !== null && performance.now() - since < loginMsMax;
  }

  /** Whether the server has a thread pool. False before the first connection. */
  get pooled(): boolean {
    return [...this.#kept.values()].some((connection) => connection.pooled);
  }

  /** SHOW GRANTS from when the "fence" connection was opened; empty before that. */
  get grants(): readonly string[] {
    return this.#grants;
  }

  /** Abandoned sessions that are not yet confirmed gone. */
  get orphans(): ReadonlySet<number> {
    return this.#orphans;
  }

  /**
   * Abandoned sessions whose commit waits for an acknowledgement. KILL cannot end them; a fence
   * does.
   */
  get waiting(): ReadonlySet<number> {
    return this.#waiting;
  }

  /** Logs in once more and disconnects, subject to the usual backoff. */
  async probeLogin(): Promise<void> {
    const connection = await this.#connect();
    await connection.close();
  }

  /** The same, and returns the account as `user@host`. */
  async probeAccount(): Promise<string> {
    await using connection = await this.#connect();
    const limits = { deadlineMs: this.#settings.connectMs };
    const [row = {}] = await connection.query("SELECT CURRENT_USER() AS account", limits);
    return String(row["account"]);
  }

  /** What the server offers now, by a new login. Rejects if that fails for another reason than TLS. */
  async certificate(): Promise<ServerCertificate> {
    // MySQL would count and log each attempt with TLS as an aborted connection.
    if (this.#lacksTls && !await this.#offersTls()) return { kind: "none" };
    const how = { connectMs: this.#settings.connectMs, programName, signal: this.#ending.signal };
    // A new object, because a resumed TLS session has no certificate.
    const read = (login: Login) => login.connectWith({ mode: "REQUIRED", ca: null }, how);
    try {
      await using connection = await read(this.#login).catch((error) => {
        const isLost = error instanceof DatabaseError && error.kind === "unreachable";
        if (!isLost || !this.#settings.endpoint.elsewhere?.length) throw error;
        return read(this.#fallback);
      });
      return { kind: "chain", chain: connection.chain() };
    } catch (error) {
      if (!(error instanceof DatabaseError) || error.code !== tlsFailed) throw error;
      // Only a server that accepts this login has rejected the handshake, and not just ended.
      return { kind: await this.#offersTls() ? "unreadable" : "none" };
    }
  }

  async #offersTls(): Promise<boolean> {
    await using connection = await this.#connect();
    this.#lacksTls = !connection.offersTls;
    return connection.offersTls;
  }

  /** A persistent connection if it is open. Never logs in. */
  openNow(name: SessionName): Connection | undefined {
    const kept = this.#kept.get(name);
    return kept?.usable === true ? kept : undefined;
  }

  /**
   * A persistent connection, opened if necessary. A login that outlasts `waitMs` continues in the
   * background for the next caller.
   */
  get(name: SessionName, waitMs = this.#settings.connectMs): Promise<Connection> {
    const kept = this.openNow(name);
    if (kept !== undefined) return Promise.resolve(kept);
    const opening = this.#opening.get(name) ?? this.#open(name);
    this.#opening.set(name, opening);
    return within(waitMs, opening, () => timeoutError("connect to the server", waitMs));
  }

  /** An open connection for a short statement; that of the poll only if there is no other. */
  anyOpen(): Connection | undefined {
    const others = names.filter((name) => name !== "poll" && name !== "accounts");
    return (["diagnostics", "release", ...others, "poll"] as const)
      .map((name) => this.openNow(name)).find((open) => open !== undefined);
  }

  /** Runs a query that may take long on a server with many sessions. */
  async diagnose(sql: string, name: SessionName = "diagnostics"): Promise<readonly Row[]> {
    return await (await this.get(name)).query(sql, { deadlineMs: diagnosticsMs });
  }

  /** The configured name of the agent's account. */
  get user(): string {
    return this.#settings.endpoint.user;
  }

  /** Opens missing connections in the background. */
  warm(): void {
    for (const name of names) {
      // The next caller that needs the connection gets the error.
      if (this.openNow(name) === undefined) this.get(name).catch(() => {});
    }
  }

  /** Opens all persistent connections and waits for them. */
  async open(): Promise<void> {
    await Promise.all(names.map((name) => this.get(name)));
  }

  /** A single-use connection; the caller must `release` it. */
  async fresh(waitMs = this.#settings.connectMs): Promise<Connection> {
    if (this.#fresh.size >= freshMax) {
      throw new RangeError(`Cannot open another connection: ${freshMax} are in use`);
    }
    const endsAt = performance.now() + waitMs;
    for (;;) {
      const spare = await this.get("spare", Math.max(1, endsAt - performance.now()));
      // Only one of several waiting callers gets it.
      if (this.#kept.get("spare") !== spare) continue;
      this.#kept.delete("spare");
      this.#fresh.add(spare);
      return spare;
    }
  }

  /** Runs `work` on a single-use connection. */
  async withFresh<T>(work: (connection: Connection) => Promise<T>): Promise<T> {
    const connection = await this.fresh();
    try {
      return await work(connection);
    } finally {
      this.release(connection);
    }
  }

  /** Like `fresh`, but a fence leaves it open. The caller destroys it. */
  async dedicated(): Promise<Connection> {
    const connection = await this.fresh();
    this.#fresh.delete(connection);
    this.#dedicated.add(connection);
    connection.closed.then(() => this.#dedicated.delete(connection));
    return connection;
  }

  /** Keeps connections free for the agent and the replicas until the promotion has ended. */
  async keepRoomFor(promotion: () => Promise<void>): Promise<void> {
    this.#promoting = true;
    const done = promotion().finally(() => this.#promoting = false);
    await helpUntil(done, () => this.makeRoom(), makeRoomMs);
    await done;
  }

  /** Closes an idle single-use connection in the background. */
  release(connection: Connection): void {
    this.#fresh.delete(connection);
    const closing = connection.close().finally(() => this.#closing.delete(closing));
    this.#closing.add(closing);
  }

  /** Closes the socket of a connection whose statement may still run, or wait for acknowledgements. */
  abandon(connection: Connection, how: "runs" | "waits" = "runs"): void {
    connection.destroy();
    this.#fresh.delete(connection);
    for (const [name, kept] of this.#kept) {
      if (kept === connection) this.#kept.delete(name);
    }
    const orphans = how === "waits" ? this.#waiting : this.#orphans;
    orphans.add(connection.id);
    const oldest = [...orphans][0];
    if (orphans.size > orphansMax && oldest !== undefined) orphans.delete(oldest);
  }

  /** Abandons the "work" connection and all single-use ones. */
  abandonWork(): void {
    const work = this.#kept.get("work");
    if (work !== undefined) this.abandon(work);
    this.abandonFresh();
  }

  /** Abandons all single-use connections. */
  abandonFresh(): void {
    for (const connection of [...this.#fresh]) this.abandon(connection, "waits");
  }

  /** Closes all persistent connections. They reopen on demand. */
  async closeAll(only: readonly SessionName[] = [...this.#kept.keys()]): Promise<void> {
    const all = only.flatMap((name) => this.#kept.get(name) ?? []);
    for (const name of only) this.#kept.delete(name);
    await Promise.all(all.map((connection) => connection.close()));
  }

  /** Stops tracking sessions that are confirmed gone. */
  forget(ids: Iterable<number>): void {
    for (const id of [...ids]) {
      this.#orphans.delete(id);
      this.#waiting.delete(id);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#disposed = true;
    this.#ending.abort();
    for (const connection of this.#dedicated) connection.destroy();
    const all = [...this.#kept.values(), ...this.#fresh];
    this.#kept.clear();
    this.#fresh.clear();
    await Promise.allSettled([...this.#opening.values()]);
    await Promise.all([...all.map((connection) => connection.close()), ...this.#closing]);
  }

  async #open(name: SessionName): Promise<Connection> {
    this.#unresponsiveSince ??= performance.now();
    try {
      const connection = await this.#connectEvenIfFull(name);
      this.#unresponsiveSince = null;
      // Read now: SHOW GRANTS blocks behind an account change that waits for an acknowledgement.
      if (name === "fence") this.#grants = await grantsOf(connection, this.#settings.connectMs);
      this.#kept.set(name, connection);
      connection.closed.then(() => {
        // An earlier refusal must not hide a shutdown, which could confirm unacknowledged commits.
        if (name === "poll") this.retryLogins();
        if (!this.#disposed && this.#kept.get(name) === connection) this.#settings.lost?.();
      });
      return connection;
    } catch (error) {
      if (!(error instanceof DatabaseError && error.kind === "timeout")) {
        this.#unresponsiveSince = null;
      }
      throw error;
    } finally {
      this.#opening.delete(name);
    }
  }

  /** Routine checks use the spare connection, and do not justify changing the limit. */
  async #connectEvenIfFull(name: SessionName): Promise<Connection> {
    for (let retries = 0;; retries++) {
      try {
        return await this.#connect(name === "request");
      } catch (error) {
        const full = error instanceof DatabaseError && error.errno === tooManyConnections;
        const needed = this.#promoting || name !== "spare" && this.#settings.isMember?.();
        if (!full || !needed || retries === fullRetriesMax || !await this.makeRoom()) throw error;
      }
    }
  }

  /**
   * Raises max_connections if it is nearly reached; a promotion closes idle clients as a last resort.
   * Concurrent callers share one attempt. False if no room was made.
   */
  makeRoom(): Promise<boolean> {
    const connection = this.anyOpen();
    if (connection === undefined) return Promise.resolve(false);
    return this.#makingRoom ??= this.#limit.makeRoom(connection)
      .then((made) => made || this.#promoting && this.#limit.closeIdleClients(connection))
      .catch(() => false).finally(() => this.#makingRoom = null);
  }

  async #connect(batches = false): Promise<Connection> {
    const closed = "Cannot connect: the agent has closed its connections";
    if (this.#disposed) throw new Error(closed);
    const connection = await this.#logIn(batches);
    if (!this.#disposed) return connection;
    await connection.close();
    throw new Error(closed);
  }

  async #logIn(batches: boolean): Promise<Connection> {
    const how = { connectMs: loginMsMax, programName, batches, signal: this.#ending.signal };
    try {
      return await this.#login.connect(how);
    } catch (error) {
      const { elsewhere = [] } = this.#settings.endpoint;
      const lost = error instanceof DatabaseError && error.kind === "unreachable";
      if (!lost || elsewhere.length === 0) throw error;
      return await this.#fallback.connect(how).catch((other) => {
        if (!(other instanceof DatabaseError)) throw other;
        // Only a refused connection on the fallback suggests that the server is down.
        throw bothFailed(error, other, other.kind === "denied" ? "unreachable" : other.kind);
      });
    }
  }

  /** Uses the least important session, since a timeout would destroy it. */
  async #account(): Promise<string | null> {
    const living = this.openNow("log");
    if (living === undefined) return null;
    try {
      const sql = "SHOW CREATE USER CURRENT_USER()";
      const [row = {}] = await living.query(sql, { deadlineMs: this.#settings.connectMs });
      return Object.values(row).join();
    } catch {
      return null;
    }
  }
}

function fallbackOf({ socketPath: _, elsewhere = [], ...endpoint }: Endpoint): Endpoint {
  const [first = {}, ...others] = elsewhere;
  return { ...endpoint, ...first, elsewhere: others };
}

/** Has no grant if the server rejects SHOW GRANTS. */
async function grantsOf(connection: Connection, deadlineMs: number): Promise<readonly string[]> {
  try {
    const rows = await connection.query("SHOW GRANTS", { deadlineMs });
    return rows.flatMap((row) => Object.values(row)).filter((value) => typeof value === "string");
  } catch (error) {
    if (isSkipGrantTables(error)) return [skipGrantTables];
    if (error instanceof DatabaseError && error.kind === "sql") return [];
    connection.destroy();
    throw error;
  }
}
