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

/**
 * The cooldown in force, or null. It is derived from the history, so it survives failovers and
 * agent restarts.
 */
export function cooldownOf(
  parts: readonly LeadershipRecord[],
  { membership, pause }: Pick<Durable, "membership" | "pause">,
  { date, forMs }: { readonly date: number; readonly forMs: number },
): Cooldown | null {
  // `cluster resume` is a pause that ends at once, and acknowledges all earlier failovers.
  const seenAt = pause?.until ?? -Infinity;
  const [last, before] = parts
    .filter((part) => part.cluster === membership?.cluster && wasTooSlow(part))
    .map(({ at }) => Date.parse(at))
    .filter((at) => at > seenAt && at <= date + aheadMsMax)
    .sort((left, right) => right - left);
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

/** The times come from other hosts. A clock further ahead than this would prolong the cooldown. */
const aheadMsMax = 60_000;

function wasTooSlow(part: LeadershipRecord): boolean {
  return part.kind === "lost" && part.reasons[0]?.slow === true;
}
