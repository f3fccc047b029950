/** Tells the sessions of a script from those of the application, by the work that each does. Pure. */
import type { GtidEvent } from "../../mysql/binary_log/events.ts";
import { type Filters, leadMs, ofShapes } from "./selection.ts";
import { parseSession, type Session, sessionKey, sessionsMax } from "./sessions.ts";
import { dependentsOf, type Shape, type ShapeCounts } from "./shapes.ts";
import { companionsMax, extend, joined, rowsIn, type Stretch, stretchOf } from "./timeline.ts";

/** What one session, or the sessions of one script, have changed. */
export interface Work {
  /** Each as it is typed after --session. */
  readonly sessions: readonly string[];
  readonly whole: Stretch;
  /** In the order of their first changes. It lacks those beyond `shapesMax`. */
  readonly shapes: ReadonlyMap<Shape, Stretch>;
}

/** These limit the memory and the number of comparisons. */
const shapesMax = 500;
const stretchesMax = 16_000;
const candidatesMax = 200;
/** A smaller session may be one request of an application without a pool. */
export const scriptRowsMin = 20;
const tailTransactionsMin = 3;
const smallSessionsMax = 8;
const pauseMsMax = 60_000;
const durationMsMin = 1_000;
/** Sessions that do the same work differ by at most these factors. */
const factorMax = { speed: 3, transactions: 10 };
/** A script has rare shapes, as when a row already had one of the new values. */
const ownShareMin = 0.9;

/** Keeps the largest and the most recent sessions. */
export class SessionLog {
  /** The size of the largest session that was dropped. */
  droppedRows = 0;
  #sessions = new Map<string, Work & { whole: Stretch; shapes: Map<Shape, Stretch> }>();
  #stretches = 0;

