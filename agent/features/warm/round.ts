/** One comparison of a replica's buffer pool with the primary's, and the load of what it lacks. */
import { wait, waitUnless } from "../../../lib/clock.ts";
import type { BufferPool } from "../../../mysql/buffer_pool/buffer_pool.ts";
import {
  countPages,
  dumpLines,
  hasPage,
  type PageSet,
  subtract,
} from "../../../mysql/buffer_pool/page_set.ts";
import type { Measurement, Progress, Segment } from "../../base/schemas/warm.ts";
import type { Context } from "../context.ts";
import { translateList } from "./page_list.ts";

/** "background" loads at a limited rate, and "switchover" as fast as one thread reads. */
export type Mode = "measure" | "background" | "switchover";

export interface Round extends Pick<Context, "clock" | "date"> {
  readonly mode: Mode;
  readonly pool: BufferPool;
  readonly segments: AsyncIterable<Segment>;
  readonly isLagging: () => boolean;
  /** Updated in place. */
  readonly progress: Progress;
}

/** The shares of missing pages at which loading starts and ends. */
const [startShare, endShare] = [0.1, 0.02];
/** A batch is not interrupted, and a DROP TABLE waits for it. */
const batchPagesMax = 2_048;
const retryMs = 250;

export function needsLoad({ missingBytes, listedBytes }: Measurement): boolean {
  return missingBytes > startShare * listedBytes;
}

export async function runRound(round: Round): Promise<void> {
  const { pool, progress, clock } = round;
  const { pageBytes } = pool.settings;
  const { wanted, verified, listed, matched, accuracy } = await translateList(pool, round.segments);
  for (let isFirst = true;; isFirst = false) {
    if (round.mode !== "measure") await waitForServer(round, () => false);
    const cached = await pool.dump();
    const missing: PageSet = new Map();
    let [count, yieldedAt] = [0, clock.now()];
    for (const [key, bits] of wanted) {
      const rest = subtract(bits, cached.get(key));
      const pages = countPages(rest);
      if (pages > 0) missing.set(key, rest);
      count += pages;
      if (clock.now() - yieldedAt > 5) yieldedAt = await wait(clock, 0).then(clock.now);
    }
    // Where page numbers differ, only the verified samples show whether the rows are cached.
    const hasDrifted = accuracy < 1 - startShare && verified.length > 0;
    const hits = verified.filter(({ space, page }) => hasPage(cached, space, page)).length;
    const lacking = hasDrifted ? matched * (1 - hits / verified.length) : count * accuracy;
    cached.clear();
    progress.measurement = {
      listedBytes: listed * pageBytes,
      missingBytes: Math.round(lacking) * pageBytes,
      unmatchedBytes: Math.round(listed - matched) * pageBytes,
      measuredAt: new Date(round.date()).toISOString(),
    };
    if (round.mode === "measure" || count <= (isFirst ? startShare : endShare) * listed) return;
    // The load would replace the cache with a worse one.
    if (isFirst && hasDrifted && hits / verified.length >= accuracy) return;
    // A load can evict listed pages, but only until it has replaced the whole pool once.
    const { dataPages, freePages } = await pool.status();
    if (progress.loadedBytes > (dataPages + freePages) * pageBytes) return;
    if (isFirst) {
      await waitForServer(round);
      // Loaded pages enter the old sublist, and evict each other unless it is large. The maximum of
      // 95 could not be told from a change by the operator.
      await pool.variables.set("innodb_old_blocks_pct", "94");
    }
    await load(round, missing);
  }
}

async function load(round: Round, pages: PageSet): Promise<void> {
  const { pool, progress, clock } = round;
  const { ioCapacity, pageBytes } = pool.settings;
  // InnoDB begins to throttle a load after twice innodb_io_capacity pages.
  for (const lines of dumpLines(pages, Math.min(batchPagesMax, 2 * ioCapacity - 1))) {
    await waitForServer(round);
    const startedAt = clock.now();
    await pool.load(lines);
    progress.loadedBytes += lines.length * pageBytes;
    if (round.mode !== "background") continue;
    const tookMs = clock.now() - startedAt;
    const restMs = Math.max(tookMs, 1_000 * lines.length / ioCapacity - tookMs);
    await waitUnless(pool.signal, clock, restMs);
  }
}

async function waitForServer(round: Round, isLagging = round.isLagging): Promise<void> {
  const { pool, progress, clock } = round;
  for (;; await waitUnless(pool.signal, clock, retryMs)) {
    pool.signal.throwIfAborted();
    if (isLagging()) progress.reason = "replication lags";
    else if ((await pool.status()).busy) progress.reason = "MySQL is running another dump or load";
    else break;
  }
  progress.reason = null;
}
