/** Summarizes the changes of a period by shape, with those first that are most likely a mistake. Pure. */
import type { GtidEvent } from "../../mysql/binary_log/events.ts";
import { gtidOf } from "../../mysql/binary_log/log_file.ts";
import { type GtidSet, parse } from "../../mysql/gtid.ts";
import type { TableName } from "../../mysql/verify/table.ts";
import { type Statement, touchesTable } from "../archive/statement_text.ts";
import { findBurst } from "./bursts.ts";
import { changesData } from "./logged_sql.ts";
import {
  filtersFor,
  findScripts,
  limitedTo,
  SessionLog,
  sessionsOf,
  type Work,
} from "./scripts.ts";
import { ofShapes, type Selection, type TimeRange, unfiltered } from "./selection.ts";
import { isSameTable, type Shape, type ShapeCounts } from "./shapes.ts";
import {
  EarlierUndos,
  extend,
  joined,
  restoredShareMin,
  rowsIn,
  type Stretch,
  stretchOf,
  Timelines,
} from "./timeline.ts";

/**
 * In the order of the summary, except that the first three are mixed. For `partial`, undos have
 * written most rows, but fewer than it has. For `unknown`, the logs do not show what is usual. `load`
 * fills a new table.
 */
const kinds = [
  "script",
  "new",
  "burst",
  "partial",
  "unknown",
  "usual",
  "undone",
  "load",
  "undo",
] as const;

export interface Entry {
  readonly shape: Shape;
  readonly kind: typeof kinds[number];
  /** Of a burst, only that. Of a script, it has the rows of `shape`, and all transactions. */
  readonly stretch: Stretch;
  /** The rows of this shape in the whole period. */
  readonly periodRows: number;
  /** Before `stretch`, in the period or the time that it is compared with. */
  readonly occurredBefore: boolean;
  /** The other changes of the same transactions, or of the script. */
  readonly included: ShapeCounts;
  /** Of `unknown`: the transaction with the most rows of this shape. */
  readonly largest?: Stretch;
  /** Of `partial`: the rows that the undos of its time have written. */
  readonly restoredRows?: number;
  /** Of undone deletes: the tables into which they cascade, and of which no undo has written rows. */
  readonly unrestoredChildren?: readonly TableName[];
  /** It continued after the end of the period. */
  readonly continues?: boolean;
  /** Of a burst without a selection, which would have the application's changes too. */
  readonly mixed?: {
    /** By the rate of other times. */
    readonly expectedRows: number;
    /** The rows by session, for the largest ones. */
    readonly sessions: ReadonlyMap<string, number>;
  };
  /** It never splits a transaction. */
  readonly selection: Selection | null;
}

export interface Period extends TimeRange {
  /** Nobody chose its start, so a mistake may begin before that. */
  readonly isOpen?: boolean;
}

export interface Summary extends TimeRange {
  readonly comparedFrom: number;
  readonly entries: readonly Entry[];
  /** DDL that removes data, and changes in statement format. */
  readonly statements: Stretch | null;
  readonly isLimited: boolean;
}

interface TableState {
  /** The logs that were read have its CREATE TABLE. */
  readonly isNew: boolean;
  /** The times of the last insert of its load, and of the first change after that. */
  loadedAt: number;
  usedAt: number | null;
  /** The session of its first change. */
  readonly loader: number | null;
}

const createdMax = 1_000;
const loadPauseMs = 10_000;
/** Smaller inserts of other sessions than the first are the application's. */
const loadRowsMin = 100;
/** What is usual in a schema is known after this much work in it. */
export const history = { ms: 1_800_000, transactions: 50 };
/** Before that, only such work of one session gets a command. */
const outstanding = { rows: 100, rowsPerSecond: 10, msMax: 300_000, shapesMax: 3 };
const namedSessionsMax = 5;

export class Summarizer {
  readonly #period: Period;
  readonly #isWanted: (table: TableName) => boolean;
  readonly #earlier = new Timelines();
  readonly #within = new Timelines();
  readonly #largest = new Map<Shape, Stretch>();
  readonly #apart = { load: new Map<Shape, Stretch>(), undo: new Map<Shape, Stretch>() };
  readonly #undos = new EarlierUndos();
  readonly #work = new SessionLog();
  readonly #created: Statement[] = [];
  readonly #tables = new Map<string, TableState>();
  /** The transactions apart from loads and undos, and the time from which they are enough. */
  readonly #schemas = new Map<string, { count: number; firstAt: number; knownAt: number }>();
  #lastAt = 0;
  #statements: Stretch | null = null;

