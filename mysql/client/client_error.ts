/**
 * Classifies connection and statement errors by what the caller can do about them, and keeps
 * passwords out of their messages.
 */
import { isRecord } from "../../lib/json.ts";
import { messageOf } from "../../lib/text.ts";

export type DatabaseErrorKind =
  /** Nothing is listening: the server is down or shutting down. The statement was not sent. */
  | "refused"
  /** Unknown host name, missing socket file or network failure. The server may be running. */
  | "unreachable"
  /** The server is running but rejects the login. */
  | "denied"
  /** No answer in time. The connection is closed; whether the statement took effect is unknown. */
  | "timeout"
  /** The connection broke. Whether the statement took effect is unknown. */
  | "lost"
  /** The server answered with an error. The connection is still good. */
  | "sql";

export interface DatabaseErrorDetails {
  readonly kind: DatabaseErrorKind;
  /** Name of the error, such as ECONNREFUSED or ER_DUP_ENTRY. */
  readonly code: string;
  /** MySQL's error number, or 0 when the error is not the server's. */
  readonly errno: number;
  /** The message without the statement and the address; by default the whole message. */
  readonly detail?: string;
}

/** A connection or statement error. Its message never contains a password. */
export class DatabaseError extends Error {
  override readonly name = "DatabaseError";
  readonly kind: DatabaseErrorKind;
  readonly code: string;
  readonly errno: number;
  readonly detail: string;

  constructor(message: string, details: DatabaseErrorDetails, options?: ErrorOptions) {
    super(message, options);
    this.kind = details.kind;
    this.code = details.code;
    this.errno = details.errno;
    this.detail = details.detail ?? message;
  }
}

/** The connection or statement error that caused this error; otherwise null. */
export function databaseCauseOf(error: unknown): DatabaseError | null {
  return error instanceof Error && error.cause instanceof DatabaseError ? error.cause : null;
}

/** Lock wait timeout, deadlock, global read lock and backup lock. */
const lockNumbers = new Set([1205, 1213, 1223, 4085]);

/** Whether a lock can explain this error or one of its causes. */
export function mayBeLocked(error: unknown): boolean {
  if (error instanceof DatabaseError) {
    return error.kind === "timeout" || lockNumbers.has(error.errno);
  }
  return error instanceof Error && mayBeLocked(error.cause);
}

/** `what` completes "Cannot ...". */
export function timeoutError(what: string, ms: number): DatabaseError {
  const detail = `no answer within ${Math.round(ms)} ms`;
  const details = { kind: "timeout", code: "ETIMEDOUT", errno: 0, detail } as const;
  return new DatabaseError(`Cannot ${what}: ${detail}`, details);
}

/** Both the first address and a fallback failed. The first error becomes the cause. */
export function bothFailed(
  first: DatabaseError,
  last: DatabaseError,
  kind = last.kind,
): DatabaseError {
  const { code, errno, message } = last;
  const details = { kind, code, errno, detail: `${first.detail}; ${message}` };
  return new DatabaseError(`${first.message}; ${message}`, details, {
    cause: first.cause ?? first,
  });
}

/**
 * Turns what the driver reports into the details of a DatabaseError. The driver's own error is not
 * kept as a cause, because it carries the whole statement, and with it any password.
 */
export function detailsOf(failure: unknown): DatabaseErrorDetails {
  const fields = (typeof failure === "object" && failure !== null ? failure : {}) as {
    readonly code?: unknown;
    readonly errno?: unknown;
    readonly sqlState?: unknown;
  };
  const code = typeof fields.code === "string" ? fields.code : "UNKNOWN";
  // OS errors also have an errno, but no SQL state. The code of a server error that the driver does
  // not know lacks the prefix ER_.
  const fromServer = code.startsWith("ER_") || typeof fields.sqlState === "string";
  const errno = fromServer && typeof fields.errno === "number" ? fields.errno : 0;
  return { kind: kindOf(code, errno), code, errno };
}

const unreachableCodes = new Set([
  "ENOENT",
  "EACCES",
  "EHOSTUNREACH",
  "ENETUNREACH",
  "EHOSTDOWN",
  "EADDRNOTAVAIL",
  "ENOTFOUND",
  "EAI_AGAIN",
]);

/**
 * Account errors that a statement can also return: access denied (1045) and expired password
 * (1820). 1044 concerns one database and stays "sql".
 */
