/**
 * Decides when a slow server counts as hung. One that commits never does. One that works without
 * committing gets busy-timeout, and one that shows no activity gets only the usual timeout. The
 * process and its disk are examined only while a poll is late or the binary log is stalled. Pure.
 */
import type { FailedPoll, SuccessfulPoll } from "../../../../mysql/database_types.ts";
import { hasWorked, type ProcessUse } from "../../../../mysql/server/process_use.ts";
import { formatDuration } from "../../../../raft/model/reason_messages.ts";
import { type BinlogProgress, progressAfter, unlockedBinlog } from "./binlog_progress.ts";
import { pollTimeoutMsMax } from "./poll_failure.ts";

/** The monotonic time of an observation, and the timeouts that apply then. */
export interface Timing {
  readonly at: number;
  readonly hungMs: number;
  readonly busyMs: number;
  readonly diskTimeoutMs: number;
  /** Raises the usual timeout after repeated failovers. */
  readonly patienceMs: number;
  readonly paused: boolean;
}

/** A stall that has outlasted its limit. "frozen": neither the process nor its disk is working. */
export type Stall = "busy" | "frozen";

/** What was seen of the server since its last response. */
interface Silence {
  readonly since: number;
  readonly sampledAt?: number;
  /** The reading with which later ones are compared. */
  readonly baseline?: { readonly at: number; readonly use: ProcessUse };
  /** Two samples have been compared. */
  readonly measured?: boolean;
  readonly binlog?: string;
  /** When the silence last had another cause, such as a slow login. */
  readonly explainedAt: number;
  readonly workedAt: number;
  readonly committedAt: number;
}

export interface Stalls {
  readonly silence: Silence;
  readonly binlog: BinlogProgress;
  readonly slowestPollMs: number;
  readonly slowAt: number;
  /** `testedSince` is the start of the first probe of this stall that has not succeeded. */
  readonly disk: Readonly<{ probing: boolean; workedAt: number; testedSince: number }>;
}

const sampleEveryMs = 400;
/** The kernel rounds user and system time to 10 ms each. */
const workingCpuMsMin = 30;
/** The background threads of an idle server use about 1% of a core. */
const workingCpuShare = 0.03;
/** A poll that takes this long on a working server shows an overload. */
const slowPollMs = 1_000;

export function noStalls(at: number): Stalls {
  const disk = { probing: false, workedAt: -Infinity, testedSince: Infinity };
  const silence = silenceFrom(at);
  return { silence, binlog: unlockedBinlog, slowestPollMs: 0, slowAt: -Infinity, disk };
}

export function silenceFrom(since: number): Silence {
  return { since, explainedAt: since, workedAt: since, committedAt: since };
}

/** The time so far says nothing about the server. */
export function restarted(stalls: Stalls, at: number): Stalls {
  const disk = { ...stalls.disk, testedSince: Infinity };
  return { ...stalls, silence: silenceFrom(at), binlog: unlockedBinlog, disk };
}

/** The limit for a server without activity. A slow poll raises it, and it then decays. */
export function timeoutOf({ slowestPollMs }: Stalls, { hungMs, patienceMs }: Timing): number {
  return Math.max(hungMs, patienceMs, Math.min(pollTimeoutMsMax, 20 * slowestPollMs));
}

/** Whether the server was seen working since its last response. */
export function isWorking({ silence }: Stalls): boolean {
  return silence.workedAt > silence.since;
}

export function isOverloaded({ slowAt }: Stalls, at: number): boolean {
  return at - slowAt < pollTimeoutMsMax;
}

/** Describes an overload or a stalled binary log that has outlasted the usual timeout. */
export function describeStall({ silence, binlog }: Stalls, { at, hungMs }: Timing): string | null {
  if (at - silence.since >= hungMs && at - silence.workedAt < hungMs) {
    const doing = silence.committedAt > silence.since ? "still commits" : "is working";
    return `MySQL is overloaded: it ${doing}, but has not answered for ` +
      formatDuration(at - silence.since);
  }
  if (binlog.stalledMs < hungMs) return null;
  return `the binary log has been stalled for ${formatDuration(binlog.stalledMs)}`;
}

/** Whether the process and its newest binary log should be examined at this late poll. */
export function needsSample({ silence }: Stalls, { reason }: FailedPoll, at: number): boolean {
  const isDue = at - (silence.sampledAt ?? -Infinity) >= sampleEveryMs;
  return isDue && (reason === "timeout" || reason === "loggingIn");
}

