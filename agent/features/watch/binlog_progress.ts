/** Detects a stalled binary log on a server that cannot report the log's end position. Pure. */
import type { ServerFacts } from "../../../mysql/facts/facts.ts";

/** State kept between polls. */
export interface LogMemory {
  readonly since: number;
  /** How far the log had been written at `since`. */
  readonly written: string;
  /** Logged commits are waiting for their acknowledgement. */
  readonly waiting: boolean;
}

/**
 * A log rotation can wait for unacknowledged commits although the disk is healthy. The wait is
 * still limited: the next commit would replace a lost acknowledgement, unless a full disk blocks
 * it.
 */
const waitingMsMax = 60_000;

/**
 * Tracks how long the binary log has been locked without progress; null if it is not locked. Both a
 * large commit and a full disk block other commits, but only the large commit writes. A rotation
 * (FLUSH LOGS or a full file) that waits for unacknowledged commits does not write either. It is
 * timed separately, because the disk is not the cause.
 */
export function watchLog(
  memory: LogMemory | null,
  { blockedBinlogToken: written, semiSyncSource }: Pick<
    ServerFacts,
    "blockedBinlogToken" | "semiSyncSource"
  >,
  at: number,
): LogMemory | null {
  if (written === null) return null;
  const waiting = semiSyncSource.waitSessions > 0;
  if (memory?.written === written && memory.waiting === waiting) return memory;
  return { since: at, written, waiting };
}

/** Whether the log has been locked without progress for too long. */
export function isStuck(log: LogMemory | null, now: number, timeoutMs: number): boolean {
  return log !== null && now - log.since >= (log.waiting ? waitingMsMax : timeoutMs);
}

/**
 * The time from which to measure this poll's latency. If the binary log has just resumed, that is
 * the start of its stall. `Infinity` while the length of the stall is unknown.
 */
export function polledSince(
  now: LogMemory | null,
  before: LogMemory | null,
  begun: number,
): number {
  const previous = before?.waiting === true ? null : before;
  if (now === null || now.waiting) return previous?.since ?? begun;
  return previous === null || previous === now ? Infinity : previous.since;
}

/** Tracks the binary log across polls. */
export class BinlogProgress {
  #log: LogMemory | null = null;
  #stalled = false;
  /** When the poll ended that first found the log as it is now. It may have grown until then. */
  #measuredAt = 0;
  /** How long the log had been locked without growing at the last poll, unless commits waited. */
  stalledMs = 0;

  /**
   * `waitedMs` is the server's latency; see `polledSince`. A stall longer than `timeoutMs`, which
   * `stallMs` may allow, counts as a freeze and not as latency. `news` is a message for the log.
   */
  see(
    facts: Parameters<typeof watchLog>[1],
    { begun, now, timeoutMs, stallMs, sending }: Readonly<
      Record<"begun" | "now" | "timeoutMs" | "stallMs", number> & { sending: boolean }
    >,
  ): { readonly stuck: boolean; readonly news: string | null; readonly waitedMs: number } {
    const [previous, wasStalled] = [this.#log, this.#stalled];
    // No acknowledgement is lost while a large transaction is still being sent.
    const log = watchLog(sending && previous?.waiting ? null : previous, facts, begun);
    this.#log = log;
    this.stalledMs = log === null || log.waiting ? 0 : begun - log.since;
    if (log !== previous) this.#measuredAt = now;
    const measured = log && { ...log, since: this.#measuredAt };
    this.#stalled = isStuck(measured, now, timeoutMs);
    const stuck = isStuck(measured, now, Math.max(timeoutMs, stallMs));
    const news = this.#stalled && !wasStalled && !stuck
      ? "The binary log is stalled and all commits are waiting: its disk is slow, frozen or failing"
      : null;
    const waitedMs = now - polledSince(log, wasStalled ? null : previous, begun);
    return { stuck, news, waitedMs };
  }
}
