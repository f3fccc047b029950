/**
 * Replays archived binary logs through MySQL's parallel applier. The applier reports neither a missing transaction
 * nor a skipped one, so the resulting GTID set is compared with the plan.
 */
import type { Connection } from "../../mysql/client/client.ts";
import { type Dialect, dialectOf, sourceKeyword } from "../../mysql/sql/dialect.ts";
import {
  compare,
  count,
  formatLine,
  type GtidSet,
  isEmpty,
  parse,
  subtract,
} from "../../mysql/gtid.ts";
import { stoppedOnWorkerTable } from "../../mysql/replication/worker_table.ts";
import { useOneWorker } from "../../mysql/plans/plan_applier.ts";
import { text } from "../../mysql/sql/rows.ts";
import { replaySummary } from "../../mysql/row_values.ts";
import { quoteString } from "../../mysql/sql/quote.ts";
import { pause } from "../../lib/real_clock.ts";
import { openPieces, piecesOf } from "../archive/pieces.ts";
import { realDirectories } from "../files/real_directories.ts";
import type { Repository } from "../repository/repository.ts";
import { firstTransaction, type Plan, type ShownTransaction } from "./plan.ts";
import { formatTime } from "./target.ts";
import { lastErrors, ServerFailure, type TemporaryServer } from "../temporary/server.ts";
import { type RelayBatch, relayBatches } from "./relay_writer.ts";

export interface ReplayOptions {
  readonly repository: Repository;
  readonly plan: Pick<Plan, "gtids" | "segments">;
  readonly server: TemporaryServer;
  readonly signal: AbortSignal;
  /** The bytes that must stay free on the disk. */
  readonly reserve?: number;
  /** Receives the bytes of binary log that are applied. */
  readonly progress: (bytesDone: number) => void;
}

const limits = { deadlineMs: 600_000 };
const pollMs = 50;
/** A member on the same file system must never run out of space because of a restore. */
export const reservedBytes = 2 ** 30;
const diskEveryMs = 500;
/** An idle applier that still lacks transactions after this many polls has skipped them. */
const idlePollsMax = 40;

/** The first transaction that the server rejects. */
export class ReplayFailure extends ServerFailure {
  constructor(readonly transaction: ShownTransaction, log: string) {
    const { gtid, at, statement } = transaction;
    super(replaySummary(`${gtid} of ${formatTime(at)}`), `${statement}: ${log}`);
  }
}

class ApplierStopped extends Error {}

/** Applies what the server lacks of the plan, so calling it again continues an interrupted replay. */
export async function replay(options: ReplayOptions): Promise<void> {
  const { repository, plan, server } = options;
  await using connection = await server.connect();
  if (!await applyMissing(connection, options)) {
    // Parallel workers stop in any order. A single one stops at the first transaction that fails.
    await connection.query(useOneWorker(server.version), limits);
    while (!await applyMissing(connection, options)) {
      const missing = subtract(plan.gtids, await executedOn(connection));
      const failed = await firstTransaction(repository, plan.segments, missing);
      if (failed === null) throw server.failure(`The replay stopped before ${formatLine(missing)}`);
      if (!await stoppedOnWorkerTable((sql) => connection.query(sql, limits), failed.gtid)) {
        throw new ReplayFailure(failed, lastErrors(server.directory));
      }
      await commitEmpty(connection, parse(failed.gtid));
    }
  }
  const executed = await executedOn(connection);
  if (compare(executed, plan.gtids) === "equal") return;
  throw new Error(
    "The restored data differs from the plan. " +
      `Missing: ${formatLine(subtract(plan.gtids, executed)) || "nothing"}; ` +
      `unexpected: ${formatLine(subtract(executed, plan.gtids)) || "nothing"}`,
  );
}

/** False if the applier has stopped with an error. */
async function applyMissing(connection: Connection, options: ReplayOptions): Promise<boolean> {
  const { repository, plan, server, progress } = options;
  const applier = new Applier(connection, options);
  await applier.reset();
  const incoming = `${server.directory}/incoming`;
  await realDirectories.removeTree(incoming);
  await Deno.mkdir(incoming, { mode: 0o700 });
  const pieces = piecesOf(
    repository,
    plan.segments,
    subtract(plan.gtids, await executedOn(connection)),
  );
  const batches = relayBatches(openPieces(repository, pieces, incoming), incoming);
  let bytesDone = 0;
  try {
    for (let next = await batches.next(); !next.done;) {
      const { value: batch } = next;
      // The next batch is downloaded while this one is applied.
      const following = batches.next();
      following.catch(() => {});
      await applier.apply(batch, (share) => progress(bytesDone + share * batch.bytes));
      bytesDone += batch.bytes;
      next = await following;
    }
  } catch (error) {
    if (error instanceof ApplierStopped) return false;
    throw error;
  } finally {
    await batches.return(undefined);
  }
  await realDirectories.removeTree(incoming);
  return true;
}