const deniedNumbers = new Set([1045, 1820]);

/** The server closes the connection after these: shutdown (1053, 1079), killed (1927, 3169), idle (4031). */
const lostNumbers = new Set([1053, 1079, 1927, 3169, 4031]);

function kindOf(code: string, errno: number): DatabaseErrorKind {
  if (code === "ECONNREFUSED") return "refused";
  if (unreachableCodes.has(code)) return "unreachable";
  if (code === "ETIMEDOUT") return "timeout";
  if (deniedNumbers.has(errno)) return "denied";
  if (lostNumbers.has(errno)) return "lost";
  return errno > 0 ? "sql" : "lost";
}

/** The driver's code for any failed TLS handshake. */
export const tlsFailed = "HANDSHAKE_SSL_ERROR";

/**
 * The error for a failed login. Any server error counts as "denied", since it proves that the
 * server is running.
 */
export function cannotConnect(target: string, error: unknown): DatabaseError {
  const details = detailsOf(error);
  const answered = details.kind === "sql" || details.code === tlsFailed;
  const kind = answered ? "denied" : details.kind;
  const detail = shownMessage(error, "");
  return new DatabaseError(`Cannot connect to ${target}: ${detail}`, { ...details, kind, detail });
}

const shownSqlMax = 120;
const shownMessageMax = 500;

/** A statement as it may appear in an error or a log: one line, short, and without secrets. */
export function shownSql(sql: string): string {
  const line = (mayHoldSecrets.test(sql) ? hideLiterals(sql) : sql).replace(/\s+/g, " ").trim();
  return line.length > shownSqlMax ? `${line.slice(0, shownSqlMax)}…` : line;
}

/** The server's or driver's message about `sql`, truncated and without secrets. */
export function shownMessage(failure: unknown, sql: string): string {
  const text = messageOf(failure);
  // A trigger's SIGNAL has any text.
  const isSignal = isRecord(failure) && (failure.errno === 1644 || failure.sqlState === "45000");
  const hide = isSignal ? hideLiterals : hideValues;
  const shown = mayHoldSecrets.test(sql) ? hide(text) : text;
  return shown.replace(/\s+/g, " ").slice(0, shownMessageMax);
}

const knownReasons: ReadonlyMap<number, string> = new Map([
  [1290, "the server has become read-only"],
  [1396, "the account already exists or does not exist"],
  [1819, "the password does not satisfy the server's password policy"],
  [3638, "the server's password history forbids the reuse of this password"],
  [4058, "authentication_policy forbids an account that has only a password"],
]);

/**
 * Why a statement with a secret failed. The server's message is not used, since it may quote the
 * statement.
 */
export function secretReason({ kind, errno, code }: DatabaseErrorDetails): string {
  if (kind === "timeout" || kind === "lost") {
    return "no response in time; it is unknown whether the statement took effect";
  }
  return `${knownReasons.get(errno) ?? code} (error ${errno})`;
}

const mayHoldSecrets = /password|identified|secret|auth/i;

/** Quotes nest in a message and may be cut, so everything from the first literal on is hidden. */
function hideLiterals(text: string): string {
  return text.replace(/(?:['"]|\b0x).*$/s, "'…'");
}

const name = "'[^']*'(?:@'[^']*')?";
const objects =
  "channel|column|database|directory|file|for|host|library|plugin|server on|table|user|variable";
/**
 * The start of a message whose quotes are only apostrophes, or names after the kind of their object:
 * `Can't open shared library 'a.so'`, or `Unknown column 'a' in 'field list'`.
 */
const namesOnly = new RegExp(
  `^(?:\\b(?:${objects}):? ${name}(?:(?:,| in )${name})*|n't\\b|(?!\\b0x)[^'"])*`,
  "i",
);
/** What follows the value in `Duplicate entry 'a' for key 'k'`, and in similar messages. */
const afterValue =
  /(?<=')(?:(?<=^Duplicate entry .*) for key '[^']*'| for column '[^']*' at row \d+| is too long for [\w ()]+)$/s;

/** Hides the values of a message. A syntax error repeats a part of the statement. */
function hideValues(text: string): string {
  const start = namesOnly.exec(text)?.[0] ?? "";
  const rest = text.slice(start.length);
  return rest === "" ? start : start + hideLiterals(rest) + (afterValue.exec(text)?.[0] ?? "");
}
