/** Looks beyond a selection for signs that it has only a part of the mistake. Pure. */
import type { GtidEvent } from "../../mysql/binary_log/events.ts";
import type { GtidSet } from "../../mysql/gtid.ts";
import { findBurst } from "./bursts.ts";
import { findPeers, findSteps, merged, SessionLog, type Work } from "./scripts.ts";
import {
  leadMs,
  ofShapes,
  passesFilters,
  type Selection,
  selectsSession,
  selectsTable,
  type TimeRange,
  unfiltered,
} from "./selection.ts";
import { parseSession, sessionsMax } from "./sessions.ts";
import {
  assignsOtherValue,
  dependentsOf,
  isSameShape,
  type Shape,
  type ShapeCounts,
  type ShapeName,
  sharesColumn,
  spansAlteration,
} from "./shapes.ts";
import { EarlierUndos, joined, rowsIn, type Stretch, stretchOf, Timelines } from "./timeline.ts";
import { type Beside, usualRowsMax, withoutUsual } from "./usual_rate.ts";

export type WarningReason =
  | "typedEnd"
  | "before"
  | "after"
  | "ongoing"
  | "usualChanges"
  | "otherSessions"
  | "dependentRows"
  | "relatedChanges"
  | "logStart"
  | "earlierUndo";

export interface Warning {
  readonly reason: WarningReason;
  /** Those that the undo leaves. */
  readonly changes: ShapeCounts;
  /** The time of the farthest of them, or the start of the logs. */
  readonly at: number | null;
  /** A selection that includes them. Null if its filters would also select other kinds of change. */
  readonly wider: Selection | null;
  /** `wider` has only these changes, and must follow the undo. */
  readonly isSeparate?: boolean;
}

/** In the primary's time. */
export interface Reading {
  readonly startedAt: number;
  readonly now: number;
  /** Transactions shortly before the range are in neither the archive nor the binary log. */
  readonly lacksLead: boolean;
}

/** Changes of the selected shapes that follow each other closely. */
interface Run {
  readonly changes: ShapeCounts;
  readonly stretch: Stretch;
  /** No command can name those sessions. */
  readonly hasOtherSessions: boolean;
}

const marginMsMin = 60_000;
const shapesMax = 8;

export class Surroundings {
  readonly #selection: Selection;
  readonly #beginsAt: number;
  readonly #times: TimeRange | null;
  readonly #selected = new Map<Shape, Stretch>();
  #whole: Stretch | null = null;
  /** The changes that are kept, apart from those of the selected transactions. */
  readonly #kept = { before: new Timelines(), within: new Timelines(), after: new Timelines() };
  /** Instead of `#kept`, for the changes of other sessions than the selected ones. */
  readonly #others = { before: new Timelines(), within: new Timelines(), after: new Timelines() };
  /** Only with a session filter. */
  readonly #work = { selected: new SessionLog(), others: new SessionLog() };
  readonly #keptInSelected = new Map<Shape, Stretch>();
  readonly #typed = { changes: new Map<Shape, number>(), lastAt: 0 };
  readonly #undos = new EarlierUndos();
  #selectedUndos = 0;
  #firstReadAt = Infinity;
  #lastSimilarAt = 0;

  constructor(selection: Selection, beginsAt: number) {
    this.#beginsAt = beginsAt;
    this.#selection = selection;
    this.#times = "from" in selection.range ? selection.range : null;
  }

  /** The number of selected transactions that are batches of an undo. */
  get selectedUndos(): number {
    return this.#selectedUndos;
  }

  /** The last change within the typed end that passes the filters. */
  get typedLastAt(): number | null {
    return this.#typed.lastAt || null;
  }

