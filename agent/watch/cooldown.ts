/**
 * Against flapping. What made one leader's server too slow, a load or a storage that all share, meets the next one
 * too, and each failover leaves a colder cache. So after the second one a leader has patience for a while. Only doubt
 * is held back: what is dead, stopped or cut off is replaced as fast as ever. Pure.
 */
import { formatDuration } from "../../raft/reason_messages.ts";
import type { Durable } from "../../raft/types.ts";
import type { Part } from "../history/part.ts";
import type { NodeStatus } from "../status/wire_status.ts";
import { pollTimeoutMsMax } from "./poll_failure.ts";

export type Cooldown = NonNullable<NodeStatus["cooldown"]>;

/** Null while there is none. It is read from the history, so it outlives leaders and agents. */
export function cooldownOf(
  parts: readonly Part[],
  { membership, pause }: Pick<Durable, "membership" | "pause">,
  { date, forMs }: { readonly date: number; readonly forMs: number },
): Cooldown | null {
  // `cluster resume` is a pause that ends at once: an operator has seen what was before.
  const seenAt = pause?.until ?? -Infinity;
  const [last, before] = parts
    .filter((part) => part.cluster === membership?.cluster && wasTooSlow(part))
    .map(({ at }) => Date.parse(at))
    .filter((at) => at > seenAt && at <= date + aheadMsMax)
    .sort((left, right) => right - left);
  if (last === undefined || before === undefined || last - before >= forMs) return null;
  const leftMs = last + forMs - date;
  if (leftMs <= 0) return null;
  const sentence = `cooldown for another ${formatDuration(leftMs)}, as two leaders were replaced ` +
    `for a slow MySQL: this one may be silent for ${formatDuration(pollTimeoutMsMax)} ` +
    '("xenon cluster resume" ends that)';
  const until = new Date(last + forMs).toISOString();
  return { leftMs, until, patienceMs: pollTimeoutMsMax, sentence };
}

/** Times are those of other hosts. One whose clock is further ahead would make it last that much longer. */
const aheadMsMax = 60_000;

function wasTooSlow(part: Part): boolean {
  return part.kind === "lost" && part.reasons[0]?.slow === true;
}
