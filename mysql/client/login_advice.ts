/** Remedies for the agent's failed MySQL logins, by error number. */
import { DatabaseError, type DatabaseErrorDetails, tlsFailed } from "./client_error.ts";

const unlock = "run ALTER USER ... ACCOUNT UNLOCK";
const full = "raise max_connections, or disconnect idle clients";

const wrongPassword = 1045;

const remedies: ReadonlyMap<number, string> = new Map([
  [1040, full],
  [1129, "run TRUNCATE TABLE performance_schema.host_cache to unblock this host"],
  [1130, "create an account that may connect from this address, or set mysql.socket"],
  [1203, full],
  [1226, "raise the account's resource limits with ALTER USER ... WITH"],
  [
    1698,
    "the account uses auth_socket: set mysql.socket, and run the agent as the matching OS user",
  ],
  [1820, "the password has expired: set it with ALTER USER ... PASSWORD EXPIRE NEVER"],
  [1862, "the password has expired: set it with ALTER USER ... PASSWORD EXPIRE NEVER"],
  [3118, unlock],
  [3159, "TLS failed or is disabled: check mysql.ssl-mode, or set mysql.socket"],
  [3955, `too many logins failed: correct mysql.passwd, then ${unlock}`],
]);

/** The error message with its number and remedy. */
export function refusalOf(error: DatabaseError): string {
  const { because, remedy } = explainRefusal(error);
  return `${because}: ${remedy}`;
}

/** The same in two parts. */
export function explainRefusal(
  error: DatabaseError,
): { readonly because: string; readonly remedy: string } {
  const number = error.errno > 0 ? ` (error ${error.errno})` : "";
  return {
    because: `${error.message}${number}`,
    remedy: `${loginAdvice(error)}${clientHostAdvice(error)}`,
  };
}

/** MySQL matches accounts by client host, and root usually exists only for localhost. */
function clientHostAdvice({ message, errno }: DatabaseError): string {
  const seen = /for user ('[^']*'@'[^']*')/.exec(message)?.[1];
  return errno !== wrongPassword || seen === undefined || seen.endsWith("@'localhost'")
    ? ""
    : `; MySQL sees the agent as ${seen}, and a localhost account needs mysql.socket`;
}

/** The message for an unreachable server, with a remedy if the socket file is missing. */
export function unreachableReason({ message, code, cause }: DatabaseError): string {
  return (cause instanceof DatabaseError ? cause.code : code) === "ENOENT"
    ? `${message}: the socket file is missing; correct mysql.socket or restart MySQL to recreate it`
    : message;
}

/** One clause without a full stop. */
export function loginAdvice({ errno, code }: Pick<DatabaseErrorDetails, "errno" | "code">): string {
  if (code === tlsFailed) {
    return "check that MySQL's certificate has not expired, and mysql.ssl-mode and mysql.ssl-ca";
  }
  return remedies.get(errno) ?? "check mysql.admin and mysql.passwd";
}
