/** Divides the row events of one table into selected changes and other work, and counts them. Pure. */
import { cacheLast } from "../../lib/cache_last.ts";
import {
  type LoggedColumn,
  readTableMap,
  RowCounter,
  type RowVerb,
  rowVerbOf,
} from "../../mysql/binary_log/row_events.ts";
import { tableLabel } from "../../mysql/verify/table.ts";
import type { Step } from "./alterations.ts";
import { hasLoggedPrecision, hasSameEncoding } from "./column_metadata.ts";
import { hidesCascades, type Layout, prefixBytes, RowReader } from "./image_events.ts";
import { type RefusalReason, type Refuse, UndoRefusal } from "./refusal.ts";
import { type Origin, RowTracker } from "./row_tracker.ts";
import { bytesOf, type ChangeKind, isSame, type RowChange, type Storage } from "./rows.ts";
import {
  listsColumn,
  type Selection,
  selectsColumn,
  selectsTable,
  selectsVerb,
} from "./selection.ts";
import type { Column, Definition } from "./tables.ts";

/** Row changes in the range. A row that changed twice counts twice. */
export interface ChangeGroup {
  readonly change: ChangeKind;
  /** Those that the updates changed. Null for the rest, if a table has too many groups. */
  readonly columns: readonly string[] | null;
  readonly selected: boolean;
  count: number;
}

export interface RowEvent {
  readonly type: number;
  /** The bodies of its Table_map event and of itself. */
  readonly map: Uint8Array;
  readonly body: Uint8Array;
}

export interface MappedLayout extends Layout {
  readonly map: Uint8Array;
}

interface TableLogOptions {
  readonly selection: Selection;
  readonly storage: Storage;
  readonly refuse: Refuse;
  /** The columns that DDL adds in the course of the log, in that order. */
  readonly added: readonly string[];
}

const kinds = { INSERT: "inserted", UPDATE: "updated", DELETE: "deleted" } as const;
const groupsMax = 100;
const rowMegabytesMax = 32;

export class TableLog {
  readonly table: Definition;
  readonly tracker: RowTracker;
  readonly groups = new Map<string, ChangeGroup>();
  /** The DDL since the first selected change. */
  readonly steps: Step[] = [];
  /** These describe the selected changes. */
  readonly layouts = new Set<MappedLayout>();
  readonly verbs = new Set<RowVerb>();
  readonly updated = new Set<Column>();
  hidesCascades = false;
  /** The changes in the range that are kept, and whose cascades are not logged. */
  readonly kept = { deletes: false, updated: new Set<Column>() };
  /** An event had columns that cannot be matched with those of the table. */
  hasOtherColumns = false;
  /** After DDL, equal types in the same order may belong to other columns. */
  columnsMayHaveMoved = false;
  readonly #options: TableLogOptions;
  readonly #known: MappedLayout[] = [];
  /** By column. */
  readonly #isChosen: readonly boolean[];
  readonly #types: LoggedColumn[] = [];
  readonly #groupOf = cacheLast(this.#findGroup.bind(this));

