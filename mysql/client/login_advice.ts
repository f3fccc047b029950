/** What helps when MySQL does not let the agent in, by the number of its error. */
import { type DatabaseError, type DatabaseErrorDetails, tlsFailed } from "./client_error.ts";

const unlock = "ALTER USER ... ACCOUNT UNLOCK lets it in again";
const full = "raise max_connections, or end clients that need none";

const wrongPassword = 1045;

const cures: ReadonlyMap<number, string> = new Map([
  [1040, full],
  [1129, "TRUNCATE TABLE performance_schema.host_cache lets this host in again"],
  [1130, "make an account that may come from this address, or set mysql.socket"],
  [1203, full],
  [1226, "give the account more in ALTER USER ... WITH"],
  [
    1698,
    "the account is known by its user of the system: set mysql.socket, and run the agent as it",
  ],
  [1820, "its password expired: set it with ALTER USER, and PASSWORD EXPIRE NEVER"],
  [1862, "its password expired: set it with ALTER USER, and PASSWORD EXPIRE NEVER"],
  [3118, unlock],
  [3159, "TLS failed or is switched off: look at mysql.ssl-mode, or set mysql.socket"],
  [3955, `too many logins failed: correct mysql.passwd, then ${unlock}`],
]);

/** The error's text with its number and what helps, as a part of a sentence. */
export function refusalOf(error: DatabaseError): string {
  const { because, cure } = explainRefusal(error);
  return `${because}: ${cure}`;
}

/** The same in two parts. */
export function explainRefusal(
  error: DatabaseError,
): { readonly because: string; readonly cure: string } {
  const number = error.errno > 0 ? ` (error ${error.errno})` : "";
  return {
    because: `${error.message}${number}`,
    cure: `${loginAdvice(error)}${strangerCure(error)}`,
  };
}

/** MySQL tells accounts apart by where somebody comes from, and root mostly exists for localhost only. */
function strangerCure({ message, errno }: DatabaseError): string {
  const seen = /for user ('[^']*'@'[^']*')/.exec(message)?.[1];
  return errno !== wrongPassword || seen === undefined || seen.endsWith("@'localhost'")
    ? ""
    : `; MySQL takes the agent for ${seen}, an account of localhost needs mysql.socket`;
}

/** The same for a server to which there is no way. */
export function unreachableReason({ message }: DatabaseError): string {
  return /connect ENOENT/.test(message)
    ? `${message}: its socket has no file, correct mysql.socket or restart MySQL, which makes it anew`
    : message;
}

/** One clause without a full stop. */
export function loginAdvice({ errno, code }: Pick<DatabaseErrorDetails, "errno" | "code">): string {
  if (code === tlsFailed) {
    return "check that MySQL's certificate has not expired, and mysql.ssl-mode and mysql.ssl-ca";
  }
  return cures.get(errno) ?? "check mysql.admin and mysql.passwd";
}
