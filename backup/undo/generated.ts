/**
 * MySQL computes stored generated columns at each write, in the time zone of that session. With full row
 * images, an UPDATE also computes those whose inputs it does not change. The application's time zone may
 * differ from the server's, so each row is written in one that gives these columns the right values.
 */
import { text } from "../../mysql/sql/rows.ts";
import { writeMs } from "../table_import/session.ts";
import type { Finding } from "./findings.ts";
import type { Plan } from "./plan.ts";
import {
  copied,
  exactForms,
  hasNumber,
  numberColumn,
  rowWithKey,
  same,
  stagedRows,
} from "./sql.ts";
import type { Column } from "./tables.ts";

/** Changes with the same finding. */
export interface Changed extends Finding {
  readonly numbers: readonly number[];
}

/** The offsets from UTC that are in use, up to the limit of MySQL 8.0.16. */
const offsets = [
  ...Array.from({ length: 26 }, (_, at) => `${at < 12 ? "-" : "+"}${Math.abs(at - 12)}:00`),
  ..."-9:30 -3:30 -2:30 +3:30 +4:30 +5:30 +5:45 +6:30 +8:45 +9:30 +10:30 +12:45".split(" "),
];

/** By change: the offset in which to write it, unless the server's time zone fits it, or none does. */
export async function findTimeZones(
  { primary, settings }: Plan,
  changed: Changed,
): Promise<ReadonlyMap<number, string>> {
  const { table, kind } = changed;
  const zones = new Map<number, string>();
  if (table.probes.size === 0 || kind === "inserted") return zones;
  const differing = async (numbers: readonly number[]) => {
    const found = new Set<number>();
    for (const [column, probe] of table.probes) {
      // A column that is newer than a deleted row never had a value there.
      if (kind === "deleted" && !isSetBack(changed, column)) continue;
      const { alias, rows, ofValue } = expectation(changed, column);
      const isRight = ofValue((source) => same([column], "p", source));
      const { inputs } = table.generated.get(column)!;
      const values = inputs.map((one) => copied(one, alias));
      const where = `WHERE ${hasNumber("o", numbers)}`;
      await primary.query(
        `REPLACE INTO ${probe} (${numberColumn}, ${inputs.map(({ name }) => name)}) ` +
          `SELECT o.${numberColumn}, ${values} FROM ${rows} ${where}`,
        writeMs,
      );
      const others = await primary.query(
        `SELECT o.${numberColumn} AS number FROM ${rows} STRAIGHT_JOIN ${probe} AS p ` +
          `ON p.${numberColumn} = o.${numberColumn} ${where} AND NOT ${isRight}`,
        writeMs,
      );
      for (const { number } of others) found.add(Number(number));
    }
    return [...found];
  };
  let left = await differing(changed.numbers);
  try {
    for (const offset of offsets) {
      if (left.length === 0) break;
      await primary.query(`SET SESSION time_zone = '${offset}'`);
      for (const change of left) zones.set(change, offset);
      left = await differing(left);
    }
  } finally {
    if (zones.size > 0 && primary.connection.usable) await primary.query(settings);
  }
  for (const change of left) zones.delete(change);
  return zones;
}

/**
 * A checksum by change, for each column whose values are predictable. That needs all or none of its
 * inputs to be set back.
 */
export async function readGenerated(
  { primary }: Plan,
  changed: Changed,
  values: "expected" | "written",
): Promise<ReadonlyMap<Column, ReadonlyMap<number, string>>> {
  const { table, kind, columns, numbers } = changed;
  const sums = new Map<Column, ReadonlyMap<number, string>>();
  const written = `${stagedRows(table, "deleted")} STRAIGHT_JOIN ${rowWithKey(table, "o")}`;
  for (const [column, { inputs }] of kind === "inserted" ? [] : table.generated) {
    const isKept = kind === "updated" && !inputs.some((input) => columns.includes(input));
    if (!isKept && !isSetBack(changed, column)) continue;
    const sumOf = (source: string) => `IFNULL(CRC32(${exactForms(column, source)[0]}), '')`;
    const { rows: before, ofValue } = expectation(changed, column);
    const [sum, from] = values === "expected" ? [ofValue(sumOf), before] : [sumOf("t"), written];
    const rows = await primary.query(
      `SELECT o.${numberColumn} AS number, ${sum} AS sum FROM ${from} ` +
        `WHERE ${hasNumber("o", numbers)}`,
      writeMs,
    );
    sums.set(column, new Map(rows.map((row) => [Number(row.number), text(row, "sum")])));
  }
  return sums;
}

function isSetBack({ table, kind, columns }: Changed, column: Column): boolean {
  const written = kind === "deleted" ? table.columns : columns;
  return table.stagedGenerated.includes(column) &&
    table.generated.get(column)!.inputs.every((input) => written.includes(input));
}

/**
 * Where the inputs and the value of a column are before the write. `rows` follows FROM, `alias` has the
 * inputs, and `ofValue` applies an expression to the alias that has the value.
 */
function expectation(changed: Changed, column: Column) {
  const { table, columns } = changed;
  type Expression = (alias: string) => string;
  if (isSetBack(changed, column)) {
    return { alias: "o", rows: stagedRows(table, "deleted"), ofValue: (of: Expression) => of("o") };
  }
  const { inputs } = table.generated.get(column)!;
  const rows = `${stagedRows(table, "updated")} STRAIGHT_JOIN ${rowWithKey(table, "n")}`;
  // A mistake in another time zone has changed the value without its inputs.
  const mayBeWrong = table.stagedGenerated.includes(column) &&
    !inputs.some((input) => columns.includes(input));
  const isWrong = `${same(inputs, "t", "o")} AND ${same([column], "t", "n")}`;
  const ofValue = (of: Expression) =>
    mayBeWrong ? `IF(${isWrong}, ${of("o")}, ${of("t")})` : of("t");
  return { alias: "t", rows, ofValue };
}
