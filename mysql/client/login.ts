/**
 * The agent's logins to its own server, with backoff.
 *
 * Refused logins are retried less and less often, because wrong passwords can lock the account
 * (FAILED_LOGIN_ATTEMPTS). A change to the password file triggers an immediate retry.
 */
import { backoffMs } from "../../lib/backoff.ts";
import type { Connection, ConnectOptions, Endpoint } from "./client.ts";
import { DatabaseError, type DatabaseErrorDetails, tlsFailed } from "./client_error.ts";
import { accountChangeAdvice, alterAccount } from "../accounts/advice.ts";
import { samePasswordAgain } from "../accounts/passwords.ts";
import { quoteAccount } from "../sql/quote.ts";

export interface LoginSettings {
  /** Called for each login, since the password can change. */
  readonly endpoint: () => Endpoint;
  /** Rereads the password file; true if it was modified since the last read. */
  readonly renewPassword?: () => Promise<boolean>;
  /** SHOW CREATE USER, read over an existing session; null if there is none. */
  readonly account: () => Promise<string | null>;
  readonly connect: (options: ConnectOptions) => Promise<Connection>;
  /** Monotonic milliseconds. */
  readonly now: () => number;
}

interface Refusal {
  readonly error: DatabaseError;
  readonly count: number;
  readonly notBefore: number;
  /** The definition of the account, if it is known to have a lockout policy. */
  readonly account: string | null;
}

/** Connection limits. These clear up without intervention, and retrying is harmless. */
const fullNumbers = new Set([1040, 1203, 1226, 3032]);
/** Access-denied errors, which may count toward a lockout. */
const countedNumbers = new Set([1045, 1698]);
/** Common policies lock an account at the fifth wrong password, and each agent start uses two. */
const countedPausesMs = [60_000, 21_600_000, 43_200_000];
const locks = /FAILED_LOGIN_ATTEMPTS [1-9]/;
const pauseMsMax = 30_000;
/** How often the password file is checked while its password is refused. */
const renewEveryMs = 1_000;
/** For this long after a successful login, logins may run concurrently. */
const trustMs = 1_000;

/** One account at one server. */
export class Login {
  readonly #settings: LoginSettings;
  #refusal: Refusal | null = null;
  #renewedAt = -Infinity;
  #succeededAt = -Infinity;
  /** Other logins wait for this one, because each concurrent failure would count. */
  #first: Promise<unknown> | null = null;

  constructor(settings: LoginSettings) {
    this.#settings = settings;
  }

  /** Why the last login was refused; null when it was not. */
  get refusal(): DatabaseError | null {
    return this.#refusal?.error ?? null;
  }

  /** Ends the backoff until the next refusal. Only a real attempt shows that the server has stopped. */
  retryNow(): void {
    this.#refusal &&= { ...this.#refusal, notBefore: -Infinity, account: null };
  }

