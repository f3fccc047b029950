/** Renders a command's result in the format selected with `-o`, once or repeatedly. */
import { exitCodes, explain, type Outcome, success } from "../exit.ts";
import type { CommandContext, Environment } from "../ports.ts";
import { renderBlocks } from "./blocks.ts";
import { escapeControls, tint } from "./escape.ts";
import { renderTable, renderTsv, type Table, type Tint } from "./table.ts";
import { renderYaml } from "./yaml.ts";
import type { Output, OutputFormat } from "./formats.ts";

export interface OutputStyle {
  readonly format?: OutputFormat | undefined;
  readonly env: Pick<Environment, "color" | "columns">;
}

/** Assumed width if the terminal's is unknown. */
const usualColumns = 80;

export function render(output: Output, style: OutputStyle): Outcome {
  const code = output.complete === false ? exitCodes.partial : exitCodes.ok;
  const stderr = (output.notes ?? []).map((note) => `xenon: ${note}\n`).join("");
  return {
    ...success(textOf(output, style), code),
    stderr,
  };
}

/** Before the layout, so that columns stay aligned and only real colors reach the terminal. */
function escapeFields(output: Output): Output {
  const { table, wide, text, above = "", below = "", brief } = output;
  const escapeTable = ({ header, rows }: Table) => ({
    header,
    rows: rows.map((row) => row.map(escapeControls)),
  });
  return {
    ...output,
    table: escapeTable(table),
    above: escapeControls(above),
    below: escapeControls(below),
    ...wide && { wide: escapeTable(wide) },
    ...text !== undefined && { text: escapeControls(text) },
    ...brief && { brief: (columns) => escapeControls(brief(columns)) },
  };
}

function textOf(raw: Output, { format = "auto", env: { color, columns } }: OutputStyle): string {
  const output = escapeFields(raw);
  const { table, wide = table, value, exact = value } = output;
  const paint = color ? tint : undefined;
  switch (format) {
    case "auto": {
      const drawn = drawTable(output, table, paint);
      const fits = columns === null || drawn.indexOf("\n") <= columns;
      return fits || output.text !== undefined ? drawn : briefOf(output, columns, paint);
    }
    case "table":
      return drawTable(output, table, paint);
    case "wide":
      return drawTable(output, wide, paint);
    case "brief":
      return output.text ?? briefOf(output, columns ?? usualColumns, paint);
    case "tsv":
      return escapeControls(renderTsv(raw.wide ?? raw.table));
    case "json":
      return `${JSON.stringify(value)}\n`;
    case "compatible":
      return `${JSON.stringify(exact)}\n`;
    case "yaml":
      return renderYaml(value);
  }
}

function drawTable(output: Output, table: Table, paint: Tint | undefined): string {
  const { text, above = "", below = "" } = output;
  return text ?? above + renderTable(table, paint) + below;
}

function briefOf({ brief, table }: Output, columns: number, paint: Tint | undefined): string {
  return brief?.(columns) ?? renderBlocks(table, columns, paint);
}

/** Repeats the output until the user quits. Errors are displayed too and do not end the loop. */
export async function watch(
  read: () => Promise<Outcome>,
  everyMs: number,
  { services, env }: CommandContext,
): Promise<Outcome> {
  using pages = await services.openPages();
  const rest = () => env.sleep(everyMs).then(() => "rested");
  do {
    const page = await pages.until(read().catch(explain));
    if (page === null) break;
    pages.show(page);
  } while (await pages.until(rest()) !== null);
  return success("");
}
