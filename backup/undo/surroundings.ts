/** Looks beyond a selection for signs that it has correct work, or only a part of the mistake. Pure. */
import type { GtidEvent } from "../../mysql/binary_log/events.ts";
import { GtidCollector } from "../../mysql/binary_log/log_file.ts";
import { type GtidSet, subtract } from "../../mysql/gtid.ts";
import {
  filtersFor,
  findPeers,
  findSteps,
  limitedTo,
  merged,
  scriptRowsMin,
  SessionLog,
  sessionsOf,
  type Work,
} from "./scripts.ts";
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
import type { Session } from "./sessions.ts";
import {
  assignsOtherValue,
  dependentsOf,
  isSameShape,
  type Shape,
  type ShapeCounts,
  sharesColumn,
  spansAlteration,
} from "./shapes.ts";
import { EarlierUndos, extend, joined, type Stretch, stretchOf } from "./timeline.ts";

export type WarningReason =
  | "typedEnd"
  | "before"
  | "after"
  | "ongoing"
  | "usualChanges"
  | "sharedSessions"
  | "otherSessions"
  | "dependentRows"
  | "relatedChanges"
  | "logStart"
  | "earlierUndo";

export interface Warning {
  readonly reason: WarningReason;
  /** Those that the undo leaves. For `usualChanges`: the selected ones of the application's sessions. */
  readonly changes: ShapeCounts;
  /** The time of the farthest of them, or the start of the logs. */
  readonly at: number | null;
  /** A selection without this warning, if there is one that splits no transaction. */
  readonly corrected: Selection | null;
  /** Set if the mistake has no sessions of its own. Empty if the selection has too many to name. */
  readonly shared?: readonly Session[];
}

/** In the primary's time. */
export interface Reading {
  readonly startedAt: number;
  readonly now: number;
  /** Transactions shortly before the range are in neither the archive nor the binary log. */
  readonly lacksLead: boolean;
}

type Side = "before" | "within" | "after";

/** What one session has changed of the selected shapes. */
interface Activity extends Partial<Record<Side | "selected", Work>> {
  readonly all: Work;
}

const marginMsMin = 60_000;
/** Less than this before the range may be the beginning of a loop. */
const habit = { transactions: 3, ms: 1_000 };
const loopTransactionsMin = 5;
/** A loop is this much faster than the usual work of the sessions that it shares. */
const loopFactor = 3;
/** The range is too short to have usual work if that would make fewer transactions in it. */
const expectedMin = 0.1;

