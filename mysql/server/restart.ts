/**
 * The restart backoff for mysqld: immediately after the first crash, then with growing delays,
 * since a server that fails at every start needs an operator.
 */
import { backoffMs } from "../../lib/backoff.ts";

export interface RestartHistory {
  /** Consecutive starts after which the server did not stay up. */
  readonly failures: number;
  /** Monotonic milliseconds of the last start, or null when none was tried. */
  readonly startedAt: number | null;
  /** When the server first responded after that start. */
  readonly answeredAt: number | null;
}

export const noRestarts: RestartHistory = { failures: 0, startedAt: null, answeredAt: null };

/** Includes the crash recovery of a large server. Other nodes do not wait for a longer start. */
export const usualStartMsMax = 600_000;

/**
 * After responding for this long the server counts as recovered, and the backoff resets. A longer
 * time would delay the return of a former primary after a second fault or a fence by SIGKILL.
 */
const stableMs = 5_000;
const retry = { firstMs: 1_000, maxMs: 60_000 };

/** Records a start at `at` (monotonic milliseconds). */
export function noteStart({ failures }: RestartHistory, at: number): RestartHistory {
  return { failures: failures + 1, startedAt: at, answeredAt: null };
}

/** Records that the server responded at `at`. */
export function noteAnswer(history: RestartHistory, at: number): RestartHistory {
  if (history.startedAt === null) return history;
  const answeredAt = history.answeredAt ?? at;
  return at - answeredAt >= stableMs ? noRestarts : { ...history, answeredAt };
}

/** How long to wait from `at` until the next start may be tried; 0 means now. */
export function restartWaitMs({ failures, startedAt }: RestartHistory, at: number): number {
  if (startedAt === null) return 0;
  const waitMs = backoffMs(retry, failures - 1);
  return Math.max(0, startedAt + waitMs - at);
}

/** A request that systemctl has refused. `reason` is its own message. */
export class UnitRefusal extends Error {
  override readonly name = "UnitRefusal";

  constructor(message: string, readonly reason: string) {
    super(message);
  }
}

/** A start that left no process. The message is the summary, followed by lines of the error log. */
export class StartError extends Error {
  override readonly name = "StartError";

  constructor(readonly summary: string, logTail: string) {
    super(`${summary}; ${logTail}`);
  }
}
