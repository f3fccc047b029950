/**
 * Grants on many databases that leave out MySQL's own, which hold passwords, their hashes and the
 * statements of other sessions.
 *
 * A global privilege includes them. A partial revoke needs 8.0.16, and stops the applier of a server
 * without partial_revokes. So privileges are granted on a pattern. Of an account's grants that match
 * a database, MySQL uses only the most specific one, so a grant without effect on each of its own
 * databases masks the pattern there. Manual: "Access Control, Stage 2: Request Verification".
 */

import { quoteString } from "../sql/quote.ts";

/** Matches every database. "%" would too, but see `masks`. */
export const anyDatabase = "_%";

/** Has no effect without SELECT. MySQL does not store a grant that has no privilege. */
export const maskPrivilege = "LOCK TABLES";

/**
 * By database. While a role is active, MySQL takes a name with "_" for a pattern even if it is
 * escaped, and tries patterns in the order of their bytes. "%%" comes before any that xenon grants on.
 */
const masks = {
  mysql: ["mysql"],
  sys: ["sys"],
  performance_schema: ["performance\\_schema", "%%performance\\_schema"],
} as const;

/** Each takes a statement, which waits for its acknowledgement. */
export const namedDatabasesMax = 200;

/** The pattern to grant on for the operator's name or pattern. */
export function patternOf(database: string): string {
  return /^(\*|%+)$/.test(database) ? anyDatabase : database.replace(/^%+/, "%");
}

/** The masks for MySQL's databases that the pattern matches, unless it is the name of one. */
export function masksFor(pattern: string): readonly string[] {
  const name = pattern.replaceAll("\\_", "_").toLowerCase();
  return Object.entries(masks).flatMap(([own, names]) =>
    own !== name && matches(pattern, own) ? names : []
  );
}

/**
 * The databases that are granted by name besides `anyDatabase`, which matches nothing on a server
 * with partial_revokes. Without it, these names are patterns too.
 */
export function grantableByName(databases: readonly string[]): readonly string[] {
  const own = ["information_schema", ...Object.keys(masks)];
  return databases.filter((name) => !own.some((one) => matches(name, one)));
}

/** Ignores case, as a server with lower_case_table_names does. */
function matches(pattern: string, name: string): boolean {
  const source = pattern.replace(/%+|\\?./gsu, (part) => {
    if (part.startsWith("%")) return ".*";
    return part === "_" ? "." : RegExp.escape(part.replace(/^\\(?=.)/s, ""));
  });
  return new RegExp(`^${source}$`, "i").test(name);
}

/**
 * A query for the hosts of accounts that would gain privileges from a new one, or give it theirs.
 * MySQL applies a grant on a database to every session with that user name whose host matches, also
 * one of another account. `everywhere` are the new account's privileges on `anyDatabase`.
 */
export function sharingHostsQuery(
  { user, host }: { readonly user: string; readonly host: string },
  everywhere: readonly string[],
): string {
  const isHeld = everywhere.map((privilege) => {
    const name = privilege.replace("TEMPORARY TABLES", "TMP TABLE").replaceAll(" ", "_");
    return `(u.${name}_priv = 'Y' OR d.${name}_priv <=> 'Y')`;
  });
  const mayInclude = (outer: string, inner: string) => `${outer} RLIKE '[%_/]' AND ${inner} <> '%'`;
  const condition = everywhere.length === 0
    ? `${mayInclude("u.Host", quoteString(host))} AND d.Db IS NOT NULL`
    : `${mayInclude(quoteString(host), "u.Host")} AND NOT (${isHeld.join(" AND ")})`;
  return "SELECT u.Host AS host FROM mysql.user u LEFT JOIN mysql.db d " +
    `ON d.User = u.User AND d.Host = u.Host AND d.Db = '${anyDatabase}' ` +
    `WHERE u.User = ${quoteString(user)} AND ${condition}`;
}
