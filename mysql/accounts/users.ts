/**
 * Validates the operator's account commands and turns them into statements.
 *
 * No input reaches SQL unchecked: names, patterns and passwords are quoted by `mysql/sql/quote.ts`,
 * and privileges must be on a fixed list. The cluster's own accounts are refused, as are names that
 * would shadow them at login.
 */

import { type Statement, statement } from "../plans/plan.ts";
import { hasControl, quoteAccount, quoteIdentifier, quoteString } from "../sql/quote.ts";
import {
  anyDatabase,
  grantableByName,
  maskPrivilege,
  masksFor,
  namedDatabasesMax,
  patternOf,
} from "./grant_scopes.ts";
import { createOwnAccounts, grantAll } from "./own_accounts.ts";

/** MySQL identifies an account by user name and host pattern. */
export interface AccountName {
  readonly user: string;
  /** A host, an address or a pattern such as "10.0.0.%"; "%" is any. */
  readonly host: string;
}

/** What an account may do. */
export type Grants =
  | { readonly kind: "everything" }
  | {
    readonly kind: "some";
    readonly privileges: readonly string[];
    /** A database, or MySQL's pattern of names; "*" is all of them except MySQL's own. */
    readonly database: string;
    /** "*" is all of them. */
    readonly table: string;
  };

export type Scope = Pick<Extract<Grants, { kind: "some" }>, "database" | "table">;

/** A change of one account. */
export type AccountRequest =
  | AccountName & {
    readonly kind: "create";
    readonly password: string;
    /** Only with a client certificate. */
    readonly requireX509: boolean;
    readonly grants: Grants;
  }
  | AccountName & { readonly kind: "password"; readonly password: string }
  | AccountName & { readonly kind: "drop" };

/** What must be known about the server first. */
export interface AccountFacts {
  readonly exists: boolean;
  /** Whether the agent or the replicas log in with this name. */
  readonly isOwn: (user: string) => boolean;
  /** For a new account with some privileges. */
  readonly server?: {
    readonly databases: readonly string[];
    readonly partialRevokes: boolean;
    /** The result of `sharingHostsQuery`. */
    readonly sharingHosts: readonly string[];
  };
}

/** The statements of a change, and those that undo a partial one. */
export type AccountPlan =
  | { readonly kind: "refuse"; readonly reason: string }
  | {
    readonly kind: "run";
    readonly first: Statement;
    readonly rest: readonly Statement[];
    /** Runs when one of `rest` failed. */
    readonly undo: readonly Statement[];
  };

/** The privileges that `createuserwithgrants` may choose from. */
export const normalPrivileges: readonly string[] = [
  "ALTER",
  "ALTER ROUTINE",
  "CREATE",
  "CREATE ROUTINE",
  "CREATE TEMPORARY TABLES",
  "CREATE VIEW",
  "DELETE",
  "DROP",
  "EXECUTE",
  "EVENT",
  "INDEX",
  "INSERT",
  "LOCK TABLES",
  "PROCESS",
  "RELOAD",
  "SELECT",
  "SHOW DATABASES",
  "SHOW VIEW",
  "UPDATE",
  "TRIGGER",
  "REFERENCES",
  "REPLICATION SLAVE",
  "REPLICATION CLIENT",
];

/** MySQL grants these only on *.*. */
const globalOnly = new Set([
  "PROCESS",
  "RELOAD",
  "SHOW DATABASES",
  "REPLICATION SLAVE",
  "REPLICATION CLIENT",
]);

/**
 * What `createuser` gives. The other global privileges show binary logs or statements, which can
 * contain password hashes, or affect the whole server.
 */
export const applicationPrivileges: readonly string[] = normalPrivileges.filter((word) =>
  word === "SHOW DATABASES" || !globalOnly.has(word)
);

/** Privileges that can be granted on a table. */
const ofTables = new Set([
  "ALTER",
  "CREATE",
  "CREATE VIEW",
  "DELETE",
  "DROP",
  "INDEX",
  "INSERT",
  "REFERENCES",
  "SELECT",
  "SHOW VIEW",
  "TRIGGER",
  "UPDATE",
]);

/** Limits of the server, in characters or bytes. */
const userCharactersMax = 32;
const hostCharactersMax = 255;
const nameCharactersMax = 64;
/** MySQL's programs cut a longer password at their prompt. */
const passwordBytesMax = 79;

/**
 * Parses a list such as `SELECT, insert,` into distinct upper-case privileges. `ALL` becomes
 * the privileges that it stands for in `scope`.
 *
 * @throws {SyntaxError} naming what is not in the list.
 */
