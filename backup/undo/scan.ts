/** Passes the transactions of the log to the tables that they concern. */
import { magic } from "../../mysql/binary_log/events.ts";
import { gtidOf, type LogFile, type Transaction } from "../../mysql/binary_log/log_file.ts";
import { tableLabel, type TableName } from "../../mysql/verify/table.ts";
import type { Statement } from "../archive/statement_text.ts";
import { type Define, selectedCascades } from "./cascades.ts";
import type { LogReader } from "./history.ts";
import type { LogFormat } from "./images.ts";
import { dropsForeignKey, effectOn, keepsColumns } from "./logged_sql.ts";
import { type MappedTable, type Outline, readOutline, readRowEvents } from "./outline.ts";
import { type Refuse, UndoRefusal } from "./refusal.ts";
import type { Storage } from "./rows.ts";
import {
  droppedCascade,
  laterRefusal,
  selectedStatementRefusal,
  statementRefusal,
  transactionRefusal,
} from "./rules.ts";
import {
  listsColumn,
  passesFilters,
  RangeMatcher,
  type Selection,
  selectsSession,
  selectsTable,
  selectsVerb,
} from "./selection.ts";
import type { ShapeReader } from "./shape_reader.ts";
import { isSameShape, type ShapeCounts } from "./shapes.ts";
import { Surroundings } from "./surroundings.ts";
import { TableLog } from "./table_log.ts";
import type { Definition } from "./tables.ts";

export interface ScanOptions {
  readonly selection: Selection;
  /** The time at which the range begins, or an earlier one. */
  readonly beginsAt: number;
  readonly storage: Storage;
  readonly refuse: Refuse;
  readonly define: Define;
  readonly shapes: ShapeReader;
  /** The tables that the filter excludes, but whose changes can cascade into the others. */
  readonly ancestors: readonly Definition[];
  readonly progress: (line: string) => void;
}

/** What the selection has matched. */
export interface Extent {
  /** The set of all transactions in the range. A time range lacks those of earlier undos. */
  readonly gtid: string;
  /** The number of those with a selected change. The following keys describe these. */
  readonly transactions: number;
  readonly firstGtid: string;
  /** In milliseconds since 1970. */
  readonly committedAt: number;
  readonly lastCommittedAt: number;
  /** Tables whose changes in the range are all kept. The table filter limits it to these transactions. */
  readonly otherTables: readonly TableName[];
  /** The batches of earlier undos in the range, if it has any. */
  readonly earlierUndos?: { readonly kept: number; readonly selected: number };
}

const otherTablesMax = 100;
const progressEvery = 10_000;

export class Scan implements LogReader {
  /** The tables with a selected change, in the order of the first one. */
  readonly selected = new Set<TableLog>();
  readonly surroundings: Surroundings;
  /** Of the first selected transaction. */
  format: LogFormat | null = null;
  readonly #options: ScanOptions;
  readonly #refuse: Refuse;
  readonly #added: ReadonlyMap<string, readonly string[]>;
  readonly #matcher: RangeMatcher;
  /** The tables in the range that pass the filter. Null if one cannot be read. */
  readonly #logs = new Map<string, TableLog | null>();
  readonly #ancestors = new Map<string, TableLog>();
  readonly #candidates = new Map<string, TableName>();
  readonly #others = new Map<string, TableName>();
  /** By thread ID: the server of a selected session. */
  readonly #servers = new Map<number | null, string>();
  #firstInRange: string | null = null;
  #first: Transaction | null = null;
  #lastAt = 0;
  #counts = { read: 0, selected: 0, keptUndos: 0 };
  #statement: Statement | null = null;
  #isClosed = false;

  /** `added` is the result of `addedColumns` after an earlier pass. */
  constructor(options: ScanOptions, added: ReadonlyMap<string, readonly string[]> = new Map()) {
    this.#options = options;
    this.#refuse = options.refuse;
    this.#added = added;
    this.#matcher = new RangeMatcher(options.selection.range);
    this.surroundings = new Surroundings(options.selection, options.beginsAt);
    for (const table of options.ancestors) {
      this.#ancestors.set(keyOf(table), new TableLog(table, { ...options, added: [] }));
    }
  }