  /** Whether a transaction outside the range can matter. It must be asked about each one. */
  isNear({ at }: GtidEvent): boolean {
    this.#firstReadAt = Math.min(this.#firstReadAt, at);
    if (at < this.#beginsAt - leadMs) return false;
    const end = this.#times?.unitEnd ?? this.#times?.to ?? this.#whole?.last.at ?? Infinity;
    return at <= Math.max(end, this.#lastSimilarAt) + leadMs;
  }

  addSelected(
    transaction: GtidEvent,
    counts: ShapeCounts,
    isUndo: boolean,
    thread: number | null = null,
  ): void {
    if (this.#selection.sessions) {
      this.#work.selected.add(transaction, thread, this.#compared(counts));
    }
    this.#firstReadAt = Math.min(this.#firstReadAt, transaction.at);
    // A set of GTIDs has left the transactions between them out on purpose.
    if (this.#times === null) {
      this.#kept.after.clear();
      this.#others.after.clear();
    }
    const passing = [...counts.keys()].filter((shape) => passesFilters(this.#selection, shape));
    // The filters name today's columns, whose positions in an earlier definition only the undo knows.
    const selected = passing.length > 0
      ? passing
      : [...counts.keys()].filter((shape) => selectsTable(this.#selection, shape));
    let total = 0;
    for (const [shape, rows] of counts) {
      const stretches = selected.includes(shape) ? this.#selected : this.#keptInSelected;
      stretches.set(shape, extended(stretches.get(shape), transaction, rows));
      if (selected.includes(shape)) total += rows;
    }
    this.#whole = extended(this.#whole, transaction, total);
    if (isUndo) this.#selectedUndos++;
  }

  addKept(
    transaction: GtidEvent,
    counts: ShapeCounts,
    isInRange: boolean,
    thread: number | null = null,
  ): void {
    const { at } = transaction;
    this.#firstReadAt = Math.min(this.#firstReadAt, at);
    const isBefore = this.#times === null ? this.#whole === null : at < this.#times.from;
    const side = isBefore ? "before" : "after";
    const isTyped = !isInRange && !isBefore && at <= (this.#times?.unitEnd ?? 0);
    const isExcluded = !selectsSession(this.#selection, transaction, thread);
    const timelines = isExcluded ? this.#others : this.#kept;
    if (isExcluded) this.#work.others.add(transaction, thread, this.#compared(counts));
    for (const [shape, rows] of counts) {
      timelines[isInRange ? "within" : side].add(shape, stretchOf(transaction, rows));
      if (!isBefore && this.#selected.has(shape)) this.#lastSimilarAt = at;
      if (!isTyped || isExcluded || !passesFilters(this.#selection, shape)) continue;
      addRows(this.#typed.changes, shape, rows);
      this.#typed.lastAt = Math.max(this.#typed.lastAt, at);
    }
  }

  addUndo(marked: GtidSet, counts: ShapeCounts): void {
    this.#undos.add(marked, counts);
  }

  warnings({ startedAt, now, lacksLead }: Reading): readonly Warning[] {
    const whole = this.#whole;
    if (whole === null) return [];
    const warnings: Warning[] = [];
    const warn = (reason: WarningReason, more: Partial<Warning> = {}) =>
      warnings.push({ reason, changes: new Map(), at: null, wider: null, ...more });
    const marginMs = Math.min(leadMs, Math.max(marginMsMin, 3 * whole.longestPauseMs));
    const from = this.#times?.from ?? whole.first.at;
    const to = this.#times?.to ?? whole.last.at;
    const beside = this.#beside(now);
    const peers = this.#peers({ from, to });
    const before = together(
      peers.before,
      this.#run(beside, "before", from, marginMs, peers.before),
    );
    const after = together(peers.after, this.#run(beside, "after", to, marginMs, peers.after));
    const { dependents, earliestAt } = this.#dependents(whole, marginMs);
    const added = [...dependents.keys()];
    const wider = (range: TimeRange) =>
      this.#widened(range, added, earliestAt) ?? this.#widened(range, [], null);
    const around = { from: before?.stretch.first.at ?? from, to: after?.stretch.last.at ?? to };

    const { changes, lastAt } = this.#typed;
    if (lastAt > 0) {
      const range = { from, to: lastAt };
      warn("typedEnd", {
        changes,
        at: lastAt,
        wider: wider(range) ?? { ...this.#selection, range },
      });
    }
    const hasOthers = before?.hasOtherSessions || after?.hasOtherSessions;
    // Changes without a beginning in the logs that were read are probably the application's.
    const isEndless = before !== null && from - around.from > marginMsMin &&
      around.from - this.#readFrom <= before.stretch.longestPauseMs;
    const widest = hasOthers || isEndless ? null : peers.addTo(wider(around));
    if (before) warn("before", { changes: before.changes, at: around.from, wider: widest });
    if (after && around.to > lastAt) {
      warn("after", { changes: after.changes, at: around.to, wider: widest });
    }
    const { first, last, transactions } = [after, peers.within]
      .reduce((all, run) => run ? joined(all, run.stretch) : all, whole);
    const isDue = transactions > 2 && now - last.at < 2 * (last.at - first.at) / (transactions - 1);
    if (last.at > startedAt || isDue) warn("ongoing", { at: last.at });
    if (this.#selection.sessions) {
      const changes = peers.within?.changes ?? this.#ofOtherSessions(beside, to - from);
      if (changes.size > 0) warn("otherSessions", { changes, wider: peers.within && widest });
    } else if (whole.transactions > 1 && beside.values().some(({ usualRate }) => usualRate > 0)) {
      warn("usualChanges");
    }
    if (dependents.size > 0) {
      const all = this.#widened(null, added, earliestAt);
      const alone = all || earliestAt === null
        ? null
        : this.#byKind(added, { from: Math.min(from, earliestAt), to });
      warn("dependentRows", {
        changes: dependents,
        wider: all ?? alone,
        isSeparate: alone !== null,
      });
    }
    const steps = this.#earlierSteps(whole);
    if (steps && dependents.size === 0) warn("dependentRows", { changes: steps.changes });
    const related = this.#related(dependents, { from, to }, marginMs, startedAt);
    if (related.size > 0) warn("relatedChanges", { changes: related });
    const beginsAt = before?.stretch.first.at ?? whole.first.at;
    if (lacksLead && !this.#isOneGtid && beginsAt - this.#firstReadAt < marginMs) {
      warn("logStart", { at: this.#firstReadAt });
    }
    if (this.#selectedUndos > 0 && this.#selectedUndos < whole.transactions) warn("earlierUndo");
    return warnings;
  }

  /** Outside the range, only these shapes are counted, so sessions are compared by them. */
  #compared(counts: ShapeCounts): ShapeCounts {
    return new Map(
      counts.entries().filter(([shape]) =>
        shape.verb === "DELETE" || selectsTable(this.#selection, shape)
      ),
    );
  }

  /** The other sessions of the same script: before it reconnected, its other workers, or its other runs. */
  #peers({ from, to }: TimeRange) {
    const { peers: all, isDistinct } = findPeers(this.#work.selected.all, this.#work.others.all);
    const passes = (shape: Shape) => passesFilters(this.#selection, shape);
    const peers = this.#unreversed(all).filter(({ shapes }) => shapes.keys().some(passes));
    const { before = [], within = [], after = [] } = Object.groupBy(
      peers,
      ({ whole }) => {
        if (whole.last.at < from) return "before";
        return whole.first.at > to ? "after" : "within";
      },
    );
    const addTo = (selection: Selection | null): Selection | null => {
      if (selection === null || peers.length === 0) return selection;
      const { sessions: keys, whole: { first, last } } = merged(peers);
      const sessions = [...selection.sessions!, ...keys.map((one) => parseSession(one)!)];
      const times = selection.range as TimeRange;
      const range = { from: Math.min(times.from, first.at), to: Math.max(times.to, last.at) };
      return isDistinct && sessions.length <= sessionsMax
        ? { ...selection, range, sessions }
        : null;
    };
    return {
      before: this.#runOf(before, passes),
      within: this.#runOf(within, passes),
      after: this.#runOf(after, passes),
      addTo,
    };
  }

  /** The child rows that a script has deleted in another session. */
  #earlierSteps(whole: Stretch): Run | null {
    const { before, within } = this.#others;
    const deletes = [...before.shapes, ...within.shapes].filter(({ verb }) => verb === "DELETE");
    const children = dependentsOf(this.#selected.keys(), deletes);
    const steps = findSteps(this.#work.others.all, children, whole);
    return this.#runOf(this.#unreversed(steps), (shape) => children.includes(shape));
  }

  /** The rows that an undo has written must suffice for all sessions in its range together. */
  #unreversed(works: readonly Work[]): readonly Work[] {
    const named = works.filter(({ shapes }) => this.#undos.haveReversed(shapes));
    const areReversed = named.length > 0 && this.#undos.haveReversed(merged(named).shapes);
    return areReversed ? works.filter((one) => !named.includes(one)) : works;
  }

  /** Null if they have no changes of the wanted shapes. */
  #runOf(works: readonly Work[], isWanted: (shape: Shape) => boolean): Run | null {
    const left = works.flatMap(({ shapes }) => [...shapes]).filter(([shape]) => isWanted(shape));
    if (left.length === 0) return null;
    const changes = new Map<Shape, number>();
    for (const [shape, { rows }] of left) addRows(changes, shape, rows);
    return { changes, stretch: left.map(([, one]) => one).reduce(joined), hasOtherSessions: false };
  }

  get #readFrom(): number {
    return Math.max(this.#firstReadAt, this.#beginsAt - leadMs);
  }

  get #isOneGtid(): boolean {
    return this.#times === null && this.#whole?.transactions === 1;
  }

  /** By selected shape: its unusual changes outside the range. With sessions, only those of the others. */
  #beside(now: number): ReadonlyMap<Shape, Beside> {
    const { shapes: [leading] = [], sessions } = this.#selection;
    const timelines = sessions ? this.#others : this.#kept;
    const beside = new Map<Shape, Beside>();
    for (const [shape, own] of this.#selected) {
      if (leading && !isSameShape(shape, leading)) continue;
      const of = (side: "before" | "after") =>
        timelines[side].of(shape).filter((other) => this.#isSimilar(own, other));
      const sides = { before: of("before"), after: of("after") };
      const read = {
        from: this.#readFrom,
        to: Math.min(now, own.last.at + leadMs),
      };
      // Beside a single transaction, only those of its size are left, and each may be a mistake.
      const isSingle = own.transactions === 1 && !sessions;
      const within = sessions ? timelines.within.of(shape) : null;
      beside.set(
        shape,
        isSingle ? { ...sides, usualRate: 0 } : withoutUsual(sides, own, read, within),
      );
    }
    return beside;
  }

  /** The selected shapes that other sessions changed within the range, at more than the usual rate. */
  #ofOtherSessions(beside: ReadonlyMap<Shape, Beside>, rangeMs: number): ShapeCounts {
    const changes = new Map<Shape, number>();
    for (const [shape, { usualRate }] of beside) {
      const rows = rowsIn(this.#others.within.of(shape));
      if (rows > usualRowsMax(usualRate * rangeMs)) changes.set(shape, rows);
    }
    return changes;
  }

  /**
   * Follows the selected shapes away from an edge of the range, until they pause for `marginMs`.
   * With `peers`, it follows only the selected sessions, so that no change counts twice.
   */
  #run(
    beside: ReadonlyMap<Shape, Beside>,
    side: "before" | "after",
    edge: number,
    marginMs: number,
    peers: Run | null,
  ): Run | null {
    const changes = new Map<Shape, number>();
    let stretch: Stretch | null = null;
    let hasOtherSessions = false;
    for (const [shape, { [side]: unusual }] of beside) {
      const ofSessions = this.#selection.sessions && this.#kept[side].of(shape);
      const all = [...peers ? [] : unusual, ...ofSessions ?? []].sort((one, other) =>
        one.first.at - other.first.at
      );
      const near: Stretch[] = [];
      let reached = edge;
      for (const one of side === "before" ? all.toReversed() : all) {
        if (Math.max(reached - one.last.at, one.first.at - reached) > marginMs) break;
        reached = side === "before" ? one.first.at : one.last.at;
        near.push(one);
      }
      for (const one of this.#undos.remaining(shape, near)) {
        addRows(changes, shape, one.rows);
        stretch = stretch === null ? one : joined(stretch, one);
        hasOtherSessions ||= ofSessions?.includes(one) === false;
      }
    }
    return stretch && { changes, stretch, hasOtherSessions };
  }

  /** Neither the single rows beside one large statement, nor a bulk load beside a loop, belong to it. */
  #isSimilar(own: Stretch, other: Stretch): boolean {
    const rows = other.rows / other.transactions;
    if (this.#times !== null || own.transactions > 1) {
      return own.transactions < 3 || rows <= 20 * own.rows / own.transactions;
    }
    const largest = this.#selected.values().reduce((max, one) => Math.max(max, one.rows), 0);
    return 2 * rows >= (this.#isOneGtid ? largest : own.rows);
  }

  /** The kept changes of the selected transactions, unless an earlier undo has reversed them. */
  #leftInSelected(): ShapeCounts {
    const left = [...this.#keptInSelected].map(([shape, stretch]) =>
      [shape, rowsIn(this.#undos.remaining(shape, [stretch]))] as const
    );
    return new Map(left.filter(([, rows]) => rows > 0));
  }

  /** `earliestAt` is set if other transactions have deleted them, as a script does before their parents. */
  #dependents(whole: Stretch, marginMs: number) {
    const { before, within, after } = this.#kept;
    const causes = [...this.#selected.keys()];
    const dependents = new Map<Shape, number>();
    const left = this.#leftInSelected();
    for (const shape of dependentsOf(causes, [...left.keys()])) {
      dependents.set(shape, left.get(shape)!);
    }
    let earliestAt: number | null = null;
    const deletes = [...before.shapes, ...within.shapes].filter(({ verb }) => verb === "DELETE");
    for (const shape of dependentsOf(causes, deletes)) {
      if (dependents.has(shape)) continue;
      const all = [before, within, after].flatMap((timelines) => timelines.of(shape));
      const near = this.#undos.remaining(
        shape,
        all.filter(({ first, last }) =>
          last.at >= whole.first.at - marginMs && first.at <= whole.last.at
        ),
      );
      // An application's own deletes continue afterwards.
      const isUsual = all.some(({ first }) => first.at > whole.last.at);
      if (near.length === 0 || isUsual && rowsIn(near) < whole.rows) continue;
      const burst = isUsual && findBurst(near, all.at(-1)!.last.at - near[0]!.first.at, 0);
      const own = burst ? near.slice(burst.first, burst.last + 1) : near;
      dependents.set(shape, rowsIn(own));
      earliestAt = Math.min(earliestAt ?? Infinity, own[0]!.first.at);
    }
    return { dependents, earliestAt };
  }

  /** What a selection by shape leaves of its transactions, and of statements that set several columns. */
  #related(
    dependents: ShapeCounts,
    range: TimeRange,
    marginMs: number,
    startedAt: number,
  ): ShapeCounts {
    if (this.#selection.shapes === undefined) return new Map();
    const { before, within, after } = this.#kept;
    const related = new Map(
      [...this.#leftInSelected()].filter(([shape]) => !dependents.has(shape)),
    );
    const selected = [...this.#selected.keys()];
    const isNear = ({ first, last }: Stretch) =>
      last.at >= range.from - marginMs && first.at <= range.to + marginMs;
    for (const shape of new Set([before, within, after].flatMap(({ shapes }) => shapes))) {
      const inside = within.of(shape);
      const outside = this.#isOneGtid ? [] : [...before.of(shape), ...after.of(shape)];
      let own: readonly Stretch[] = [];
      if (selected.some((one) => spansAlteration(one, shape))) {
        own = [...inside, ...outside];
        if (!own.some(isNear)) continue;
      } else if (
        selected.some((one) => sharesColumn(one, shape) && !assignsOtherValue(one, shape))
      ) {
        const usual = usualRows(outside, range, marginMs, startedAt);
        if (usual === null) own = [...inside, ...outside];
        else if (rowsIn(inside) > usual) own = inside;
      }
      // Outside the range, the warnings `before` and `after` cover the selected shapes.
      if (passesFilters(this.#selection, shape)) own = own.filter((one) => inside.includes(one));
      const rows = rowsIn(this.#undos.remaining(shape, own));
      if (rows > 0) addRows(related, shape, rows);
    }
    return related;
  }

  /** Null keeps the range. `earliestAt` is the time of added changes in other transactions. */
  #widened(
    times: TimeRange | null,
    added: readonly Shape[],
    earliestAt: number | null,
  ): Selection | null {
    const selection = this.#selection;
    const { first, last } = this.#whole!;
    const { from, to } = times ?? this.#times ?? { from: first.at, to: last.at };
    const range = times === null && this.#times === null && earliestAt === null
      ? selection.range
      : { from: Math.min(from, earliestAt ?? from), to };
    const hasTables = selection.tables.length > 0;
    if (added.length === 0 && hasTables) return { ...selection, range };
    const own = [...this.#selected].sort(([, one], [, other]) =>
      other.transactions - one.transactions
    );
    const shapes = [...selection.shapes ?? own.map(([shape]) => shape), ...added];
    const isInAll = own[0]?.[1].transactions === this.#whole!.transactions;
    const isExact = isInAll && earliestAt === null && selection.columns.length === 0;
    if (isExact && shapes.length <= shapesMax) return { ...selection, ...ofShapes(shapes), range };
    if (added.length === 0 && selection.columns.length > 0) {
      return { ...selection, tables: ofShapes(shapes).tables, range };
    }
    // A filter by table and kind cannot be limited to the transactions of another shape.
    const needsLeading = (selection.shapes?.length ?? 0) > 1 ||
      added.length > 0 && earliestAt === null;
    return needsLeading ? null : this.#byKind(shapes, range);
  }

  /** Null unless --table and --change select exactly these shapes. */
  #byKind(shapes: readonly ShapeName[], range: Selection["range"]): Selection | null {
    const { tables, verbs } = ofShapes(shapes);
    if (verbs.length > 1 || verbs[0] === "UPDATE") return null;
    // An undo refuses an ignored column that none of its tables has.
    const hasOwn = this.#selected.keys().some((one) =>
      shapes.some((other) => isSameShape(one, other))
    );
    const { ignored, sessions } = this.#selection;
    return {
      ...unfiltered,
      range,
      tables,
      verbs,
      ...hasOwn && { ignored, ...sessions && { sessions } },
    };
  }
}

/**
 * The rows of a shape that the application may have changed within the range, by its rate beyond the
 * margin. What is nearer may be the first or last rows of a loop, and counts only if the shape still
 * occurs during the command. Null without either.
 */
function usualRows(
  outside: readonly Stretch[],
  { from, to }: TimeRange,
  marginMs: number,
  startedAt: number,
) {
  const far = outside.filter(({ first, last }) =>
    first.at < from - marginMs || last.at > to + marginMs
  );
  const continues = outside.some(({ last }) => last.at > Math.max(to, startedAt));
  if (far.length === 0 && !continues) return null;
  const { first, last, rows } = (far.length > 0 ? far : outside).reduce(joined);
  const observedMs = Math.max(0, from - first.at) + Math.max(0, last.at - to);
  return usualRowsMax(rows * (to - from) / observedMs);
}

function together(one: Run | null, other: Run | null): Run | null {
  if (one === null || other === null) return one ?? other;
  const changes = new Map(one.changes);
  for (const [shape, rows] of other.changes) addRows(changes, shape, rows);
  return { ...other, changes, stretch: joined(one.stretch, other.stretch) };
}

function extended(stretch: Stretch | null | undefined, transaction: GtidEvent, rows: number) {
  return stretch ? joined(stretch, stretchOf(transaction, rows)) : stretchOf(transaction, rows);
}

function addRows(counts: Map<Shape, number>, shape: Shape, rows: number): void {
  counts.set(shape, (counts.get(shape) ?? 0) + rows);
}
