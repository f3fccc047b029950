/**
 * Quotes strings and identifiers for SQL, so that no value can escape its quotes.
 *
 * Quotes are doubled, never backslash-escaped, which is safe with and without NO_BACKSLASH_ESCAPES.
 * Statements that cannot be prepared (CHANGE REPLICATION SOURCE, CREATE USER, SET GLOBAL) need
 * this.
 */

/**
 * Quotes a string literal: `it's` becomes `'it''s'`.
 *
 * A backslash is doubled, as the default sql_mode requires. Under NO_BACKSLASH_ESCAPES that would
 * change the value but not end the literal; the agent's sessions never use that mode.
 *
 * @throws {RangeError} if the text contains a NUL character.
 */
export function quoteString(text: string): string {
  refuseNul(text);
  return `'${text.replaceAll("\\", "\\\\").replaceAll("'", "''")}'`;
}

/** A LIKE pattern that matches this prefix. */
export function quotePrefix(text: string): string {
  return `${quoteString(`${text.replaceAll(/[%_|]/g, "|$&")}%`)} ESCAPE '|'`;
}

/**
 * Quotes a name of a column, table, variable or plugin with backticks.
 *
 * @throws {RangeError} if the name is empty or contains a NUL character.
 */
export function quoteIdentifier(name: string): string {
  if (name === "") throw new RangeError("Cannot quote identifier: the name is empty");
  refuseNul(name);
  return `\`${name.replaceAll("`", "``")}\``;
}

/** Quotes an account as MySQL writes it: `'user'@'host'`. */
export function quoteAccount(user: string, host: string): string {
  return `${quoteString(user)}@${quoteString(host)}`;
}

/** The value itself is left out of the error: it may be a password. */
function refuseNul(text: string): void {
  if (text.includes("\0")) {
    throw new RangeError("Cannot quote text for SQL: it contains a NUL character");
  }
}

/** Whether the text contains a control character, such as a newline. */
export function hasControl(text: string): boolean {
  return /\p{Cc}/u.test(text);
}