  constructor(period: Period, isWanted: (table: TableName) => boolean) {
    this.#period = period;
    this.#isWanted = isWanted;
  }

  addStatement(transaction: GtidEvent, statement: Statement): void {
    const created = /^CREATE TABLE[^(]{1,200}/i.exec(statement.text)?.[0];
    if (created !== undefined && this.#created.length < createdMax) {
      // A part of a string would keep the whole in memory.
      this.#created.push({ ...statement, text: [...created].join("") });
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
    const isWithin = at >= this.#period.from;
    if (marked !== null) this.#undos.add(marked, counts);
    const schemas: string[] = [];
    let isApart = true;
    for (const [shape, rows] of marked === null ? counts : []) {
      if (!this.#isLoad(shape, at, rows, thread)) isApart = false;
      if (!schemas.includes(shape.schema)) schemas.push(shape.schema);
    }
    for (const [shape, rows] of counts) {
      const stretch = stretchOf(transaction, rows, counts.size > 1 ? counts : undefined);
      if (!isApart) (isWithin ? this.#within : this.#earlier).add(shape, stretch);
      if (!isWithin) continue;
      if (isApart) extend(this.#apart[marked === null ? "load" : "undo"], shape, stretch);
      else if (rows >= (this.#largest.get(shape)?.rows ?? 0)) this.#largest.set(shape, stretch);
    }
    if (isApart) return;
    this.#work.add(transaction, thread, counts);
    this.#lastAt = Math.max(this.#lastAt, at);
    for (const name of schemas) {
      const schema = this.#schemas.get(name) ?? { count: 0, firstAt: at, knownAt: Infinity };
      this.#schemas.set(name, schema);
      if (++schema.count !== history.transactions) continue;
      schema.knownAt = Math.max(at, schema.firstAt + history.ms);
    }
  }

  finish(): Omit<Summary, "comparedFrom" | "isLimited"> {
    const { from, to } = this.#period;
    const scripts = findScripts(this.#work, from, (shape) => this.#timelineOf(shape)[0]!.first.at)
      .filter((one) => this.#hasHistory(one.shapes.keys(), one.whole) || isOutstanding(one));
    const all = [
      ...scripts.flatMap((one) => this.#scriptEntries(one)),
      ...this.#within.shapes.filter(this.#isWanted)
        .flatMap((shape) => [...this.#shapeEntries(shape, scripts)]),
      ...(["load", "undo"] as const).flatMap((kind) =>
        [...this.#apart[kind]].filter(([shape]) => this.#isWanted(shape))
          .map(([shape, stretch]) => this.#entry(kind, shape, stretch))
      ),
    ];
    const rank = ({ kind }: Entry) => Math.max(2, kinds.indexOf(kind));
    const size = ({ stretch, included, largest }: Entry) =>
      largest?.rows ?? included.values().reduce((sum, rows) => sum + rows, stretch.rows);
    all.sort((one, other) =>
      rank(one) - rank(other) || Number(!one.selection) - Number(!other.selection) ||
      size(other) - size(one) || other.stretch.transactions - one.stretch.transactions
    );
    // Changes that the command of an earlier entry selects need no entry of their own.
    const entries: Entry[] = [];
    const offered: Entry[] = [];
    for (const entry of all) {
      const { shape, kind, stretch, selection } = entry;
      const isCovered = kind !== "script" && rank(entry) === 2 &&
        offered.some((one) =>
          overlap(one.stretch, stretch) && 2 * (one.included.get(shape) ?? 0) > stretch.rows &&
          (selection === null || one.included.get(shape)! >= stretch.rows)
        );
      if (isCovered) continue;
      entries.push(entry);
      if (selection !== null) offered.push(entry);
    }
    return { from, to, entries, statements: this.#statements };
  }

  /** Whether any undo has written to this table. */
  hasUndoOf(table: TableName): boolean {
    return this.#apart.undo.keys().some((shape) => isSameTable(shape, table));
  }

  #timelineOf(shape: Shape): readonly Stretch[] {
    return [...this.#earlier.of(shape), ...this.#within.of(shape)];
  }

  /** Whether the logs show what was usual before `stretch`, for one of these shapes. */
  #hasHistory(shapes: Iterable<Shape>, { first }: Stretch): boolean {
    return [...shapes].some(({ schema, name }) => {
      const { isNew, usedAt } = this.#tables.get(`${schema}.${name}`) ?? {};
      const tableKnownAt = isNew ? (usedAt ?? Infinity) + history.ms : 0;
      return first.at >= Math.max(this.#schemas.get(schema)!.knownAt, tableKnownAt);
    });
  }

  #entry(kind: Entry["kind"], shape: Shape, stretch: Stretch, more: Partial<Entry> = {}): Entry {
    const isApart = kind === "load" || kind === "undo";
    return {
      shape,
      kind,
      stretch,
      periodRows: isApart ? stretch.rows : rowsIn(this.#within.of(shape)),
      occurredBefore: !isApart && this.#timelineOf(shape)[0]!.first.at < stretch.first.at,
      included: new Map(),
      selection: null,
      ...more,
    };
  }

  /** One entry for all its tables, under its first listed shape. Once it is undone, one for each shape. */
  #scriptEntries(script: Work): readonly Entry[] {
    const { whole, shapes } = script;
    const filters = ofShapes([...shapes.keys()]);
    const selection = whole.transactions === 1 ? byGtid(whole) : {
      ...unfiltered,
      // Several --shape options would leave out the transactions that lack the first.
      ...shapes.size === 1 ? filters : { tables: filters.tables },
      range: { from: whole.first.at, to: whole.last.at },
      sessions: sessionsOf(script)!,
    };
    const rowsByShape = new Map([...shapes].map(([shape, { rows }]) => [shape, rows]));
    const wanted = [...shapes].filter(([shape]) => this.#isWanted(shape));
    const isReversed = this.#undos.unreversed([script]).length === 0;
    return wanted.slice(0, isReversed ? Infinity : 1).map(([shape, own]) => {
      const restoredRows = this.#undos.rowsFor(shape, own);
      if (restoredRows >= own.rows && isReversed) return this.#entry("undone", shape, own);
      // A marker does not name the selected sessions, so the command stays while any row is missing.
      return this.#entry(isReversed ? "partial" : "script", shape, { ...whole, rows: own.rows }, {
        included: without(rowsByShape, shape),
        selection,
        continues: own.last.at > this.#period.to,
        ...isReversed && { restoredRows },
      });
    });
  }

  *#shapeEntries(shape: Shape, scripts: readonly Work[]): Iterable<Entry> {
    const within = this.#within.of(shape);
    const parts = scripts.flatMap(({ shapes }) => shapes.get(shape) ?? []);
    if (parts.length > 0) {
      // The rest of a script's shape gets no command, because that would select the script too.
      const all = within.reduce(joined);
      const rows = all.rows - rowsIn(parts);
      const transactions = parts.reduce((left, one) => left - one.transactions, all.transactions);
      if (rows > 0) yield this.#entry("usual", shape, { ...all, rows, transactions });
      return;
    }
    const reversed = this.#undos.reversed(shape, within);
    if (reversed.length > 0) {
      const stretch = reversed.reduce(joined);
      const restoredRows = this.#undos.rowsFor(shape, stretch);
      yield restoredRows < stretch.rows
        ? this.#entry("partial", shape, stretch, { restoredRows })
        : this.#entry("undone", shape, stretch);
    }
    const remaining = within.filter((one) => !reversed.includes(one));
    if (remaining.length > 0) yield this.#judge(shape, remaining, reversed.length > 0);
  }

  #judge(shape: Shape, remaining: readonly Stretch[], hasUndo: boolean): Entry {
    const own = remaining.reduce(joined);
    const all = [...this.#earlier.of(shape), ...remaining].reduce(joined);
    const whole = this.#period.isOpen ? all : own;
    const largest = this.#largest.get(shape)!;
    const isKnown = (stretch: Stretch) =>
      this.#hasHistory([shape, ...stretch.companions?.keys() ?? []], stretch);
    const isLoop = () => {
      const [only, ...more] = this.#work.all.filter(({ shapes }) => shapes.has(shape));
      return more.length === 0 && only?.shapes.get(shape)?.rows === all.rows &&
        isOutstanding(only) && 2 * whole.transactions >= only.whole.transactions;
    };
    // What an undo has left beside a mistake is probably the application's.
    if (whole.rows === all.rows && (isKnown(all) && !hasUndo || isLoop() || isLarge(shape, all))) {
      return this.#offer("new", shape, all);
    }
    const otherRows = (all.rows - largest.rows) / Math.max(1, all.transactions - 1);
    const standsOut = largest.rows >= 10 * otherRows && isLarge(shape, largest) &&
      this.#undos.rowsFor(shape, largest) < restoredShareMin * largest.rows;
    const burst = this.#burstIn(shape, remaining);
    if (
      standsOut && 2 * largest.rows >= (burst?.rows ?? own.rows - largest.rows) ||
      burst?.transactions === 1 && isKnown(burst)
    ) {
      return this.#offer("burst", shape, standsOut ? largest : burst!);
    }
    if (burst && isKnown(burst)) return this.#burstEntry(shape, burst);
    const isUsual = isKnown({ ...own, first: own.last });
    return this.#entry(isUsual ? "usual" : "unknown", shape, own, isUsual ? {} : { largest });
  }

  #spanOf({ schema }: Shape): number {
    return Math.max(1, this.#lastAt - this.#schemas.get(schema)!.firstAt);
  }

  #burstIn(shape: Shape, within: readonly Stretch[]): Stretch | null {
    const earlier = this.#earlier.of(shape);
    const all = [...earlier, ...within];
    const burst = findBurst(all, this.#spanOf(shape), earlier.length);
    const first = Math.max(this.#period.isOpen ? 0 : earlier.length, burst?.first ?? 0);
    return burst && all.slice(first, burst.last + 1).reduce(joined);
  }

  /** It is no script, so it shares its sessions with the application, or has too many. */
  #burstEntry(shape: Shape, stretch: Stretch): Entry {
    const ownMs = stretch.last.at - stretch.first.at;
    const otherRows = rowsIn(this.#timelineOf(shape)) - stretch.rows;
    const expectedRows = Math.round(otherRows * ownMs / Math.max(1, this.#spanOf(shape) - ownMs));
    const sessions = limitedTo(this.#work.all, (one) => one === shape)
      .filter(({ whole }) => overlap(whole, stretch))
      .sort((one, other) => other.whole.rows - one.whole.rows).slice(0, namedSessionsMax)
      .map(({ sessions, whole }) => [sessions[0]!, whole.rows] as const);
    const mixed = { expectedRows, sessions: new Map(sessions) };
    return this.#entry("burst", shape, stretch, { mixed });
  }

  #offer(kind: "new" | "burst", shape: Shape, stretch: Stretch): Entry {
    const { first, last, transactions, companions } = stretch;
    const filters = filtersFor(shape, companions);
    const range = { from: first.at, to: last.at };
    return this.#entry(kind, shape, stretch, {
      included: without(companions, shape),
      selection: transactions === 1
        ? byGtid(stretch)
        : filters && { ...unfiltered, ...filters, range },
      continues: last.at > this.#period.to,
    });
  }

  #isLoad({ schema, name, verb }: Shape, at: number, rows: number, thread: number | null): boolean {
    const key = `${schema}.${name}`;
    const table = this.#tables.get(key) ?? {
      isNew: this.#created.some((statement) => touchesTable(statement, key)),
      loadedAt: at,
      usedAt: null,
      loader: thread,
    };
    this.#tables.set(key, table);
    const continues = table.isNew && verb === "INSERT" &&
      at - table.loadedAt <= loadPauseMs && (thread === table.loader || rows >= loadRowsMin);
    if (continues && table.usedAt === null) table.loadedAt = at;
    else table.usedAt ??= at;
    return table.usedAt === null;
  }
}

/** Whether one session changed many rows in a tight loop. Requests and jobs mix inserts with other changes. */
function isOutstanding({ sessions, whole, shapes }: Work): boolean {
  const inserted = rowsIn([...shapes].flatMap(([{ verb }, one]) => verb === "INSERT" ? one : []));
  const rows = shapes.size === 1 && inserted > 0 ? whole.transactions : whole.rows - inserted;
  const ms = whole.last.at - whole.first.at;
  return sessions.length === 1 && shapes.size <= outstanding.shapesMax &&
    rows >= Math.max(outstanding.rows, shapes.size > 1 ? 2 * inserted : 0) &&
    ms <= Math.min(outstanding.msMax, 1_000 * rows / outstanding.rowsPerSecond);
}

/** Whether it is one transaction that updated or deleted many rows. */
function isLarge(shape: Shape, { transactions, rows, companions }: Stretch): boolean {
  return transactions === 1 && [...companions ?? [[shape, rows] as const]]
    .some(([{ verb }, own]) => verb !== "INSERT" && own >= outstanding.rows);
}

function byGtid({ first }: Stretch): Selection {
  return { ...unfiltered, range: parse(gtidOf(first)) };
}

function without(counts: ShapeCounts | undefined, shape: Shape): ShapeCounts {
  return new Map([...counts ?? []].filter(([one]) => one !== shape));
}

function overlap(one: Stretch, other: Stretch): boolean {
  return one.last.at >= other.first.at && one.first.at <= other.last.at;
}