  /** For the advice after a refusal. */
  get known(): { readonly tables: readonly TableName[]; readonly firstGtid: string | null } {
    return {
      tables: [...this.#candidates.values()],
      firstGtid: this.#first && gtidOf(this.#first),
    };
  }

  /** By table. If there are any, the rows from before that DDL need another pass. */
  addedColumns(): ReadonlyMap<string, readonly string[]> {
    const added = new Map<string, readonly string[]>();
    for (const { table, steps, hasOtherColumns } of this.selected) {
      const columns = steps.flatMap((step) => step.action === "add" ? step.column : []);
      if (hasOtherColumns && columns.length > 0) added.set(keyOf(table), columns);
    }
    return added;
  }

  /** Refuses if the binary log may lack selected changes, because a kept change has cascaded. */
  async checkKeptCascades(): Promise<void> {
    const { selection, define } = this.#options;
    for (const log of [...this.#logs.values(), ...this.#ancestors.values()]) {
      if (log === null) continue;
      const tables = await selectedCascades(log, selection, define);
      if (tables.length === 0) continue;
      const message = `a change of ${tableLabel(log.table)} in the range may have cascaded to ` +
        `${tables.map(tableLabel).join(", ")}, and the binary log lacks those rows`;
      const refusal = new UndoRefusal("cascade", message, tables);
      refusal.firstGtid = this.#firstInRange;
      this.#refuse(refusal);
    }
  }

  /** Ends the selection. Further transactions are later work. */
  close(): Extent {
    const { columns, ignored } = this.#options.selection;
    const logs = [...this.#logs.values()].filter((log) => log !== null);
    const labels = logs.flatMap(({ table }) => table.columns.map(({ label }) => label));
    const unknown = [...columns, ...ignored].find((name) => !listsColumn(labels, name));
    if (unknown !== undefined && labels.length > 0) {
      throw new UndoRefusal("name", `none of its tables has the column ${unknown}`);
    }
    if (this.#counts.selected === 0) {
      if (this.#statement !== null) throw statementRefusal(this.#statement, "it");
      const butUndo = this.#counts.keptUndos > 0 ? ", apart from those of an earlier undo" : "";
      const refusal = new UndoRefusal("empty", `no changed row matches${butUndo}`);
      refusal.typedLastAt = this.surroundings.typedLastAt;
      throw refusal;
    }
    this.#isClosed = true;
    const unselected = logs.filter((log) => !this.selected.has(log)).map(({ table }) => table);
    const undos = { kept: this.#counts.keptUndos, selected: this.surroundings.selectedUndos };
    return {
      ...undos.kept + undos.selected > 0 && { earlierUndos: undos },
      gtid: this.#matcher.line,
      transactions: this.#counts.selected,
      firstGtid: gtidOf(this.#first!),
      committedAt: this.#first!.at,
      lastCommittedAt: this.#lastAt,
      otherTables: [...unselected, ...this.#others.values()].slice(0, otherTablesMax)
        .map(({ schema, name }) => ({ schema, name })),
    };
  }

  needs(statement: Statement): boolean {
    const { database: schema, table: name } = statement;
    if (name !== null) return this.#logs.get(keyOf({ schema, name }))?.isAffected === true;
    return dropsForeignKey(statement) ||
      this.selected.values().some(({ table }) => effectOn(statement, table) !== null);
  }

  async read(file: LogFile, transaction: Transaction): Promise<void> {
    const { selection, progress } = this.#options;
    if (!this.#isClosed && ++this.#counts.read % progressEvery === 0) {
      progress(`Reading the binary log: ${this.#counts.read} transactions`);
    }
    const isCovered = !this.#isClosed && this.#matcher.covers(transaction);
    if (isCovered) this.#firstInRange ??= gtidOf(transaction);
    else if (this.selected.size === 0) return await this.readEarlier(file, transaction);
    try {
      const outline = await readOutline(file, transaction, (statement) => {
        if (isCovered) {
          this.#refuse(selectedStatementRefusal(statement, gtidOf(transaction), selection));
        }
        this.#addStatement(statement, gtidOf(transaction));
      });
      const isUndo = outline.marked !== null;
      // Only one undo runs at a time, so this is a batch of the current one.
      if (this.#isClosed && isUndo) return;
      if (isCovered && this.#matcher.match(transaction, isUndo)) {
        return await this.#readInRange(file, transaction, outline);
      }
      if (isCovered) this.#counts.keptUndos++;
      await this.#addRows(file, transaction, outline, null);
      if (isUndo || this.surroundings.isNear(transaction)) {
        await this.#addOutside(file, transaction, outline);
      }
    } catch (error) {
      if (isCovered) this.#first ??= transaction;
      throw error;
    }
  }

  async readEarlier(file: LogFile, transaction: Transaction): Promise<void> {
    if (!this.surroundings.isNear(transaction)) return;
    await this.#addOutside(file, transaction, await readOutline(file, transaction, () => {}));
  }

  async #readInRange(file: LogFile, transaction: Transaction, outline: Outline): Promise<void> {
    const { selection, shapes } = this.#options;
    await this.#openTables(outline);
    const isWanted = outline.tables.values().some((table) => this.#concerns(table));
    const counts = await shapes.count(file, transaction, outline, () => isWanted);
    if (shapes.isLimited && selection.shapes !== undefined) {
      throw new UndoRefusal("shapes", "its changes have too many shapes for --shape");
    }
    if (await this.#addRows(file, transaction, outline, counts)) {
      this.surroundings.addSelected(transaction, counts, outline.marked !== null, outline.thread);
      return this.#addSelected(file, transaction, outline);
    }
    this.surroundings.addKept(transaction, counts, true, outline.thread);
    if (selection.tables.length > 0) return;
    this.#statement ??= outline.statement;
    if (outline.isXa) this.#refuse(transactionRefusal(outline, gtidOf(transaction)));
  }

  async #addOutside(file: LogFile, transaction: Transaction, outline: Outline): Promise<void> {
    const { marked } = outline;
    const isConcerned = marked !== null ||
      outline.tables.values().some((one) => this.#concerns(one));
    // From then on, a batch may hold row locks while the log is read.
    const isWanted = (table: MappedTable) =>
      this.#isClosed ? this.#logs.has(keyOf(table)) : isConcerned;
    const counts = await this.#options.shapes.count(file, transaction, outline, isWanted);
    if (marked === null) this.surroundings.addKept(transaction, counts, false, outline.thread);
    else this.surroundings.addUndo(marked, counts);
  }

  /** A deleted row of any table may depend on a selected one. */
  #concerns(table: MappedTable): boolean {
    return table.verbs.has("DELETE") || selectsTable(this.#options.selection, table);
  }

  #addStatement(statement: Statement, gtid: string): void {
    for (const log of this.selected) {
      const effect = effectOn(statement, log.table);
      if (typeof effect === "string") {
        this.#refuse(laterRefusal(effect, gtid, log.table, statement.isUndecodable));
      } else if (effect !== null) log.steps.push(...effect);
      log.columnsMayHaveMoved ||= effect === "ddl" && !keepsColumns(statement);
      this.#refuse(droppedCascade(statement, gtid, log));
    }
  }

  async #openTables(outline: Outline): Promise<void> {
    const { selection, define } = this.#options;
    const tables = [...outline.tables.values()].filter((one) =>
      one.verbs.size > 0 && selectsTable(selection, one)
    );
    const candidates = tables.filter(({ verbs }) =>
      [...verbs].some((verb) => selectsVerb(selection, verb))
    );
    for (const table of candidates) this.#candidates.set(keyOf(table), table);
    for (const table of tables) {
      const key = keyOf(table);
      if (!this.#logs.has(key)) {
        const definition = await define({ schema: table.schema, name: table.name });
        const added = this.#added.get(key) ?? [];
        this.#logs.set(key, definition && new TableLog(definition, { ...this.#options, added }));
      }
      if (this.#logs.get(key) === null && candidates.includes(table)) {
        this.#refuse(new UndoRefusal("ddl", `${tableLabel(table)} no longer exists`, [table]));
      }
    }
  }

  /** Returns whether any of them is selected. `counts` is null outside the range. */
  async #addRows(
    file: LogFile,
    transaction: Transaction,
    outline: Outline,
    counts: ShapeCounts | null,
  ): Promise<boolean> {
    const { selection, shapes } = this.#options;
    const isInRange = counts !== null;
    const [leading] = selection.shapes ?? [];
    const hasLeading = leading && counts?.keys().some((shape) => isSameShape(shape, leading));
    const { marked, isXa, rollsBack } = outline;
    const tables = new Map<number, Pick<MappedTable, "map"> & { readonly log: TableLog }>();
    for (const [id, table] of outline.tables) {
      const log = this.#logs.get(keyOf(table)) ?? this.#ancestors.get(keyOf(table));
      if (log && (isInRange || log.isAffected)) tables.set(id, { map: table.map, log });
    }
    if (tables.size === 0) return false;
    const undone = marked === null || isInRange ? null : this.#matcher.relate(transaction, marked);
    const isUncertain = isXa || rollsBack;
    const origin = { gtid: transaction, undone, isUncertain, isPurge: isPurge(outline) };
    const isOwn = selectsSession(selection, transaction, outline.thread);
    const changed = new Set<TableLog>();
    await readRowEvents(file, transaction, tables, ({ log }, event) => {
      const hasShape = leading && (hasLeading ? shapes.shapesIn(log.table, event) : [])
        .map((shape) => shape !== null && passesFilters(selection, shape));
      if (!log.add(event, origin, isInRange, isOwn ? hasShape : [])) return;
      changed.add(log);
      if (!this.selected.has(log)) log.table.refusals.forEach((one) => this.#refuse(one));
      this.selected.add(log);
    });
    const unit = changed.size > 1 ? this.#options.storage.units.create() : 0;
    for (const { log } of tables.values()) log.tracker.endTransaction(unit);
    return changed.size > 0;
  }

  /** After a failover, the same ID belongs to another client. */
  #checkSession({ source }: Transaction, { thread }: Outline): void {
    const { sessions } = this.#options.selection;
    if (!sessions?.some(({ id, server }) => id === thread && server === "")) return;
    const server = source.split(":")[0]!;
    const earlier = this.#servers.get(thread) ?? server;
    this.#servers.set(thread, server);
    if (earlier === server) return;
    const both = `${thread}@${earlier} and ${thread}@${server}`;
    throw new UndoRefusal("session", `two servers had a session with that ID: ${both}`);
  }

  #addSelected(file: LogFile, transaction: Transaction, outline: Outline): void {
    this.#refuse(transactionRefusal(outline, gtidOf(transaction)));
    this.#checkSession(transaction, outline);
    this.#first ??= transaction;
    this.#lastAt = transaction.at;
    this.#counts.selected++;
    for (const table of outline.tables.values()) {
      if (table.verbs.size === 0 || this.#others.size >= otherTablesMax) continue;
      if (!selectsTable(this.#options.selection, table)) this.#others.set(keyOf(table), table);
    }
    if (this.format !== null) return;
    const [event] = file.events(magic.length);
    this.format = {
      event: file.header.slice(event!.start, event!.end),
      hasChecksums: file.hasChecksums,
    };
  }
}

function isPurge({ tables, statement }: Outline): boolean {
  const verbs = [...tables.values()].flatMap(({ verbs }) => [...verbs]);
  return statement === null && verbs.join() === "DELETE";
}

function keyOf({ schema, name }: TableName): string {
  return `${schema}\0${name}`;
}
