/** Finds the time in which the changes of one shape were much more frequent than otherwise. Pure. */
import { joined, likelihood, paceOf, rowsIn, type Stretch } from "./timeline.ts";

/** Indexes into a timeline, both included. */
export interface Window {
  readonly first: number;
  readonly last: number;
}

/** A burst has this many times the usual rate, and the rows of this many usual transactions. */
const rateFactor = 5;
const transactionsMin = 10;
/** Among very few transactions, the pause after one must not count as its duration. */
const paceShareMax = 0.05;

/** `spanMs` is the whole observed time. The burst must reach the stretch at `lastMin`. */
export function findBurst(
  list: readonly Stretch[],
  spanMs: number,
  lastMin: number,
): Window | null {
  const total = rowsIn(list);
  const durationOf = ({ first, last }: Window) =>
    list[last]!.last.at - list[first]!.first.at +
    Math.min(paceOf(list, first), paceOf(list, last), spanMs * paceShareMax);
  let best = { first: 0, last: list.length - 1, score: -Infinity };
  for (let first = 0; first < list.length; first++) {
    let rows = 0;
    for (let last = first; last < list.length; last++) {
      rows += list[last]!.rows;
      const ms = durationOf({ first, last });
      const score = likelihood(rows, ms) + likelihood(total - rows, spanMs - ms);
      const isDenser = rows / ms >= total / spanMs;
      if (last >= lastMin && isDenser && score > best.score) best = { first, last, score };
    }
  }
  const own = list.slice(best.first, best.last + 1).reduce(joined);
  const otherRows = total - own.rows;
  const others = list.reduce((sum, { transactions }) => sum + transactions, -own.transactions);
  const usualRate = otherRows / Math.max(1, spanMs - durationOf(best));
  const isBurst = own.rows / durationOf(best) >= rateFactor * usualRate &&
    own.rows >= transactionsMin * otherRows / others;
  return isBurst ? best : null;
}
