/**
 * The connections of one agent to its server: opened before they are needed, and known by their ids.
 *
 * A connection that was given up while a statement ran leaves a stray: a session that may still act on
 * the server. Strays are remembered until somebody has seen them gone.
 */

import { Connection, type ConnectOptions, type Endpoint } from "./client.ts";
import { DatabaseError } from "./client_error.ts";
import { Login } from "./login.ts";
import { KilledAppliers } from "../replication/killed_appliers.ts";
import type { ReplicationThreads } from "../replication/threads.ts";
import { OwnStalls } from "./own_stalls.ts";
import { lookupMsMax } from "./slow_logins.ts";
import { within } from "../../lib/real_clock.ts";

/**
 * "look" reads facts, "log" the one that waits for writes to the binary log. "work" runs the one queue of
 * changes. "request" carries the request for super_read_only, which may hang, "release" the end of
 * semi-sync, which may take long, and "fence" the kills and looks meanwhile. "spare" is the next fresh one.
 */
export type SessionName = "look" | "log" | "work" | "request" | "release" | "fence" | "spare";

export interface SessionSettings {
  readonly endpoint: Endpoint;
  /** See `LoginSettings`. */
  readonly renewPassword?: () => Promise<boolean>;
  /** Limit for connecting and logging in together. */
  readonly connectMs: number;
  /** A kept connection was closed by the other side: the first sign of a server that goes down. */
  readonly lost?: () => void;
  /** Left out, no thread counts as stopped by an operator. */
  readonly threads?: ReplicationThreads;
}

/** How the server shows our sessions: the attribute program_name. */
export const programName = "xenon";

const names: readonly SessionName[] = [
  "fence",
  "request",
  "release",
  "work",
  "look",
  "log",
  "spare",
];
/** More of them at a time mean that somebody forgot to release one. */
const freshMax = 8;
/** A server that looks up the agent's name would never be seen again, were each login cut off before that. */
const loginMsMax = lookupMsMax + 10_000;
/** The oldest strays of a server that never lets go of them are forgotten. */
const straysMax = 64;

/** Keeps the connections of one agent. */
export class Sessions implements AsyncDisposable {
  /** What the statements of these sessions keep others from. */
  readonly stalls = new OwnStalls(() => performance.now());
  readonly endedAppliers: KilledAppliers;
  readonly threads: ReplicationThreads | undefined;
  readonly #settings: SessionSettings;
  readonly #kept = new Map<SessionName, Connection>();
  readonly #opening = new Map<SessionName, Promise<Connection>>();
  readonly #fresh = new Set<Connection>();
  readonly #closing = new Set<Promise<void>>();
  readonly #strays = new Set<number>();
  readonly #waiting = new Set<number>();
  #grants: readonly string[] = [];
  readonly #login: Login;
  /** Past a socket whose file is missing: a no heard there says nothing about the socket. */
  readonly #aside: Login;
  /** Ends the logins that are under way. */
  readonly #ending = new AbortController();
  /** Since when the server has said nothing to logins. */
  #silentSince: number | null = null;
  #disposed = false;

  constructor(settings: SessionSettings) {
    this.#settings = settings;
    this.threads = settings.threads;
    this.endedAppliers = new KilledAppliers(() => settings.threads?.applierKilled());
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
    this.#aside = new Login({ ...usual, endpoint: () => asideOf(settings.endpoint) });
  }

  /** Why the server lets no new session of the agent in; null while it does, as far as was tried. */
  get refusal(): DatabaseError | null {
    return this.#login.refusal;
  }