export function afterSample(stalls: Stalls, use: ProcessUse, now: Timing): Stalls {
  const { silence } = stalls;
  const { at } = now;
  const baseline = silence.baseline ?? { at, use };
  const ms = at - baseline.at;
  const worked = hasWorked(baseline.use, use, Math.max(workingCpuMsMin, workingCpuShare * ms));
  return withSilence(stalls, {
    sampledAt: at,
    baseline: worked || ms >= timeoutOf(stalls, now) ? { at, use } : baseline,
    measured: silence.measured || ms > 0,
    workedAt: worked ? at : silence.workedAt,
  });
}

/** A client sends its next transaction only after a commit, so a growing log shows commits. */
export function afterBinlogRead(stalls: Stalls, binlog: string, at: number): Stalls {
  const grew = binlog !== (stalls.silence.binlog ?? binlog);
  return withSilence(stalls, { binlog, ...grew && { workedAt: at, committedAt: at } });
}

export function afterDiskProbe(stalls: Stalls, works: boolean, at: number): Stalls {
  const result = works && { workedAt: at, testedSince: Infinity };
  return { ...stalls, disk: { ...stalls.disk, ...result, probing: false } };
}

/** Judges a server whose poll is late or has failed. */
export function afterFailure(
  stalls: Stalls,
  { reason, pooled }: FailedPoll,
  now: Timing,
): readonly [Stalls, Stall | null] {
  const { silence } = stalls;
  const { at } = now;
  const timeoutMs = timeoutOf(stalls, now);
  if (reason !== "timeout") return [withSilence(stalls, { explainedAt: at }), null];
  const isSlow = at - silence.since >= slowPollMs && isWorking(stalls);
  const next = isSlow ? { ...stalls, slowAt: at } : stalls;
  const msSince = (time: number) => at - Math.max(time, silence.explainedAt);
  // A thread pool whose threads all wait for row locks shows no activity either.
  const frozen = !pooled && silence.measured && msSince(silence.workedAt) >= timeoutMs;
  if (frozen) return [next, "frozen"];
  const busy = msSince(silence.committedAt) >= Math.max(timeoutMs, now.busyMs);
  return [next, busy ? "busy" : null];
}

/** Judges the binary log of a server that responded. */
export function afterResponse(
  stalls: Stalls,
  { poll, begun }: { readonly poll: SuccessfulPoll; readonly begun: number },
  now: Timing,
): readonly [Stalls, Stall | null] {
  const { disk } = stalls;
  const { at } = now;
  const timeoutMs = timeoutOf(stalls, now);
  // Only a poll starts a probe, so with slow polls a working disk may have no recent success.
  const diskWorks = at - disk.workedAt < timeoutMs || at - disk.testedSince < timeoutMs / 2;
  // During a pause no node would take over, and a restarted server would wait for the same disk.
  const stallMs = now.paused ? Infinity : Math.max(now.diskTimeoutMs, diskWorks ? now.busyMs : 0);
  const binlog = progressAfter(stalls.binlog, poll, { begun, at, timeoutMs, stallMs });
  const next = { ...stalls, binlog, disk: planDiskProbe(disk, binlog, at, timeoutMs) };
  if (binlog.stuck) return [next, diskWorks ? "busy" : "frozen"];
  const latencyMs = poll.stalled || binlog.waitedMs > timeoutMs ? 0 : binlog.waitedMs;
  return [{ ...next, slowestPollMs: Math.max(latencyMs, stalls.slowestPollMs * 0.98) }, null];
}

/** The disk is probed while the binary log is stalled, unless a probe has just succeeded. */
function planDiskProbe(
  disk: Stalls["disk"],
  binlog: BinlogProgress,
  at: number,
  timeoutMs: number,
): Stalls["disk"] {
  if (!binlog.stuck && binlog.stalledMs <= 0) return { ...disk, testedSince: Infinity };
  if (at - disk.workedAt < timeoutMs / 4) return disk;
  return { ...disk, probing: true, testedSince: Math.min(disk.testedSince, at) };
}

function withSilence(stalls: Stalls, change: Partial<Silence>): Stalls {
  return { ...stalls, silence: { ...stalls.silence, ...change } };
}
