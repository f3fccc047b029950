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
const denseRowsMin = 5;
const pauseMsMax = 60_000;
/** As a log-likelihood ratio: chance rarely produces more. */
const significance = 12;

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
  const compare = (window: Window) => {
    const own = list.slice(window.first, window.last + 1).reduce(joined);
    const others = list.filter((_, index) => index < window.first || index > window.last);
    const otherMs = Math.max(1, spanMs - durationOf(window));
    const otherTransactions = others.reduce((sum, { transactions }) => sum + transactions, 0);
    return {
      own,
      rate: own.rows / durationOf(window),
      usualRate: rowsIn(others) / otherMs,
      usualPauseMs: otherMs / otherTransactions,
      usualRows: rowsIn(others) / otherTransactions,
    };
  };

  // A job pauses, and what follows is either as dense again or too close to be chance.
  const core = compare(best);
  const closeMs = Math.min(Math.max(1_000, 3 * core.own.longestPauseMs), core.usualPauseMs / 10);
  const window = { first: best.first, last: best.last };
  for (const [edge, step] of [["first", -1], ["last", 1]] as const) {
    for (let index = window[edge] + step; list[index] !== undefined; index += step) {
      const { first, last, rows } = list[index]!;
      const reached = list[window[edge]]!;
      const pauseMs = Math.max(first.at - reached.last.at, reached.first.at - last.at);
      if (pauseMs > pauseMsMax) break;
      const rate = rows / durationOf({ first: index, last: index });
      const isDense = rows >= denseRowsMin && rate >= core.rate / 4 &&
        rows * (Math.log(rate / core.usualRate) - 1) >= significance;
      const isAlike = rows / list[index]!.transactions >= core.own.rows / core.own.transactions / 2;
      const isClose = core.own.transactions > 1 && pauseMs + last.at - first.at <= closeMs;
      if (isDense && isAlike || isClose) window[edge] = index;
    }
  }
  const { own, rate, usualRate, usualRows } = compare(window);
  const isBurst = rate >= rateFactor * usualRate && own.rows >= transactionsMin * usualRows;
  return isBurst ? window : null;
}
