/**
 * Prevents flapping. The load or shared storage that made one primary too slow affects the next one
 * too, and each failover leaves a colder cache. After the second such failover, the timeout for a
 * slow server is therefore raised for a while. A dead, stopped or partitioned primary is still
 * replaced at once. Pure.
 */
import { formatDuration } from "../../../../raft/model/reason_messages.ts";
import type { Durable } from "../../../../raft/model/types.ts";
import type { LeadershipRecord } from "../../../schemas/history.ts";
import type { NodeStatus } from "../../../schemas/status.ts";
import { pollTimeoutMsMax } from "./poll_failure.ts";

export type Cooldown = NonNullable<NodeStatus["cooldown"]>;

interface Period {
  readonly date: number;
  readonly forMs: number;
}

/**
 * The cooldown in force, or null. It is derived from the history, so it survives failovers and
 * agent restarts.
 */
export function cooldownOf(
  parts: readonly LeadershipRecord[],
  durable: Pick<Durable, "membership" | "pause">,
  { date, forMs }: Period,
): Cooldown | null {
  const [last, before] = timesOf(parts.filter(wasTooSlow), durable, date);
  if (last === undefined || before === undefined || last - before >= forMs) return null;
  const leftMs = last + forMs - date;
  if (leftMs <= 0) return null;
  const patience = formatDuration(pollTimeoutMsMax);
  const message = `cooldown for another ${formatDuration(leftMs)} after two failovers ` +
    `caused by a slow MySQL: the primary may be unresponsive for ${patience} ` +
    '("xenon cluster resume" ends the cooldown)';
  const until = new Date(last + forMs).toISOString();
  return { leftMs, until, patienceMs: pollTimeoutMsMax, message };
}

/** Whether a primary with a lossy link must stay. Loss that the load causes would follow it. */
export function keepsLossyPrimary(
  parts: readonly LeadershipRecord[],
  durable: Pick<Durable, "membership" | "pause">,
  period: Period,
): boolean {
  const moves = parts.filter((part) =>
    part.kind === "lost" && part.pendingRequest === "link_lossy" && !wasElectedAgain(part, parts)
  );
  const [last = -Infinity] = timesOf(moves, durable, period.date);
  return period.date < last + period.forMs || cooldownOf(parts, durable, period) !== null;
}

/** The lossy link can interrupt the switchover itself. The primary has then not moved. */
function wasElectedAgain(
  { cluster, node, term }: LeadershipRecord,
  parts: readonly LeadershipRecord[],
): boolean {
  const [next] = parts
    .filter((part) => part.kind === "won" && part.cluster === cluster && part.term > term)
    .sort((left, right) => left.term - right.term);
  return next?.node === node;
}

/** Newest first. */
function timesOf(
  parts: readonly LeadershipRecord[],
  { membership, pause }: Pick<Durable, "membership" | "pause">,
  date: number,
): readonly number[] {
  // `cluster resume` is a pause that ends at once, and acknowledges all earlier failovers.
  const seenAt = pause?.until ?? -Infinity;
  return parts.filter((part) => part.cluster === membership?.cluster)
    .map(({ at }) => Date.parse(at))
    .filter((at) => at > seenAt && at <= date + aheadMsMax)
    .sort((left, right) => right - left);
}

/** The times come from other hosts. A clock further ahead than this would prolong the cooldown. */
const aheadMsMax = 60_000;

function wasTooSlow(part: LeadershipRecord): boolean {
  return part.kind === "lost" && part.reasons[0]?.slow === true;
}
