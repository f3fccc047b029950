/** Layouts of wrapped text: a table as one block per row for narrow terminals, and titled sections. */
import { joinLines, type Line, oneLine, type Section } from "../../agent/diagnosis/cluster/text.ts";
import { displayWidth, type Table, type Tint } from "./table.ts";
import type { MemberNames } from "../../lib/member_names.ts";

const indent = "  ";
const wordOrQuotedCommand = /"xenon [^"]+"\S*|\S+/;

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
export function wordsOf(text: string, command = "", word = /\S+/): readonly string[] {
  const whole = command === "" ? "" : `\\S*${RegExp.escape(command)}\\S*|`;
  return text.match(new RegExp(whole + word.source, "g")) ?? [];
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
  const heading = columns === null ? [message] : wrap(message, columns);
  return joinLines([...heading, ...blocks.flat()]);
}

/** The same sections with the members' names in place of their addresses. */
export function withNames(sections: readonly Section[], names: MemberNames): readonly Section[] {
  return sections.map(({ title, lines }) => ({
    title: names.inText(title),
    lines: lines.map((line) => ({
      ...line,
      node: names.of(line.node),
      message: names.inText(line.message),
    })),
  }));
}

function renderLine(
  { node, message, fix }: Line,
  { width, columns }: { readonly width: number; readonly columns: number | null },
): readonly string[] {
  const start = node === "" ? indent : `${indent}${node.padEnd(width)}${indent}`;
  if (columns === null) return [start + message];
  const words = wordsOf(message, fix, wordOrQuotedCommand);
  return fill(words, columns, " ".repeat(displayWidth(start))).map((line, at) => {
    if (at === 0) return start + line.trimStart();
    // A long command may fit with less indentation.
    return displayWidth(line) > columns ? indent + indent + line.trimStart() : line;
  });
}
