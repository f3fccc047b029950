/** Detects a stalled binary log on a server that cannot report the log's end position. Pure. */
import type { SuccessfulPoll } from "../../../../mysql/database_types.ts";
import type { ServerFacts } from "../../../../mysql/facts/facts.ts";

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

/** The binary log as of the last poll. */
export interface BinlogProgress {
  readonly log: LogMemory | null;
  /** When the poll ended that first found the log as it is now. It may have grown until then. */
  readonly measuredAt: number;
  /** How long the log had been locked without growing, unless commits waited. */
  readonly stalledMs: number;
  /** The stall has outlasted the usual timeout, so it counts as a freeze and not as latency. */
  readonly overdue: boolean;
  /** It has also outlasted the limit for disk stalls. */
  readonly stuck: boolean;
  /** The server's latency; see `polledSince`. */
  readonly waitedMs: number;
}

export const unlockedBinlog: BinlogProgress = {
  log: null,
  measuredAt: 0,
  stalledMs: 0,
  overdue: false,
  stuck: false,
  waitedMs: 0,
};

export function progressAfter(
  before: BinlogProgress,
  { facts, sendsBinlog }: SuccessfulPoll,
  { begun, at, timeoutMs, stallMs }: Record<"begun" | "at" | "timeoutMs" | "stallMs", number>,
): BinlogProgress {
  // No acknowledgement is lost while a large transaction is still being sent.
  const log = watchLog(sendsBinlog && before.log?.waiting ? null : before.log, facts, begun);
  const measuredAt = log === before.log ? before.measuredAt : at;
  const measured = log && { ...log, since: measuredAt };
  return {
    log,
    measuredAt,
    stalledMs: log === null || log.waiting ? 0 : begun - log.since,
    overdue: isStuck(measured, at, timeoutMs),
    stuck: isStuck(measured, at, Math.max(timeoutMs, stallMs)),
    waitedMs: at - polledSince(log, before.overdue ? null : before.log, begun),
  };
}
