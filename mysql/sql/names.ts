/** Reads and prints the names of schemas, tables and columns as they are typed in options. Pure. */
import { quoteShell } from "../../lib/text.ts";

export interface TablePattern {
  readonly schema: string;
  /** Null for all tables of the schema. */
  readonly name: string | null;
}

/** Divides the text at each separator that is outside backticks, and trims the items. */
export function splitNames(text: string, separator: "," | "." | ":"): string[] {
  const items = [""];
  let isQuoted = false;
  for (const character of text) {
    if (character === "`") isQuoted = !isQuoted;
    if (character === separator && !isQuoted) items.push("");
    else items[items.length - 1] += character;
  }
  return items.map((item) => item.trim());
}

/** Removes the quotes around a name, within which they are doubled. */
export function unquote(quoted: string): string {
  return quoted.slice(1, -1).replaceAll(quoted[0]!.repeat(2), quoted[0]!);
}

/** One name, with optional backticks. Null if it is empty or wrongly quoted. */
function parseName(text: string): string | null {
  if (/^`(?:[^`]|``)+`$/.test(text)) return unquote(text);
  return /^[^`",][^`,]*$/.test(text) ? text : null;
}

/** With backticks, unless it is a word. The result never looks like an option. */
export function formatName(name: string): string {
  return /^(?!-)[\p{L}\p{M}\p{N}_$@-]+$/u.test(name) ? name : `\`${name.replaceAll("`", "``")}\``;
}

/** Reads names that are separated by commas. Null for anything else. */
export function parseNames(text: string): readonly string[] | null {
  const names = splitNames(text, ",").map(parseName);
  return names.every((name) => name !== null) ? names : null;
}

/** Reads names that are separated by dots. A final `*` yields null. Empty for anything else. */
export function parseDottedName(text: string): readonly (string | null)[] {
  const items = splitNames(text, ".");
  const isAll = items.length > 1 && items.at(-1) === "*";
  const names = items.slice(0, isAll ? -1 : undefined)
    .map((item) => !item.startsWith("`") && item.includes("*") ? null : parseName(item));
  if (names.includes(null)) return [];
  return isAll ? [...names, null] : names;
}

/** The result of taking each of the dots as the one after the schema. */
export function divisionsOf(parts: readonly (string | null)[]): readonly TablePattern[] {
  if (parts.at(-1) === null) return [{ schema: parts.slice(0, -1).join("."), name: null }];
  return parts.slice(1).map((_, at) => ({
    schema: parts.slice(0, at + 1).join("."),
    name: parts.slice(at + 1).join("."),
  }));
}

/** Reads SCHEMA, SCHEMA.* or SCHEMA.TABLE. Null for anything else. */
export function parseTablePattern(text: string): TablePattern | null {
  const [schema, name = null, ...rest] = parseDottedName(text);
  return schema && rest.length === 0 ? { schema, name } : null;
}

/** The inverse of `parseTablePattern`. */
export function formatTablePattern({ schema, name }: TablePattern): string {
  return [schema, name].filter((part) => part !== null).map(formatName).join(".");
}

/** As it is typed in a shell. */
export function tableArgument(pattern: TablePattern): string {
  return quoteShell(formatTablePattern(pattern));
}

/** How to correct a text that `parseTablePattern` has refused. */
export function quotingAdvice(text: string): string {
  const divisions = divisionsOf(parseDottedName(text));
  return divisions.length > 1 || divisions[0]?.name === null
    ? `A name with a dot needs backticks: write ${divisions.map(tableArgument).join(" or ")}.`
    : "Put a name with special characters in backticks, as in 'shop.`a,b`'.";
}

/** MySQL maps each character to one other, whereas JavaScript has special rules for İ and a final Σ. */
export function lowerCase(name: string): string {
  return name.replace(/\p{Changes_When_Lowercased}/gu, (letter) => letter.toLowerCase()[0]!);
}
