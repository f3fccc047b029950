/** Finds statements that enforce_gtid_consistency=WARN warned about and that ON would reject. */
import { integer, type Row, text } from "../sql/rows.ts";
import { has } from "../capabilities.ts";
import type { Version } from "../version.ts";

export interface Violation {
  readonly kind: string;
  readonly count: number;
  /** As the server prints the time. */
  readonly lastSeen: string;
}

const kinds = [
  {
    kind: "writes to transactional and non-transactional tables in one transaction",
    numbers: [1785],
    logged: /non-transactional/,
  },
  { kind: "CREATE TABLE ... SELECT", numbers: [1786], logged: /SELECT/ },
  {
    kind: "temporary tables created or dropped inside a transaction",
    numbers: [1787, 3748],
    logged: /TEMPORARY/,
  },
] as const;

/** Null for a server that does not count errors; its error log has the warnings. */
export function violationsQuery(version: Version): string | null {
  if (!has(version, "error summary tables")) return null;
  return "SELECT ERROR_NUMBER AS number, SUM_ERROR_RAISED AS raised, LAST_SEEN AS seen " +
    "FROM performance_schema.events_errors_summary_global_by_error " +
    `WHERE ERROR_NUMBER IN (${kinds.flatMap(({ numbers }) => numbers).join(", ")})`;
}

export function violationsInRows(rows: readonly Row[]): readonly Violation[] {
  return kinds.flatMap(({ kind, numbers }) =>
    rows.filter((row) => numbers.some((number) => number === integer(row, "number")))
      .map((row) => ({ kind, count: integer(row, "raised"), lastSeen: text(row, "seen", "") }))
  ).filter(({ count }) => count > 0);
}

export function violationsInLog(log: string): readonly Violation[] {
  const lines = log.split("\n").filter((line) => line.includes("violates GTID consistency"));
  return kinds.flatMap(({ kind, logged }) => {
    const own = lines.filter((line) => logged.test(line));
    const lastSeen = own.at(-1)?.split(" ")[0];
    return lastSeen === undefined ? [] : [{ kind, count: own.length, lastSeen }];
  });
}
