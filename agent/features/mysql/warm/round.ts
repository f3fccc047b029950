/** One comparison of a replica's buffer pool with the primary's, and the load of what it lacks. */
import { wait, waitUnless } from "../../../../lib/clock.ts";
import type { BufferPool } from "../../../../mysql/buffer_pool/buffer_pool.ts";
import {
  countPages,
  dumpLines,
  hasPage,
  pageCount,
  type PageSet,
  withoutPages,
} from "../../../../mysql/buffer_pool/page_set.ts";
import type { Measurement, Progress } from "../../../schemas/warm.ts";
import type { Context } from "../../context.ts";
import { type PrimaryList, translateList, type Translation } from "./translation.ts";

/** "background" loads at a limited rate, and "switchover" as fast as one thread reads. */
export type Mode = "measure" | "background" | "switchover";

export interface Round extends Pick<Context, "clock" | "date"> {
  readonly mode: Mode;
  readonly pool: BufferPool;
  readonly primary: PrimaryList;
  readonly isLagging: () => boolean;
  /** Updated in place. */
  readonly progress: Progress;
}

/** The share of missing pages at which loading starts. */
const startShare = 0.1;
/** The share of missing pages at which loading ends. */
const endShare = 0.02;
/** A batch is not interrupted, and a DROP TABLE waits for it. */
const batchPagesMax = 2_048;
const retryMs = 250;
const lagMsMax = 10_000;
/** The longest computation without a turn of the event loop. */
const sliceMs = 5;
/** Above this rate, a replica serves reads of its own. */
const rowsPerSecondMax = 20;
/** An allowance for the rows of the process list that are not connections. */
const systemThreads = 50;

export interface ReadCount {
  readonly rowsSelected: number;
  readonly diskTables: number;
  readonly connections: number;
  readonly at: number;
}

export function servesReads(before: ReadCount, now: ReadCount): boolean {
  const seconds = Math.max(1, (now.at - before.at) / 1_000);
  // Monitoring reads the process list, which MySQL copies to a temporary InnoDB table.
  const lists = Math.min(now.diskTables - before.diskTables, seconds);
  const monitoring = lists * (now.connections + systemThreads);
  return now.rowsSelected - before.rowsSelected - monitoring > rowsPerSecondMax * seconds;
}

/** Each page that was added to the pool since the measurement may have evicted a listed one. */
export function needsLoad({ missingBytes, listedBytes }: Measurement, addedBytes: number): boolean {
  return missingBytes + addedBytes > startShare * listedBytes;
}

export async function runRound(round: Round): Promise<void> {
  const { pool, progress } = round;
  const list = await translateList(pool, round.primary);
  if (round.mode !== "measure") await waitForServer(round, () => false);
  let state = await measure(round, list);
  if (round.mode === "measure" || !state.isWorthLoading) return;
  const { dataPages, freePages } = await waitForServer(round);
  if (state.count > freePages) await pool.enlargeOldSublist();
  // A load can evict listed pages, but only until it has replaced the whole pool once.
  const poolBytes = (dataPages + freePages) * pool.settings.pageBytes;
  while (state.count > endShare * list.listed && progress.loadedBytes <= poolBytes) {
    await load(round, state.missing);
    await waitForServer(round);
    state = await measure(round, list);
  }
}

/** Finds the missing pages, and records the measurement. */
async function measure(
  { pool, progress, clock, date }: Round,
  { wanted, verified, listed, matched, accuracy }: Translation,
) {
  const cached = await pool.dump();
  const missing: PageSet = new Map();
  let count = 0;
  let yieldedAt = clock.now();
  for (const [key, bits] of wanted) {
    const rest = withoutPages(bits, cached.get(key));
    const pages = countPages(rest);
    if (pages > 0) missing.set(key, rest);
    count += pages;
    if (clock.now() - yieldedAt > sliceMs) yieldedAt = await wait(clock, 0).then(clock.now);
  }
  // Where page numbers differ, only the verified samples show whether the rows are cached.
  const hasDrifted = accuracy < 1 - startShare && verified.length > 0;
  const hits = verified.filter(({ space, page }) => hasPage(cached, space, page));
  const hitRate = hits.length / verified.length;
  const bytes = (pages: number) => Math.round(pages) * pool.settings.pageBytes;
  progress.measurement = {
    listedBytes: bytes(listed),
    missingBytes: bytes(matched * (hasDrifted ? 1 - hitRate : count / (pageCount(wanted) || 1))),
    unmatchedBytes: bytes(listed - matched),
    measuredAt: new Date(date()).toISOString(),
  };
  const isBetterThanList = hasDrifted && hitRate >= accuracy;
  return { missing, count, isWorthLoading: count > startShare * listed && !isBetterThanList };
}

async function load(round: Round, pages: PageSet): Promise<void> {
  const { pool, progress, clock } = round;
  const { ioCapacity, pageBytes } = pool.settings;
  // InnoDB begins to throttle a load after twice innodb_io_capacity pages.
  for (const lines of dumpLines(pages, Math.min(batchPagesMax, 2 * ioCapacity - 1))) {
    const before = { ...await waitForServer(round), at: clock.now() };
    await pool.load(lines);
    progress.loadedBytes += lines.length * pageBytes;
    if (round.mode !== "background") continue;
    const tookMs = clock.now() - before.at;
    const restMs = Math.max(tookMs, 1_000 * lines.length / ioCapacity - tookMs);
    await waitUnless(pool.signal, clock, restMs);
    if (servesReads(before, { ...await pool.status(), at: clock.now() })) {
      throw new Error("it serves reads");
    }
  }
}

async function waitForServer(round: Round, isLagging = round.isLagging) {
  const { pool, progress, clock } = round;
  for (const startedAt = clock.now();; await waitUnless(pool.signal, clock, retryMs)) {
    const status = await pool.status();
    const lags = isLagging();
    pool.signal.throwIfAborted();
    const busy = status.busy ? "MySQL is running another dump or load" : null;
    progress.reason = lags ? "replication lags" : busy;
    if (progress.reason === null) return status;
    if (lags && clock.now() - startedAt > lagMsMax) throw new Error(progress.reason);
  }
}
