/** Reads tables without snapshots from a server that is in use, each time under a short lock. */
import type { Buffer } from "node:buffer";
import { Periodic } from "../../lib/periodic.ts";
import { after } from "../../lib/real_clock.ts";
import type { Connection } from "../../mysql/client/client.ts";
import { DatabaseError } from "../../mysql/client/client_error.ts";
import { keepOutOfDigests } from "../../mysql/client/session_settings.ts";
import { quoteTable, type TableName } from "../../mysql/facts/engines.ts";
import { flag } from "../../mysql/sql/rows.ts";
import { TableReader } from "../../mysql/verify/table_reader.ts";
import { prepareSource } from "../table_import/session.ts";

/** While it is held, every change of the table is in the source's gtid_executed. */
export interface TableLock extends AsyncDisposable {
  /** False if the lock had already ended. */
  release(): Promise<boolean>;
}

export type RawRow = readonly (Buffer | null)[];

/** The longest that a lock is held. wait_timeout ends it even if this process hangs. */
const lockMs = 2_000;
/** ER_LOCK_WAIT_TIMEOUT and ER_LOCK_DEADLOCK. */
const notGrantedErrors = [1205, 1213];
const locksBeforeFlush = 3;
const probeEveryMs = 30_000;
/** Twice the usual size of a range, so that the source does not wait for the target. */
const readAheadBytes = 16 * 2 ** 20;
/** What a value occupies on the heap beside its bytes. */
const valueOverhead = 200;

export class Source implements AsyncDisposable {
  readonly #connect: () => Promise<Connection>;
  readonly #onRead: (bytes: number) => void;
  #reader: TableReader | null = null;
  #locker: TableReader | null = null;
  /** The table whose last locks were not granted, and how many. */
  #refused = { table: "", count: 0 };
  readonly #watchdog: Periodic;

  /** `onRead` gets the size of each row that is copied. */
  constructor(connect: () => Promise<Connection>, onRead: (bytes: number) => void = () => {}) {
    this.#connect = connect;
    this.#onRead = onRead;
    // A query that waits for rows would never notice that the source's host has gone.
    let failures = 0;
    const run = async () => {
      const isLost = await connect().then((one) => one.close().then(() => false), isUnreachable);
      failures = isLost ? failures + 1 : 0;
      if (failures > 1) this.close();
    };
    this.#watchdog = new Periodic({ clock: { after }, run, intervalMs: probeEveryMs }).start();
  }

  /** A result that was not read to its end closes the connection. */
  async reader(): Promise<TableReader> {
    if (this.#reader?.connection.usable) return this.#reader;
    const reader = this.#reader = await TableReader.open(await this.#connect());
    await prepareSource(reader);
    // A query that waits for its reader keeps the table locked.
    await reader.query("SET SESSION net_write_timeout = 60");
    await keepOutOfDigests((sql) => reader.query(sql));
    return reader;
  }

  /**
   * Null if it was not granted within a second. LOCK TABLES delays nobody while it waits, but waits
   * forever among overlapping writers. FLUSH TABLES goes before them, but makes new statements wait
   * for a running query, even after its own timeout. So it is used only for a table that needs it.
   */
  async lock(table: TableName): Promise<TableLock | null> {
    if (!this.#locker?.connection.usable) {
      this.#locker = await TableReader.open(await this.#connect());
    }
    const locker = this.#locker;
    const unlock = async () => {
      await locker.query("UNLOCK TABLES");
      await locker.query("SET SESSION wait_timeout = 31536000");
    };
    await locker.query("SET SESSION lock_wait_timeout = 1, wait_timeout = 3");
    const quoted = quoteTable(table);
    if (this.#refused.table !== quoted) this.#refused = { table: quoted, count: 0 };
    // On a replica it would deadlock with workers that commit in order.
    const flushes = this.#refused.count >= locksBeforeFlush &&
      !flag((await locker.query("SELECT @@GLOBAL.read_only AS closed"))[0] ?? {}, "closed");
    try {
      await locker.query(
        flushes ? `FLUSH TABLES ${quoted} WITH READ LOCK` : `LOCK TABLES ${quoted} READ`,
      );
    } catch (error) {
      if (locker.connection.usable) await unlock();
      if (!(error instanceof DatabaseError && notGrantedErrors.includes(error.errno))) throw error;
      this.#refused.count = flushes ? 0 : this.#refused.count + 1;
      return null;
    }
    if (!flushes) this.#refused.count = 0;
    const cancel = after(lockMs, () => locker.connection.destroy());
    let released: Promise<boolean> | undefined;
    const release = () => released ??= unlock().then(() => true, () => false).finally(cancel);
    return { release, [Symbol.asyncDispose]: async () => void await release() };
  }

  /** Returns once the query has begun. It then has its own lock, and sees no later change. */
  async startReading(sql: string): Promise<AsyncIterable<RawRow> & Disposable> {
    const { connection } = await this.reader();
    const rows = connection.streamBytes(sql);
    let next = await rows.next();
    const size = (row: RawRow) => {
      const bytes = row.reduce((sum, value) => sum + (value?.length ?? 0), 0);
      this.#onRead(bytes);
      return bytes + valueOverhead * row.length;
    };
    const stream = new ReadableStream<RawRow>({
      async pull(controller) {
        for (; !next.done && controller.desiredSize! > 0; next = await rows.next()) {
          controller.enqueue(next.value);
        }
        if (next.done) controller.close();
      },
    }, { highWaterMark: readAheadBytes, size });
    return {
      [Symbol.asyncIterator]: () => stream[Symbol.asyncIterator](),
      [Symbol.dispose]: () => void (next.done || connection.destroy()),
    };
  }

  /** Also ends a running call. */
  close(): void {
    for (const session of [this.#reader, this.#locker]) session?.connection.destroy();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#watchdog.stop();
    for (const session of [this.#reader, this.#locker]) await session?.connection.close();
  }
}

function isUnreachable(error: unknown): boolean {
  return error instanceof DatabaseError && error.kind !== "denied";
}
