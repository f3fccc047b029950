/**
 * The names and SQL of replication accounts. Each membership of a node has its own account.
 *
 * A removed server may be partitioned and return much later, with its old settings and no agent. By
 * then its account is locked on every possible primary, so it receives and acknowledges nothing. A
 * node that is added again gets a new account, which only its agent can configure.
 *
 * Replicated changes say IF EXISTS, because a standby may lack the accounts of its upstream.
 */

import { flag, rowsOf, text } from "../sql/rows.ts";
import { type Statement, statement } from "../plans/plan.ts";
import { has } from "../capabilities.ts";
import { quoteAccount, quotePrefix, quoteString } from "../sql/quote.ts";
import type { Version } from "../version.ts";
import { disableBinaryLog } from "../plans/statements.ts";
import { exemptFromPolicy } from "./passwords.ts";
import { createOwnAccounts, type CreationOptions, type ExistingAccounts } from "./own_accounts.ts";

/** One membership of a node; see `Replica` in raft/. */
export interface ReplicaName {
  readonly id: string;
  /** 0 for a member since the bootstrap. */
  readonly since: number;
}

/** A row of mysql.user. */
export interface AccountRow {
  readonly user: string;
  readonly host: string;
  readonly locked: boolean;
  /** It may replicate. */
  readonly replicates: boolean;
  /** False while its password is empty. */
  readonly hasPassword: boolean;
  /** It uses mysql_native_password, which a later release series may reject. */
  readonly native: boolean;
}

/** MySQL's limit for a user name, in characters. */
const userCharactersMax = 32;
const hashCharacters = 10;
/** Replicas may connect from any host. */
export const anyHost = "%";

/** Matches the account of a member of any cluster. */
export const anyMemberAccountPattern = `_[0-9a-f]{${hashCharacters}}$`;

/** The account name for a membership: the configured name and ten hexadecimal digits. */
export function replicationAccount(user: string, { id, since }: ReplicaName): string {
  const whole = since === 0 ? id : `${id} ${since}`;
  return prefixOf(user) + hashOf(whole);
}

/** Whether this is one of the cluster's replication accounts. */
export function isReplicationAccount(user: string, name: string): boolean {
  const prefix = prefixOf(user);
  return name === user ||
    (name.startsWith(prefix) && /^[0-9a-f]{10}$/.test(name.slice(prefix.length)));
}

/** An SQL condition: the column has the name of a member's account for this `replication.user`. */
export function isMemberAccountSql(column: string, user: string): string {
  const prefix = quotePrefix(prefixOf(user));
  return `${column} LIKE ${prefix} AND ${column} RLIKE '${anyMemberAccountPattern}'`;
}

/** MySQL's limit for SOURCE_PASSWORD. An account itself may have a longer one. */
const passwordBytesMax = 32;

/** Why replicas cannot use this password, or null. */
export function whyNoPassword(password: string): string | null {
  const advice = "use another one, the same on every node";
  if (/[\0\n]/.test(password)) {
    return `the password has a line feed or NUL, which MySQL does not allow for replication: ${advice}`;
  }
  if (/[\u{10000}-\u{10ffff}]/u.test(password)) {
    return "the password has a character beyond U+FFFF, such as an emoji, which a replica " +
      `replaces with "?": ${advice}`;
  }
  const { length } = new TextEncoder().encode(password);
  if (length <= passwordBytesMax) return null;
  return `the password has ${length} bytes, but MySQL allows ${passwordBytesMax} for replication: ` +
    "use a shorter one, the same on every node";
}

/** The common prefix of all membership accounts. */
function prefixOf(user: string): string {
  return `${[...user].slice(0, userCharactersMax - hashCharacters - 1).join("")}_`;
}

/** A query for all rows of these users, for `accountRows`. */
export function accountsQuery(users: readonly string[]): string {
  return accountsWhere(`User IN (${users.map((user) => quoteString(user)).join(", ")})`);
}

/** A query for all membership accounts. It may also match similar names. */
export function allAccountsQuery(user: string): string {
  return accountsWhere(`(User = ${quoteString(user)} OR User LIKE ${quotePrefix(prefixOf(user))})`);
}

function accountsWhere(condition: string): string {
  return "SELECT User AS user, Host AS host, account_locked AS locked, " +
    "Repl_slave_priv AS replicates, COALESCE(authentication_string, '') <> '' AS has_password, " +
    "plugin = 'mysql_native_password' AS is_native " +
    `FROM mysql.user WHERE ${condition}`;
}

/** Reads the rows of `accountsQuery`. */
export function accountRows(rows: unknown): readonly AccountRow[] {
  return rowsOf(rows).map((row) => ({
    user: text(row, "user"),
    host: text(row, "host"),
    locked: text(row, "locked") === "Y",
    replicates: text(row, "replicates") === "Y",
    hasPassword: flag(row, "has_password"),
    native: flag(row, "is_native"),
  }));
}

