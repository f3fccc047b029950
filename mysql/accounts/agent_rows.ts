/**
 * The agent's account as rows of the grant tables. The operator has defined it, so the agent restores
 * a copy of these rows. Unlike CREATE USER and GRANT, that needs no dynamic privilege, which a session
 * loses with its account.
 */
import { has } from "../capabilities.ts";
import { quoteIdentifier, quoteString } from "../sql/quote.ts";
import { type Query, text } from "../sql/rows.ts";
import type { Version } from "../version.ts";
import { passwordPlugins } from "./passwords.ts";
import { requiredBesides } from "./privileges.ts";

export type StoredRow = Readonly<Record<string, string | null>>;

/** By table. They include the account's default roles. */
export type AgentRows = Readonly<
  Record<"user" | "global_grants" | "default_roles" | "role_edges", readonly StoredRow[]>
>;

export interface AccountName {
  readonly user: string;
  readonly host: string;
}

/** The privileges that the agent uses, by column. A repair after a REVOKE restores no others. */
const usedColumns: Readonly<Record<string, string>> = {
  Select_priv: "SELECT",
  Insert_priv: "INSERT",
  Delete_priv: "DELETE",
  Reload_priv: "RELOAD",
  Process_priv: "PROCESS",
  Grant_priv: "GRANT OPTION",
  Repl_slave_priv: "REPLICATION SLAVE",
  Repl_client_priv: "REPLICATION CLIENT",
  Create_user_priv: "CREATE USER",
  Event_priv: "EVENT",
  Lock_tables_priv: "LOCK TABLES",
  Show_view_priv: "SHOW VIEW",
  Trigger_priv: "TRIGGER",
  Super_priv: "SUPER",
};
const usedDynamic = [
  "BACKUP_ADMIN",
  "CLONE_ADMIN",
  "CONNECTION_ADMIN",
  "PERSIST_RO_VARIABLES_ADMIN",
  "REPLICATION_SLAVE_ADMIN",
  "SYSTEM_USER",
  "SYSTEM_VARIABLES_ADMIN",
  "XA_RECOVER_ADMIN",
];
const limitColumns = [
  "ssl_type",
  "max_questions",
  "max_updates",
  "max_connections",
  "max_user_connections",
];

export async function readAgentRows(
  query: Query,
  account: AccountName,
  version: Version,
): Promise<AgentRows> {
  const select = async (table: string, names: readonly AccountName[], prefix = "") => {
    const conditions = names.map(({ user, host }) =>
      `(${prefix}User = ${quoteString(user)} AND ${prefix}Host = ${quoteString(host)})`
    );
    const rows = await query(`SELECT * FROM mysql.${table} WHERE ${conditions.join(" OR ")}`);
    return rows.map((row) =>
      Object.fromEntries(
        Object.keys(row).map((name) => [name, row[name] === null ? null : text(row, name)]),
      )
    );
  };
  if (!has(version, "dynamic privileges")) {
    const user = await select("user", [account]);
    return { user, global_grants: [], default_roles: [], role_edges: [] };
  }
  const defaults = await select("default_roles", [account]);
  const roles = defaults.map((row) => ({
    user: text(row, "DEFAULT_ROLE_USER"),
    host: text(row, "DEFAULT_ROLE_HOST"),
  }));
  return {
    user: await select("user", [account, ...roles]),
    global_grants: await select("global_grants", [account, ...roles]),
    default_roles: defaults,
    role_edges: roles.length === 0 ? [] : await select("role_edges", [account], "TO_"),
  };
}

export function ownRow(rows: AgentRows, { user, host }: AccountName): StoredRow | undefined {
  return rows.user.find((row) => row.User === user && row.Host === host);
}

/** The privileges that the agent uses, and that only `before` has. */
export function lostPrivileges(before: AgentRows, now: AgentRows): readonly string[] {
  const kept = usedPrivileges(now);
  return usedPrivileges(before).filter((name) => !kept.includes(name));
}

/** Whether the account has lost a privilege without which the agent cannot fence its server. */
export function lostRequired(before: AgentRows, now: AgentRows, version: Version): boolean {
  const lacking = (rows: AgentRows) => requiredBesides(new Set(usedPrivileges(rows)), version);
  return lacking(now).some((name) => !lacking(before).includes(name));
}

function usedPrivileges({ user, global_grants: dynamic }: AgentRows): readonly string[] {
  return [
    ...Object.entries(usedColumns).filter(([column]) => user.some((row) => row[column] === "Y"))
      .map(([, name]) => name),
    ...usedDynamic.filter((name) => dynamic.some(({ PRIV }) => PRIV === name)),
  ];
}

/**
 * The rows to write so that the account is `row`, with its privileges of `now` and the `lost` ones of
 * `before`. They include no role, because other accounts may have it too.
 */
export function withPrivileges(
  row: StoredRow,
  { now, before, lost }: { now: StoredRow; before: AgentRows; lost: readonly string[] },
): AgentRows {
  const columns = Object.keys(now).filter((column) => column.endsWith("_priv")).map((column) =>
    [column, lost.includes(usedColumns[column] ?? "") ? "Y" : now[column] ?? null] as const
  );
  const dynamic = before.global_grants.filter((grant) => lost.includes(grant.PRIV ?? ""));
  return {
    user: [{ ...row, ...Object.fromEntries(columns) }],
    global_grants: dynamic.map((grant) => ({
      ...grant,
      USER: text(row, "User"),
      HOST: text(row, "Host"),
    })),
    default_roles: [],
    role_edges: [],
  };
}

export function limitsDiffer(before: StoredRow, now: StoredRow): boolean {
  return limitColumns.some((column) => before[column] !== now[column]);
}

export function credentialsDiffer(before: StoredRow, now: StoredRow): boolean {
  return before.plugin !== now.plugin ||
    before.authentication_string !== now.authentication_string ||
    secondHash(before) !== secondHash(now);
}

/** The hash that RETAIN CURRENT PASSWORD has kept. */
export function secondHash(row: StoredRow): string | undefined {
  return attributesOf(row).additional_password;
}

function attributesOf(row: StoredRow): { readonly additional_password?: string } {
  return JSON.parse(row.User_attributes ?? "{}");
}

/**
 * `before` with the password that an operator has set in `now`. If the server can hold two passwords,
 * `hash` is the second.
 */
export function withNewPassword(
  before: StoredRow,
  now: StoredRow,
  hash: string | null | undefined,
): StoredRow {
  const { plugin = "", authentication_string = "", password_last_changed = null } = now;
  const row = { ...before, plugin, authentication_string, password_last_changed };
  if (!("User_attributes" in now)) return row;
  const holdsTwo = plugin === before.plugin && passwordPlugins.includes(plugin ?? "") && hash &&
    authentication_string;
  const attributes = { ...attributesOf(before), additional_password: holdsTwo ? hash : undefined };
  const json = JSON.stringify(attributes);
  return { ...row, User_attributes: json === "{}" ? null : json };
}

/** The statements contain password hashes. */
export function writeAgentRows(rows: AgentRows): readonly string[] {
  return Object.entries(rows).flatMap(([table, all]) => {
    const columns = Object.keys(all[0] ?? {});
    const tuples = all.map((row) =>
      `(${columns.map((name) => row[name] === null ? "NULL" : quoteString(text(row, name)))})`
    );
    const names = columns.map((name) => quoteIdentifier(name));
    return all.length === 0 ? [] : [`REPLACE INTO mysql.${table} (${names}) VALUES ${tuples}`];
  });
}
