/**
 * MySQL checks logins against a copy of the grant tables in memory. A dump replaces only the tables,
 * so the two differ until FLUSH PRIVILEGES or a restart.
 */
import { DatabaseError } from "../client/client_error.ts";
import { quoteAccount } from "../sql/quote.ts";
import { type Query, text } from "../sql/rows.ts";

/** ER_CANNOT_USER and ER_NONEXISTING_GRANT. */
const noSuchAccount = [1396, 1141];
/** This end of a hash is printable with every plugin. */
const printableCharacters = 40;

/** The output of a SHOW statement for an account in memory; null if there is no such account. */
export async function showAccount(query: Query, sql: string): Promise<string | null> {
  try {
    const rows = await query(sql);
    return rows.flatMap((row) => Object.keys(row).map((name) => text(row, name, ""))).join("\n");
  } catch (error) {
    if (error instanceof DatabaseError && noSuchAccount.includes(error.errno)) return null;
    throw error;
  }
}

/** Whether the account in memory has the credentials of this row of mysql.user. */
export async function isLoaded(
  query: Query,
  { user, host, plugin, hash }: Readonly<Record<"user" | "host" | "plugin" | "hash", string>>,
): Promise<boolean> {
  const shown = await showAccount(query, `SHOW CREATE USER ${quoteAccount(user, host)}`);
  if (shown === null) return false;
  // With log_builtin_as_identified_by_password, 5.7 omits this plugin, and may hash the hash again.
  if (!shown.includes("IDENTIFIED WITH")) return plugin === "mysql_native_password";
  if (!shown.includes(plugin)) return false;
  if (hash === "") return !/ AS (0x|'[^'])/.test(shown);
  const end = hash.slice(-printableCharacters);
  return shown.includes(end) || shown.includes(new TextEncoder().encode(end).toHex().toUpperCase());
}

/** When mysql.user was created. A dump drops it and creates it again. */
export async function readTableCreation(query: Query): Promise<string> {
  const [row = {}] = await query(
    "SELECT CREATE_TIME AS created FROM information_schema.TABLES " +
      "WHERE TABLE_SCHEMA = 'mysql' AND TABLE_NAME = 'user'",
  );
  return text(row, "created", "");
}
