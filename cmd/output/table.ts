/**
 * Renders tables in radondb/xenon's layout: a rule around the header and after every row, centered
 * headers, and a visible newline sign in multi-line cells.
 */
import { eastAsianWidth } from "get-east-asian-width";

/**
 * Caps the width computed from headers and whole cells. A longer single line still widens its
 * column.
 */
const wholeCellWidthMax = 30;
const tabWidth = 4;
/** U+2424, the visible newline sign. */
const newlineSign = "\u2424";
/** Lines that look like numbers are right-aligned. */
const numberLine = /^-*\d*\.?\d*$/;
/** Combining accents and invisible characters. */
const zeroWidth = /[\p{Mn}\p{Me}\p{Cf}]/gu;

/** Table content, independent of its format. */
export interface Table {
  readonly header: readonly string[];
  /** Each row has as many cells as the header. */
  readonly rows: readonly (readonly string[])[];
}

/** Colors one line of a cell without changing its display width. */
export type Tint = (line: string) => string;

interface Cell {
  readonly lines: readonly string[];
  readonly width: number;
}

/** Draws the table, followed by `(n rows)`. */
export function renderTable({ header, rows }: Table, tint: Tint = (line) => line): string {
  const cells = rows.map((row) => header.map((_, column) => layOut(row[column] ?? "")));
  const widths = header.map((title, column) =>
    Math.max(
      Math.min(wholeCellWidthMax, displayWidth(title)),
      ...cells.map((row) => row[column]?.width ?? 0),
    )
  );
  const rule = `+${widths.map((width) => "-".repeat(width + 2)).join("+")}+`;
  const titles = header.map((title, column) => centre(title, widths[column] ?? 0));
  const lines = [rule, `|${titles.map((title) => ` ${title} `).join("|")}|`, rule];
  for (const row of cells) lines.push(...drawRow(row, { widths, tint }), rule);
  return `${lines.join("\n")}\n(${rows.length} rows)\n`;
}

/** Tab-separated values with a header line, escaped like `mysql --batch`. */
export function renderTsv({ header, rows }: Table): string {
  return [header, ...rows].map((row) => `${row.map(escapeCell).join("\t")}\n`).join("");
}

function escapeCell(cell: string): string {
  const escapes: Readonly<Record<string, string>> = {
    "\\": "\\\\",
    "\t": "\\t",
    "\n": "\\n",
    "\r": "\\r",
  };
  return cell.trim().replace(/[\\\t\n\r]/g, (character) => escapes[character] ?? character);
}

/** Width in terminal columns. A newline counts as one. */
export function displayWidth(text: string): number {
  return [...text.replace(zeroWidth, "")]
    .reduce((width, character) => width + eastAsianWidth(character.codePointAt(0)!), 0);
}

function layOut(text: string): Cell {
  const signed = expandTabs(text).replaceAll("\n", `${newlineSign}\n`);
  const lines = signed.trim().split("\n");
  const whole = Math.min(wholeCellWidthMax, displayWidth(signed));
  return { lines, width: Math.max(whole, ...lines.map(displayWidth)) };
}

function expandTabs(text: string): string {
  return text.split("\n").map((line) => {
    let expanded = "";
    for (const character of line) {
      expanded += character === "\t"
        ? " ".repeat(tabWidth - expanded.length % tabWidth)
        : character;
    }
    return expanded;
  }).join("\n");
}

function centre(title: string, width: number): string {
  const gap = Math.max(0, width - displayWidth(title));
  const left = Math.floor(gap / 2);
  return " ".repeat(left) + title + " ".repeat(gap - left);
}

function drawRow(
  row: readonly Cell[],
  { widths, tint }: { readonly widths: readonly number[]; readonly tint: Tint },
): readonly string[] {
  const height = Math.max(...row.map((cell) => cell.lines.length));
  return Array.from({ length: height }, (_, index) => {
    const parts = row.map((cell, column) => {
      const line = cell.lines[index] ?? "";
      const blanks = " ".repeat(Math.max(0, (widths[column] ?? 0) - displayWidth(line)));
      return numberLine.test(line) ? blanks + tint(line) : tint(line) + blanks;
    });
    return `|${parts.map((part) => ` ${part} `).join("|")}|`;
  });
}
