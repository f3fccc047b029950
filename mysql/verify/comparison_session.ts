/** One comparison's connections to a server: one reads, and another holds a lock when needed. */
import { after as afterDelay } from "../../lib/real_clock.ts";
import type { Connection } from "../client/client.ts";
import { killAndVerify } from "../client/kill.ts";
import { DatabaseError } from "../client/client_error.ts";
import { keepOutOfDigests } from "../client/session_settings.ts";
import { checksumQuery, type KeyRange, sharedLockClause } from "./checksum_sql.ts";
import {
  type Checksum,
  type ComparedServer,
  rangesMax,
  type RequestOf,
  tablesPerPage,
  type TableVersion,
} from "./compared_server.ts";
import { isPerServer, type Table } from "./table.ts";
import { isTableChanged, TableReader } from "./table_reader.ts";
import { quoteTable } from "../facts/engines.ts";

/** The longest that a granted lock is held. */
const lockMs = 1_000;
/** wait_timeout releases the lock even if this process hangs. */
const lockSettings = "SET SESSION autocommit = 0, lock_wait_timeout = 1, " +
  "innodb_lock_wait_timeout = 1, max_execution_time = 500, wait_timeout = 2";
/** ER_LOCK_WAIT_TIMEOUT, ER_LOCK_DEADLOCK, ER_QUERY_INTERRUPTED, ER_QUERY_TIMEOUT, ER_LOCK_NOWAIT. */
const notGrantedErrors = [1205, 1213, 1317, 3024, 3572];
const killMs = 2_000;

export class ComparisonSession implements ComparedServer, AsyncDisposable {
  readonly #connect: () => Promise<Connection>;
  readonly #reader: TableReader;
  #locksTables = true;
  #inSnapshot = false;
  #scanning = false;
  #lock: { readonly holder: TableReader; readonly cancelTimer: () => void } | null = null;

  private constructor(connect: () => Promise<Connection>, reader: TableReader) {
    this.#connect = connect;
    this.#reader = reader;
  }

  /** Without `locksTables`, it needs only the SELECT privilege. */
  static async open(
    connect: () => Promise<Connection>,
    { locksTables = true } = {},
  ): Promise<ComparisonSession> {
    const reader = await TableReader.open(await connect());
    await keepOutOfDigests((sql) => reader.query(sql));
    const session = new ComparisonSession(connect, reader);
    session.#locksTables = locksTables;
    return session;
  }

  tables({ after }: RequestOf<"tables">) {
    return this.#reader.tables(after, tablesPerPage);
  }

  async describe({ table }: RequestOf<"describe">) {
    await this.#endSnapshot();
    const found = await this.#reader.describe(table);
    if (found === null) return null;
    const { engine, key, definition } = found;
    const columnNames = found.columns.map(({ name }) => name);
    return { engine, key, definition, columnNames, ...isPerServer(found) && { perServer: true } };
  }

  async digests({ tables }: RequestOf<"digests">) {
    await this.#endSnapshot();
    const digests = [];
    this.#scanning = true;
    try {
      for (const table of tables) digests.push(await this.#reader.digest(table));
      return digests;
    } finally {
      this.#scanning = false;
    }
  }

  position() {
    return this.#reader.position();
  }

  split({ table: version, range, rows }: RequestOf<"split">) {
    return this.#withTable(version, async (table) => {
      const ranges: KeyRange[] = [];
      for (let rest = range; ranges.length < rangesMax;) {
        const first = await this.#reader.firstRows(table, rest, rows);
        ranges.push(first);
        if (first === rest) break;
        rest = { after: first.through, through: range.through };
      }
      return ranges;
    });
  }

  async snapshot({ after, waitMs }: RequestOf<"snapshot">) {
    await this.#endSnapshot();
    if (!await this.#reader.hasExecuted(after, waitMs)) return null;
    const position = await this.#reader.position();
    await this.#reader.startSnapshot();
    this.#inSnapshot = true;
    return position;
  }

  async checksums({ table: version, ranges }: RequestOf<"checksums">) {
    if (!this.#inSnapshot) throw new Error("The comparison's snapshot has ended");
    return await this.#withTable(version, async (table) => {
      const checksums: Checksum[] = [];
      for (let at = 0; at < ranges.length; at += rangesMax) {
        checksums.push(...await this.#reader.checksums(table, ranges.slice(at, at + rangesMax)));
      }
      return checksums;
    });
  }

  async lock({ table: version, range, kind }: RequestOf<"lock">) {
    await this.unlock();
    if (kind === "table" && !this.#locksTables) return false;
    return await this.#withTable(version, async (table) => {
      const holder = await TableReader.open(await this.#connect());
      const sql = kind === "table"
        ? `LOCK TABLES ${quoteTable(table)} READ`
        // Reading every column locks the rows themselves, and not only a secondary index.
        : `${checksumQuery(table, range)} ${sharedLockClause(holder.version, kind === "rows")}`;
      try {
        await holder.query(lockSettings);
        await holder.scan(table, sql);
      } catch (error) {
        await holder.connection.close();
        if (error instanceof DatabaseError && notGrantedErrors.includes(error.errno)) return false;
        throw error;
      }
      this.#lock = { holder, cancelTimer: afterDelay(lockMs, () => void this.unlock()) };
      return true;
    });
  }

  async unlock() {
    if (this.#lock === null) return false;
    const { holder, cancelTimer } = this.#lock;
    this.#lock = null;
    cancelTimer();
    const stillLocked = await holder.query("ROLLBACK", lockMs).then(() => true, () => false);
    await holder.connection.close();
    return stillLocked;
  }

  /** Also kills a running query, which MySQL would otherwise finish. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.unlock();
    const { connection } = this.#reader;
    const running = this.#scanning && connection.usable;
    await connection.close();
    if (!running) return;
    await using other = await this.#connect();
    await killAndVerify(other, { id: connection.id, what: "connection", deadlineMs: killMs });
  }

  /** Ends the snapshot afterwards, so that no metadata lock is held between calls. */
  async #withTable<T>(version: TableVersion, work: (table: Table) => Promise<T>) {
    this.#scanning = true;
    try {
      const table = await this.#reader.describe(version);
      return table?.definition.layout === version.layout ? await work(table) : null;
    } catch (error) {
      if (isTableChanged(error)) return null;
      throw error;
    } finally {
      this.#scanning = false;
      await this.#endSnapshot();
    }
  }

  async #endSnapshot(): Promise<void> {
    if (this.#inSnapshot && this.#reader.connection.usable) await this.#reader.query("ROLLBACK");
    this.#inSnapshot = false;
  }
}