  constructor(table: Definition, options: TableLogOptions) {
    this.table = table;
    this.#options = options;
    this.#isChosen = table.columns.map(({ label }) =>
      selectsTable(options.selection, table) && selectsColumn(options.selection, label)
    );
    const tracked = table.columns.map((column) => ({
      ...column,
      isKey: table.key.columns.includes(column),
      isJson: column.type === "json",
    }));
    this.tracker = new RowTracker(tracked, options.storage, {
      hasChildren: table.children.length > 0,
    });
  }

  /** Whether the rest of the log matters for this table. */
  get isAffected(): boolean {
    return this.verbs.size > 0 || this.hasOtherColumns;
  }

  /** Returns whether the event may have a selected change. `hasShape` is by row, for a selection by shape. */
  add(event: RowEvent, origin: Origin, isInRange: boolean, hasShape?: readonly boolean[]): boolean {
    const verb = rowVerbOf(event.type)!;
    const isCandidate = isInRange && selectsVerb(this.#options.selection, verb) &&
      this.#isChosen.includes(true) && (hasShape?.includes(true) ?? true);
    const layout = this.#layoutOf(event.map);
    const mayCascade = isInRange && hidesCascades(event.body);
    this.kept.deletes ||= mayCascade && verb === "DELETE" && !isCandidate;
    if (layout === null) {
      if (mayCascade && verb === "UPDATE" && !isCandidate) {
        this.table.columns.forEach((one) => this.kept.updated.add(one));
      }
      this.hasOtherColumns ||= isCandidate || this.isAffected;
      return isCandidate;
    }
    let hasSelected = false;
    let row = 0;
    const isFull = isCandidate &&
      new RowCounter(event.type, layout.columns, event.body, event.body.length).hasFullImages;
    for (const rows = new RowReader(event.type, event.body, layout); rows.next();) {
      const change = rows.change();
      const changed = isInRange ? rows.changed() : [];
      const isSelected = isCandidate && (hasShape?.[row++] ?? true) &&
        (this.#options.selection.columns.length === 0 || changed.some((at) => this.#isChosen[at]));
      if (isInRange) this.#groupOf(kinds[verb], changed, isSelected).count++;
      for (const at of mayCascade ? changed : []) {
        if (!isSelected || !this.#isChosen[at]) this.kept.updated.add(this.table.columns[at]!);
      }
      hasSelected ||= isSelected;
      if (isSelected && this.#isReversible(change, isFull)) {
        this.layouts.add(layout);
        this.verbs.add(verb);
        this.hidesCascades ||= verb !== "INSERT" && mayCascade;
        this.#select(change, changed, origin);
      } else if (this.isAffected) this.#observe(change, origin);
    }
    if (this.isAffected) this.#compareTypes(layout);
    return hasSelected;
  }

  #select({ before, after }: RowChange, changed: readonly number[], origin: Origin): void {
    const { columns, generated } = this.table;
    const keepsInput = (column: Column) =>
      changed.some((at) =>
        !this.#isChosen[at] && generated.get(column)?.inputs.includes(columns[at]!)
      );
    const isUndone = (at: number) =>
      this.#isChosen[at] || columns[at]!.isGenerated && !keepsInput(columns[at]!);
    for (const at of changed.filter(isUndone)) this.updated.add(columns[at]!);
    if (changed.every(isUndone)) return this.tracker.select({ before, after });
    const between = before!.map((value, at) => isUndone(at) ? value : after![at]);
    this.tracker.observe({ before, after: between }, origin);
    this.tracker.select({ before: between, after });
  }

  #observe(change: RowChange, origin: Origin): void {
    const { columns, key } = this.table;
    if (
      change.before?.some((value, at) => value === undefined && key.columns.includes(columns[at]!))
    ) {
      this.#refuse("partialImage", "has a later change whose key the binary log lacks");
    }
    this.tracker.observe(change, origin);
  }

  #isReversible({ before, after }: RowChange, isFull: boolean): boolean {
    if (!isFull) {
      const settings = "binlog_row_image or binlog_row_value_options";
      this.#refuse(
        "partialImage",
        `has rows that were logged only in part, because of ${settings}`,
      );
      return false;
    }
    if (Math.max(bytesOf(before), bytesOf(after)) <= rowMegabytesMax * 2 ** 20) return true;
    this.#refuse("size", `has a row of more than ${rowMegabytesMax} MB`);
    return false;
  }

  #findGroup(change: ChangeKind, changed: readonly number[], selected: boolean): ChangeGroup {
    const { columns } = this.table;
    const written = changed.filter((at) => !columns[at]!.isGenerated);
    const own = `${change} ${selected} ${written}`;
    const fits = change !== "updated" || this.groups.size < groupsMax || this.groups.has(own);
    const key = fits ? own : `${selected}`;
    if (!this.groups.has(key)) {
      const labels = fits ? written.map((at) => columns[at]!.label) : null;
      this.groups.set(key, { change, columns: labels, selected, count: 0 });
    }
    return this.groups.get(key)!;
  }

  /** Columns are only added, so their number shows which of them an event has. */
  #layoutOf(map: Uint8Array): MappedLayout | null {
    const described = map.subarray(prefixBytes);
    const known = this.#known.findLast((one) => isSame(one.map.subarray(prefixBytes), described));
    if (known !== undefined) return known;
    const { columns } = readTableMap(map);
    if (columns === null) return null;
    const width = this.table.columns.length;
    const lacking = this.#options.added.toReversed().slice(0, width - columns.length);
    const positions = this.table.columns.flatMap(({ label }, at) =>
      listsColumn(lacking, label) ? [] : at
    );
    if (positions.length !== columns.length) return null;
    const fits = (at: number, index: number) =>
      hasLoggedPrecision(columns[index]!, this.table.columns[at]!);
    if (!positions.every(fits)) return null;
    this.#known.push({ map, columns, positions, width });
    return this.#known.at(-1)!;
  }

  #compareTypes({ columns, positions }: Layout): void {
    columns.forEach((column, index) => {
      const first = this.#types[positions[index]!] ??= column;
      this.hasOtherColumns ||= !hasSameEncoding(first, column);
    });
  }

  #refuse(reason: RefusalReason, problem: string): void {
    this.#options.refuse(
      new UndoRefusal(reason, `${tableLabel(this.table)} ${problem}`, [this.table]),
    );
  }
}
