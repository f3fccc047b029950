/** Tells the application's own changes of a selected shape from further parts of the mistake. Pure. */
import { findBurst, isSignificant } from "./bursts.ts";
import type { TimeRange } from "./selection.ts";
import { joined, rowsIn, type Stretch } from "./timeline.ts";

export type Sides = Readonly<Record<"before" | "after", readonly Stretch[]>>;

export interface Beside extends Sides {
  /** The application's rows per millisecond. `before` and `after` lack those. */
  readonly usualRate: number;
}

/** Up to this multiple of the expected rows, and this many more, are the application's own. */
const usualFactor = 3;
const usualExtraRows = 2;
/** Fewer rows have no meaningful rate. */
const rowsMin = 10;
/** Less than this before the range may be the beginning of a loop. */
const habit = { transactions: 3, ms: 1_000 };
const loadMsMin = 60_000;

export function usualRowsMax(expected: number): number {
  return usualFactor * expected + usualExtraRows;
}

/**
 * Removes the usual changes from those beside the selected ones, `own`. `read` is the time that was
 * read. `within` is set if they are of other sessions than the selected ones, and has their changes
 * within the range.
 */
export function withoutUsual(
  sides: Sides,
  own: Stretch,
  read: TimeRange,
  within: readonly Stretch[] | null,
): Beside {
  const beforeMs = Math.max(1, own.first.at - read.from);
  const afterMs = Math.max(1, Math.max(read.to, sides.after.at(-1)?.last.at ?? 0) - own.last.at);
  const before = divided(sides.before, beforeMs);
  const after = divided(sides.after, afterMs);
  // The application's load changes, and other sessions then keep that rate during the range too.
  const rateWithin = rowsIn(within ?? []) / Math.max(1, own.last.at - own.first.at);
  const isLoad = (burst: readonly Stretch[]) => {
    const all = burst.length > 0 && burst.reduce(joined);
    return all && all.last.at - all.first.at > loadMsMin && rateOf(all) <= usualFactor * rateWithin;
  };
  if (isLoad(before.burst) || isLoad(after.burst)) {
    const unusual = (burst: readonly Stretch[]) => isLoad(burst) ? [] : burst;
    return { before: unusual(before.burst), after: unusual(after.burst), usualRate: rateWithin };
  }
  const isFew = (list: readonly Stretch[]) => within !== null && rowsIn(list) < rowsMin;
  const earlier = before.rest.length > 0 ? before.rest.reduce(joined) : null;
  // Other sessions can be usual at any rate, and a loop must be faster than the application.
  const isHabit = earlier !== null &&
    earlier.transactions >= habit.transactions && earlier.last.at - earlier.first.at >= habit.ms &&
    (within !== null && within.length + sides.after.length > 0 ||
      own.rows >= rowsMin && usualFactor * rateOf(earlier) <= rateOf(own));
  if (!isHabit && !isFew(before.rest)) return { ...sides, usualRate: 0 };
  // The application may have started after the logs did.
  const rate = earlier === null
    ? 0
    : earlier.rows / (isHabit ? Math.max(1, own.first.at - earlier.first.at) : beforeMs);
  const continues = isFew(after.rest) || isHabit && within !== null ||
    rowsIn(after.rest) <= usualRowsMax(rate * afterMs);
  return {
    before: before.burst,
    after: continues ? after.burst : sides.after,
    usualRate: continues ? Math.max(rate, rowsIn(after.rest) / (beforeMs + afterMs)) : rate,
  };
}

/** Separates a burst that chance does not explain. */
function divided(list: readonly Stretch[], spanMs: number) {
  const window = list.length > 1 ? findBurst(list, spanMs, 0) : null;
  if (window === null || !isSignificant(list, window, spanMs)) return { burst: [], rest: list };
  const burst = list.slice(window.first, window.last + 1);
  return { burst, rest: list.filter((one) => !burst.includes(one)) };
}

function rateOf({ first, last, rows }: Stretch): number {
  return rows / Math.max(1, last.at - first.at);
}