  get all(): readonly Work[] {
    return [...this.#sessions.values()];
  }

  clear(): void {
    this.#sessions.clear();
    this.#stretches = 0;
  }

  add(transaction: GtidEvent, thread: number | null, counts: ShapeCounts): void {
    if (counts.size === 0) return;
    const key = sessionKey(thread ?? 0, transaction.source);
    const whole = stretchOf(transaction, counts.values().reduce((sum, rows) => sum + rows));
    const work = this.#sessions.get(key) ?? { sessions: [key], whole, shapes: new Map() };
    if (work.whole === whole) {
      this.#sessions.set(key, work);
      this.#stretches++;
    } else work.whole = joined(work.whole, whole);
    for (const [shape, rows] of counts) {
      const earlier = work.shapes.get(shape);
      if (!earlier && work.shapes.size >= shapesMax) continue;
      if (!earlier) this.#stretches++;
      extend(work.shapes, shape, stretchOf(transaction, rows));
    }
    if (this.#stretches > stretchesMax) this.#shorten();
  }

  #shorten(): void {
    const all = [...this.#sessions];
    const top = (by: (whole: Stretch) => number) =>
      all.toSorted(([, one], [, other]) => by(other.whole) - by(one.whole))
        .slice(0, all.length >> 2);
    this.#sessions = new Map([...top(({ rows }) => rows), ...top(({ last }) => last.at)]);
    for (const [key, { whole }] of all) {
      if (!this.#sessions.has(key)) this.droppedRows = Math.max(this.droppedRows, whole.rows);
    }
    this.#stretches = this.all.reduce((sum, { shapes }) => sum + 1 + shapes.size, 0);
  }
}

export function merged(works: readonly Work[]): Work {
  const sorted = works.toSorted((one, other) => one.whole.first.at - other.whole.first.at);
  const shapes = new Map<Shape, Stretch>();
  for (const one of sorted) for (const [shape, own] of one.shapes) extend(shapes, shape, own);
  const whole = sorted.map((one) => one.whole).reduce(joined);
  return { sessions: [...new Set(sorted.flatMap(({ sessions }) => sessions))], whole, shapes };
}

/** Without their other shapes, and without the sessions that have no wanted one. */
export function limitedTo(works: readonly Work[], isWanted: (shape: Shape) => boolean): Work[] {
  return works.flatMap((work) => {
    const shapes = new Map(work.shapes.entries().filter(([shape]) => isWanted(shape)));
    if (shapes.size === 0) return [];
    if (shapes.size === work.shapes.size) return work;
    const whole = shapes.values().reduce(joined);
    const transactions = Math.min(whole.transactions, work.whole.transactions);
    return { ...work, shapes, whole: { ...whole, transactions } };
  });
}

/** Null if a command cannot name that many. */
export function sessionsOf({ sessions }: Work): readonly Session[] | null {
  return sessions.length > sessionsMax ? null : sessions.map((one) => parseSession(one)!);
}

/** Selects the whole transactions that have `shape`. Null if not all their shapes are known. */
export function filtersFor(shape: Shape, companions?: ShapeCounts): Filters | null {
  const shapes = [...new Set([shape, ...companions?.keys() ?? []])];
  return shapes.length < companionsMax ? ofShapes(shapes) : null;
}

/**
 * The runs of scripts that reach into the period from `from` on. `beginsAt` gives the first change of
 * a shape. A new session of a pool is no script, because older sessions do the same work.
 */
export function findScripts(
  { all, droppedRows }: SessionLog,
  from: number,
  beginsAt: (shape: Shape) => number,
): readonly Work[] {
  const followsApplication = ({ whole, shapes }: Work) =>
    shapes.keys().some((shape) => beginsAt(shape) <= whole.first.at - durationOf(whole));
  const candidates = all.filter((one) =>
    one.whole.rows >= Math.max(scriptRowsMin, 2 * droppedRows) &&
    one.whole.transactions + one.shapes.size > 2 &&
    one.whole.last.at >= from && isOneRun(one) && (followsApplication(one) || hasSteps(one))
  ).sort((one, other) => other.whole.rows - one.whole.rows).slice(0, candidatesMax);
  const seen = new Set<Work>();
  return candidates.flatMap((candidate) => {
    if (seen.has(candidate)) return [];
    const shapes = [...candidate.shapes.keys()];
    const similar = all.filter((one) => resembles(one, candidate));
    const alike = withoutRequests(similar, all, scriptRowsMin);
    const isRegular = alike.length > sessionsMax ||
      alike.some((one) => seen.has(one) || !isOneRun(one)) ||
      !followsApplication(merged(alike)) && !hasSteps(candidate);
    for (const one of alike) seen.add(one);
    const runs = runsOf(alike.filter((one) => hasOnly(one, shapes)));
    return isRegular || runs.some(({ whole }) => whole.last.at < from) ? [] : runs;
  });
}

/** The other sessions that do the work of the `selected` ones, within five minutes of them or of each other. */
export function findPeers(selected: readonly Work[], others: readonly Work[]): readonly Work[] {
  if (selected.length === 0) return [];
  const own = merged(selected);
  const alike = others.filter((one) =>
    hasOnly(one, [...own.shapes.keys()]) && selected.some((model) => resembles(one, model))
  );
  const temporary = alike.filter((one) => !isLasting(one, own.whole));
  const large = withoutRequests(temporary, others, Math.min(scriptRowsMin, own.whole.rows / 2));
  const run = runsOf([own, ...large]).find(({ sessions }) => sessions.includes(own.sessions[0]!))!;
  const keys = new Set(run.sessions);
  return large.filter(({ sessions }) => keys.has(sessions[0]!));
}

/** The sessions that made only changes of `shapes`, as an earlier step of a script does. */
export function findSteps(others: readonly Work[], shapes: readonly Shape[], selected: Stretch) {
  return others.filter((one) =>
    hasOnly(one, shapes) && !isLasting(one, selected) && one.whole.first.at <= selected.last.at &&
    one.whole.last.at >= selected.first.at - pauseMsMax
  );
}

/** Whether it deletes child rows and their parents in separate transactions. */
function hasSteps({ whole, shapes }: Work): boolean {
  const deletes = [...shapes.keys()].filter(({ verb }) => verb === "DELETE");
  return shapes.values().reduce(joined).transactions === whole.transactions &&
    deletes.some((one) => dependentsOf([one], deletes).length > 0);
}

/** Whether it has the shapes of `model` in similar proportions, and is not much slower. */
function resembles(one: Work, model: Work): boolean {
  const { rows, transactions, first, last } = one.whole;
  const isRequest = transactions < tailTransactionsMin;
  if (isRequest && model.whole.transactions > factorMax.transactions * transactions) {
    return false;
  }
  const speed = rows / Math.max(1, last.at - first.at);
  if (factorMax.speed * speed < model.whole.rows / durationOf(model.whole)) return false;
  const shareIn = ({ shapes, whole }: Work, shape: Shape) =>
    (shapes.get(shape)?.transactions ?? 0) / whole.transactions;
  const sumOf = (work: Work) =>
    work.shapes.keys().reduce((sum, shape) => sum + shareIn(work, shape), 0);
  const common = model.shapes.keys()
    .reduce((sum, shape) => sum + Math.min(shareIn(one, shape), shareIn(model, shape)), 0);
  // Few transactions of many shapes differ by chance.
  const chance = Math.sqrt(model.shapes.size / Math.min(transactions, model.whole.transactions));
  return 2 * common / (sumOf(one) + sumOf(model)) >= Math.max(0.3, 0.85 - 0.6 * chance);
}

/**
 * A small session counts, as when a script reconnects shortly before its end, unless the application
 * has many such sessions among `all`.
 */
function withoutRequests(
  works: readonly Work[],
  all: readonly Work[],
  largeRows: number,
): readonly Work[] {
  const areFew = all.filter(({ whole }) => whole.rows < largeRows).length <= smallSessionsMax;
  return works.filter(({ whole }) =>
    whole.rows >= largeRows ||
    areFew && whole.transactions >= tailTransactionsMin
  );
}

function hasOnly(work: Work, shapes: readonly Shape[]): boolean {
  const own = shapes.flatMap((shape) => work.shapes.get(shape) ?? []);
  return rowsIn(own) >= ownShareMin * work.whole.rows;
}

/** A person's session has long pauses, and only the application's has countless shapes. */
function isOneRun({ whole, shapes }: Work): boolean {
  return whole.longestPauseMs <= pauseMsMax && shapes.size < companionsMax;
}

/** Whether it began well before the selected changes, and did not end when they began. */
function isLasting({ whole }: Work, selected: Stretch): boolean {
  return whole.first.at <= selected.first.at - Math.min(pauseMsMax, durationOf(selected)) &&
    whole.last.at > selected.first.at;
}

function runsOf(works: readonly Work[]): readonly Work[] {
  const runs: Work[][] = [];
  let reached = -Infinity;
  for (const work of works.toSorted((one, other) => one.whole.first.at - other.whole.first.at)) {
    if (work.whole.first.at - reached > leadMs) runs.push([]);
    runs.at(-1)!.push(work);
    reached = Math.max(reached, work.whole.last.at);
  }
  return runs.map(merged);
}

function durationOf({ first, last }: Stretch): number {
  return Math.max(durationMsMin, last.at - first.at);
}
