/** When the changes of one shape were committed, in bounded memory. Pure. */
import type { Gtid, GtidEvent } from "../../mysql/binary_log/events.ts";
import { holds } from "../../mysql/binary_log/log_file.ts";
import {
  count,
  emptySet,
  formatLine,
  fromInterval,
  type GtidSet,
  intersect,
  union,
} from "../../mysql/gtid.ts";
import { reverses, reversesOnly, type Shape, type ShapeCounts } from "./shapes.ts";

/** Consecutive transactions of one shape. */
export interface Stretch {
  readonly first: GtidEvent;
  readonly last: GtidEvent;
  readonly transactions: number;
  readonly rows: number;
  readonly longestPauseMs: number;
  /** The number of transactions of all shapes before the first one, if the caller counts them. */
  readonly preceding: number;
  /** The rows of up to `companionsMax` shapes in these transactions, if the caller counts them. */
  readonly companions?: ShapeCounts | undefined;
}

/** The shortest time that counts for a transaction. */
const durationMsMin = 0.05;
/** A finished undo writes fewer rows than its range has, because of conflicts and of changes that it keeps. */
const restoredShareMin = 0.8;
const besideRowsMax = 9;
export const companionsMax = 30;

export function stretchOf(
  { source, number, at }: GtidEvent,
  rows: number,
  preceding = 0,
  companions?: ShapeCounts,
): Stretch {
  const first = { source, number, at };
  return { first, last: first, transactions: 1, rows, longestPauseMs: 0, preceding, companions };
}

export function joined(one: Stretch, other: Stretch): Stretch {
  const pauseMs = Math.max(other.first.at - one.last.at, one.first.at - other.last.at);
  return {
    first: one.first.at <= other.first.at ? one.first : other.first,
    last: other.last.at >= one.last.at ? other.last : one.last,
    transactions: one.transactions + other.transactions,
    rows: one.rows + other.rows,
    longestPauseMs: Math.max(one.longestPauseMs, other.longestPauseMs, pauseMs),
    preceding: Math.min(one.preceding, other.preceding),
    companions: summed(one.companions, other.companions),
  };
}

function summed(one?: ShapeCounts, other?: ShapeCounts): ShapeCounts | undefined {
  if (!one || !other) return one ?? other;
  const sum = new Map(one);
  for (const [shape, rows] of other) {
    if (sum.has(shape) || sum.size < companionsMax) sum.set(shape, (sum.get(shape) ?? 0) + rows);
  }
  return sum;
}

export function rowsIn(stretches: readonly Stretch[]): number {
  return stretches.reduce((sum, { rows }) => sum + rows, 0);
}

/** The time from one transaction of a stretch to the next. A single one takes that of its nearer neighbor. */
export function paceOf(stretches: readonly Stretch[], index: number): number {
  const { first, last, transactions } = stretches[index]!;
  const pauseMs = transactions > 1 ? (last.at - first.at) / (transactions - 1) : Math.min(
    first.at - (stretches[index - 1]?.last.at ?? -Infinity),
    (stretches[index + 1]?.first.at ?? Infinity) - last.at,
  );
  return Math.max(durationMsMin, Number.isFinite(pauseMs) ? pauseMs : 0);
}

/** The log-likelihood of this many rows in this time, at their own constant rate. */
export function likelihood(rows: number, ms: number): number {
  return rows === 0 ? 0 : rows * Math.log(rows / Math.max(durationMsMin, ms));
}

/** The timelines of many shapes. It joins stretches of a similar rate, so the edges of a burst stay exact. */
export class Timelines {
  readonly #stretches = new Map<Shape, Stretch[]>();

