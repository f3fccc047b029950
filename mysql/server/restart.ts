/**
 * When to start a server again that died: at once the first time, later and later when it keeps
 * dying, because a server that fails at every start needs a person and not a busy loop.
 */

export interface RestartHistory {
  /** Starts in a row after which the server did not stay up. */
  readonly failures: number;
  /** Monotonic milliseconds of the last start, or null when none was tried. */
  readonly startedAt: number | null;
  /** When it first answered after that start. */
  readonly answeredAt: number | null;
}

export const noRestarts: RestartHistory = { failures: 0, startedAt: null, answeredAt: null };

/** A start that takes longer has much to recover or is stuck: nobody counts on its end. */
export const usualStartMsMax = 30_000;

/**
 * A server that has answered for so long has recovered; its next death counts as the first. Who waits longer
 * keeps a former leader away that a second fault has hit, or its own agent had to kill.
 */
const stableMs = 5_000;
const firstWaitMs = 1_000;
const waitMsMax = 60_000;

/** Notes that the server is being started at `at` (monotonic milliseconds). */
export function noteStart({ failures }: RestartHistory, at: number): RestartHistory {
  return { failures: failures + 1, startedAt: at, answeredAt: null };
}

/** Notes that the server answered at `at`. */
export function noteAnswer(history: RestartHistory, at: number): RestartHistory {
  if (history.startedAt === null) return history;
  const answeredAt = history.answeredAt ?? at;
  return at - answeredAt >= stableMs ? noRestarts : { ...history, answeredAt };
}

/** How long to wait from `at` until the next start may be tried; 0 means now. */
export function restartWaitMs({ failures, startedAt }: RestartHistory, at: number): number {
  if (startedAt === null) return 0;
  const waitMs = Math.min(firstWaitMs * 2 ** (failures - 1), waitMsMax);
  return Math.max(0, startedAt + waitMs - at);
}
