/** Checks whether a MySQL release supports the statements and names in a text. */
import { capabilities, type Capability, has } from "../../mysql/capabilities.ts";
import type { Version } from "../../mysql/version.ts";
import { everywhere, families, limited, optionsEverywhere } from "./names.ts";

export interface Stranger {
  readonly name: string;
  /**
   * "absent": the release lacks it. "unlisted": it is not in names.ts, so its support is unknown.
   */
  readonly why: "absent" | "unlisted";
  readonly is: "statement" | "variable" | "table" | "column";
}

/** A placeholder for a value that is interpolated at run time. */
export const hole = "…";

/** The upper-case capabilities, which are statements or clauses. Longest first. */
const phrases = capabilities.filter((word) => /^[A-Z_ ]+$/.test(word))
  .toSorted((one, other) => other.length - one.length)
  .map((word) => [word, new RegExp(`\\b${word}\\b`)] as const);
/** Older phrases that contain a word of one of those. */
const oldPhrases = /\bREPLICATION (SLAVE|CLIENT)\b/g;

/** The statements in a text, including in messages, that the release lacks. */
export function absentStatements(text: string, version: Version): readonly Stranger[] {
  return phrases.filter(([phrase, whole]) => whole.test(text) && !has(version, phrase))
    .map(([name]) => ({ name, why: "absent", is: "statement" }));
}

/** The parts of a statement that the release lacks. `limitedOnly` ignores unlisted names. */
export function strangersIn(
  sql: string,
  version: Version,
  { limitedOnly = false } = {},
): readonly Stranger[] {
  const bare = withoutValues(sql).replace(oldPhrases, " ");
  const found = [...absentStatements(bare, version)];
  const rest = phrases.reduce((text, [, whole]) => text.replace(whole, " "), bare)
    .replace(/\bAS (\w+|`\w+`)/g, " ");
  const own = ownNames(bare);
  for (const [name = ""] of rest.matchAll(/(?<![\w…])[A-Za-z_]\w*/g)) {
    const key = name.toLowerCase();
    const word = wordOf(key);
    if (word !== undefined && !has(version, word)) {
      found.push({ name, why: "absent", is: kindOf(name, bare) });
    }
    if (word !== undefined || limitedOnly || everywhere.has(key) || own.has(key)) continue;
    found.push({ name, why: "unlisted", is: kindOf(name, bare) });
  }
  return found;
}

/** Null for a mysqld option that the release supports or ignores. */
export function strangeOption(written: string, version: Version): Stranger | null {
  const [name = ""] = written.replace(/^--/, "").split("=");
  const key = name.replaceAll("-", "_").toLowerCase();
  if (key.startsWith("loose_") || optionsEverywhere.has(key)) return null;
  const word = wordOf(key);
  if (word !== undefined && has(version, word)) return null;
  return { name, why: word === undefined ? "unlisted" : "absent", is: "variable" };
}

function wordOf(key: string): Capability | undefined {
  return limited[key] ?? families.find(([pattern]) => pattern.test(key))?.[1];
}

/** Removes values, and versioned comments for later releases. */
function withoutValues(sql: string): string {
  return sql.replace(/'(?:[^'\\]|\\.|'')*'/g, "''").replace(/\/\*!\d{5}([^*]*)\*\//g, " ");
}

/** The statement's own column and table aliases, and parts of account names. */
function ownNames(sql: string): ReadonlySet<string> {
  const given = [...sql.matchAll(/\bAS (\w+)|\b(\w{1,8})\.[A-Za-z_]+/g)]
    .flatMap(([, name, qualifier]) => [name, qualifier]);
  return new Set(given.flatMap((name) => name === undefined ? [] : [name.toLowerCase()]));
}

function kindOf(name: string, sql: string): Stranger["is"] {
  if (new RegExp(`@@(\\w+\\.)?${name}\\b|\\bSET \\w+ ${name}\\b`).test(sql)) return "variable";
  return new RegExp(`_schema\\.${name}\\b`).test(sql) ? "table" : "column";
}
