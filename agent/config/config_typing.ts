/**
 * Accepts the deviations from TOML that existing files may have: no-break spaces, curly quotes,
 * unquoted words and Markdown code fences. Explains other syntax errors without showing passwords.
 */
import * as v from "valibot";
import { findFirst } from "./config_places.ts";
import type { KeySpec, Value } from "./config_key.ts";
import { sectionNames, settings } from "./config_schema.ts";
import { formatQuantity } from "../../lib/units.ts";

/** Strings and comments, which are left unchanged. */
const kept = /"""[\s\S]*?"""|'''[\s\S]*?'''|"(?:[^"\\\n]|\\.)*"|'[^'\n]*'|#[^\n]*/.source;

/** A string in curly quotes (its content is the group), and Unicode spaces. */
export const curlyQuoted = /[\u201c-\u201f]([^\u201c-\u201f"\n]*)[\u201c-\u201f]/.source;
export const unicodeSpace = /[\u00a0\u2000-\u200b\u202f\u205f\u3000\ufeff]/.source;

const typeset = new RegExp(
  `${kept}|${curlyQuoted}|[‘’‚‛]([^‘’‚‛'\\n]*)[‘’‚‛]|${unicodeSpace}`,
  "g",
);

/** An array of strings, which may span lines and contain comments. */
export const arrayValue = /\[(?:"(?:[^"\\\n]|\\.)*"|'[^'\n]*'|#[^\r\n]*[\r\n]|[^[\]"'#])*\]/.source;

/** An unquoted word as a value, a code fence, or a trailing semicolon or comma. */
const typedLine = new RegExp(
  `${kept}|${arrayValue}|^([ \\t]*[\\w.-]+[ \\t]*=[ \\t]*)([\\w./:@+-]+)(?=[ \\t]*$|[ \\t]+#)|^\`\`\`.*$` +
    "|[;,](?=[ \\t]*$|[ \\t]+#)",
  "gm",
);

/** Values that TOML allows without quotes. */
const bareValue =
  /^(?:true|false|[+-]?(?:inf|nan|0|[1-9](?:_?\d)*)(?:\.\d+)?(?:e[+-]?\d+)?|0[xob][\da-f_]+|\d{4}-\d\d-\d\d\S*|\d\d:\d\d:\d\d\S*)$/i;

/** Converts the text to standard TOML, and preserves line numbers. */
export function normalizeToml(text: string): string {
  const plain = text.replace(/\r\n?/g, "\n")
    .replace(typeset, (token, double?: string, single?: string) => {
      if (double !== undefined) return `"${double}"`;
      if (single !== undefined) return `'${single}'`;
      return token.length === 1 && token !== "#" ? " " : token;
    });
  return plain.replace(typedLine, (token, start?: string, word?: string) => {
    if (/^(?:```|[;,]$)/.test(token)) return "";
    if (start === undefined || word === undefined) return token;
    return bareValue.test(word) ? token : `${start}"${word}"`;
  });
}

/** Validates a value; null if it is invalid. Ignores quotes around a number or boolean. */
export function readValue(key: KeySpec, value: unknown): Value | null {
  // Spaces around a password may be intended.
  const meant = typeof value === "string" && !key.secret ? value.trim() : value;
  for (const candidate of [meant, unquoted(meant)]) {
    const result = v.safeParse(key.shape, candidate);
    if (result.success) return result.output as string | number | boolean;
  }
  return null;
}

/** The warning for a bare number that was probably meant in another unit; otherwise null. */
export function unitWarning(
  { unit, example, plausibleMin = 0 }: KeySpec,
  written: unknown,
): string | null {
  const value = Number(written);
  if (unit === undefined || !(value > 0 && value < plausibleMin)) return null;
  const sample = formatQuantity(Number(example), unit);
  return `${value} without a unit means ${value} ${unit.name}: add the intended unit, as in ` +
    `"${sample}", or write "${formatQuantity(value, unit)}" to keep it`;
}

/** The end of the error for a rejected bare number; otherwise empty. */
export function unitHint(key: KeySpec, written: unknown): string {
  const value = unquoted(written);
  if (key.unit === undefined || typeof value !== "number") return "";
  const inSeconds = readValue(key, `${value}s`) === null ? "" : `; did you mean "${value}s"?`;
  return `: a number without a unit means ${key.unit.name}${inSeconds}`;
}

function unquoted(value: unknown): unknown {
  if (typeof value !== "string") return value;
  if (/^\d{1,15}$/.test(value)) return Number(value);
  if (value === "true") return true;
  if (value === "false") return false;
  return value;
}

/**
 * Explains a syntax error. Only the parser's first line is used, because the rest quotes the file.
 */
export function explainSyntax(
  text: string,
  { line, message }: { readonly line: number; readonly message: string },
): string {
  const errorText = (message.split("\n")[0] ?? "").replace("Invalid TOML document: ", "");
  const first = findFirst(text, line);
  if (first !== null && first.line < line && errorText.includes("already defined")) {
    return `${first.path} appears twice, first in line ${first.line}: keep one of them`;
  }
  const advice = adviseOn(text.split("\n")[line - 1] ?? "");
  return `Invalid TOML: ${errorText}${advice === "" ? "" : `; ${advice}`}`;
}

/** The fix for an invalid line; "" if it is unclear. */
function adviseOn(line: string): string {
  const [, name = "", sign = "", value = ""] = /^\s*([\w-]+)\s*([=:]?)\s*(.*?)\s*$/.exec(line) ??
    [];
  if (/[\u2018-\u201f]/.test(line)) return 'use straight quotes (") instead of curly ones';
  if (sectionNames.includes(name)) return `write [${name}] on a line of its own`;
  const keys = settings.filter((setting) => setting.name === name || setting.alias === name);
  if (keys.length === 0) return "";
  if (sign !== "=") return `write ${name} = and then the value`;
  if (value === "") return `add a value after ${name} =, or remove the line`;
  if (keys.some(({ split }) => split)) return `write ${name} = ["...", "..."]`;
  const found = keys.some(({ secret }) => secret) ? "a value" : value.slice(0, 60);
  return `found ${found} without quotes: write ${name} = "..."`;
}
