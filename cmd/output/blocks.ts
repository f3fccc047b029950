/** Renders a table for a narrow terminal: one block per row, with labeled cells wrapped to fit. */
import { displayWidth, type Table, type Tint } from "./table.ts";

const indent = "  ";

/**
 * The first cell is the row's heading and empty cells are omitted. Two columns are shown as name
 * and value.
 */
export function renderBlocks(
  { header, rows }: Table,
  columns: number,
  tint: Tint = (line) => line,
): string {
  if (header.length === 2) {
    return rows.flatMap(([name, value = ""]) => wrap(`${name}: ${value}`, columns))
      .map((line) => `${line}\n`).join("");
  }
  const blocks = rows.map(([first = "", ...cells]) => {
    const heading = /^\d+$/.test(first) ? `${header[0]} ${first}` : first;
    const named = cells.map((cell, at) => ({
      name: header[at + 1] ?? "",
      cell: cell.replace(/\s+/g, " ").trim(),
    }));
    return [heading, ...pack(named.filter(({ cell }) => cell !== ""), columns, tint)];
  });
  return blocks.map((lines) => `${lines.join("\n")}\n`).join("");
}

interface Named {
  readonly name: string;
  readonly cell: string;
}

function pack(cells: readonly Named[], columns: number, tint: Tint): readonly string[] {
  const lines: string[] = [];
  let width = Infinity;
  for (const { name, cell } of cells) {
    const own = displayWidth(`${indent}${name}: ${cell}`);
    if (width + own <= columns) {
      lines.push(`${lines.pop()}${indent}${name}: ${tint(cell)}`);
      width += own;
    } else if (own <= columns) {
      lines.push(`${indent}${name}: ${tint(cell)}`);
      width = own;
    } else {
      const [first = "", ...rest] = wrap(`${name}: ${cell}`, columns, indent + indent);
      lines.push(first.slice(indent.length), ...rest);
      width = Infinity;
    }
  }
  return lines;
}

/** Word-wraps text and indents every line. */
export function wrap(text: string, columns: number, indent = ""): readonly string[] {
  const lines: string[] = [];
  for (const word of text.split(/\s+/).filter((one) => one !== "")) {
    const longer = `${lines.at(-1)} ${word}`;
    if (lines.length > 0 && displayWidth(longer) <= columns) lines[lines.length - 1] = longer;
    else lines.push(indent + word);
  }
  return lines;
}
