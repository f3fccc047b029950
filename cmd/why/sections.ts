/** Prints a summary followed by titled sections, with one line for each node. */
import { displayWidth } from "../output/table.ts";
import { wrap } from "../output/blocks.ts";
import type { Line, Section } from "../../agent/features/cluster/text.ts";

const indent = "  ";

/** With null `columns` nothing is wrapped, so that scripts can read it line by line. */
export function renderSections(
  sentence: string,
  sections: readonly Section[],
  columns: number | null,
): string {
  const shown = sections.filter(({ lines }) => lines.length > 0);
  const blocks = shown.map(({ title, lines }) => {
    const width = Math.max(...lines.map(({ node }) => node.length));
    return ["", title, ...lines.flatMap((line) => renderLine(line, { width, columns }))];
  });
  return [...wrapped(sentence, columns, ""), ...blocks.flat()].map((line) => `${line}\n`).join("");
}

function renderLine(
  { node, sentence }: Line,
  { width, columns }: { readonly width: number; readonly columns: number | null },
): readonly string[] {
  if (node === "") return wrapped(sentence, columns, indent);
  const name = `${indent}${node.padEnd(width)}${indent}`;
  const lines = wrapped(sentence, columns, " ".repeat(displayWidth(name)));
  return lines.map((line, at) => at === 0 ? name + line.trimStart() : line);
}

function wrapped(text: string, columns: number | null, before: string): readonly string[] {
  return columns === null ? [before + text] : wrap(text, columns, before);
}
