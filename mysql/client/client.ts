/**
 * One connection to a MySQL server, with a timeout on every call.
 *
 * A timeout destroys the socket, which is the only way to settle the statement's promise and let
 * the process exit. The server may keep executing the statement; use `killAndVerify` on a second
 * connection if that matters.
 */

import type { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import type { Connection as WireConnection, QueryError, TypeCast } from "mysql2";
import { DatabaseError, detailsOf, shownMessage, shownSql, timeoutError } from "./client_error.ts";
import { ConnectOptions, openWire, sendDump, sendUnreadDump, type Wire } from "./client_wire.ts";
import { pauseReading } from "../../lib/flow_control.ts";
import { applySessionSettings } from "./session_settings.ts";
import { after } from "../../lib/real_clock.ts";

export type { ConnectOptions, Endpoint } from "./client_wire.ts";

export interface QueryOptions {
  /** Covers the whole call, including the wait behind earlier statements. */
  readonly deadlineMs: number;
  /** Called at the deadline; true grants the same time again. */
  readonly extend?: () => boolean;
  /** Values for the question marks in the statement. */
  readonly values?: readonly Value[];
  /** Cuts the column Info of each row as it arrives. It may hold a statement of any length. */
  readonly infoBytesMax?: number;
}

export interface DumpOptions extends QueryOptions {
  readonly silenceMs: number;
  /** A longer event is cut, and ends the dump. */
  readonly eventBytesMax?: number;
}

export type Value = string | number | bigint | boolean | null | Uint8Array;

/**
 * Column name to value. BIGINT, DECIMAL, numeric system variables, dates and JSON are strings.
 * Smaller numeric types are numbers, and binary types are bytes.
 */
export type Row = Readonly<Record<string, string | number | null | Uint8Array>>;

export interface ChangeResult {
  readonly affectedRows: number;
}

type Send = (done: (error: QueryError | null, result?: unknown) => void) => void;

/** More queued statements than this indicate a missing await. */
const queueMax = 32;
/** Timeout for COM_QUIT, after which the socket is destroyed. */
const closeMs = 200;
/** ER_QUERY_INTERRUPTED, after a KILL QUERY. */
const queryInterrupted = 1317;
const binaryCharset = 63;

/** A connection to one server. It runs one statement at a time, in the order of the calls. */
export class Connection implements AsyncDisposable {
  /** The session ID, as in SHOW PROCESSLIST and KILL. */
  readonly id: number;
  /** A socket path or host:port. */
  readonly target: string;
  /** Whether the server supports TLS, even if this connection does not use it. */
  readonly offersTls: boolean;
  /** See `Wire`. */
  readonly chain: () => string;
  /** Resolves when either side closes the socket. */
  readonly closed: Promise<void>;
  /** When the server last answered a statement, by `performance.now()`. */
  answeredAt = performance.now();
  #pooled = false;
  readonly #wire: WireConnection;
  readonly #socket: Socket;
  readonly #waiting = new Set<(reason: DatabaseError) => void>();

  private constructor({ wire, socket, target, offersTls, chain }: Wire) {
    this.#wire = wire;
    this.#socket = socket;
    this.id = wire.threadId ?? 0;
    this.target = target;
    this.offersTls = offersTls;
    this.chain = chain;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.closed = promise;
    this.#socket.once("close", () => {
      resolve();
      this.#failAll(lost(`Lost the connection to ${target}`));
    });
    if (this.#socket.destroyed) resolve();
  }

  /**
   * Connects, logs in and applies the session settings. Rejects with a DatabaseError of any kind but
   * "sql".
   */
  static async connect(options: ConnectOptions): Promise<Connection> {
    const attempt = (password: string) => Connection.#login({ ...options, password });
    const connection =
      await (options.passwords?.login(options.password, attempt) ?? attempt(options.password));
    if (options.asApplication !== true) await connection.#applySettings(options);
    return connection;
  }

  static async #login(options: ConnectOptions): Promise<Connection> {
    const { user, preferredUser = user } = options;
    try {
      return new Connection(await openWire({ ...options, user: preferredUser }));
    } catch (error) {
      const denied = error instanceof DatabaseError && error.kind === "denied";
      if (!denied || preferredUser === user) throw error;
      return new Connection(await openWire(options));
    }
  }

  async #applySettings({ connectMs, signal }: ConnectOptions): Promise<void> {
    const abort = () => this.destroy();
    signal?.addEventListener("abort", abort);
    try {
      this.#pooled = await applySessionSettings((sql) =>
        this.query(sql, { deadlineMs: connectMs })
      );
    } catch (error) {
      this.destroy();
      if (!(error instanceof DatabaseError)) throw error;
      const { kind, code, errno, detail } = error;
      const refused = errno === queryInterrupted ? "lost" : "denied";
      const details = { kind: kind === "sql" ? refused : kind, code, errno, detail } as const;
      throw new DatabaseError(`Cannot start a session on ${this.target}: ${detail}`, details);
    } finally {
      signal?.removeEventListener("abort", abort);
    }
  }

  /** Whether the server has a thread pool, in which a statement may wait for a free thread. */
  get pooled(): boolean {
    return this.#pooled;
  }

  /** False once the socket is closed; every later statement is rejected as lost. */
  get usable(): boolean {
    return !this.#socket.destroyed;
  }

  /** Runs a statement and returns its rows; none for a statement that gives no result set. */
  async query(sql: string, options: QueryOptions): Promise<readonly Row[]> {
    const result = await this.#run(sql, options);
    return Array.isArray(result) ? result as readonly Row[] : [];
  }

  /** Runs a statement and returns the number of affected rows. */
  async change(sql: string, options: QueryOptions): Promise<ChangeResult> {
    const result = await this.#run(sql, options) as { readonly affectedRows?: number };
    return { affectedRows: result.affectedRows ?? 0 };
  }

  /** Commits, and returns the transaction's GTID. The session needs session_track_gtids = OWN_GTID. */
  async commit(options: QueryOptions): Promise<string> {
    const result = await this.#run("COMMIT", options) as { stateChanges?: { gtids: string[] } };
    return result.stateChanges?.gtids.join() ?? "";
  }

  /** Runs a statement that has one character for each byte. No other statement may be waiting. */
  async sendBytes(bytes: string, options: QueryOptions): Promise<void> {
    const { config } = this.#wire;
    const { charsetNumber } = config;
    config.charsetNumber = binaryCharset;
    await this.#run(bytes, options).finally(() => Object.assign(config, { charsetNumber }));
  }

  /**
   * Yields the rows of a query with binary columns, and reads only as fast as the caller. It has no
   * timeout. Stopping early destroys the connection.
   */
  async *streamBytes(sql: string): AsyncGenerator<readonly (Buffer | null)[]> {
    const rows = this.#wire.query({ sql, rowsAsArray: true }).stream({ highWaterMark: 4 });
    const fail = (error: DatabaseError) => void rows.destroy(error);
    this.#waiting.add(fail);
    try {
      yield* rows;
    } finally {
      this.#waiting.delete(fail);
      if (!rows.readableEnded) this.destroy();
    }
  }

  /**
   * Requests the binary log from the start of a file, and stops reading after the first event. The
   * connection can then only be destroyed.
   */
  async startUnreadDump(file: string, limits: QueryOptions): Promise<void> {
    // The driver's stream is the TLS session, if there is one.
    const { stream } = this.#wire as WireConnection & { readonly stream: Socket };
    await this.#command(
      "COM_BINLOG_DUMP",
      limits,
      (done) => sendUnreadDump({ stream, socket: this.#socket }, file, done),
    );
  }

  /**
   * Sends a dump command, and passes on the start of each event until `isLast` returns true. The
   * connection can then only be destroyed.
   */
  async readDump(
    request: Uint8Array,
    isLast: (event: Uint8Array) => boolean,
    { deadlineMs, silenceMs, eventBytesMax = 2 ** 20 }: DumpOptions,
  ): Promise<void> {
    const { stream } = this.#wire as WireConnection & { readonly stream: Socket };
    const name = "COM_BINLOG_DUMP_GTID";
    stream.setTimeout(silenceMs, () => this.#timeOut(name, silenceMs));
    await this.#command(
      name,
      { deadlineMs },
      (done) => sendDump(stream, request, { isLast, eventBytesMax }, done),
    );
  }

  /** Makes the server wait during `readDump`. */
  pauseDump(isPaused: boolean): void {
    const { stream } = this.#wire as WireConnection & { readonly stream: Socket };
    pauseReading({ stream, socket: this.#socket }, isPaused);
  }

  /** Closes the socket immediately. Pending statements are rejected as lost. */
  destroy(): void {
    // First, so that pending statements get this error instead of a TLS error.
    this.#failAll(lost(`Closed the connection to ${this.target}`));
    this.#socket.destroy();
  }

  /** Closes the connection, with COM_QUIT if it is idle. */
  async close(): Promise<void> {
    if (this.#waiting.size > 0) this.destroy();
    if (!this.usable) return;
    const timer = setTimeout(() => this.destroy(), closeMs);
    this.#wire.end(() => this.#socket.destroy());
    await this.closed;
    clearTimeout(timer);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #run(sql: string, { values = [], infoBytesMax, ...limits }: QueryOptions): Promise<unknown> {
    const typeCast: TypeCast = (field, next) =>
      field.name === "Info" ? field.buffer()?.toString("utf8", 0, infoBytesMax) ?? null : next();
    const query = { sql, values: [...values], ...infoBytesMax !== undefined && { typeCast } };
    return this.#command(sql, limits, (done) => this.#wire.query(query, done));
  }

  #command(sql: string, { deadlineMs, extend }: QueryOptions, send: Send): Promise<unknown> {
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    if (!this.usable) {
      reject(lost(`Cannot run "${shownSql(sql)}": the connection to ${this.target} is closed`));
      return promise;
    }
    if (this.#waiting.size >= queueMax) {
      const reason = `${queueMax} statements are already waiting on ${this.target}`;
      reject(new RangeError(`Cannot run "${shownSql(sql)}": ${reason}`));
      return promise;
    }
    const expire = () => {
      if (extend?.()) cancel = after(deadlineMs, expire);
      else this.#timeOut(sql, deadlineMs);
    };
    let cancel = after(deadlineMs, expire);
    const fail = (reason: DatabaseError) => {
      cancel();
      this.#waiting.delete(fail);
      reject(reason);
    };
    this.#waiting.add(fail);
    send((error, result) => {
      this.answeredAt = performance.now();
      if (error !== null) return fail(this.#failure(sql, error));
      cancel();
      this.#waiting.delete(fail);
      resolve(result);
    });
    return promise;
  }

  #timeOut(sql: string, deadlineMs: number): void {
    this.#failAll(timeoutError(`run "${shownSql(sql)}" on ${this.target}`, deadlineMs));
    this.#socket.destroy();
  }

  #failAll(error: DatabaseError): void {
    for (const fail of [...this.#waiting]) fail(error);
  }

  #failure(sql: string, error: QueryError): DatabaseError {
    const message = shownMessage(error, sql);
    const details = detailsOf(error);
    // A lost connection is never reused, whatever the driver's state.
    if (details.kind !== "sql") this.#socket.destroy();
    return new DatabaseError(
      `Cannot run "${shownSql(sql)}" on ${this.target}: ${message}`,
      { ...details, detail: message },
    );
  }
}

function lost(text: string): DatabaseError {
  return new DatabaseError(text, { kind: "lost", code: "PROTOCOL_CONNECTION_LOST", errno: 0 });
}
