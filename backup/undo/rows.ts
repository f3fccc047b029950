/** Rows as the binary log encodes their values. Pure. */
import { hasBytes } from "../../mysql/binary_log/row_events.ts";
import type { NumberPages } from "./number_pages.ts";
import type { Units } from "./units.ts";

/** Undefined if the image lacks the column. */
export type Value = Uint8Array | undefined;
/** By the positions that the columns have now. */
export type Row = readonly Value[];

export const nullValue: Uint8Array = new Uint8Array();

/** Null where the row did not exist. */
export interface RowChange {
  readonly before: Row | null;
  readonly after: Row | null;
}

export const changeKinds = ["inserted", "updated", "deleted"] as const;
export type ChangeKind = typeof changeKinds[number];
export const changeVerbs = { inserted: "insert", updated: "update", deleted: "delete" } as const;

/** Keeps rows outside the heap. Their numbers rise, and 0 stands for null. */
export interface RowStore {
  add(row: Row | null): number;
  get(number: number): Row | null;
}

/** Holds everything that grows with the number of selected rows. */
export interface Storage {
  readonly rows: RowStore;
  readonly pages: NumberPages;
  readonly units: Units;
}

export function isSame(one: Value, other: Value): boolean {
  if (one === undefined || other === undefined) return one === other;
  return one.length === other.length && hasBytes(one, 0, other, 0, one.length);
}

export function bytesOf(row: Row | null): number {
  return row?.reduce((sum, value) => sum + (value?.length ?? 0), 0) ?? 0;
}