  get shapes(): readonly Shape[] {
    return [...this.#stretches.keys()];
  }

  /** Oldest first. */
  of(shape: Shape): readonly Stretch[] {
    return this.#stretches.get(shape) ?? [];
  }

  clear(): void {
    this.#stretches.clear();
  }

  add(shape: Shape, stretch: Stretch): void {
    const list = this.#stretches.get(shape) ?? [];
    // Commit times do not always rise.
    const index = list.findLastIndex(({ first }) => first.at <= stretch.first.at);
    const previous = list[index];
    if (previous && previous.last.at > stretch.first.at) list[index] = joined(previous, stretch);
    else list.splice(index + 1, 0, stretch);
    const lengthMax = Math.max(6, Math.min(96, 15_000 / this.#stretches.size));
    this.#stretches.set(shape, list.length > lengthMax ? shortened(list) : list);
  }
}

/** Joins the neighbors whose rates differ least, and that are closest. */
function shortened(list: readonly Stretch[]): Stretch[] {
  const paces = list.map((_, index) => paceOf(list, index));
  const costs = list.slice(1).map((other, index) => {
    const one = list[index]!;
    const oneMs = one.last.at - one.first.at + paces[index]!;
    const otherMs = other.last.at - other.first.at + paces[index + 1]!;
    const bothMs = Math.max(oneMs + otherMs, other.last.at - one.first.at);
    return likelihood(one.rows, oneMs) + likelihood(other.rows, otherMs) -
      likelihood(one.rows + other.rows, bothMs) + Math.log(1 + other.first.at - one.last.at);
  });
  const costMax = costs.toSorted((one, other) => one - other)[costs.length >> 2]!;
  const result: Stretch[] = [];
  for (let index = 0; index < list.length; index++) {
    const joins = (costs[index] ?? Infinity) <= Math.min(costMax, costs[index + 1] ?? Infinity);
    result.push(joins ? joined(list[index]!, list[++index]!) : list[index]!);
  }
  return result;
}

/** The rows of one shape that the batches with the same marker have written. */
interface Written {
  readonly shape: Shape;
  readonly gtids: GtidSet;
  readonly rows: number;
}

/** What earlier undos have written. A marker names a whole range, also the changes that were kept. */
export class EarlierUndos {
  readonly #byShape = new Map<Shape, Map<string, Written>>();

  add(gtids: GtidSet, counts: ShapeCounts): void {
    const key = formatLine(gtids);
    for (const [shape, rows] of counts) {
      const own = this.#byShape.get(shape) ?? new Map<string, Written>();
      own.set(key, { shape, gtids, rows: (own.get(key)?.rows ?? 0) + rows });
      this.#byShape.set(shape, own);
    }
  }

  #reversing(shape: Shape, matches = reversesOnly): readonly Written[] {
    return [...this.#byShape].flatMap(([one, own]) => matches(one, shape) ? [...own.values()] : []);
  }

  /** Null unless they have written most rows of the stretches that they name. */
  repaired(shape: Shape, stretches: readonly Stretch[]) {
    const undos = this.#reversing(shape);
    if (undos.length === 0) return null;
    const gtids = undos.map((one) => one.gtids).reduce(union, emptySet);
    const rows = undos.reduce((sum, one) => sum + one.rows, 0);
    const whole = stretches.filter(({ first, last }) => holds(gtids, first) && holds(gtids, last));
    const edges = stretches.filter((one) => !whole.includes(one) && shareIn(gtids, one) > 0);
    const leftMax = Math.max(1, rowsIn(whole) + rowsIn(edges) - rows);
    // A short burst can share one stretch with a few changes on both sides.
    const marked = whole.length === 0 && leftMax <= besideRowsMax ? edges : whole;
    if (marked.length === 0 || rows < restoredShareMin * rowsIn(marked)) return null;
    /** Estimates what is left of a stretch at the edge of their range. */
    const unrepaired = (stretch: Stretch): Stretch => {
      if (!edges.includes(stretch)) return stretch;
      const left = Math.min(leftMax, Math.ceil(stretch.rows * (1 - shareIn(gtids, stretch))));
      return { ...stretch, rows: left, transactions: Math.min(left, stretch.transactions) };
    };
    return { marked, rows, unrepaired };
  }

  /** The rows that they have written to reverse this shape, if they name the whole stretch. */
  rowsFor(shape: Shape, stretch: Stretch): number {
    const near = this.#reversing(shape, reverses).filter(({ gtids }) =>
      holds(gtids, stretch.first) || holds(gtids, stretch.last) || shareIn(gtids, stretch) > 0
    );
    // An undo writes other columns than the shape has if it joins or filters the changes of a row.
    const undos = near.some((one) => one.shape === shape)
      ? near.filter((one) => one.shape === shape)
      : near;
    const gtids = undos.map((one) => one.gtids).reduce(union, emptySet);
    if (!holds(gtids, stretch.first) || !holds(gtids, stretch.last)) return 0;
    return undos.reduce((sum, { rows }) => sum + rows, 0);
  }

  /**
   * Whether they have restored most rows of one shape, and some of each other. The changes of a
   * counter leave few rows to write, because they hit the same rows and are often conflicts.
   */
  haveReversed(shapes: ReadonlyMap<Shape, Stretch>): boolean {
    const shares = [...shapes].map(([shape, one]) => this.rowsFor(shape, one) / one.rows);
    return Math.max(...shares) >= restoredShareMin && Math.min(...shares) > 0;
  }

  /** The stretches that they have not reversed. A marker alone proves nothing, because an undo can stop. */
  remaining(shape: Shape, stretches: readonly Stretch[]): readonly Stretch[] {
    const undos = this.#reversing(shape);
    const isMarked = (gtid: Gtid) => undos.some(({ gtids }) => holds(gtids, gtid));
    const marked = stretches.filter(({ first, last }) => isMarked(first) && isMarked(last));
    const hasAllRows = undos.reduce((sum, { rows }) => sum + rows, 0) >= rowsIn(marked);
    return hasAllRows ? stretches.filter((one) => !marked.includes(one)) : stretches;
  }
}

/** How many of the GTIDs from its first to its last are in the set, from 0 to 1. */
function shareIn(gtids: GtidSet, { first, last }: Stretch): number {
  if (first.source !== last.source || first.number > last.number) return 0;
  const own = fromInterval(first.source, { first: first.number, last: last.number });
  return Number(count(intersect(own, gtids))) / Number(count(own));
}