export class Surroundings {
  readonly #selection: Selection;
  readonly #beginsAt: number;
  readonly #times: TimeRange | null;
  /** Each has the other shapes of its transactions as companions. */
  readonly #selected = new Map<Shape, Stretch>();
  #whole: Stretch | null = null;
  /** The whole transactions that pass the filters, apart from that for sessions. */
  readonly #matching = { ...logsBySide(), selected: new SessionLog() };
  readonly #others = logsBySide();
  readonly #typed = { changes: new Map<Shape, number>(), lastAt: 0 };
  readonly #undos = new EarlierUndos();
  readonly #batches = new GtidCollector();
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
    this.#firstReadAt = Math.min(this.#firstReadAt, transaction.at);
    // A set of GTIDs has left the transactions between them out on purpose.
    if (this.#times === null) this.#matching.after.clear();
    this.#matching.selected.add(transaction, thread, counts);
    const passing = [...counts.keys()].filter((shape) => passesFilters(this.#selection, shape));
    // The filters name today's columns, whose positions in an earlier definition only the undo knows.
    const selected = passing.length > 0
      ? passing
      : [...counts.keys()].filter((shape) => selectsTable(this.#selection, shape));
    for (const shape of selected) {
      extend(this.#selected, shape, stretchOf(transaction, counts.get(shape)!, counts));
    }
    const own = stretchOf(transaction, selected.reduce((sum, one) => sum + counts.get(one)!, 0));
    this.#whole = this.#whole ? joined(this.#whole, own) : own;
    if (!isUndo) return;
    this.#selectedUndos++;
    this.#batches.add(transaction);
  }

  addKept(
    transaction: GtidEvent,
    counts: ShapeCounts,
    isInRange: boolean,
    thread: number | null = null,
  ): void {
    const { at } = transaction;
    const selection = this.#selection;
    this.#firstReadAt = Math.min(this.#firstReadAt, at);
    const isBefore = this.#times === null ? this.#whole === null : at < this.#times.from;
    const outside = isBefore ? "before" : "after";
    const [leading] = selection.shapes ?? [];
    const matches = counts.keys()
      .some((shape) => leading ? isSameShape(shape, leading) : passesFilters(selection, shape));
    const logs = matches ? this.#matching : this.#others;
    logs[isInRange ? "within" : outside].add(transaction, thread, counts);
    if (!matches || isInRange || isBefore) return;
    if (counts.keys().some((shape) => this.#selected.has(shape))) this.#lastSimilarAt = at;
    if (at > (this.#times?.unitEnd ?? 0) || !selectsSession(selection, transaction, thread)) return;
    this.#typed.lastAt = Math.max(this.#typed.lastAt, at);
    for (const [shape, rows] of counts) {
      if (!passesFilters(selection, shape)) continue;
      this.#typed.changes.set(shape, (this.#typed.changes.get(shape) ?? 0) + rows);
    }
  }

  addUndo(marked: GtidSet, counts: ShapeCounts): void {
    this.#undos.add(marked, counts);
  }

  warnings({ startedAt, now, lacksLead }: Reading): readonly Warning[] {
    const whole = this.#whole;
    const { range, sessions } = this.#selection;
    if (whole === null || this.#selectedUndos === whole.transactions) return [];
    if (this.#selectedUndos > 0 && !("from" in range)) {
      const corrected = { ...this.#selection, range: subtract(range, this.#batches.set) };
      return [warning("earlierUndo", { corrected })];
    }
    const { own, others } = this.#activities();
    if (own.length === 0) return [];
    const isShared = this.#isShared(own, whole);
    const usual = sessions || whole.transactions === 1 ? null : this.#usual(own, others, isShared);
    // Which changes are missing is only known once the application's are left out.
    if (usual) return [usual];

    const warnings = isShared && whole.transactions > 1 ? [warning("sharedSessions")] : [];
    const { changes, lastAt } = this.#typed;
    const { from, to } = this.#times ?? { from: whole.first.at, to: whole.last.at };
    if (lastAt > 0) {
      const typed = this.#matching.after.all.filter(({ whole }) => whole.first.at <= lastAt);
      const corrected = this.#including({ from, to: lastAt }, sessions ? [] : typed, false);
      warnings.push(warning("typedEnd", { changes, at: lastAt, corrected }));
    }
    const marginMs = Math.min(leadMs, Math.max(marginMsMin, 3 * whole.longestPauseMs));
    const hasApplication = isHabit(together(others, "before")?.whole);
    const parts = isShared ? [] : [...own, ...sessions || hasApplication ? [] : others];
    const before = this.#run(parts, "before", from, marginMs);
    const within = sessions ? this.#run(parts, "within", from, Infinity) : null;
    const after = this.#run(parts, "after", to, marginMs);
    const around = { from: before?.whole.first.at ?? from, to: after?.whole.last.at ?? to };
    const missing = (["before", "within", "after"] as const).flatMap((side) => {
      const keys = new Set({ before, within, after }[side]?.sessions);
      return this.#matching[side].all.filter((one) => keys.has(one.sessions[0]!));
    });
    // With --session, nothing would check whether the neighbors of one transaction are usual work.
    const mayName = whole.transactions > 1;
    const corrected = this.#including(around, missing, !!sessions || hasApplication && mayName) ??
      (sessions ? null : this.#including(around, missing, !hasApplication && mayName));
    const warn = (reason: WarningReason, run: Work, at: number | null) =>
      warnings.push(warning(reason, { changes: changesOf(run), at, corrected }));
    if (before) warn("before", before, around.from);
    if (after && around.to > lastAt) warn("after", after, around.to);
    const { first, last, transactions } = [after, within]
      .reduce((all, run) => run ? joined(all, run.whole) : all, whole);
    const isDue = transactions > 2 && now - last.at < 2 * (last.at - first.at) / (transactions - 1);
    if (last.at > startedAt || isDue) warnings.push(warning("ongoing", { at: last.at }));
    if (within) warn("otherSessions", within, null);
    warnings.push(...this.#ofOtherShapes(whole, { from, to }));
    const beginsAt = before?.whole.first.at ?? whole.first.at;
    const isOneGtid = this.#times === null && whole.transactions === 1;
    if (lacksLead && !isOneGtid && beginsAt - this.#firstReadAt < marginMs) {
      warnings.push(warning("logStart", { at: this.#firstReadAt }));
    }
    return warnings;
  }

  /** `own` has the sessions of --session, or else the largest one, and those that do the same work. */
  #activities() {
    const bySession = new Map<string, Omit<Activity, "all">>();
    for (const side of ["before", "selected", "within", "after"] as const) {
      const works = limitedTo(this.#matching[side].all, (shape) => this.#selected.has(shape));
      for (const work of side === "selected" ? works : this.#undos.unreversed(works)) {
        bySession.set(work.sessions[0]!, { ...bySession.get(work.sessions[0]!), [side]: work });
      }
    }
    const all = [...bySession.values()]
      .map((sides): Activity => ({ ...sides, all: merged(Object.values(sides)) }));
    const selected = all.filter((one) => one.selected)
      .sort((one, other) => other.selected!.whole.rows - one.selected!.whole.rows);
    // In a long range, a session of the application can have more rows than the script.
    const recent = selected.filter(({ before }) => !isHabit(before?.whole));
    const { rows = 0, transactions = 0 } = recent[0]?.selected?.whole ?? {};
    const hasScript = rows >= scriptRowsMin || transactions >= loopTransactionsMin ||
      2 * (together(recent, "selected")?.whole.rows ?? 0) > this.#whole!.rows;
    const models = this.#selection.sessions
      ? selected
      : (hasScript ? recent : selected).slice(0, 1);
    const rest = all.filter((one) => !models.includes(one));
    const peers = new Set(findPeers(models.map(({ all }) => all), rest.map(({ all }) => all)));
    return {
      own: [...models, ...rest.filter(({ all }) => peers.has(all))],
      others: rest.filter(({ all }) => !peers.has(all)),
    };
  }

  /** Whether the sessions of the mistake also do the application's work, and not only its other parts. */
  #isShared(own: readonly Activity[], whole: Stretch): boolean {
    const before = together(own, "before");
    if (before === null || !isHabit(before.whole)) return false;
    const { first, longestPauseMs } = before.whole;
    const readFrom = Math.max(this.#firstReadAt, this.#beginsAt - leadMs);
    const isEndless = whole.first.at - first.at > marginMsMin &&
      first.at - readFrom <= Math.max(habit.ms, longestPauseMs);
    if (whole.transactions === 1) return isEndless && whole.rows < scriptRowsMin;
    // Sessions of one request each are alike, but an earlier run of a job is no usual work.
    const areRequests = own[0]!.all.whole.rows < scriptRowsMin;
    const earlier = areRequests ? before : together(own.filter((one) => one.selected), "before");
    if (earlier === null || !isHabit(earlier.whole)) return false;
    const expected = spanOf(whole) / spanOf(earlier.whole);
    const isSlower = loopFactor * expected * earlier.whole.rows <= whole.rows;
    const continues = own.some(({ after }) => after) && this.#newShape(own) !== undefined;
    return isEndless || continues ||
      isSlower && expected * earlier.whole.transactions >= expectedMin;
  }

  /** The largest selected shape that these sessions changed only within the range, unless that is small. */
  #newShape(all: readonly Activity[]): readonly [Shape, Stretch] | undefined {
    const outside = outsideShapes(all);
    return [...this.#selected]
      .filter(([shape, { rows }]) => !outside.has(shape) && rows >= scriptRowsMin)
      .sort(([, one], [, other]) => other.rows - one.rows)[0];
  }

  /** Null unless a selected transaction is of a session that does the application's work. */
  #usual(own: readonly Activity[], others: readonly Activity[], isShared: boolean): Warning | null {
    const shapes = outsideShapes(others);
    // An application without a lasting pool has sessions that lie wholly within the range.
    const shortRowsMax = others.filter((one) => !one.selected && !(one.before && one.after))
      .reduce((max, { all }) => Math.max(max, scriptRowsMin, 2 * all.whole.rows), 0);
    const usual = new Set(
      others.filter(({ before, selected, after, all }) =>
        selected && (before || after ||
          all.whole.rows < shortRowsMax && all.shapes.keys().every((shape) => shapes.has(shape)))
      ),
    );
    if (usual.size === 0 && !isShared) return null;
    const selected = this.#matching.selected.all;
    const keys = new Set(usual.values().map(({ all }) => all.sessions[0]!));
    const script = selected.filter(({ sessions }) => !keys.has(sessions[0]!));
    const { range, ignored } = this.#selection;
    const bySession = isShared ? null : this.#selecting(range, script, true);
    const [shape, stretch] = this.#newShape([...own, ...others]) ?? [];
    const filters = shape && filtersFor(shape, stretch!.companions);
    return warning("usualChanges", {
      changes: changesOf(together(isShared ? [...own, ...usual] : [...usual], "selected")!),
      corrected: bySession ?? (filters ? { ...filters, range, ignored } : null),
      ...isShared && { shared: sessionsOf(merged(selected)) ?? [] },
    });
  }

  /** Follows the changes of these sessions away from an edge of the range, until they pause for `marginMs`. */
  #run(parts: readonly Activity[], side: Side, edge: number, marginMs: number): Work | null {
    const { rows, transactions } = this.#whole!;
    const distance = ({ first, last }: Stretch) => Math.max(edge - last.at, first.at - edge);
    // The single rows beside one large statement do not belong to it.
    const isSimilar = ({ whole }: Work) => transactions > 1 || 2 * whole.rowsMax >= rows;
    const works = parts.flatMap((one) => one[side] ?? []).filter(isSimilar)
      .sort((one, other) => distance(one.whole) - distance(other.whole));
    const near: Work[] = [];
    let reached = 0;
    for (const work of works) {
      if (distance(work.whole) - reached > marginMs) break;
      reached = Math.max(reached, distance(work.whole) + spanOf(work.whole));
      near.push(work);
    }
    return near.length > 0 ? merged(near) : null;
  }

  /** What the filters leave of the selected transactions and sessions, and of a script's earlier step. */
  *#ofOtherShapes(whole: Stretch, times: TimeRange): Iterable<Warning> {
    const { range, shapes, sessions } = this.#selection;
    const causes = [...this.#selected.keys()];
    const selected = merged(this.#matching.selected.all);
    const left = (works: readonly Work[], isWanted: (shape: Shape) => boolean) =>
      this.#undos.unreversed(limitedTo(works, (one) => !this.#selected.has(one) && isWanted(one)));
    const cascades = dependentsOf(causes, [...selected.shapes.keys()]);
    const split = left([selected], (shape) => shapes !== undefined || cascades.includes(shape));
    if (split.length > 0) {
      yield warning(cascades.length > 0 ? "dependentRows" : "relatedChanges", {
        changes: changesOf(split[0]!),
        corrected: this.#including(range, [], false) ?? this.#including(range, [], true),
      });
      return;
    }
    const [before, within, after] = Object.values(this.#others).map(({ all }) => all);
    const keys = new Set(selected.sessions);
    const ofSelected = (works: readonly Work[]) =>
      works.filter((one) => keys.has(one.sessions[0]!));
    const earlier = [...before!, ...within!];
    const deletes = new Set(earlier.flatMap(({ shapes }) => [...shapes.keys()]));
    const children = dependentsOf(causes, [...deletes].filter(({ verb }) => verb === "DELETE"));
    const steps = this.#undos.unreversed(findSteps(earlier, children, whole))
      .filter((one) => one.whole.rows >= scriptRowsMin || keys.has(one.sessions[0]!));
    if (steps.length > 0) {
      const all = merged([selected, ...steps]);
      const named = sessionsOf(all);
      const { tables } = ofShapes([...all.shapes.keys()]);
      const wider = { from: Math.min(times.from, all.whole.first.at), to: times.to };
      yield warning("dependentRows", {
        changes: changesOf(merged(steps)),
        corrected: named && { ...unfiltered, range: wider, tables, sessions: named },
      });
    }
    if (shapes === undefined) return;
    // One statement has several shapes if some rows already had a new value, or if it spans DDL.
    const isUsual = (shape: Shape) =>
      before!.some(({ shapes }) => isHabit(shapes.get(shape)) && !sessions);
    const related = [
      ...left(ofSelected(within!), (shape) =>
        !isUsual(shape) &&
        causes.some((one) => sharesColumn(one, shape) && !assignsOtherValue(one, shape))),
      ...left(
        ofSelected([...earlier, ...after!]),
        (shape) => causes.some((one) => spansAlteration(one, shape)),
      ),
    ];
    if (related.length > 0) {
      yield warning("relatedChanges", { changes: changesOf(merged(related)) });
    }
  }

  #including(range: Selection["range"], added: readonly Work[], bySession: boolean) {
    return this.#selecting(range, [...this.#matching.selected.all, ...added], bySession);
  }

  /** Selects these transactions whole. It keeps the filters unless they would split some. */
  #selecting(
    range: Selection["range"],
    works: readonly Work[],
    bySession: boolean,
  ): Selection | null {
    const selection = this.#selection;
    const all = merged(works);
    const sessions = bySession ? sessionsOf(all) : selection.sessions;
    if (sessions === null) return null;
    const common = { range, ignored: selection.ignored, ...sessions && { sessions } };
    const shapes = [...all.shapes.keys()];
    const { tables } = ofShapes(shapes);
    const splits = shapes.some((shape) => !passesFilters(selection, shape)) &&
      (tables.length > 1 || selection.shapes !== undefined);
    const needsTables = "from" in range && selection.tables.length === 0;
    if (!splits && !needsTables) return { ...selection, ...common };
    const leading = [...this.#selected.keys()]
      .find((shape) => all.shapes.get(shape)?.transactions === all.whole.transactions);
    const filters = leading && filtersFor(leading, changesOf(all));
    if (filters) return { ...filters, ...common };
    return sessions ? { ...unfiltered, tables, ...common } : null;
  }
}

function logsBySide(): Record<Side, SessionLog> {
  return { before: new SessionLog(), within: new SessionLog(), after: new SessionLog() };
}

function warning(reason: WarningReason, more: Partial<Warning> = {}): Warning {
  return { reason, changes: new Map(), at: null, corrected: null, ...more };
}

function together(all: readonly Activity[], side: Side | "selected"): Work | null {
  const works = all.flatMap((one) => one[side] ?? []);
  return works.length > 0 ? merged(works) : null;
}

function outsideShapes(all: readonly Activity[]): ReadonlySet<Shape> {
  return new Set(
    all.flatMap((
      { before, after },
    ) => [...before?.shapes.keys() ?? [], ...after?.shapes.keys() ?? []]),
  );
}

function changesOf({ shapes }: Work): ShapeCounts {
  return new Map([...shapes].map(([shape, { rows }]) => [shape, rows]));
}

function isHabit(stretch: Stretch | undefined): boolean {
  return !!stretch && stretch.transactions >= habit.transactions && spanOf(stretch) >= habit.ms;
}

function spanOf({ first, last }: Stretch): number {
  return last.at - first.at;
}