/** Can replicas log in with this name? */
export function isUsable(rows: readonly AccountRow[], user: string): boolean {
  return usableRow(rows, user) !== undefined;
}

/** The account with this name, if replicas can log in with it. */
export function usableRow(rows: readonly AccountRow[], user: string): AccountRow | undefined {
  return rows.find((row) =>
    row.user === user && row.host === anyHost && !row.locked && row.replicates
  );
}

/** Creates accounts, or unlocks existing ones and sets the current password. */
export function createAccounts(
  users: readonly string[],
  password: string,
  existing: ExistingAccounts,
  options: CreationOptions = {},
): readonly Statement[] {
  return createOwnAccounts({
    users,
    host: anyHost,
    credentials: { password },
    grants: [{ privileges: "REPLICATION SLAVE ON *.*" }],
    existing,
    what: `replication account ${users.join(", ")}`,
  }, options);
}

/**
 * Must precede `createAccounts` for an account that is only in MySQL's memory, as after the load of a
 * dump. CREATE USER would leave that as it is, and GRANT would then fail.
 */
export function dropAccounts(
  users: readonly string[],
  options: CreationOptions = {},
): readonly Statement[] {
  if (users.length === 0) return [];
  const names = users.map((user) => quoteAccount(user, anyHost)).join(", ");
  const what = `drop the remains of the account ${users.join(", ")}`;
  return [statement(`DROP USER IF EXISTS ${names}`, what, options)];
}

/**
 * Sets the configured password, which may have changed, on existing accounts. If the server
 * supports it, the old password stays valid for replicas whose agents have not read the new one.
 *
 * This is not written to the binary log: only this server needs it before it has acknowledgements,
 * and if the promotion then failed, it would be an errant transaction. A rejection, for example by
 * a password policy, is not fatal, since the password is usually unchanged.
 *
 * A mysql_native_password account is converted to caching_sha2_password if the upgraded server
 * would otherwise reject it.
 */
export function givePassword(
  accounts: readonly Pick<AccountRow, "user" | "hasPassword" | "native">[],
  password: string,
  version: Version,
): readonly Statement[] {
  if (accounts.length === 0) return [];
  const retains = has(version, "RETAIN CURRENT PASSWORD") && password !== "";
  const changes = accounts.map(({ user, hasPassword, native }) => {
    const convert = isOutdated(version, { native });
    const by = convert ? "IDENTIFIED WITH caching_sha2_password BY" : "IDENTIFIED BY";
    const keep = retains && hasPassword && !convert ? " RETAIN CURRENT PASSWORD" : "";
    return `${quoteAccount(user, anyHost)} ${by} ${quoteString(password)}${keep}`;
  });
  const names = accounts.map(({ user }) => user).join(", ");
  const on = { connection: "marker" } as const;
  return [
    disableBinaryLog,
    statement(
      `ALTER USER ${changes.join(", ")} ${exemptFromPolicy}`,
      `set the password of replication account ${names}`,
      { ...on, kind: "setPassword", secret: true, mayFail: true },
    ),
  ];
}

/** Whether this release disables the account's authentication plugin by default. */
export function isOutdated(version: Version, { native }: Pick<AccountRow, "native">): boolean {
  return native && !has(version, "mysql_native_password enabled by default");
}

/**
 * Replicates the configured password from the primary. Replicas need it when they connect to the
 * next primary before its promotion. A retained old password stays valid.
 */
export function spreadPassword(users: readonly string[], password: string): readonly Statement[] {
  if (users.length === 0) return [];
  const secret = `IDENTIFIED BY ${quoteString(password)}`;
  const changes = users.map((user) => `${quoteAccount(user, anyHost)} ${secret}`).join(", ");
  const what = `replicate the password of replication account ${users.join(", ")}`;
  return [statement(`ALTER USER IF EXISTS ${changes} ${exemptFromPolicy}`, what, {
    kind: "setPassword",
    deadline: "acknowledged",
    connection: "marker",
    secret: true,
    mayFail: true,
  })];
}

/**
 * Locks accounts. While the commit waits for its acknowledgements the server blocks all logins, so
 * call this only while enough replicas are connected.
 */
export function lockAccounts(rows: readonly AccountRow[]): readonly Statement[] {
  const unlocked = rows.filter(({ locked }) => !locked);
  if (unlocked.length === 0) return [];
  const names = unlocked.map(({ user, host }) => quoteAccount(user, host)).join(", ");
  const what = `lock the replication account ${unlocked.map(({ user }) => user).join(", ")}`;
  return [statement(`ALTER USER IF EXISTS ${names} ACCOUNT LOCK`, what, {
    deadline: "acknowledged",
    connection: "marker",
  })];
}

/** 64-bit FNV-1a, folded to 40 bits. Not for secrets. */
function hashOf(whole: string): string {
  let hash = 0xcbf29ce484222325n;
  for (const byte of new TextEncoder().encode(whole)) {
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  }
  return BigInt.asUintN(40, hash ^ (hash >> 40n)).toString(16).padStart(hashCharacters, "0");
}
