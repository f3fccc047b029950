/** Creates the accounts that xenon logs in with: those of agents, replicas, clones and restores. */
import { has } from "../capabilities.ts";
import { type Statement, statement } from "../plans/plan.ts";
import { quoteAccount, quoteString } from "../sql/quote.ts";
import type { Version } from "../version.ts";
import { exemptFromPolicy } from "./passwords.ts";

export interface Grant {
  /** The text between GRANT and TO. */
  readonly privileges: string;
  readonly grantOption?: boolean;
}

export const grantAll: Grant = { privileges: "ALL ON *.*", grantOption: true };

export interface ExistingAccounts {
  readonly version: Version;
  /** `native`: it uses mysql_native_password. */
  readonly rows: readonly { readonly user: string; readonly native: boolean }[];
}

export interface OwnAccounts {
  readonly users: readonly string[];
  readonly host: string;
  /** `stored` is an SQL literal with the authentication string of that plugin. */
  readonly credentials:
    | { readonly password: string; readonly plugin?: string }
    | { readonly plugin: string; readonly stored: string };
  readonly grants: readonly Grant[];
  /** By default an existing account keeps its requirement. */
  readonly tls?: "NONE" | "SSL";
  /** Needed if the statements are logged, and the accounts may exist. */
  readonly existing?: ExistingAccounts;
  /** Names the accounts in messages, as in "the clone account". */
  readonly what: string;
}

export type CreationOptions = Partial<Pick<Statement, "deadline" | "connection" | "mayFail">>;

/**
 * A well-formed hash that no password has. Null unless the server would log the password in clear text
 * in place of its hash, which also stops a replica that lacks the account.
 */
function placeholderFor(user: string, existing: ExistingAccounts | undefined): string | null {
  const logs = "the password of a skipped CREATE USER in the binary log";
  const row = existing?.rows.find((row) => row.user === user);
  if (existing === undefined || row === undefined || !has(existing.version, logs)) return null;
  return row.native
    ? `WITH 'mysql_native_password' AS '*${"0".repeat(40)}'`
    : `WITH 'caching_sha2_password' AS '$A$005$${"x".repeat(63)}'`;
}

/**
 * Creates the accounts, or brings existing ones to the same state, so the statements can be repeated.
 * A new account is unlocked last, so that nothing logs in before it has its privileges.
 */
export function createOwnAccounts(
  { users, host, credentials, grants, tls, existing, what }: OwnAccounts,
  options: CreationOptions = {},
): readonly Statement[] {
  if (users.length === 0) return [];
  const names = users.map((user) => quoteAccount(user, host));
  const method = "password" in credentials
    ? `BY ${quoteString(credentials.password)}`
    : `AS ${credentials.stored}`;
  const plugin = credentials.plugin === undefined ? "" : `WITH ${quoteString(credentials.plugin)} `;
  const requirement = tls === undefined ? "" : ` REQUIRE ${tls}`;
  const define = (identify: (user: string) => string) => {
    const accounts = users.map((user) =>
      `${quoteAccount(user, host)} IDENTIFIED ${identify(user)}`
    );
    return `${accounts.join(", ")}${requirement} ${exemptFromPolicy}`;
  };
  const definition = define(() => plugin + method);
  const initial = define((user) => placeholderFor(user, existing) ?? plugin + method);
  const hidden = { ...options, secret: true };
  return [
    statement(`CREATE USER IF NOT EXISTS ${initial} ACCOUNT LOCK`, `create ${what}`, hidden),
    ...grants.map(({ privileges, grantOption }) => {
      const option = grantOption ? " WITH GRANT OPTION" : "";
      const sql = `GRANT ${privileges} TO ${names.join(", ")}${option}`;
      return statement(sql, `grant privileges to ${what}`, options);
    }),
    statement(`ALTER USER ${definition} ACCOUNT UNLOCK`, `set up ${what}`, {
      ...hidden,
      kind: "setPassword",
    }),
  ];
}

/** A local account with all privileges. */
export function createAdministrator(user: string, password: string): readonly Statement[] {
  const host = "localhost";
  const what = `the account ${quoteAccount(user, host)}`;
  return createOwnAccounts({
    users: [user],
    host,
    credentials: { password },
    grants: [grantAll],
    what,
  });
}
