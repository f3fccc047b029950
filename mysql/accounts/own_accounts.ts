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
  readonly version?: Version;
  /** Names the accounts in messages, as in "the clone account". */
  readonly what: string;
}

export type CreationOptions = Partial<Pick<Statement, "deadline" | "connection" | "mayFail">>;

/** A well-formed hash that no password has. */
const noPassword = `WITH 'caching_sha2_password' AS '$A$005$${"x".repeat(63)}'`;

/**
 * Creates the accounts, or brings existing ones to the same state, so the statements can be repeated.
 * A new account is unlocked last, so that nothing logs in before it has its privileges.
 */
export function createOwnAccounts(
  { users, host, credentials, grants, tls, version, what }: OwnAccounts,
  options: CreationOptions = {},
): readonly Statement[] {
  if (users.length === 0) return [];
  const names = users.map((user) => quoteAccount(user, host));
  const method = "password" in credentials
    ? `BY ${quoteString(credentials.password)}`
    : `AS ${credentials.stored}`;
  const plugin = credentials.plugin === undefined ? "" : `WITH ${quoteString(credentials.plugin)} `;
  const requirement = tls === undefined ? "" : ` REQUIRE ${tls}`;
  const define = (identified: string) => {
    const accounts = names.map((name) => `${name} IDENTIFIED ${identified}`).join(", ");
    return `${accounts}${requirement} ${exemptFromPolicy}`;
  };
  const definition = define(plugin + method);
  // It would be logged in clear text in place of the hash, and stop a replica that lacks the account.
  const omitsPassword = version !== undefined &&
    has(version, "the password of a skipped CREATE USER in the binary log");
  const initial = omitsPassword ? define(noPassword) : definition;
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
