/** When the changes of one shape were committed, in bounded memory. Pure. */
import type { GtidEvent } from "../../mysql/binary_log/events.ts";
import { holds } from "../../mysql/binary_log/log_file.ts";
import {
  emptySet,
  formatLine,
  fromInterval,
  type GtidSet,
  intersect,
  isEmpty,
  union,
} from "../../mysql/gtid.ts";
import { reversesOnly, type Shape, type ShapeCounts } from "./shapes.ts";

/** Consecutive transactions of one shape. */
export interface Stretch {
  readonly first: GtidEvent;
  readonly last: GtidEvent;
  readonly transactions: number;
  readonly rows: number;
  /** Of the largest transaction. */
  readonly rowsMax: number;
  readonly longestPauseMs: number;
  /** The rows of up to `companionsMax` shapes in these transactions, if the caller counts them. */
  readonly companions?: ShapeCounts | undefined;
}

/** The shortest time that counts for a transaction. */
const durationMsMin = 0.05;
/** A finished undo writes fewer rows than its range has, because of conflicts and of changes that it keeps. */
export const restoredShareMin = 0.8;
export const companionsMax = 30;

export function stretchOf(
  { source, number, at }: GtidEvent,
  rows: number,
  companions?: ShapeCounts,
): Stretch {
  const first = { source, number, at };
  return {
    first,
    last: first,
    transactions: 1,
    rows,
    rowsMax: rows,
    longestPauseMs: 0,
    companions,
  };
}

export function joined(one: Stretch, other: Stretch): Stretch {
  const pauseMs = Math.max(other.first.at - one.last.at, one.first.at - other.last.at);
  return {
    first: one.first.at <= other.first.at ? one.first : other.first,
    last: other.last.at >= one.last.at ? other.last : one.last,
    transactions: one.transactions + other.transactions,
    rows: one.rows + other.rows,
    rowsMax: Math.max(one.rowsMax, other.rowsMax),
    longestPauseMs: Math.max(one.longestPauseMs, other.longestPauseMs, pauseMs),
    companions: summed(one.companions, other.companions),
  };
}

export function extend(stretches: Map<Shape, Stretch>, shape: Shape, stretch: Stretch): void {
  const earlier = stretches.get(shape);
  stretches.set(shape, earlier ? joined(earlier, stretch) : stretch);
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

  add(shape: Shape, stretch: Stretch): void {
    const list = this.#stretches.get(shape) ?? [];
    // Commit times do not always rise.
    const index = list.findLastIndex(({ first }) => first.at <= stretch.first.at);
    const previous = list[index];
    if (previous && previous.last.at > stretch.first.at) list[index] = joined(previous, stretch);
    else if (index === list.length - 1) list.push(stretch);
    else list.splice(index + 1, 0, stretch);
    const lengthMax = Math.max(6, Math.min(96, 15_000 / this.#stretches.size));
    this.#stretches.set(shape, list.length > lengthMax ? shortened(list) : list);
  }
}

/** Joins the neighbors whose rates differ least, and that are closest. */
function shortened(list: readonly Stretch[]): Stretch[] {
  const times = list.map(({ first, last }, index) => last.at - first.at + paceOf(list, index));
  const own = list.map(({ rows }, index) => likelihood(rows, times[index]!));
  const costs = new Float64Array(list.length - 1).map((_, index) => {
    const one = list[index]!;
    const other = list[index + 1]!;
    const bothMs = Math.max(times[index]! + times[index + 1]!, other.last.at - one.first.at);
    return own[index]! + own[index + 1]! - likelihood(one.rows + other.rows, bothMs) +
      Math.log(1 + other.first.at - one.last.at);
  });
  const costMax = costs.toSorted()[costs.length >> 2]!;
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

  /** The rows that they have written to reverse this shape, if they name the whole stretch. */
  rowsFor(shape: Shape, { first, last }: Stretch): number {
    const near = this.#reversing(shape).filter(({ gtids }) => overlaps(gtids, first, last));
    const gtids = near.map((one) => one.gtids).reduce(union, emptySet);
    if (!holds(gtids, first) || !holds(gtids, last)) return 0;
    return near.reduce((sum, { rows }) => sum + rows, 0);
  }

  /** The stretches that they name, if they have written most of those rows. An undo can stop. */
  reversed(shape: Shape, stretches: readonly Stretch[]): readonly Stretch[] {
    const gtids = this.#reversing(shape).map((one) => one.gtids).reduce(union, emptySet);
    const named = stretches.filter(({ first, last }) => holds(gtids, first) && holds(gtids, last));
    const rows = named.length > 0 ? this.rowsFor(shape, named.reduce(joined)) : 0;
    return rows >= restoredShareMin * rowsIn(named) ? named : [];
  }

  /** The rows that they have written must suffice for all the sessions that they name. */
  unreversed<T extends { readonly shapes: ReadonlyMap<Shape, Stretch> }>(works: readonly T[]) {
    if (this.#byShape.size === 0) return works;
    const all = Map.groupBy(works.flatMap(({ shapes }) => [...shapes]), ([shape]) => shape);
    const reversed = new Set(
      [...all].flatMap(([shape, own]) => this.reversed(shape, own.map(([, one]) => one))),
    );
    // The changes of a counter leave few rows to write, so one reversed shape is enough.
    return works.filter(({ shapes }) => !shapes.values().some((one) => reversed.has(one)));
  }

  #reversing(shape: Shape): readonly Written[] {
    return [...this.#byShape]
      .flatMap(([one, own]) => reversesOnly(one, shape) ? [...own.values()] : []);
  }
}

/** Whether the set has one of the two, or a GTID between them. */
function overlaps(gtids: GtidSet, first: GtidEvent, last: GtidEvent): boolean {
  if (holds(gtids, first) || holds(gtids, last)) return true;
  if (first.source !== last.source || first.number > last.number) return false;
  const between = fromInterval(first.source, { first: first.number, last: last.number });
  return !isEmpty(intersect(between, gtids));
}
