/** Reads and changes the passwords of the accounts that xenon logs in with. */
import { has } from "../capabilities.ts";
import { type Statement, statement } from "../plans/plan.ts";
import { quoteAccount, quoteString } from "../sql/quote.ts";
import { flag, type Query, text } from "../sql/rows.ts";
import type { Version } from "../version.ts";

/** The authentication plugins whose passwords MySQL stores, and can expire. */
export const passwordPlugins = [
  "caching_sha2_password",
  "mysql_native_password",
  "sha256_password",
];

/**
 * Part of the definition of one of xenon's own accounts. Under the server's policy its password would
 * expire, and setting the same password again would fail.
 */
export const exemptFromPolicy =
  "PASSWORD EXPIRE NEVER /*!80003 PASSWORD HISTORY 0 PASSWORD REUSE INTERVAL 0 DAY */";

/** For advice: only setting the password undoes a plain PASSWORD EXPIRE. */
export const samePasswordAgain = `IDENTIFIED BY '<its password>' ${exemptFromPolicy}`;

/** The session's account. */
export async function readOwnAccount(query: Query) {
  const [row = {}] = await query(
    "SELECT User AS user, Host AS host, plugin, COALESCE(authentication_string, '') <> '' AS is_set " +
      "FROM mysql.user WHERE CONCAT(User, '@', Host) = CURRENT_USER()",
  );
  const name = quoteAccount(text(row, "user"), text(row, "host"));
  const plugin = text(row, "plugin");
  const definition = Object.values((await query(`SHOW CREATE USER ${name}`))[0] ?? {}).join();
  return {
    name,
    plugin,
    hasPassword: passwordPlugins.includes(plugin) && flag(row, "is_set"),
    /** This many wrong passwords in a row lock the account. */
    attemptsMax: Number(/FAILED_LOGIN_ATTEMPTS (\d+)/.exec(definition)?.[1]) || Infinity,
  };
}

/**
 * Standby clusters and restores replay these statements, on accounts that may be missing or use
 * another plugin. RETAIN CURRENT PASSWORD would fail there. `accounts` are quoted.
 */
export function replacePassword(
  accounts: readonly string[],
  password: string,
  version: Version,
): readonly Statement[] {
  const discard = has(version, "RETAIN CURRENT PASSWORD") ? ["DISCARD OLD PASSWORD"] : [];
  return [`IDENTIFIED BY ${quoteString(password)}`, ...discard].map((clause) =>
    statement(
      `ALTER USER IF EXISTS ${accounts.map((name) => `${name} ${clause}`).join(", ")}`,
      `change the password of ${accounts.join(", ")}`,
      { kind: "setPassword", deadline: "acknowledged", connection: "marker", secret: true },
    )
  );
}
