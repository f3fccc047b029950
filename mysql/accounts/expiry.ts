/** Finds the accounts that a failover depends on and whose password expires. */
import { quoteAccount, quoteString } from "../sql/quote.ts";
import { flag, integer, type Query, text } from "../sql/rows.ts";
import { passwordPlugins } from "./passwords.ts";
import { isReplicationAccount } from "./replication_account.ts";

export interface PasswordExpiry {
  /** Quoted. */
  readonly account: string;
  /** Such as 2027-03-31. */
  readonly day: string;
  /** Not positive if the password has expired. */
  readonly secondsLeft: number;
  /** PASSWORD EXPIRE has marked it as expired, which only setting a password reverses. */
  readonly isMarked: boolean;
}

const lifetime = "COALESCE(password_lifetime, @@GLOBAL.default_password_lifetime)";
const end = `IF(password_expired = 'Y', NOW(), password_last_changed + INTERVAL ${lifetime} DAY)`;
const isAgent = "CONCAT(User, '@', Host) = CURRENT_USER()";

const expiryQuery = `SELECT User AS user, Host AS host, ${isAgent} AS is_agent, ` +
  `password_expired = 'Y' AS is_marked, DATE_FORMAT(${end}, '%Y-%m-%d') AS day, ` +
  `TIMESTAMPDIFF(SECOND, NOW(), ${end}) AS seconds_left FROM mysql.user ` +
  `WHERE (${isAgent} OR Repl_slave_priv = 'Y' AND account_locked = 'N') ` +
  `AND plugin IN (${passwordPlugins.map(quoteString).join(", ")}) ` +
  `AND (password_expired = 'Y' OR ${lifetime} > 0 AND password_last_changed IS NOT NULL) ` +
  "ORDER BY seconds_left, User";

/** Of the session's account and the members' replication accounts, the earliest first. */
export async function readPasswordExpiries(
  query: Query,
  replicationUser: string,
): Promise<readonly PasswordExpiry[]> {
  // An account with exactly the configured name may be the operator's.
  const isOfMember = (user: string) =>
    user !== replicationUser && isReplicationAccount(replicationUser, user);
  const rows = await query(expiryQuery);
  return rows.filter((row) => flag(row, "is_agent") || isOfMember(text(row, "user"))).map((
    row,
  ) => ({
    account: quoteAccount(text(row, "user"), text(row, "host")),
    day: text(row, "day"),
    secondsLeft: integer(row, "seconds_left"),
    isMarked: flag(row, "is_marked"),
  }));
}
