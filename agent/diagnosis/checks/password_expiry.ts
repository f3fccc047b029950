/** Warns before the password of the agent or of a replica expires. Pure. */
import { accountChangeAdvice, alterAccount } from "../../../mysql/accounts/advice.ts";
import type { PasswordExpiry } from "../../../mysql/accounts/expiry.ts";
import { samePasswordAgain } from "../../../mysql/accounts/passwords.ts";
import type { ServerFacts } from "../../../mysql/facts/facts.ts";
import type { Result } from "../registry/finding.ts";

/** Status warns this long before the expiry, and doctor at any time. */
export const expiryWarningSeconds = 30 * 86_400;

export function checkPasswordExpiry(
  { account, day, secondsLeft, isMarked }: PasswordExpiry,
  { executed, superReadOnly }: Pick<ServerFacts, "executed" | "superReadOnly">,
): Result {
  const change = isMarked ? samePasswordAgain : "PASSWORD EXPIRE NEVER";
  const sql = alterAccount(account, change);
  const when = secondsLeft > 0 ? `expires on ${day}, after which` : "has expired, so";
  const message = `the password of ${account} ${when} the logins that a failover needs are refused`;
  // A transaction would keep a new server from joining a cluster.
  const isNew = executed === "" && !superReadOnly;
  const fix = isNew ? `run "SET sql_log_bin = 0; ${sql}" on this server` : accountChangeAdvice(sql);
  return { about: account, message, fix };
}
