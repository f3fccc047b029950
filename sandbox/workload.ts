/**
 * The set workload: writers insert unique integers on the current primary and record each outcome.
 * At the end, every acknowledged integer must be present.
 */
import { waitFor } from "./wait.ts";
import { Connection } from "../mysql/client/client.ts";
import { DatabaseError } from "../mysql/client/client_error.ts";
import type { Ledger } from "./ledger.ts";
import type { Locator, Target } from "./locator.ts";
import { pause } from "../lib/real_clock.ts";

/** Must be unprivileged: an account that bypasses read_only would hide fencing bugs. */
export interface Account {
  readonly user: string;
  readonly password: string;
}

export interface WorkloadOptions {
  readonly locator: Locator;
  /** The locator starts and stops with the writers. */
  readonly ownsLocator?: boolean;
  readonly ledger: Ledger;
  readonly account: Account;
  readonly writers: number;
  /** Milliseconds between a writer's inserts. Default: 5. */
  readonly everyMs?: number;
  /** The timeout of a login and of a write. The defaults are short, to measure downtime. */
  readonly timeoutMs?: number;
  /** Reconnects for each write and has no timeouts, like many web applications. */
  readonly patient?: true;
  /** The writers ignore the server's session defaults, such as autocommit. */
  readonly plainSessions?: boolean;
}

export const tableName = "xenon_demo.numbers";
export const probesName = "xenon_demo.probes";
export const largeRowsTableName = "xenon_demo.papers";

/** The statements that create the tables and the account of the writers. */
export function workloadSchema({ user, password }: Account): readonly string[] {
  const key = "number BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY";
  return [
    "CREATE DATABASE xenon_demo",
    `CREATE TABLE ${tableName} (number BIGINT NOT NULL PRIMARY KEY)`,
    `CREATE TABLE ${probesName} (${key})`,
    `CREATE TABLE ${largeRowsTableName} (${key}, body LONGBLOB)`,
    `CREATE USER ${user} IDENTIFIED BY '${password}'`,
    `GRANT SELECT, INSERT ON xenon_demo.* TO ${user}`,
  ];
}

const defaultEveryMs = 5;
const connectMs = 200;
/** A typical client timeout. */
const patientMs = 30_000;
/**
 * Errors during commit, in a file write, in the storage engine and in the binary log. A server that
 * cannot write its logs returns these in mid-commit, and crash recovery may still commit.
 */
const amidCommit = new Set([1026, 1030, 1180, 1598]);
const readMs = 500;

/** Writers that run until they are stopped. */
export class Workload implements AsyncDisposable {
  /** The message of every failed login or write. */
  readonly errors: string[] = [];
  readonly #options: WorkloadOptions;
  #stopped = false;
  #writers: Promise<void>[] = [];

  constructor(options: WorkloadOptions) {
    this.#options = options;
  }

  start(): void {
    if (this.#options.ownsLocator) this.#options.locator.start();
    this.#writers = Array.from({ length: this.#options.writers }, () => this.#write());
  }

  get locator(): Locator {
    return this.#options.locator;
  }

  /** Waits until the ledger has `count` acknowledged writes that were sent after this call. */
  async waitForWrites(count = 1): Promise<void> {
    const { acknowledged } = this.#options.ledger;
    const since = performance.now();
    await waitFor(
      () =>
        acknowledged.length >= count &&
        acknowledged.slice(-count).every(({ sentAt }) => sentAt > since),
      () => `no write is acknowledged: ${this.errors.at(-1)}`,
    );
  }

  /** Waits for the writes in progress. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.all(this.#writers);
    if (this.#options.ownsLocator) await this.#options.locator[Symbol.asyncDispose]();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #write(): Promise<void> {
    const { everyMs = defaultEveryMs } = this.#options;
    let session: Session | null = null;
    while (!this.#stopped) {
      const startedAt = performance.now();
      session = await this.#attempt(session);
      const waitMs = everyMs - (performance.now() - startedAt);
      if (waitMs > 0) await pause(waitMs);
    }
    await session?.connection.close();
  }

  /** Connects if necessary and inserts once. Returns the session for the next attempt. */
  async #attempt(before: Session | null): Promise<Session | null> {
    const { locator } = this.#options;
    const target = locator.best();
    const moved = before !== null && target !== null && before.target.name !== target.name;
    if (moved || before?.connection.usable === false) before.connection.destroy();
    const usable = before !== null && !moved && before.connection.usable ? before : null;
    try {
      const session = usable ?? await this.#connect(target);
      return session === null ? null : await this.#insert(session);
    } catch (error) {
      if (!(error instanceof DatabaseError)) throw error;
      this.#recordError(error);
      return null;
    }
  }

  async #connect(target: Target | null): Promise<Session | null> {
    if (target === null) {
      this.#options.locator.hungry();
      return null;
    }
    const { host, port } = target;
    const { account, patient, timeoutMs = connectMs } = this.#options;
    const limits = {
      connectMs: patient === undefined ? timeoutMs : patientMs,
      asApplication: this.#options.plainSessions !== true,
    };
    return { target, connection: await Connection.connect({ ...account, host, port, ...limits }) };
  }

  async #insert(session: Session): Promise<Session | null> {
    const { ledger, locator, patient, timeoutMs = readMs } = this.#options;
    const { target, connection } = session;
    const deadlineMs = patient === undefined ? timeoutMs : patientMs;
    const integer = ledger.draw();
    const sentAt = performance.now();
    try {
      const sql = `INSERT INTO ${tableName} (number) VALUES (?)`;
      await connection.change(sql, { deadlineMs, values: [integer] });
      const told = { integer, sentAt, at: performance.now(), server: target.name };
      ledger.acknowledged.push(patient === undefined ? told : { ...told, patient });
      locator.fed();
      if (patient === undefined) return session;
      await connection.close();
      return null;
    } catch (error) {
      if (!(error instanceof DatabaseError)) throw error;
      this.#recordError(error);
      // Only an error from the server is definite. After a broken connection the outcome is
      // unknown.
      const refused = error.kind === "sql" && !amidCommit.has(error.errno);
      (refused ? ledger.failed : ledger.unknown).push(integer);
      // The connection is still usable: a read-only server may soon become writable.
      return refused ? session : null;
    }
  }

  #recordError(error: DatabaseError): void {
    this.errors.push(error.message);
    this.#options.locator.hungry();
  }
}

interface Session {
  readonly target: Target;
  readonly connection: Connection;
}
