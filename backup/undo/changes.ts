/** The changes of an undo: one for each row, numbered from 0 through all tables. Pure. */
import type { TableName } from "../../mysql/verify/table.ts";
import type { NumberList } from "./number_list.ts";
import type { ChangeKind } from "./rows.ts";
import type { States } from "./states.ts";
import type { MappedLayout, TableLog } from "./table_log.ts";
import type { Column, Definition } from "./tables.ts";

export interface ChangedTable extends Definition {
  /** The columns that were added after the selection. `columns` and the keys leave them out. */
  readonly added: readonly Column[];
  readonly log: TableLog;
  readonly layout: MappedLayout;
  /** The table of its images on the decoder. Images are numbered from 1. */
  readonly images: TableName;
  /** The number of its first change. */
  readonly first: number;
  /** By change, from `first` on. An image is 0 if the row did not exist. */
  readonly records: NumberList;
  readonly oldImages: NumberList;
  readonly newImages: NumberList;
  /** By image. */
  readonly changeOf: NumberList;
  readonly sizes: NumberList;
  readonly counts: Record<ChangeKind, number>;
  /** The stored generated columns to which MySQL would give other values, so that rows are rejected. */
  readonly recomputed: Set<Column>;
}

export function kindOf({ first, oldImages, newImages }: ChangedTable, change: number): ChangeKind {
  if (oldImages.at(change - first) === 0) return "inserted";
  return newImages.at(change - first) === 0 ? "deleted" : "updated";
}

export function sizeOf(
  { first, sizes, oldImages, newImages }: ChangedTable,
  change: number,
): number {
  return sizes.at(oldImages.at(change - first)) + sizes.at(newImages.at(change - first));
}

export function* changesOf({ first, records }: ChangedTable): Generator<number> {
  for (let index = 0; index < records.length; index++) yield first + index;
}

export function tableOf<T extends ChangedTable>(tables: readonly T[], change: number): T {
  return tables.findLast(({ first }) => first <= change)!;
}

export function isOldImage({ first, oldImages, changeOf }: ChangedTable, image: number): boolean {
  return oldImages.at(changeOf.at(image) - first) === image;
}

/** Whether a selected update has changed one of these columns. */
export function updatesAny({ updated }: TableLog, columns: readonly Column[]): boolean {
  return columns.some((column) => updated.has(column));
}

/** Gives a pending change the state that the binary log shows so far. */
export function takeLoggedState(
  { log, records, first }: ChangedTable,
  states: States,
  change: number,
): void {
  if (states.of(change) === "pending") {
    states.set(change, log.tracker.stateOf(records.at(change - first)));
  }
}
