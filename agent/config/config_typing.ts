/**
 * TOML as people type and paste it. What can only mean one thing is read so: no-break spaces and
 * typographic quotes of a wiki, a plain word without quotes, the fence of a chat. What could mean two
 * is told with its cure, and a value that may be a password is never shown.
 */
import * as v from "valibot";
import { findFirst } from "./config_places.ts";
import { type Key, keys } from "./config_schema.ts";
import { hasReplacementCharacters } from "./file_text.ts";

/** Texts and comments, which stay as they are. */
const kept = /"""[\s\S]*?"""|'''[\s\S]*?'''|"(?:[^"\\\n]|\\.)*"|'[^'\n]*'|#[^\n]*/.source;

/** What editors and web pages make of a text in quotes, which is the group, and of blanks. */
export const typesetText = /[“”„‟]([^“”„‟"\n]*)[“”„‟]/.source;
export const typesetBlank = /[\u00a0\u2000-\u200b\u202f\u205f\u3000\ufeff]/.source;

const typeset = new RegExp(
  `${kept}|${typesetText}|[‘’‚‛]([^‘’‚‛'\\n]*)[‘’‚‛]|${typesetBlank}`,
  "g",
);

/** A line with one word behind the equals sign, the fence of a pasted text, what ends lines elsewhere. */
const typedLine = new RegExp(
  `${kept}|^([ \\t]*[\\w.-]+[ \\t]*=[ \\t]*)([\\w./:@+-]+)(?=[ \\t]*$|[ \\t]+#)|^\`\`\`.*$` +
    "|[;,](?=[ \\t]*$|[ \\t]+#)",
  "gm",
);

/** Numbers, dates and the words that TOML knows without quotes. */
const bareValue =
  /^(?:true|false|[+-]?(?:inf|nan|0|[1-9](?:_?\d)*)(?:\.\d+)?(?:e[+-]?\d+)?|0[xob][\da-f_]+|\d{4}-\d\d-\d\d\S*|\d\d:\d\d:\d\d\S*)$/i;

/** The text as its writer meant it; every line stays in its place. */
export function mendTyping(text: string): string {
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

/** A value of the kind that its key wants, or null. Blanks around it and quotes around a number go. */
export function readValue(key: Key, value: unknown): string | number | boolean | null {
  // Blanks of a password count, as nobody else can tell whether they are meant.
  const meant = typeof value === "string" && key.secret !== true ? value.trim() : value;
  for (const candidate of [meant, unquoted(meant)]) {
    const result = v.safeParse(key.shape, candidate);
    if (result.success) return result.output as string | number | boolean;
  }
  return null;
}

function unquoted(value: unknown): unknown {
  if (typeof value !== "string") return value;
  if (/^\d{1,15}$/.test(value)) return Number(value);
  return value === "true" ? true : value === "false" ? false : value;
}

/** Why a text is no TOML, and the cure. The parser's own words quote the file, but for their first line. */
export function explainSyntax(
  text: string,
  { line, message }: { readonly line: number; readonly message: string },
): string {
  if (/^\s*\{/.test(text)) return "This is JSON: convert it with xenon config convert";
  const said = (message.split("\n")[0] ?? "").replace("Invalid TOML document: ", "");
  const first = findFirst(text, line);
  if (first !== null && first.line < line && said.includes("already defined")) {
    return `${first.path} stands twice, first in line ${first.line}: keep one of them`;
  }
  if (hasReplacementCharacters(text.split("\n")[line - 1] ?? "")) {
    return "Holds letters of an old code page, or is no text: save the file as UTF-8";
  }
  const advice = adviseOn(text.split("\n")[line - 1] ?? "");
  return `Cannot read this as TOML: ${said}${advice === "" ? "" : `; ${advice}`}`;
}

/** What to write in a line that is no TOML; "" where nobody can tell. */
function adviseOn(line: string): string {
  const name = /^\s*([\w-]+)/.exec(line)?.[1] ?? "";
  if (/[“”„‟‘’‚‛]/.test(line)) return 'write plain quotes (") in place of typographic ones';
  if (Object.hasOwn(keys, name)) return `write [${name}] on a line of its own`;
  const [, sign = "", value = ""] = /^\s*[\w-]+\s*([=:]?)\s*(.*?)\s*$/.exec(line) ?? [];
  if (!isKey(name)) return "";
  if (sign !== "=") return `write ${name} = and then the value`;
  if (value === "") return `write a value behind ${name} =, or remove the line`;
  return `found ${
    isSecret(name) ? "a value" : value.slice(0, 60)
  } where a text stands in quotes: ` +
    `write ${name} = "..."`;
}

function isKey(name: string): boolean {
  return Object.values(keys).some((own) => Object.hasOwn(own, name));
}

function isSecret(name: string): boolean {
  return Object.values(keys).some((own) => Object.hasOwn(own, name) && own[name]?.secret === true);
}
