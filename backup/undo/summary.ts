/** Summarizes the changes of a period by shape, with those first that are most likely a mistake. Pure. */
import type { GtidEvent } from "../../mysql/binary_log/events.ts";
import { gtidOf } from "../../mysql/binary_log/log_file.ts";
import { type GtidSet, parse } from "../../mysql/gtid.ts";
import type { TableName } from "../../mysql/verify/table.ts";
import { type Statement, touchesTable } from "../archive/statement_text.ts";
import { findBurst, isSignificant } from "./bursts.ts";
import { changesData } from "./logged_sql.ts";
import { findScripts, SessionLog, type Work } from "./scripts.ts";
import { ofShapes, type Selection, type TimeRange, unfiltered } from "./selection.ts";
import { liesWithin, parseSession, SessionCounts } from "./sessions.ts";
import { dependentsOf, isSameTable, type Shape, type ShapeCounts, sharesColumn } from "./shapes.ts";
import {
  companionsMax,
  EarlierUndos,
  joined,
  rowsIn,
  type Stretch,
  stretchOf,
  Timelines,
} from "./timeline.ts";
import { usualRowsMax } from "./usual_rate.ts";

/**
 * In the order of the summary, except that the first three are mixed. For `partial`, undos have
 * written most rows, but fewer than it has. `load` fills a new table.
 */
const kinds = ["script", "new", "burst", "partial", "usual", "undone", "load", "undo"] as const;

export interface Entry {
  readonly shape: Shape;
  readonly kind: typeof kinds[number];
  /** Of a burst, only that. It counts only the selected sessions, and all transactions of a script. */
  readonly stretch: Stretch;
  /** The rows of this shape in the whole period. */
  readonly periodRows: number;
  /** Before `stretch`, in the period or the time that it is compared with. */
  readonly occurredBefore: boolean;
  /** Other changes that the selection includes, and those of the same transactions that it keeps. */
  readonly included: ShapeCounts;
  readonly kept: ShapeCounts;
  /** Of `partial`: the rows that the undos of its time have written. */
  readonly restoredRows?: number;
  /** Of undone deletes: the tables into which they cascade, and of which no undo has written rows. */
  readonly unrestoredChildren?: readonly TableName[];
  /** It continued after the end of the period. */
  readonly continues?: boolean;
  /** Set instead of a selection that would probably revert many correct changes. */
  readonly mixed?: {
    /** By the rate of other times. Null if the logs have no time without the shape. */
    readonly expectedRows: number | null;
    /** The rows by session, for the largest ones. */
    readonly sessions: ReadonlyMap<string, number>;
  };
  /** Only for a script, also a partly undone one, and for a new shape or a burst. */
  readonly selection: Selection | null;
}

export interface Period extends TimeRange {
  /** Nobody chose its start, so a burst may begin before that. */
  readonly isOpen?: boolean;
}

export interface Summary extends TimeRange {
  readonly comparedFrom: number;
  readonly entries: readonly Entry[];
  /** DDL that removes data, and changes in statement format. */
  readonly statements: Stretch | null;
  readonly isLimited: boolean;
}

interface Candidate extends Omit<Entry, "included" | "kept" | "selection"> {
  /** Grows with the likelihood that it is the mistake. */
  readonly weight: number;
  /** The rows of `stretch` that the rate of other times explains. */
  readonly expectedRows: number;
  /** Several sessions wrote it throughout the logs and beside other work, as an application does. */
  readonly isConstant?: boolean;
}

interface Creation extends Statement {
  /** The number of transactions before it. */
  readonly preceding: number;
}

interface TableState {
  readonly name: string;
  /** Null if it is older than the logs that were read. */
  readonly created: Creation | null;
  /** The times of the last insert of its load, and of the first change after that. */
  loadedAt: number;
  usedAt: number | null;
  /** The session of its first change. */
  readonly loader: number | null;
}

/** What another shape has changed in the transactions of a shape. */
type Companions = Map<Shape, Stretch>;

const pairsMax = 20_000;
const createdMax = 1_000;
const loadPauseMs = 10_000;
/** Smaller inserts of other sessions than the first are the application's. */
const loadRowsMin = 100;
const adjacentMs = 1_000;
const scriptPauseMs = 60_000;
/** A shape is new only if it would have been expected this often before its first change. */
const expectedMin = 5;
/** It must also have been absent for this share of the time, which chance does not explain. */
const absentShareMin = 0.02;
/** A new shape is more suspicious than a burst of the same size. */
const newWeight = 4;
/** The share of a burst that a narrower selection may leave: always, and if the usual rate explains it. */
const leftShareMax = { always: 0.05, usual: 0.25 };