export function parsePrivileges(text: string, scope: Scope): readonly string[] {
  const words = text.replace(/,\s*$/, "").split(",").map((word) =>
    word.trim().replace(/\s+/g, " ").toUpperCase()
  ).flatMap((word) => word === "ALL" || word === "ALL PRIVILEGES" ? allPrivilegesOn(scope) : word);
  const unknown = words.filter((word) => !normalPrivileges.includes(word));
  if (unknown.length > 0) {
    const quoted = unknown.map((word) => `"${word.slice(0, 40)}"`).join(", ");
    throw new SyntaxError(
      `Cannot grant ${quoted}: the privileges are ${normalPrivileges.join(", ")}`,
    );
  }
  return [...new Set(words)];
}

function allPrivilegesOn({ database, table }: Scope): readonly string[] {
  if (database === "*") {
    throw new SyntaxError(
      'Cannot grant "ALL" on all databases: name one with --database, or use xenon mysql createsuperuser',
    );
  }
  return table === "*" ? normalPrivileges.filter((word) => !globalOnly.has(word)) : [...ofTables];
}

/** The statements for a request, or why it is refused. */
export function planAccount(request: AccountRequest, facts: AccountFacts): AccountPlan {
  const reason = nameProblem(request, facts.isOwn) ?? passwordProblem(request) ??
    grantProblem(request) ?? existenceProblem(request, facts.exists) ??
    serverProblem(request, facts);
  if (reason !== undefined) return { kind: "refuse", reason };
  const account = quoteAccount(request.user, request.host);
  const shown = shownAccount(request);
  const drop = change(`DROP USER ${account}`, `drop the account ${shown}`);
  switch (request.kind) {
    case "drop":
      return { kind: "run", first: drop, rest: [], undo: [] };
    case "password": {
      const sql = `ALTER USER ${account} IDENTIFIED BY ${quoteString(request.password)}`;
      const first = change(sql, `set the password of ${shown}`, { secret: true });
      return { kind: "run", first, rest: [], undo: [] };
    }
    case "create": {
      const [create, ...setUp] = copyAccountStatements(request);
      if (create !== undefined) return { kind: "run", first: create, rest: setUp, undo: [drop] };
      const require = request.requireX509 ? " REQUIRE X509" : "";
      const sql = `CREATE USER ${account} IDENTIFIED BY ${quoteString(request.password)}${require}`;
      const first = change(sql, `create the account ${shown}`, { secret: true });
      const rest = grantStatements(request.grants, account, facts.server?.databases ?? [])
        .map((grant) => change(grant, `grant privileges to ${shown}`));
      return { kind: "run", first, rest, undo: [drop] };
    }
  }
}

/** `restore --copy` requests its temporary account as an operator does. Empty for any other account. */
function copyAccountStatements(
  { user, host, password, grants, requireX509 }: Extract<AccountRequest, { kind: "create" }>,
): readonly Statement[] {
  if (!/^xenon_copy_[0-9a-f]{16}$/.test(user) || grants.kind !== "everything" || requireX509) {
    return [];
  }
  const what = `the account ${shownAccount({ user, host })}`;
  return createOwnAccounts(
    { users: [user], host, credentials: { password }, grants: [grantAll], what },
    { deadline: "acknowledged", connection: "marker" },
  );
}

/** Formats an account for messages, never for SQL. */
export function shownAccount({ user, host }: AccountName): string {
  return `"${user}"@"${host}"`;
}

function change(sql: string, what: string, options: { readonly secret?: boolean } = {}): Statement {
  // A separate connection, so that waiting for acknowledgements does not block the change queue.
  return statement(sql, what, { deadline: "acknowledged", connection: "marker", ...options });
}

/** The masks come first, so that the account is never without them, on any server. */
function grantStatements(
  grants: Grants,
  account: string,
  databases: readonly string[],
): readonly string[] {
  if (grants.kind === "everything") return [`GRANT ALL ON *.* TO ${account} WITH GRANT OPTION`];
  const { privileges, database, table } = grants;
  const grant = (words: readonly string[], scope: string) =>
    words.length === 0 ? [] : [`GRANT ${words.join(", ")} ON ${scope} TO ${account}`];
  if (table !== "*") {
    return grant(privileges, `${quoteIdentifier(database)}.${quoteIdentifier(table)}`);
  }
  const grantOnEach = (words: readonly string[], names: readonly string[]) =>
    names.flatMap((name) => grant(words, `${quoteIdentifier(name)}.*`));
  const pattern = patternOf(database);
  const local = privileges.filter((word) => !globalOnly.has(word));
  const named = pattern === anyDatabase ? grantableByName(databases) : [];
  return [
    ...grantOnEach([maskPrivilege], local.length === 0 ? [] : masksFor(pattern)),
    ...grantOnEach(local, [pattern, ...named.length > namedDatabasesMax ? [] : named]),
    ...grant(privileges.filter((word) => globalOnly.has(word)), "*.*"),
  ];
}

