/** The output formats, and what a command provides for them. */
import type { Table } from "./table.ts";

/** The values of `-o`. */
export const outputFormats = ["table", "wide", "brief", "json", "yaml", "tsv"] as const;

/**
 * `compatible` is radondb/xenon's JSON, without additional keys. `auto` is the default: a table, or the
 * brief view if the terminal is too narrow.
 */
export type OutputFormat = typeof outputFormats[number] | "compatible" | "auto";

/** Progress must not be printed in these formats. */
export function isForPrograms(format: OutputFormat | undefined): boolean {
  return format === "json" || format === "yaml" || format === "tsv";
}

export interface Output {
  readonly table: Table;
  /** The table for `-o wide`, if it has more columns. */
  readonly wide?: Table;
  /** Plain text that replaces the table. */
  readonly text?: string;
  /** Caveats, printed to standard error. */
  readonly notes?: readonly string[];
  /** Printed above the table. Ends with a newline. */
  readonly above?: string;
  /** Printed below the table. Ends with a newline. */
  readonly below?: string;
  /** A custom view for narrow terminals, used instead of the generic blocks. */
  readonly brief?: (columns: number) => string;
  /** What `-o json` and `-o yaml` print. */
  readonly value: unknown;
  /** radondb/xenon's JSON, if its keys differ from `value`. */
  readonly exact?: unknown;
  /** False if the result is known to be incomplete, as when a node did not respond. */
  readonly complete?: boolean;
}