  /** For a login with other TLS settings, whose failed handshake is no refusal of the account. */
  async connectWith(
    transport: Endpoint["transport"],
    options: Omit<ConnectOptions, keyof Endpoint>,
  ): Promise<Connection> {
    if (this.#refusal !== null) throw this.#refusal.error;
    const { endpoint, connect } = this.#settings;
    try {
      return await connect({ ...endpoint(), ...options, transport });
    } catch (error) {
      if (error instanceof DatabaseError && mayLockAccount(error)) await this.#refused(error);
      throw error;
    }
  }

  /** Logs in, or rejects with the last refusal if it is too early to retry. */
  async connect(options: Omit<ConnectOptions, keyof Endpoint>): Promise<Connection> {
    const { now } = this.#settings;
    while (this.#first !== null) await this.#first;
    if (now() - this.#succeededAt < trustMs && this.#refusal === null) return this.#login(options);
    const login = this.#mayTry().then(() => this.#login(options));
    const first = login.then(() => {}, () => {}).then(() => {
      if (this.#first === first) this.#first = null;
    });
    this.#first = first;
    return await login;
  }

  async #mayTry(): Promise<void> {
    const { now } = this.#settings;
    if (this.#refusal === null) return;
    const { error, notBefore } = this.#refusal;
    if (now() >= notBefore && !await this.#isPointless(this.#refusal)) return;
    if (now() - this.#renewedAt < renewEveryMs || !await this.#renewed()) throw error;
    this.#refusal = null;
  }

  /**
   * True if the account is unchanged, so that the same password would only fail and count again.
   */
  async #isPointless(refusal: Refusal): Promise<boolean> {
    const { account, now } = this.#settings;
    if (refusal.account === null || await account() !== refusal.account) return false;
    // `retryNow` may have been called meanwhile.
    if (this.#refusal === refusal) this.#refusal = { ...refusal, notBefore: now() + pauseMsMax };
    return true;
  }

  async #renewed(): Promise<boolean> {
    this.#renewedAt = this.#settings.now();
    return await this.#settings.renewPassword?.() ?? false;
  }

  async #login(options: Omit<ConnectOptions, keyof Endpoint>): Promise<Connection> {
    try {
      return await this.#once(options);
    } catch (error) {
      if (!(error instanceof DatabaseError) || error.kind !== "denied") throw error;
      if (mayLockAccount(error) && await this.#renewed()) {
        return await this.#once(options);
      }
      throw error;
    }
  }

  async #once(options: Omit<ConnectOptions, keyof Endpoint>): Promise<Connection> {
    const { endpoint, connect, now } = this.#settings;
    try {
      const connection = await connect({ ...endpoint(), ...options });
      this.#refusal = null;
      this.#succeededAt = now();
      return connection;
    } catch (error) {
      if (error instanceof DatabaseError && error.kind === "denied") await this.#refused(error);
      throw error;
    }
  }

  async #refused(error: DatabaseError): Promise<void> {
    const { now } = this.#settings;
    const same = this.#refusal?.error.errno === error.errno;
    const count = same ? (this.#refusal?.count ?? 0) + 1 : 1;
    const notBefore = now() + pauseAfter(error.errno, count);
    const provisional: Refusal = { error, count, notBefore, account: null };
    this.#refusal = provisional;
    if (!mayLockAccount(error)) return;
    const account = await this.#settings.account();
    if (account === null || this.#refusal !== provisional) return;
    this.#refusal = {
      ...provisional,
      notBefore: now() + harmlessPauseMs(count),
      account: locks.test(account) ? account : null,
    };
  }
}

/** Whether repeating this login could lock the account. */
export function mayLockAccount({ errno }: DatabaseError): boolean {
  return countedNumbers.has(errno);
}

/** The backoff after `count` consecutive refusals with this error number. */
function pauseAfter(errorNumber: number, count: number): number {
  if (fullNumbers.has(errorNumber)) return 0;
  if (!countedNumbers.has(errorNumber)) return harmlessPauseMs(count);
  return countedPausesMs[Math.min(count, countedPausesMs.length) - 1] ?? pauseMsMax;
}

function harmlessPauseMs(count: number): number {
  return backoffMs({ firstMs: 1_000, maxMs: pauseMsMax }, count - 1);
}

const full = "raise max_connections, or disconnect idle clients";

const wrongPassword = 1045;
const checkSettings = "check mysql.admin and mysql.passwd";
const seeLog = "see the error log of MySQL";

/** Remedies for the agent's failed MySQL logins, by error number. */
const remedies: ReadonlyMap<number, string> = new Map([
  [1040, full],
  [1129, "run TRUNCATE TABLE performance_schema.host_cache to unblock this host"],
  [wrongPassword, checkSettings],
  [1130, "create an account that may connect from this address, or set mysql.socket"],
  [1184, "init_connect fails: correct it, or exempt the account with GRANT CONNECTION_ADMIN"],
  [1203, full],
  [
    1524,
    "load the account's authentication plugin; on MySQL 8.4, add " +
    'loose-mysql_native_password = ON to my.cnf, and run "xenon mysql stop" and "xenon mysql start"',
  ],
  [
    1698,
    "the account uses auth_socket: set mysql.socket, and run the agent as the matching OS user",
  ],
  [3032, "offline_mode is ON: turn it off, or give the account CONNECTION_ADMIN"],
  [3159, "TLS failed or is disabled: check mysql.ssl-mode, or set mysql.socket"],
]);

interface AccountChange {
  readonly change: string;
  readonly first?: string;
  /** The change for a password that was marked as expired. */
  readonly ifMarked?: string;
}

const neverExpire = { change: "PASSWORD EXPIRE NEVER", ifMarked: samePasswordAgain };

/** The remedies that change the account, by error number. */
const accountChanges = new Map<number, AccountChange>([
  [1226, {
    change: "WITH MAX_USER_CONNECTIONS 0 MAX_CONNECTIONS_PER_HOUR 0 MAX_QUERIES_PER_HOUR 0",
  }],
  [1820, neverExpire],
  [1862, neverExpire],
  [3118, { change: "ACCOUNT UNLOCK" }],
  [3955, {
    change: "ACCOUNT UNLOCK",
    first: "too many logins failed: correct mysql.passwd, then ",
  }],
]);

/** The error message with its number and remedy. */
export function refusalOf(error: DatabaseError, user: string): string {
  const { reason, remedy } = explainRefusal(error, user);
  return `${reason}: ${remedy}`;
}

/** The same in two parts. */
export function explainRefusal(
  error: DatabaseError,
  user: string,
): { readonly reason: string; readonly remedy: string } {
  const number = error.errno > 0 ? ` (error ${error.errno})` : "";
  return {
    reason: `${error.message}${number}`,
    remedy: `${loginAdvice(error, user)}${clientHostAdvice(error)}`,
  };
}

/** MySQL matches accounts by client host, and root usually exists only for localhost. */
function clientHostAdvice({ message, errno }: DatabaseError): string {
  const account = /for user ('[^']*'@'[^']*')/.exec(message)?.[1];
  return errno !== wrongPassword || account === undefined || account.endsWith("@'localhost'")
    ? ""
    : `; MySQL sees the agent as ${account}, and a localhost account needs mysql.socket`;
}

export const missingSocketAdvice =
  "the socket file is missing; correct mysql.socket or restart MySQL to recreate it";

/** Whether the socket file is missing, whatever the TCP fallback answered. */
export function lacksSocket({ code, cause }: DatabaseError): boolean {
  return (cause instanceof DatabaseError ? cause.code : code) === "ENOENT";
}

/** The message for an unreachable server, with a remedy if the socket file is missing. */
export function unreachableReason(error: DatabaseError): string {
  return lacksSocket(error) ? `${error.message}: ${missingSocketAdvice}` : error.message;
}

/** One clause without a full stop. `user` is the name of the agent's account. */
export function loginAdvice(
  { errno, code }: Pick<DatabaseErrorDetails, "errno" | "code">,
  user: string,
): string {
  if (code === "ENOENT") return missingSocketAdvice;
  if (code === tlsFailed) {
    return "check that MySQL's certificate has not expired, and mysql.ssl-mode and mysql.ssl-ca";
  }
  const { change, first = "", ifMarked } = accountChanges.get(errno) ?? {};
  if (change === undefined) return remedies.get(errno) ?? (errno === 0 ? checkSettings : seeLog);
  // A refused login shows neither the host of the account nor why its password has expired.
  const alter = (clause: string) => alterAccount(quoteAccount(user, "localhost"), clause);
  const advice = accountChangeAdvice(alter(change));
  const marked = ifMarked === undefined
    ? ""
    : `; after a manual PASSWORD EXPIRE, use "${alter(ifMarked)}" instead`;
  return `${first}${advice}${marked}; if the login still fails, see "Agent account" in docs/requirements.md`;
}
