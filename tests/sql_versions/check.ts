/** Does a server of some release know what a text says to it? */
import { capabilities, type Capability, has } from "../../mysql/capabilities.ts";
import type { Version } from "../../mysql/version.ts";
import { everywhere, families, limited, optionsEverywhere } from "./names.ts";

export interface Stranger {
  readonly name: string;
  /** "absent": that release has no such thing. "unlisted": nobody has looked up which releases have it. */
  readonly why: "absent" | "unlisted";
  readonly is: "statement" | "variable" | "table" | "column";
}

/** Stands for what is filled in at run time. */
export const hole = "…";

/** Statements and phrases of the table: those in capital letters. The longest goes first. */
const phrases = capabilities.filter((word) => /^[A-Z_ ]+$/.test(word))
  .toSorted((one, other) => other.length - one.length)
  .map((word) => [word, new RegExp(`\\b${word}\\b`)] as const);
/** Those that contain a word of a phrase and are older than all of them. */
const oldPhrases = /\bREPLICATION (SLAVE|CLIENT)\b/g;

/** The statements in a text, also in the middle of a sentence, that a server does not have. */
export function absentStatements(text: string, version: Version): readonly Stranger[] {
  return phrases.filter(([phrase, whole]) => whole.test(text) && !has(version, phrase))
    .map(([name]) => ({ name, why: "absent", is: "statement" }));
}

/** What of a statement a server does not know; `limitedOnly` leaves out names that nobody looked up. */
export function strangersIn(
  sql: string,
  version: Version,
  { limitedOnly = false } = {},
): readonly Stranger[] {
  const bare = withoutValues(sql).replace(oldPhrases, " ");
  const found = [...absentStatements(bare, version)];
  const rest = phrases.reduce((text, [, whole]) => text.replace(whole, " "), bare)
    .replace(/\bAS \w+/g, " ");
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

/** Null for an option of mysqld that this release has, or may do without. */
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

/** Values say nothing about the server; a comment for later releases does to them. */
function withoutValues(sql: string): string {
  return sql.replace(/'(?:[^'\\]|\\.|'')*'/g, "''").replace(/\/\*!50720([^*]*)\*\//g, " ");
}

/** Names that the statement gives to columns and tables itself, and the parts of accounts. */
function ownNames(sql: string): ReadonlySet<string> {
  const given = [...sql.matchAll(/\bAS (\w+)|\b(\w{1,8})\.[A-Za-z_]+/g)]
    .flatMap(([, name, qualifier]) => [name, qualifier]);
  return new Set(given.flatMap((name) => name === undefined ? [] : [name.toLowerCase()]));
}

function kindOf(name: string, sql: string): Stranger["is"] {
  if (new RegExp(`@@(\\w+\\.)?${name}\\b|\\bSET \\w+ ${name}\\b`).test(sql)) return "variable";
  return new RegExp(`_schema\\.${name}\\b`).test(sql) ? "table" : "column";
}