  /** The server's numbers of all sessions that are ours now. */
  get ids(): ReadonlySet<number> {
    const living = [...this.#kept.values(), ...this.#fresh].filter(({ usable }) => usable);
    return new Set(living.map(({ id }) => id));
  }

  /** Does this login wait for the server's first word, no longer than a lookup of names takes? */
  enters(name: SessionName): boolean {
    const since = this.#silentSince;
    return this.#opening.has(name) && since !== null && performance.now() - since < loginMsMax;
  }

  /** Does the server take TLS? True before anybody was there. */
  get offersTls(): boolean {
    return [...this.#kept.values()].every((connection) => connection.offersTls);
  }

  /** What the account of "fence" was granted when that was opened, as SHOW GRANTS says it; empty before. */
  get grants(): readonly string[] {
    return this.#grants;
  }

  /** Sessions of ours that were given up and not yet seen gone. */
  get strays(): ReadonlySet<number> {
    return this.#strays;
  }

  /** Strays whose commit waits for acknowledgements: no KILL ends them, only a fence releases them. */
  get waiting(): ReadonlySet<number> {
    return this.#waiting;
  }

  /** One more login of the agent, ended at once. It is refused, and tried again, as any other would be. */
  async prove(): Promise<void> {
    const connection = await this.#connect();
    await connection.close();
  }

  /** A kept connection if it is open, without any new login. */
  openNow(name: SessionName): Connection | undefined {
    const kept = this.#kept.get(name);
    return kept?.usable === true ? kept : undefined;
  }

  /**
   * A kept connection, opened now where it is missing or was lost. A login that takes longer goes on, and
   * whoever asks next may find it done.
   */
  get(name: SessionName, waitMs = this.#settings.connectMs): Promise<Connection> {
    const kept = this.openNow(name);
    if (kept !== undefined) return Promise.resolve(kept);
    const opening = this.#opening.get(name) ?? this.#open(name);
    this.#opening.set(name, opening);
    return within(waitMs, opening, () => this.#late(waitMs));
  }

  /** Opens what is missing in the background; the next call tries again what failed. */
  warm(): void {
    for (const name of names) {
      // Whoever needs the connection gets the error then, with a caller to tell it to.
      this.get(name).catch(() => {});
    }
  }

  /** Opens all kept connections and waits for them. */
  async open(): Promise<void> {
    await Promise.all(names.map((name) => this.get(name)));
  }

  /** A connection of its own for one purpose: the spare one where there is one; see `release`. */
  async fresh(waitMs = this.#settings.connectMs): Promise<Connection> {
    if (this.#fresh.size >= freshMax) {
      throw new RangeError(`Cannot open another connection as ${freshMax} are in use`);
    }
    const endsAt = performance.now() + waitMs;
    for (;;) {
      const spare = await this.get("spare", Math.max(1, endsAt - performance.now()));
      // Of several that waited for it one gets it.
      if (this.#kept.get("spare") !== spare) continue;
      this.#kept.delete("spare");
      this.#fresh.add(spare);
      return spare;
    }
  }

  /** Ends a fresh connection that is idle. The goodbye has a limit and nobody needs to wait for it. */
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
    const strays = how === "waits" ? this.#waiting : this.#strays;
    strays.add(connection.id);
    const oldest = [...strays][0];
    if (strays.size > straysMax && oldest !== undefined) strays.delete(oldest);
  }

  /** Abandons the connection of this name, if it is open, and all fresh ones. */
  abandonWork(): void {
    const work = this.#kept.get("work");
    if (work !== undefined) this.abandon(work);
    this.abandonFresh();
  }

  /** Abandons all fresh connections: what they wait for is no longer wanted. */
  abandonFresh(): void {
    for (const connection of [...this.#fresh]) this.abandon(connection, "waits");
  }

  /** Closes all kept connections; whoever needs one opens it anew. */
  async letGo(): Promise<void> {
    const all = [...this.#kept.values()];
    this.#kept.clear();
    await Promise.all(all.map((connection) => connection.close()));
  }

  /** These strays were seen gone. */
  forget(ids: Iterable<number>): void {
    for (const id of [...ids]) {
      this.#strays.delete(id);
      this.#waiting.delete(id);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#disposed = true;
    this.#ending.abort();
    const all = [...this.#kept.values(), ...this.#fresh];
    this.#kept.clear();
    this.#fresh.clear();
    await Promise.allSettled([...this.#opening.values()]);
    await Promise.all([...all.map((connection) => connection.close()), ...this.#closing]);
  }

  async #open(name: SessionName): Promise<Connection> {
    this.#silentSince ??= performance.now();
    try {
      const connection = await this.#connect();
      this.#silentSince = null;
      // Asked now, as it waits behind a change of accounts that waits for its acknowledgement.
      if (name === "fence") this.#grants = await grantsOf(connection, this.#settings.connectMs);
      this.#kept.set(name, connection);
      connection.closed.then(() => {
        if (!this.#disposed && this.#kept.get(name) === connection) this.#settings.lost?.();
      });
      return connection;
    } catch (error) {
      if (!(error instanceof DatabaseError && error.kind === "timeout")) this.#silentSince = null;
      throw error;
    } finally {
      this.#opening.delete(name);
    }
  }

  #late(waitMs: number): DatabaseError {
    const text = `Cannot connect to the server: no answer within ${Math.round(waitMs)} ms`;
    return new DatabaseError(text, { kind: "timeout", code: "ETIMEDOUT", errno: 0 });
  }

  async #connect(): Promise<Connection> {
    const closed = "Cannot connect as the connections were closed for good";
    if (this.#disposed) throw new Error(closed);
    const connection = await this.#enter();
    await plainMode(connection, loginMsMax);
    if (!this.#disposed) return connection;
    await connection.close();
    throw new Error(closed);
  }

  async #enter(): Promise<Connection> {
    const how = { connectMs: loginMsMax, programName, signal: this.#ending.signal };
    try {
      return await this.#login.connect(how);
    } catch (error) {
      const { elsewhere = [] } = this.#settings.endpoint;
      const lost = error instanceof DatabaseError && error.kind === "unreachable";
      if (!lost || elsewhere.length === 0) throw error;
      return await this.#aside.connect(how).catch((other) => {
        throw besides(error, other);
      });
    }
  }

  /** Asked of the session that is missed least, should the answer not come. */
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

function asideOf({ socketPath: _, elsewhere = [], ...endpoint }: Endpoint): Endpoint {
  const [first = {}, ...others] = elsewhere;
  return { ...endpoint, ...first, elsewhere: others };
}

/** A door that is closed everywhere is that of a server that goes down; all else says little about it. */
function besides(error: DatabaseError, other: unknown): unknown {
  if (!(other instanceof DatabaseError)) return other;
  const { code, errno } = other;
  const kind = other.kind === "denied" ? "unreachable" : other.kind;
  return new DatabaseError(`${error.message}; ${other.message}`, { kind, code, errno });
}

/**
 * A server's defaults for everybody are not for our sessions. Under NO_BACKSLASH_ESCAPES a backslash in a
 * name or a password would arrive twice; a marker would not commit, or end its session; looks would be cut
 * short, refused or cut off; and what was opened beforehand would be closed when a fence needs it, while
 * clients have taken all other connections.
 */
const plainSettings = [
  "sql_mode = 'NO_ENGINE_SUBSTITUTION'",
  "completion_type = 'NO_CHAIN'",
  "autocommit = 1",
  "max_execution_time = 0",
  "sql_select_limit = 18446744073709551615",
  "max_join_size = 18446744073709551615",
  "sql_big_selects = 1",
  // A year, the greatest value.
  "wait_timeout = 31536000",
];
/** Before 5.7.20 this variable has another name, and the server takes it for a comment. */
export const plainSql = `SET SESSION ${
  plainSettings.join(", ")
} /*!50720 , transaction_read_only = OFF */`;

/** For one session; a server that refuses it loses the connection. */
export async function plainMode(connection: Connection, deadlineMs: number): Promise<void> {
  try {
    await connection.query(plainSql, { deadlineMs });
  } catch (error) {
    connection.destroy();
    throw error;
  }
}

/** What the server refuses to say is empty: without grant tables everything is allowed. */
async function grantsOf(connection: Connection, deadlineMs: number): Promise<readonly string[]> {
  try {
    const rows = await connection.query("SHOW GRANTS", { deadlineMs });
    return rows.flatMap((row) => Object.values(row)).filter((value) => typeof value === "string");
  } catch (error) {
    if (error instanceof DatabaseError && error.kind === "sql") return [];
    connection.destroy();
    throw error;
  }
}
