/**
 * The real clock, and waiting helpers for code that does I/O and therefore takes no `Clock`.
 *
 * On Linux `performance.now()` stops while the host is suspended. A leader must notice at its first
 * event after a resume that its lease has expired, so `createClock` adds the suspended time, which
 * it derives from the host's uptime. A virtual machine pause that the guest cannot see is not
 * detected; safety then rests on the votes, not on the lease.
 */
import { atMost, type Clock, type Polling, pollUntil, type Probe, wait } from "./clock.ts";

/** /proc/uptime has a resolution of 10 ms; smaller differences are treated as rounding. */
const suspendMsMin = 100;
/** The wall clock runs during a suspend and is cheap to read, so a jump in it triggers a check. */
const wallJumpMs = 50;
/** The uptime is also checked regularly, because the wall clock may have been set back. */
const uptimeEveryMs = 1_000;
/** `setTimeout` fires immediately for a longer delay. */
const timeoutMsMax = 2 ** 31 - 1;
const runningStepMs = 100;

/** The time sources of the host, replaceable in tests. */
export interface ClockSources {
  readonly monotonicMs: () => number;
  /** Milliseconds since boot, including suspended time; null if unknown. */
  readonly uptimeMs: () => number | null;
  readonly wallMs: () => number;
}

export interface RealClock extends Clock {
  /** The part of `now()` during which the host was suspended. */
  suspendedMs(): number;
}

/** A monotonic clock whose `now()` includes suspended time. Its timers count only running time. */
export function createClock(sources: ClockSources = hostSources): RealClock {
  let suspendedMs = 0;
  let lastMs = -Infinity;
  let comparedMs = -Infinity;
  let wallOffsetMs = -Infinity;
  const originMs = uptimeOffsetMs(sources);
  function now(): number {
    const awakeMs = sources.monotonicMs();
    const wallNowMs = sources.wallMs() - awakeMs;
    const due = awakeMs - comparedMs >= uptimeEveryMs ||
      Math.abs(wallNowMs - wallOffsetMs) >= wallJumpMs;
    if (originMs !== null && due) {
      comparedMs = awakeMs;
      wallOffsetMs = wallNowMs;
      const jumpMs = (uptimeOffsetMs(sources) ?? originMs) - originMs - suspendedMs;
      if (jumpMs >= suspendMsMin) suspendedMs += jumpMs;
    }
    // The sources are read one after the other, so rounding could otherwise cause a step back.
    lastMs = Math.max(lastMs, awakeMs + suspendedMs);
    return lastMs;
  }
  return { now, after, suspendedMs: () => suspendedMs };
}

const hostSources: ClockSources = {
  monotonicMs: () => performance.now(),
  uptimeMs: readUptimeMs,
  wallMs: () => Date.now(),
};

/** Uptime minus monotonic time. It grows only while the host is suspended. */
function uptimeOffsetMs(sources: ClockSources): number | null {
  const uptimeMs = sources.uptimeMs();
  return uptimeMs === null ? null : uptimeMs - sources.monotonicMs();
}

/** See proc_uptime(5). */
function readUptimeMs(): number | null {
  try {
    const seconds = Number(Deno.readTextFileSync("/proc/uptime").split(" ")[0]);
    return Number.isFinite(seconds) && seconds > 0 ? seconds * 1000 : null;
  } catch {
    // Without the file suspends go undetected, which the protocol tolerates.
    return null;
  }
}

/** `Clock.after` in real time. A delay that is negative or NaN is due immediately. */
export function after(ms: number, call: () => void): () => void {
  const schedule = (leftMs: number): ReturnType<typeof setTimeout> =>
    leftMs > timeoutMsMax
      ? setTimeout(() => timer = schedule(leftMs - timeoutMsMax), timeoutMsMax)
      : setTimeout(call, leftMs);
  let timer = schedule(ms > 0 ? Math.ceil(ms) : 0);
  return () => clearTimeout(timer);
}

/**
 * Like `after`, but a suspension of the process counts as one short step. A single timer would fire
 * before the I/O that completed meanwhile is handled.
 */
export function afterRunning(ms: number, call: () => void): () => void {
  const schedule = (leftMs: number): () => void =>
    leftMs > runningStepMs
      ? after(runningStepMs, () => cancel = schedule(leftMs - runningStepMs))
      : after(leftMs, call);
  let cancel = schedule(ms);
  return () => cancel();
}

/** Resolves after `ms`. */
export function pause(ms: number): Promise<void> {
  return wait({ after }, ms);
}

/** `pollUntil` in real time. */
export function pollFor<T>(polling: Polling, probe: Probe<T>): Promise<T | null> {
  return pollUntil({ now: () => performance.now(), after }, polling, probe);
}

/** Resolves when `work` settles or after `limitMs`, whichever is first. Never rejects. */
export function endOf(work: Promise<unknown>, limitMs: number): Promise<void> {
  return atMost(limitMs, { after }, work);
}

/** Awaits `promise`, or rejects with `timeoutError()` after `ms`. */
export async function within<T>(
  ms: number,
  promise: Promise<T>,
  timeoutError: () => Error,
): Promise<T> {
  const { promise: timeout, reject } = Promise.withResolvers<never>();
  const cancel = after(ms, () => reject(timeoutError()));
  try {
    return await Promise.race([promise, timeout]);
  } finally {
    cancel();
  }
}

/** Calls `help` every `everyMs` until `work` settles. Errors of both are ignored. */
export async function helpUntil(
  work: Promise<unknown>,
  help: () => Promise<unknown>,
  everyMs: number,
): Promise<void> {
  let over = false;
  const settled = work.then(() => over = true, () => over = true);
  while (!over) {
    await endOf(settled, everyMs);
    if (!over) await Promise.race([settled, help().catch(() => {})]);
  }
}

/** A deadline, counted from construction. */
export class TimeLeft {
  readonly #endsAt: number;

  constructor(deadlineMs: number) {
    this.#endsAt = performance.now() + deadlineMs;
  }

  /** 0 once the deadline has passed. */
  get leftMs(): number {
    return Math.max(0, this.#endsAt - performance.now());
  }

  get over(): boolean {
    return this.leftMs === 0;
  }
}

/** Returns a function that gives the milliseconds elapsed since this call. */
export function stopwatch(): () => number {
  const startedAt = performance.now();
  return () => performance.now() - startedAt;
}
