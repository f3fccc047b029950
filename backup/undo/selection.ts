/** Which changes an undo reverses, and how earlier undos relate to them. Pure. */
import type { Gtid, GtidEvent } from "../../mysql/binary_log/events.ts";
import { GtidCollector, holds } from "../../mysql/binary_log/log_file.ts";
import type { RowVerb } from "../../mysql/binary_log/row_events.ts";
import {
  contains,
  emptySet,
  formatLine,
  fromInterval,
  type GtidSet,
  intersect,
  isEmpty,
  union,
} from "../../mysql/gtid.ts";
import type { TableName } from "../../mysql/verify/table.ts";
import { isSession, type Session } from "./sessions.ts";
import { isSameShape, isSameTable, type ShapeName } from "./shapes.ts";

/** Commit times in milliseconds since 1970, both included. */
export interface TimeRange {
  readonly from: number;
  readonly to: number;
  /** The end of the second or minute that was typed as `to`. */
  readonly unitEnd?: number;
}

/** An empty list selects everything. */
export interface Filters {
  readonly tables: readonly TableName[];
  readonly verbs: readonly RowVerb[];
  /** Selects only updates, and only these columns of them. */
  readonly columns: readonly string[];
  /** Selects only these, in the transactions that have the first. See `ofShapes`. */
  readonly shapes?: readonly ShapeName[];
  /** Selects only the transactions of these. */
  readonly sessions?: readonly Session[];
}

export interface Selection extends Filters {
  readonly range: GtidSet | TimeRange;
  /** Other work on these columns is kept, and is no conflict. */
  readonly ignored: readonly string[];
}

export const unfiltered: Omit<Selection, "range"> = {
  tables: [],
  verbs: [],
  columns: [],
  ignored: [],
};

/** How far an undo looks beyond its range. */
export const leadMs = 300_000;

export function ofShapes(shapes: readonly ShapeName[]): Filters {
  const tables = shapes.filter((one, at) =>
    shapes.findIndex((own) => isSameTable(one, own)) === at
  );
  return {
    shapes,
    tables: tables.map(({ schema, name }) => ({ schema, name })),
    verbs: [...new Set(shapes.map(({ verb }) => verb))],
    columns: [],
  };
}

export function passesFilters(filters: Filters, shape: ShapeName): boolean {
  if (filters.shapes) return filters.shapes.some((one) => isSameShape(one, shape));
  return selectsTable(filters, shape) && selectsVerb(filters, shape.verb) &&
    (filters.columns.length === 0 || shape.columns.some((one) => selectsColumn(filters, one)));
}

/** What the batch of an undo has reversed. */
export interface Undone {
  readonly gtids: GtidSet;
  readonly overlapsSelection: boolean;
  readonly coversSelection: boolean;
  readonly isWithinSelection: boolean;
  /** It includes a batch that had undone the selection, directly or through further undos. */
  readonly includesUndo: boolean;
}

export function selectsVerb({ verbs, columns }: Filters, verb: RowVerb): boolean {
  return (verbs.length === 0 || verbs.includes(verb)) &&
    (columns.length === 0 || verb === "UPDATE");
}

export function selectsTable({ tables }: Filters, { schema, name }: TableName): boolean {
  return tables.length === 0 || tables.some((one) => one.schema === schema && one.name === name);
}

export function selectsSession(
  { sessions }: Filters,
  { source }: Gtid,
  thread: number | null,
): boolean {
  return sessions?.some((one) => isSession(one, source, thread)) ?? true;
}

export function selectsColumn({ columns }: Filters, label: string): boolean {
  return columns.length === 0 || listsColumn(columns, label);
}

export function listsColumn(names: readonly string[], column: string): boolean {
  return names.some((name) => name.toLowerCase() === column.toLowerCase());
}

const lineCharactersMax = 50_000;

/** Gets the transactions in the order of the log. */
export class RangeMatcher {
  readonly #range: Selection["range"];
  readonly #matched = new GtidCollector();
  readonly #covered = new GtidCollector();
  #undos = emptySet;

  constructor(range: Selection["range"]) {
    this.#range = range;
  }

  /** Those that have matched so far. */
  get gtids(): GtidSet {
    return this.#matched.set;
  }

  /** For a marker, of which only the first 64 kB are read. It lacks earlier undos if it has room for the gaps. */
  get line(): string {
    const line = formatLine(this.gtids);
    return line.length <= lineCharactersMax ? line : formatLine(this.#covered.set);
  }

  covers(transaction: GtidEvent): boolean {
    const range = this.#range;
    return "from" in range
      ? range.from <= transaction.at && transaction.at <= range.to
      : holds(range, transaction);
  }

  /** The batch of an undo matches only by its GTID. */
  match(transaction: GtidEvent, isUndo = false): boolean {
    if (!this.covers(transaction)) return false;
    this.#covered.add(transaction);
    if (isUndo && "from" in this.#range) return false;
    this.#matched.add(transaction);
    return true;
  }

  /** For a batch whose marker names `gtids`. */
  relate({ source, number }: Gtid, gtids: GtidSet): Undone {
    const selected = this.gtids;
    const overlapsSelection = !isEmpty(intersect(gtids, selected));
    const includesUndo = !isEmpty(intersect(gtids, this.#undos));
    if (overlapsSelection || includesUndo) {
      this.#undos = union(this.#undos, fromInterval(source, { first: number, last: number }));
    }
    return {
      gtids,
      overlapsSelection,
      includesUndo,
      coversSelection: contains(gtids, selected),
      isWithinSelection: contains(selected, gtids),
    };
  }
}
