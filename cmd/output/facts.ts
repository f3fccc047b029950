/** Renders a command's result in the format selected with `-o`. */
import { renderBlocks } from "./blocks.ts";
import { exitCodes, type Outcome, success } from "../exit.ts";
import type { FactsForm } from "../options.ts";
import type { World } from "../ports.ts";
import { renderTable, renderTsv, type Table, type Tint } from "./table.ts";
import { tint } from "./color.ts";
import { renderYaml } from "./yaml.ts";
import { escapeControls } from "./escape.ts";

export interface Facts {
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
  /** False if some nodes did not respond. */
  readonly complete?: boolean;
}

export interface OutputStyle {
  readonly form: FactsForm;
  readonly world: Pick<World, "colour" | "columns">;
}

/** Assumed width if the terminal's is unknown. */
const usualColumns = 80;

export function printFacts(facts: Facts, look: OutputStyle): Outcome {
  const code = facts.complete === false ? exitCodes.partial : exitCodes.ok;
  const stderr = (facts.notes ?? []).map((note) => `xenon: ${note}\n`).join("");
  return {
    ...success(textOf(facts, look), code),
    stderr,
  };
}

/** Before the layout, so that columns stay aligned and only real colors reach the terminal. */
function escapeFacts(facts: Facts): Facts {
  const { table, wide, text, above = "", below = "", brief } = facts;
  const escapeTable = ({ header, rows }: Table) => ({
    header,
    rows: rows.map((row) => row.map(escapeControls)),
  });
  return {
    ...facts,
    table: escapeTable(table),
    above: escapeControls(above),
    below: escapeControls(below),
    ...wide && { wide: escapeTable(wide) },
    ...text !== undefined && { text: escapeControls(text) },
    ...brief && { brief: (columns) => escapeControls(brief(columns)) },
  };
}

function textOf(raw: Facts, { form, world: { colour, columns } }: OutputStyle): string {
  const facts = escapeFacts(raw);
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
      return escapeControls(renderTsv(raw.wide ?? raw.table));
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