/** Records these GTIDs as executed, so that the replay leaves their transactions out. */
export async function commitEmpty(connection: Connection, { sources }: GtidSet): Promise<void> {
  for (const [source, intervals] of sources) {
    for (const { first, last } of intervals) {
      for (let number = first; number <= last; number++) {
        for (const sql of [`SET gtid_next = '${source}:${number}'`, "BEGIN", "COMMIT"]) {
          await connection.query(sql, limits);
        }
      }
    }
  }
  await connection.query("SET gtid_next = AUTOMATIC", limits);
}

export async function executedOn(connection: Connection): Promise<GtidSet> {
  const [row = {}] = await connection.query("SELECT @@GLOBAL.gtid_executed AS executed", limits);
  return parse(text(row, "executed"));
}

class Applier {
  readonly #connection: Connection;
  readonly #server: TemporaryServer;
  readonly #signal: AbortSignal;
  readonly #dialect: Dialect;
  readonly #reservedBytes: number;
  #diskCheckedAt = -Infinity;

  constructor(connection: Connection, { server, signal, reserve = reservedBytes }: ReplayOptions) {
    this.#reservedBytes = reserve;
    this.#connection = connection;
    this.#server = server;
    this.#signal = signal;
    this.#dialect = dialectOf(server.version);
  }

  /** Forgets every source and relay log, also those of the server that was backed up. */
  async reset(): Promise<void> {
    const { stopReplica, resetReplicaAll } = this.#dialect;
    for (const sql of [stopReplica, resetReplicaAll]) {
      await this.#connection.query(sql.replace(" FOR CHANNEL ''", ""), limits);
    }
  }

  async apply(batch: RelayBatch, progress: (share: number) => void): Promise<void> {
    const { directory, owner, version } = this.#server;
    const word = sourceKeyword(version);
    const change = `CHANGE ${word === "SOURCE" ? "REPLICATION SOURCE" : word} TO`;
    // The statement requires a host. The receiver is never started, so nothing connects to it.
    await this.#connection.query(`${change} ${word}_HOST = 'restore.invalid'`, limits);
    // The server creates and closes a relay log, which is then replaced. This leaves its index untouched.
    await this.#connection.query("FLUSH RELAY LOGS", limits);
    const index = await Deno.readTextFile(`${directory}/relay/relay.index`);
    // MySQL 5.7 accepts the name only without its directory.
    const name = index.trimEnd().split("\n").at(-2)!.replace(/.*\//, "");
    if (Deno.uid() === 0) await Deno.chown(batch.path, owner.uid, owner.gid);
    await Deno.rename(batch.path, `${directory}/relay/${name}`);
    await this.#connection.query(
      `${change} RELAY_LOG_FILE = ${quoteString(name)}, RELAY_LOG_POS = 4`,
      limits,
    );
    await this.#connection.query(this.#dialect.startApplier, limits);
    await this.#untilApplied(batch.gtids, progress);
    await this.reset();
  }

  async #untilApplied(gtids: GtidSet, progress: (share: number) => void): Promise<void> {
    const { showReplicaStatus, column } = this.#dialect;
    for (let idlePolls = 0, before = -1n;; await pause(pollMs)) {
      this.#signal.throwIfAborted();
      await this.#checkDisk();
      const [status = {}] = await this.#connection.query(showReplicaStatus, limits);
      const missing = subtract(gtids, await executedOn(this.#connection));
      const left = count(missing);
      progress(1 - Number(left) / Number(count(gtids)));
      if (isEmpty(missing)) return;
      if (text(status, column("Replica_SQL_Running")) !== "Yes") throw new ApplierStopped();
      idlePolls = left === before && await this.#isIdle() ? idlePolls + 1 : 0;
      before = left;
      if (idlePolls > idlePollsMax) {
        throw new Error(`The replay ended without applying ${formatLine(missing)}`);
      }
    }
  }

  async #checkDisk(): Promise<void> {
    if (performance.now() - this.#diskCheckedAt < diskEveryMs) return;
    this.#diskCheckedAt = performance.now();
    const { directory } = this.#server;
    if (await realDirectories.freeBytes(directory) >= this.#reservedBytes) return;
    throw new Error(
      `The replay was stopped because the disk of ${directory} is nearly full: free some space`,
    );
  }

  async #isIdle(): Promise<boolean> {
    const threads = await this.#connection.query("SHOW PROCESSLIST", limits);
    return threads.filter((thread) => text(thread, "User") === "system user").every((thread) =>
      /has read all relay log|event from Coordinator/i.test(text(thread, "State", ""))
    );
  }
}
