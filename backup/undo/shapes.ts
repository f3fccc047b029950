/** The shape of a row change: its table, its kind, and the columns that an update changed. Pure. */
import type { RowVerb } from "../../mysql/binary_log/row_events.ts";
import {
  formatName,
  formatTablePattern,
  parseNames,
  parseTablePattern,
  splitNames,
} from "../../mysql/sql/names.ts";
import type { TableName } from "../../mysql/verify/table.ts";
import { isSame } from "./rows.ts";

export interface ShapeName extends TableName {
  readonly verb: RowVerb;
  /** Without those that MySQL maintains. "@3" is the third column of an earlier definition. */
  readonly columns: readonly string[];
}

/** Equal shapes of one `ShapeReader` are the same object. */
export interface Shape extends ShapeName {
  /** The tables from which a foreign key can have cascaded into this change. */
  readonly parents: readonly TableName[];
  /** By column: what the updates that were read so far have written. */
  readonly written?: ReadonlyMap<string, Written>;
}

/** A value is null once the rows have had different ones, or a long one. */
export interface Written {
  readonly before: Uint8Array | null;
  readonly after: Uint8Array | null;
}

/** The number of rows that a transaction changed, by shape. */
export type ShapeCounts = ReadonlyMap<Shape, number>;

/** As it is typed after --shape. */
export function formatShape({ schema, name, verb, columns }: ShapeName): string {
  return [formatTablePattern({ schema, name }), verb.toLowerCase(), columns.map(formatName).join()]
    .filter(Boolean).join(":");
}

/** Null unless the text is SCHEMA.TABLE:KIND, with columns only for an update. */
export function parseShape(text: string): ShapeName | null {
  const [pattern = "", kind = "", ...rest] = splitNames(text, ":");
  const table = parseTablePattern(pattern);
  const verb = (["INSERT", "UPDATE", "DELETE"] as const).find((one) => one === kind.toUpperCase());
  const columns = rest.length === 0 ? [] : parseNames(rest.join(":"));
  if (!table?.name || !verb || !columns || columns.length > 0 && verb !== "UPDATE") return null;
  return { schema: table.schema, name: table.name, verb, columns };
}

export function isSameTable(one: TableName, other: TableName): boolean {
  return one.name === other.name && one.schema === other.schema;
}

export function isSameShape(one: ShapeName, other: ShapeName): boolean {
  return isSameTable(one, other) && one.verb === other.verb &&
    one.columns.length === other.columns.length &&
    commonColumns(one, other) === one.columns.length;
}

/** Whether both update the same column. One statement does so if some rows already had a new value. */
export function sharesColumn(one: ShapeName, other: ShapeName): boolean {
  return isSameTable(one, other) && commonColumns(one, other) > 0;
}

/** Whether `one` sets a column from various values to a constant, and `other` always to another value. */
export function assignsOtherValue(one: Shape, other: Shape): boolean {
  return [...one.written ?? []].some(([label, { before, after }]) => {
    const value = other.written?.get(label)?.after;
    return before === null && !!after && !!value && !isSame(after, value);
  });
}

/** Whether both update one table, and only one has positions for names, so that they cannot be compared. */
export function spansAlteration(one: ShapeName, other: ShapeName): boolean {
  const hasPositions = ({ columns }: ShapeName) => columns.some((label) => /^@\d+$/.test(label));
  return isSameTable(one, other) && one.verb === "UPDATE" && other.verb === "UPDATE" &&
    hasPositions(one) !== hasPositions(other);
}

function commonColumns(one: ShapeName, { columns }: ShapeName): number {
  const isCommon = (label: string) =>
    columns.some((other) => other.toLowerCase() === label.toLowerCase());
  return one.columns.filter(isCommon).length;
}

/** Whether an undo writes the shape `undo` to reverse `shape`. */
export function reverses(undo: ShapeName, shape: ShapeName): boolean {
  if (shape.verb === "UPDATE") return sharesColumn(undo, shape);
  return isSameTable(undo, shape) && undo.verb !== "UPDATE" && undo.verb !== shape.verb;
}

/** Whether it also has no further column. Otherwise, it more likely reverses another shape. */
export function reversesOnly(undo: ShapeName, shape: ShapeName): boolean {
  return reverses(undo, shape) && commonColumns(undo, shape) === undo.columns.length;
}

/** The candidates that can follow from `causes` through foreign keys, directly or through each other. */
export function dependentsOf(
  causes: Iterable<Shape>,
  candidates: readonly Shape[],
): readonly Shape[] {
  const found = new Set(causes);
  const { size } = found;
  for (const cause of found) {
    for (const one of candidates) {
      const follows = cause.verb === "DELETE" || cause.verb === one.verb;
      if (follows && one.parents.some((parent) => isSameTable(parent, cause))) found.add(one);
    }
  }
  return [...found].slice(size);
}
