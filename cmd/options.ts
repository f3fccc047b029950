/** Options shared by all command groups. */

/** The values of `-o`. */
export const outputForms = ["table", "wide", "brief", "json", "yaml", "tsv"] as const;

export type OutputForm = typeof outputForms[number];

/**
 * `exact` is radondb/xenon's JSON, without additional keys. `usual` is the default: a table, or the
 * brief view if the terminal is too narrow.
 */
export type FactsForm = OutputForm | "exact" | "usual";

export interface CommonOptions {
  /** The value of `--config`. */
  readonly config: string | undefined;
  /** The value of `--timeout`, in milliseconds. */
  readonly timeoutMs: number | undefined;
}
