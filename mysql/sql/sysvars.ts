/**
 * Turns a configured list such as `sync_binlog=default; innodb_flush_log_at_trx_commit=1` into
 * statements.
 *
 * Nothing reaches SQL unchecked: names are validated, and a value is a number, a word or a quoted
 * string. Variables that xenon manages are dropped, each with a message.
 */

import { type Statement, statement } from "../plans/plan.ts";
import { whyNotAccepted } from "../variables/corrections.ts";
import { entryOf } from "../variables/table.ts";
import { quoteIdentifier, quoteString } from "./quote.ts";

/** A list of settings, ready to run. */
export interface Sysvars {
  readonly settings: readonly Setting[];
  readonly statements: readonly Statement[];
  /** One message per dropped entry. */
  readonly dropped: readonly string[];
}

/** All statements as one string, for comparing lists. */
export function sqlOf({ statements }: Sysvars): string {
  return statements.map(({ sql }) => sql).join("; ");
}

const lengthMax = 16_384;

/** Such as `max_connections` or `validate_password.length`. */
const namePattern = /^[A-Za-z][A-Za-z0-9_]{0,63}(?:\.[A-Za-z][A-Za-z0-9_]{0,63})?$/;
const numberPattern = /^[+-]?\d{1,20}(?:\.\d{1,20})?$/;
const wordPattern = /^[A-Za-z_][A-Za-z0-9_,.-]{0,255}$/;
/** A string without backslashes, such as `'it''s'` or `"a"`. One group is its content. */
const quotedPattern = /^'((?:[^'\\]|'')*)'$|^"((?:[^"\\]|"")*)"$/;

/**
 * Reads `name=value;name=value`. Empty entries are skipped; the text is split at `;` outside quotes.
 *
 * @throws {SyntaxError} naming the entry that cannot be read.
 */
export function parseSysvars(text: string): Sysvars {
  if (text.length > lengthMax) {
    throw new SyntaxError(
      `Cannot read settings: the text has ${text.length} characters; the maximum is ${lengthMax}`,
    );
  }
  const settings: Setting[] = [];
  const statements: Statement[] = [];
  const dropped: string[] = [];
  for (const entry of splitSysvars(text)) {
    if (entry.trim() === "") continue;
    const setting = parseSetting(entry.trim());
    const { name, value } = setting;
    const reason = refusal(setting);
    if (reason !== null) {
      dropped.push(`Setting "${name}" is ignored: ${reason}`);
    } else {
      settings.push(setting);
      const sql = `SET GLOBAL ${quoteVariable(name)} = ${value}`;
      statements.push(statement(sql, `set ${name}`, { mayFail: true }));
    }
  }
  return { settings, statements, dropped };
}

/** Why this setting is not allowed in a list, or null. */
function refusal({ name, value }: Setting): string | null {
  return isReserved(name) ? "promotion and fencing set it" : whyNotAccepted(name, value, "member");
}

/** Whether only promotion and fencing may set this variable. */
export function isReserved(name: string): boolean {
  return entryOf(name.split(".").at(-1) ?? "").reserved === true;
}

/** Quotes a variable name. A component's variable contains a dot. */
export function quoteVariable(name: string): string {
  return name.split(".").map(quoteIdentifier).join(".");
}

/** Splits at `;` outside quotes. */
export function splitSysvars(text: string): readonly string[] {
  return text.match(/(?:[^;'"]|'[^']*'|"[^"]*"|['"])+/g) ?? [];
}

/** A lower-case name and its value as SQL. */
export interface Setting {
  readonly name: string;
  readonly value: string;
}

/**
 * Reads one `name=value`.
 *
 * @throws {SyntaxError} naming what cannot be read.
 */
export function parseSetting(entry: string): Setting {
  const at = entry.indexOf("=");
  const name = entry.slice(0, at).trim().toLowerCase();
  if (at < 0 || !namePattern.test(name)) {
    throw new SyntaxError(`Cannot read setting "${entry.slice(0, 60)}": expected name=value`);
  }
  const value = parseValue(entry.slice(at + 1).trim());
  if (value === undefined) {
    throw new SyntaxError(
      `Cannot read value of setting "${name}": expected a number, a word, a quoted text or default`,
    );
  }
  return { name, value };
}

function parseValue(value: string): string | undefined {
  if (/^default$/i.test(value)) return "DEFAULT";
  if (numberPattern.test(value)) return value;
  const quoted = quotedPattern.exec(value);
  if (quoted?.[1] !== undefined) return quoteString(quoted[1].replaceAll("''", "'"));
  if (quoted?.[2] !== undefined) return quoteString(quoted[2].replaceAll('""', '"'));
  // A quoted word means the same to the server, and cannot be read as an identifier or function.
  if (wordPattern.test(value)) return quoteString(value);
  return undefined;
}
