/** Facts in every form that an operator can ask for: tables for people, values for programs. */
import { renderBlocks } from "./blocks.ts";
import { exitCodes, type Outcome, success } from "../exit.ts";
import type { FactsForm } from "../options.ts";
import type { World } from "../ports.ts";
import { renderTable, renderTsv, type Table, type Tint } from "./table.ts";
import { tint } from "./color.ts";
import { renderYaml } from "./yaml.ts";

export interface Facts {
  readonly table: Table;
  /** The table with more columns, where there are more. */
  readonly wide?: Table;
  /** What stands in place of the table where lines read better. */
  readonly text?: string;
  /** Sentences for standard error: what a reader must know about the facts. */
  readonly notes?: readonly string[];
  /** What must be known before anything else, above the table, with its end. */
  readonly above?: string;
  /** Lines below the table, each with its end. */
  readonly below?: string;
  /** All of that for so many columns, where it reads better than the cells one by one. */
  readonly brief?: (columns: number) => string;
  /** What `-o json` and `-o yaml` print. */
  readonly value: unknown;
  /** The original's JSON, where it has other keys than `value`. */
  readonly exact?: unknown;
  /** False when some of the nodes that were asked did not answer. */
  readonly complete?: boolean;
}

export interface OutputStyle {
  readonly form: FactsForm;
  readonly world: Pick<World, "colour" | "columns">;
}

/** How wide a terminal is that nobody can ask. */
const usualColumns = 80;

/** The outcome of a command that prints facts. */
export function printFacts(facts: Facts, look: OutputStyle): Outcome {
  const code = facts.complete === false ? exitCodes.partial : exitCodes.ok;
  const stderr = (facts.notes ?? []).map((note) => `xenon: ${note}\n`).join("");
  return { ...success(textOf(facts, look), code), stderr };
}

function textOf(facts: Facts, { form, world: { colour, columns } }: OutputStyle): string {
  const { table, wide = table, value, exact = value } = facts;
  const paint = colour ? tint : undefined;
  switch (form) {
    case "usual": {
      const drawn = drawTable(facts, table, paint);
      const fits = columns === null || drawn.indexOf("\n") <= columns;
      return fits || facts.text !== undefined ? drawn : briefOf(facts, columns, paint);
    }
    case "table":
      return drawTable(facts, table, paint);
    case "wide":
      return drawTable(facts, wide, paint);
    case "brief":
      return facts.text ?? briefOf(facts, columns ?? usualColumns, paint);
    case "tsv":
      return renderTsv(wide);
    case "json":
      return `${JSON.stringify(value)}\n`;
    case "exact":
      return `${JSON.stringify(exact)}\n`;
    case "yaml":
      return renderYaml(value);
  }
}

function drawTable(facts: Facts, table: Table, paint: Tint | undefined): string {
  const { text, above = "", below = "" } = facts;
  return text ?? above + renderTable(table, paint) + below;
}

function briefOf({ brief, table }: Facts, columns: number, paint: Tint | undefined): string {
  return brief?.(columns) ?? renderBlocks(table, columns, paint);
}