/** The privileges that are granted on `anyDatabase`. */
export function grantedEverywhere(grants: Grants): readonly string[] {
  if (grants.kind === "everything" || grants.table !== "*") return [];
  if (patternOf(grants.database) !== anyDatabase) return [];
  return grants.privileges.filter((word) => !globalOnly.has(word));
}

function serverProblem(request: AccountRequest, { server }: AccountFacts): string | undefined {
  if (request.kind !== "create" || server === undefined) return undefined;
  const [host] = server.sharingHosts;
  if (host !== undefined) {
    return `MySQL would share privileges between it and ${shownAccount({ ...request, host })}, ` +
      "because one of them is for all databases: choose another user name";
  }
  if (!server.partialRevokes || grantedEverywhere(request.grants).length === 0) return undefined;
  const { length } = grantableByName(server.databases);
  if (length > 0 && length <= namedDatabasesMax) return undefined;
  return `partial_revokes is ON, so each database is granted by name, and there are ${length}: ` +
    "name one with xenon mysql createuserwithgrants --database";
}

function nameProblem(request: AccountRequest, isOwn: AccountFacts["isOwn"]): string | undefined {
  const { user, host } = request;
  if (user === "") {
    return "the user name is empty: an anonymous account would catch other users' logins";
  }
  if (hasControl(user) || hasControl(host)) return "the name contains a control character";
  if ([...user].length > userCharactersMax) {
    return `the user name has ${[...user].length} characters; the maximum is ${userCharactersMax}`;
  }
  if (/[\u{10000}-\u{10ffff}]/u.test(user)) {
    return "MySQL user names cannot contain characters beyond U+FFFF, such as emoji";
  }
  if (host === "") return 'the host is empty: "%" is any host';
  if (host.length > hostCharactersMax) {
    return `the host has ${host.length} characters; the maximum is ${hostCharactersMax}`;
  }
  if (!/^[\x21-\x7e]+$/.test(host)) return "the host is not a valid name, address or pattern";
  if (user.startsWith("mysql.")) return `"${user}" is reserved by MySQL`;
  if (!isOwn(user)) return undefined;
  return `the cluster itself logs in as "${user}": choose another name, or change that account in ` +
    "MySQL together with the config of every node";
}

function passwordProblem(request: AccountRequest): string | undefined {
  if (request.kind === "drop") return undefined;
  const bytes = new TextEncoder().encode(request.password).length;
  if (bytes === 0 && !(request.kind === "create" && request.requireX509)) {
    return "the password is empty";
  }
  if (hasControl(request.password)) return "the password contains a control character";
  if (bytes <= passwordBytesMax) return undefined;
  return `the password has ${bytes} bytes, but the prompt of MySQL's clients reads only ` +
    `${passwordBytesMax}: use a shorter one`;
}

function grantProblem(request: AccountRequest): string | undefined {
  if (request.kind !== "create" || request.grants.kind === "everything") return undefined;
  const { database, table, privileges } = request.grants;
  if (privileges.length === 0) return "no privilege is named";
  const invalid = privileges.filter((word) => !normalPrivileges.includes(word));
  if (invalid.length > 0) return `unknown privileges: ${invalid.join(", ").slice(0, 80)}`;
  for (const [word, name] of [["database", database], ["table", table]] as const) {
    const { length } = [...name];
    if (length === 0) return `the ${word} name is empty: "*" is all of them`;
    if (length > nameCharactersMax) {
      return `the ${word} name has ${length} characters; the maximum is ${nameCharactersMax}`;
    }
    if (hasControl(name)) return `the ${word} name contains a control character`;
  }
  if (database === "*" && table !== "*") return `a table without a database: name the database`;
  const wrong = database === "*"
    ? []
    : privileges.filter((word) => globalOnly.has(word) || (table !== "*" && !ofTables.has(word)));
  if (wrong.length === 0) return undefined;
  const scope = table === "*" ? "one database" : "one table";
  return `${wrong.join(", ")} cannot be granted on ${scope}`;
}

function existenceProblem(request: AccountRequest, exists: boolean): string | undefined {
  const shown = shownAccount(request);
  if (request.kind === "create") return exists ? `the account ${shown} already exists` : undefined;
  return exists ? undefined : `there is no account ${shown}`;
}
