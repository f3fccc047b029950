/** Layouts of wrapped text: a table as one block per row for narrow terminals, and titled sections. */
import { joinLines, type Line, oneLine, type Section } from "../../agent/shared/cluster/text.ts";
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
    return joinLines(rows.flatMap(([name, value = ""]) => wrap(`${name}: ${value}`, columns)));
  }
  const blocks = rows.map(([first = "", ...cells]) => {
    const heading = /^\d+$/.test(first) ? `${header[0]} ${first}` : first;
    const named = cells.map((cell, at) => ({
      name: header[at + 1] ?? "",
      cell: oneLine(cell),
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
  return fill(wordsOf(text), columns, indent);
}

/** `command` is never broken across lines, so that it can be copied. */
export function wordsOf(text: string, command = ""): readonly string[] {
  const whole = command === "" ? "" : `\\S*${RegExp.escape(command)}\\S*|`;
  return text.match(new RegExp(`${whole}\\S+`, "g")) ?? [];
}

/** Puts as many words on each line as fit. */
export function fill(words: readonly string[], columns: number, indent: string): readonly string[] {
  const lines: string[] = [];
  for (const word of words) {
    const longer = `${lines.at(-1)} ${word}`;
    if (lines.length > 0 && displayWidth(longer) <= columns) lines[lines.length - 1] = longer;
    else lines.push(indent + word);
  }
  return lines;
}

/** With null `columns` nothing is wrapped, so that scripts can read it line by line. */
export function renderSections(
  message: string,
  sections: readonly Section[],
  columns: number | null,
): string {
  const shown = sections.filter(({ lines }) => lines.length > 0);
  const blocks = shown.map(({ title, lines }) => {
    const width = Math.max(...lines.map(({ node }) => node.length));
    return ["", title, ...lines.flatMap((line) => renderLine(line, { width, columns }))];
  });
  return joinLines([...wrapped(message, columns, ""), ...blocks.flat()]);
}

function renderLine(
  { node, message }: Line,
  { width, columns }: { readonly width: number; readonly columns: number | null },
): readonly string[] {
  if (node === "") return wrapped(message, columns, indent);
  const name = `${indent}${node.padEnd(width)}${indent}`;
  const lines = wrapped(message, columns, " ".repeat(displayWidth(name)));
  return lines.map((line, at) => at === 0 ? name + line.trimStart() : line);
}

function wrapped(text: string, columns: number | null, before: string): readonly string[] {
  return columns === null ? [before + text] : wrap(text, columns, before);
}