const noCommand = {
  included: new Map<Shape, number>(),
  kept: new Map<Shape, number>(),
  selection: null,
  weight: 0,
};

export class Summarizer {
  readonly #period: TimeRange;
  readonly #isOpen: boolean;
  readonly #isWanted: (table: TableName) => boolean;
  readonly #earlier = new Timelines();
  readonly #within = new Timelines();
  readonly #apart = { load: new Map<Shape, Stretch>(), undo: new Map<Shape, Stretch>() };
  readonly #undos = new EarlierUndos();
  readonly #sessions = new SessionCounts();
  readonly #work = new SessionLog();
  readonly #companions = new Map<Shape, Companions>();
  #pairs = 0;
  readonly #created: Creation[] = [];
  readonly #tables = new Map<string, TableState>();
  /** The transactions with rows of any table, apart from loads and undos. */
  readonly #traffic = { count: 0, firstAt: Infinity, lastAt: 0 };
  #statements: Stretch | null = null;

  constructor({ from, to, isOpen = false }: Period, isWanted: (table: TableName) => boolean) {
    this.#isOpen = isOpen;
    this.#period = { from, to };
    this.#isWanted = isWanted;
  }

  addStatement(transaction: GtidEvent, statement: Statement): void {
    const created = /^CREATE TABLE[^(]{1,200}/i.exec(statement.text)?.[0];
    if (created !== undefined && this.#created.length < createdMax) {
      // A part of a string would keep the whole in memory.
      this.#created.push({
        ...statement,
        text: [...created].join(""),
        preceding: this.#traffic.count,
      });
      for (const [key, { name }] of this.#tables) {
        if (created.includes(name) && touchesTable(this.#created.at(-1)!, key)) {
          this.#tables.delete(key);
        }
      }
    }
    if (transaction.at < this.#period.from || !changesData(statement)) return;
    const own = stretchOf(transaction, 0);
    this.#statements = this.#statements === null ? own : joined(this.#statements, own);
  }

  /** `counts` may be empty for a transaction on other tables. `marked` is set for the batch of an undo. */
  add(
    transaction: GtidEvent,
    counts: ShapeCounts,
    marked: GtidSet | null,
    thread: number | null = null,
  ): void {
    const { at } = transaction;
    const traffic = this.#traffic;
    const isWithin = at >= this.#period.from;
    if (marked !== null) this.#undos.add(marked, counts);
    const companions = counts.size > 1 ? counts : undefined;
    const ordinary = new Map<Shape, number>();
    for (const [shape, rows] of counts) {
      const stretch = stretchOf(transaction, rows, traffic.count, companions);
      if (marked !== null || this.#isLoad(shape, stretch, thread)) {
        if (isWithin) extend(this.#apart[marked === null ? "load" : "undo"], shape, stretch);
        continue;
      }
      ordinary.set(shape, rows);
      (isWithin ? this.#within : this.#earlier).add(shape, stretch);
      if (thread !== null) this.#sessions.add(shape, thread, stretch);
      if (isWithin && counts.size > 1) this.#addCompanions(shape, transaction, counts);
    }
    if (marked !== null || ordinary.size === 0 && counts.size > 0) return;
    this.#work.add(transaction, thread, ordinary);
    traffic.count++;
    traffic.firstAt = Math.min(traffic.firstAt, at);
    traffic.lastAt = Math.max(traffic.lastAt, at);
  }

  finish(): Omit<Summary, "comparedFrom" | "isLimited"> {
    const candidates = new Map(this.#within.shapes.map((shape) => [shape, this.#judge(shape)]));
    const entries = new Map<Shape, Entry & Pick<Candidate, "weight">>();
    const found = findScripts(
      this.#work,
      this.#period.from,
      (shape) => this.#timelineOf(shape)[0]!.first.at,
    );
    const scripts = found.filter(({ shapes }) =>
      [...shapes].every(([shape, own]) => !isPartOfBurst(own, candidates.get(shape), found))
    );
    const undone = scripts.filter(({ shapes }) => this.#undos.haveReversed(shapes));
    for (const candidate of candidates.values()) {
      if (!this.#isWanted(candidate.shape)) continue;
      const entry = this.#besideScripts(candidate, scripts, candidates);
      if (entry !== null) entries.set(candidate.shape, entry);
    }
    // A shape that the command of another selects needs no entry of its own.
    for (const entry of [...entries.values()].sort((one, other) => other.weight - one.weight)) {
      if (!entries.has(entry.shape) || !isUnusual(entry.kind)) continue;
      let { weight } = entry;
      for (const [shape, rows] of entry.included) {
        const other = entries.get(shape);
        const isChild = dependentsOf([entry.shape], [...entry.included.keys()]).includes(shape);
        const isParent = dependentsOf([shape], [entry.shape, ...entry.included.keys()])
          .includes(entry.shape);
        if (!other || isParent && !isChild || rows < other.stretch.rows * (isChild ? 0.5 : 1)) {
          continue;
        }
        weight += other.weight;
        if (other.kind !== "usual") entries.delete(shape);
      }
      entries.set(entry.shape, { ...entry, weight });
    }
    const rank = ({ kind }: Entry) => Math.max(2, kinds.indexOf(kind));
    const sorted = [
      ...scripts.filter((one) => !undone.includes(one)).flatMap((one) => this.#scriptEntry(one)),
      ...entries.values(),
      ...undone.flatMap((one) => this.#undoneEntries(one, undone)),
      ...this.#entriesApart(scripts),
    ].sort((one, other) =>
      rank(one) - rank(other) || other.weight - one.weight || other.stretch.rows - one.stretch.rows
    );
    return { ...this.#period, entries: sorted, statements: this.#statements };
  }

  /** Whether any undo has written to this table. */
  hasUndoOf(table: TableName): boolean {
    return this.#apart.undo.keys().some((shape) => isSameTable(shape, table));
  }

  #timelineOf(shape: Shape): readonly Stretch[] {
    return [...this.#earlier.of(shape), ...this.#within.of(shape)];
  }

  /** One entry for all its tables, under its first listed shape. Empty if it has none. */
  #scriptEntry({ sessions, whole, shapes }: Work, shape = shapes.keys().find(this.#isWanted)) {
    if (shape === undefined) return [];
    const stretch = shapes.get(shape)!;
    const included = new Map([...shapes].map(([one, { rows }]) => [one, rows]));
    const hasNew = included.entries().some(([one, rows]) => rowsIn(this.#timelineOf(one)) === rows);
    included.delete(shape);
    const filters = ofShapes([...shapes.keys()]);
    const selection = whole.transactions === 1
      ? { ...unfiltered, range: parse(gtidOf(whole.first)) }
      : {
        ...unfiltered,
        // Several --shape options would leave out the transactions that lack the first.
        ...shapes.size === 1 ? filters : { tables: filters.tables },
        range: { from: whole.first.at, to: whole.last.at },
        sessions: sessions.map((one) => parseSession(one)!),
      };
    return {
      shape,
      kind: "script" as const,
      stretch: { ...whole, rows: stretch.rows },
      periodRows: rowsIn(this.#within.of(shape)),
      occurredBefore: this.#timelineOf(shape)[0]!.first.at < stretch.first.at,
      included,
      kept: new Map(),
      selection,
      continues: stretch.last.at > this.#period.to,
      weight: whole.rows * (hasNew ? newWeight : 1),
    };
  }

  /** A marker does not name the selected sessions, so the command stays while any row is missing. */
  #undoneEntries(script: Work, all: readonly Work[]) {
    return [...script.shapes].filter(([shape]) => this.#isWanted(shape)).flatMap(
      ([shape, stretch]) => {
        const restoredRows = this.#undos.rowsFor(shape, stretch);
        const rows = rowsIn(partsOf(shape, all).filter((one) => overlap(one, stretch)));
        return [this.#scriptEntry(script, shape)].flat().map((entry) =>
          restoredRows < rows
            ? { ...entry, kind: "partial" as const, restoredRows }
            : { ...entry, ...noCommand, kind: "undone" as const, stretch }
        );
      },
    );
  }

  /** The rest of a script's shape gets no command, because that would select the script too. */
  #besideScripts(
    candidate: Candidate,
    scripts: readonly Work[],
    candidates: ReadonlyMap<Shape, Candidate>,
  ) {
    const { shape, kind, stretch, periodRows } = candidate;
    const parts = partsOf(shape, scripts);
    if (!parts.some((one) => overlap(one, stretch))) {
      if (kind === "usual") return { ...candidate, ...noCommand };
      return kind === "undone" ? null : this.#withSelection(candidate, candidates);
    }
    const all = this.#within.of(shape).reduce(joined);
    const rows = periodRows - rowsIn(parts);
    const transactions = parts.reduce((left, one) => left - one.transactions, all.transactions);
    if (rows <= 0) return null;
    return {
      ...candidate,
      ...noCommand,
      kind: "usual" as const,
      stretch: { ...all, rows, transactions },
    };
  }

  #isLoad(
    { schema, name, verb }: Shape,
    { first: { at }, rows }: Stretch,
    thread: number | null,
  ): boolean {
    const key = `${schema}.${name}`;
    const table = this.#tables.get(key) ?? {
      name,
      created: this.#created.findLast((statement) => touchesTable(statement, key)) ?? null,
      loadedAt: at,
      usedAt: null,
      loader: thread,
    };
    this.#tables.set(key, table);
    const continues = table.created !== null && verb === "INSERT" &&
      at - table.loadedAt <= loadPauseMs && (thread === table.loader || rows >= loadRowsMin);
    if (continues && table.usedAt === null) table.loadedAt = at;
    else table.usedAt ??= at;
    return table.usedAt === null;
  }

  #addCompanions(shape: Shape, transaction: GtidEvent, counts: ShapeCounts): void {
    const own = this.#companions.get(shape) ?? new Map();
    this.#companions.set(shape, own);
    for (const [other, rows] of counts) {
      if (other === shape) continue;
      if (!own.has(other) && (own.size >= companionsMax || ++this.#pairs > pairsMax)) continue;
      extend(own, other, stretchOf(transaction, rows));
    }
  }

  #judge(shape: Shape): Candidate {
    const earlier = this.#earlier.of(shape);
    const within = this.#within.of(shape);
    const repaired = this.#undos.repaired(shape, within);
    const remaining = within.filter((one) => !repaired?.marked.includes(one));
    const own = remaining.length > 0 ? remaining : within;
    const all = [...earlier, ...own];
    // The time before a table existed says nothing about its shapes.
    const { created, usedAt } = this.#tables.get(`${shape.schema}.${shape.name}`) ?? {};
    const startsAt = Math.min(all[0]!.first.at, (created && usedAt) ?? this.#traffic.firstAt);
    const spanMs = Math.max(1, this.#traffic.lastAt - startsAt);
    const burst = this.#sessions.isOneLoop(shape) ? null : findUnrepairedBurst(
      all,
      repaired ? all.map(repaired.unrepaired) : all,
      spanMs,
      earlier.length,
    );
    const first = this.#isOpen && burst ? burst.first : Math.max(earlier.length, burst?.first ?? 0);
    const stretch = all.slice(first, (burst?.last ?? Infinity) + 1).reduce(joined);
    const occurredBefore = first > 0 || own[0] !== within[0];
    const ownMs = stretch.last.at - stretch.first.at;
    const otherRows = rowsIn(all) - stretch.rows;
    const expectedRows = otherRows * ownMs / Math.max(1, spanMs - ownMs);
    const common = { shape, stretch, periodRows: rowsIn(within), occurredBefore, expectedRows };
    if (remaining.length === 0) return { ...common, kind: "undone", weight: 0 };
    // What surrounds a repaired burst is the application's work, also if the logs begin with it.
    const surrounds = repaired !== null && burst === null && own[0] === within[0] &&
      findBurst(within, spanMs, 0) !== null;
    if (first > 0 || surrounds) {
      return { ...common, kind: burst ? "burst" : "usual", weight: burst ? stretch.rows : 0 };
    }
    const { preceding, rows } = stretch;
    const share = Math.min(1, rows / (this.#traffic.count - preceding));
    // Without enough earlier traffic, what lasts all the time is more likely the application's.
    const absence = 1.05 - (stretch.last.at - stretch.first.at) / spanMs;
    const isUnexpected = (preceding - (created?.preceding ?? 0)) * share >= expectedMin &&
      stretch.first.at - startsAt >= absentShareMin * spanMs;
    const isConstant = ownMs >= (1 - leftShareMax.always) * spanMs && !isUnexpected &&
      stretch.transactions < this.#traffic.count - preceding &&
      [...this.#sessions.largest(shape, stretch).values()].filter((own) => own > 1).length > 1;
    const weight = rows * (isUnexpected ? newWeight : absence ** 2 / 2);
    return { ...common, kind: "new", weight, isConstant };
  }

  #withSelection(candidate: Candidate, candidates: ReadonlyMap<Shape, Candidate>) {
    const { shape, stretch } = candidate;
    const companions = [...this.#companions.get(shape) ?? []].filter(([, one]) =>
      overlap(one, stretch)
    );
    const dependents = dependentsOf([shape], companions.map(([other]) => other));
    const telling = this.#tellingShape(candidate, companions, candidates);
    const included = new Map<Shape, number>();
    const kept = new Map<Shape, number>();
    for (const [other, { rows }] of companions) {
      const { kind, periodRows } = candidates.get(other) ?? {};
      const isPart = dependents.includes(other) || sharesColumn(shape, other) ||
        telling !== undefined && (other === telling.shape || this.#accompanies(other, telling)) ||
        candidate.kind === "new" && kind === "new" && periodRows === rows;
      (isPart ? included : kept).set(other, rows);
    }
    const steps = companions.length === 0 ? scriptSteps(candidate, candidates) : [];
    for (const step of steps) included.set(step.shape, step.stretch.rows);
    const script = steps.length === 0 ? this.#scriptOf(candidate) : null;
    const parts = [script?.stretch ?? stretch, ...steps.map((one) => one.stretch)];
    const { first, last, transactions } = parts.reduce(joined);
    const isByGtid = transactions === parts.length;
    const range = isByGtid
      ? parse(parts.map((one) => gtidOf(one.first)).join())
      : { from: first.at, to: last.at };
    const leads = telling && !script &&
      isNearlyAll(telling.stretch.transactions * stretch.rows / stretch.transactions, candidate);
    const { shapes, ...filters } = ofShapes([
      ...new Set([leads ? telling.shape : shape, shape, ...included.keys()]),
    ]);
    const isWhole = transactions === 1 && kept.size === 0;
    // --column would also select other updates of these columns, and keep what MySQL wrote with them.
    const needsShape = companions.length > 0 || shape.verb === "UPDATE";
    const selection = {
      ...unfiltered,
      range,
      ...!isWhole && { ...filters, ...needsShape && { shapes: shapes! } },
      ...script && { sessions: script.sessions },
    };
    // `companions` counts the whole period.
    const inSelected = parts[0]!.companions ?? new Map<Shape, number>();
    for (const [other] of companions) {
      const counts = included.has(other) ? included : kept;
      if (inSelected.has(other)) counts.set(other, inSelected.get(other)!);
      else if (inSelected.size < companionsMax) counts.delete(other);
    }
    const entry = { ...candidate, stretch: parts[0]!, included, kept };
    const { expectedRows, isConstant } = candidate;
    const hasUsual = isConstant || expectedRows > Math.max(1, leftShareMax.always * stretch.rows);
    if (!hasUsual || script || leads || isByGtid) {
      return { ...entry, selection, continues: parts[0]!.last.at > this.#period.to };
    }
    const sessions = this.#sessions.largest(shape, stretch);
    const mixed = { expectedRows: isConstant ? null : Math.round(expectedRows), sessions };
    return { ...entry, selection: null, mixed };
  }

  /** A new shape of a table that is not listed, which occurs in most transactions of a burst and no other. */
  #tellingShape(
    { shape, kind, stretch, periodRows }: Candidate,
    companions: readonly (readonly [Shape, Stretch])[],
    candidates: ReadonlyMap<Shape, Candidate>,
  ) {
    if (!isUnusual(kind) || periodRows === stretch.rows && kind === "new") return undefined;
    // A parent row without children has no cascade, and is a part of the mistake all the same.
    const dependents = dependentsOf([shape], companions.map(([other]) => other));
    return companions.filter(([other, shared]) =>
      candidates.get(other)?.kind === "new" && candidates.get(other)?.periodRows === shared.rows &&
      liesWithin(shared, stretch) && 2 * shared.transactions > stretch.transactions &&
      !dependents.includes(other) && !this.#isWanted(other)
    ).map(([other, shared]) => ({ shape: other, stretch: shared }))
      .sort((one, other) => other.stretch.transactions - one.stretch.transactions)[0];
  }

  #accompanies(shape: Shape, other: Pick<Candidate, "shape" | "stretch">): boolean {
    const shared = this.#companions.get(other.shape)?.get(shape);
    return 2 * (shared?.transactions ?? 0) > other.stretch.transactions;
  }

  /** The sessions that made nearly all of an unusual change, if others make such changes too. */
  #scriptOf(candidate: Candidate) {
    const { shape, kind, stretch, periodRows, occurredBefore } = candidate;
    const script = isUnusual(kind) ? this.#sessions.confinedTo(shape, stretch) : null;
    if (script === null || !occurredBefore && script.stretch.rows >= periodRows) return null;
    return isNearlyAll(script.stretch.rows, candidate) ? script : null;
  }

  *#entriesApart(scripts: readonly Work[]) {
    for (const shape of this.#within.shapes.filter(this.#isWanted)) {
      // The range of a script's undo also has the application's changes.
      if (partsOf(shape, scripts).length > 0) continue;
      const within = this.#within.of(shape);
      const repaired = this.#undos.repaired(shape, within);
      if (repaired === null) continue;
      const stretch = repaired.marked.reduce(joined);
      yield {
        ...noCommand,
        shape,
        kind: repaired.rows < stretch.rows ? "partial" as const : "undone" as const,
        stretch,
        periodRows: rowsIn(within),
        occurredBefore: this.#timelineOf(shape)[0]!.first.at < stretch.first.at,
        ...repaired.rows < stretch.rows && { restoredRows: repaired.rows },
      };
    }
    for (const kind of ["load", "undo"] as const) {
      for (const [shape, stretch] of this.#apart[kind]) {
        if (!this.#isWanted(shape)) continue;
        yield {
          ...noCommand,
          shape,
          kind,
          stretch,
          periodRows: stretch.rows,
          occurredBefore: false,
        };
      }
    }
  }
}

function partsOf(shape: Shape, scripts: readonly Work[]): readonly Stretch[] {
  return scripts.flatMap(({ shapes }) => shapes.get(shape) ?? []);
}

function overlap(one: Stretch, other: Stretch): boolean {
  return one.last.at >= other.first.at && one.first.at <= other.last.at;
}

/** Whether `own` lies in a burst that the scripts and the usual rate do not explain. */
function isPartOfBurst(own: Stretch, candidate: Candidate | undefined, scripts: readonly Work[]) {
  if (candidate?.kind !== "burst" || !overlap(own, candidate.stretch)) return false;
  const { shape, stretch, expectedRows } = candidate;
  // In rows, one large request of the application would be enough.
  const left = partsOf(shape, scripts).filter((one) => overlap(one, stretch))
    .reduce((count, one) => count - one.transactions, stretch.transactions);
  return left > Math.max(leftShareMax.always * stretch.transactions, usualRowsMax(expectedRows));
}

/** Without a cascade, a script deletes the child rows shortly before their parents. */
function scriptSteps({ shape, kind, stretch }: Candidate, all: ReadonlyMap<Shape, Candidate>) {
  if (shape.verb !== "DELETE" || !isUnusual(kind)) return [];
  const near = [...all.values()].filter((one) =>
    one.shape.verb === "DELETE" && isUnusual(one.kind) && !isSameTable(one.shape, shape) &&
    one.stretch.first.at <= stretch.last.at &&
    one.stretch.last.at >= stretch.first.at - scriptPauseMs
  );
  return dependentsOf([shape], near.map((one) => one.shape)).map((one) => all.get(one)!);
}

/** `left` has estimates for the stretches that an undo has repaired in part. A burst includes those beside it. */
function findUnrepairedBurst(
  all: readonly Stretch[],
  left: readonly Stretch[],
  spanMs: number,
  lastMin: number,
) {
  const burst = findBurst(left, spanMs, lastMin);
  if (burst === null || left === all) return burst;
  if (!isSignificant(left, burst, spanMs)) return null;
  const edges = [...all.keys()].filter((index) =>
    all[index] !== left[index] &&
    all[index]!.last.at >= all[burst.first]!.first.at - adjacentMs &&
    all[index]!.first.at <= all[burst.last]!.last.at + adjacentMs
  );
  return { first: Math.min(burst.first, ...edges), last: Math.max(burst.last, ...edges) };
}

function isNearlyAll(rows: number, { stretch, expectedRows }: Candidate): boolean {
  const usual = Math.min(usualRowsMax(expectedRows), leftShareMax.usual * stretch.rows);
  return stretch.rows - rows <= Math.max(leftShareMax.always * stretch.rows, usual);
}

function isUnusual(kind: Entry["kind"]): boolean {
  return kind === "new" || kind === "burst";
}

function extend(stretches: Map<Shape, Stretch>, shape: Shape, stretch: Stretch): void {
  const earlier = stretches.get(shape);
  stretches.set(shape, earlier === undefined ? stretch : joined(earlier, stretch));
}
