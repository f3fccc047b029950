/** Reads the statements that create a server's objects on another server. None drops or replaces anything. */
import { has } from "../capabilities.ts";
import { quoteAccount, quoteIdentifier, quoteString } from "../sql/quote.ts";
import { flag, integer, type Query, type Row, text } from "../sql/rows.ts";
import { readVersion } from "../version.ts";
import { grantStatement } from "./account_sources.ts";
import { readShown, type StoredType } from "./bodies.ts";
import type { Difference } from "./compare.ts";
import type { Kind } from "./kinds.ts";

type Key = Difference["key"];
type Define = (query: Query, key: Key) => Promise<readonly string[]>;

/** mysql.user.User_attributes. */
interface Attributes {
  readonly Restrictions?: readonly { readonly Database: string; readonly Privileges: string[] }[];
}

/** By the value of mysql.func.ret. */
const returnTypes = ["STRING", "REAL", "INTEGER", "ROW", "DECIMAL"];
const keyringAdvice = "A keyring plugin needs early-plugin-load in my.cnf, and a restart";
/** Triggers that agree in these columns fire in the order of their creation. */
const triggerPlace = [
  "TRIGGER_SCHEMA",
  "EVENT_OBJECT_TABLE",
  "EVENT_MANIPULATION",
  "ACTION_TIMING",
];
const triggerOrder =
  "Its table has several triggers for one event, whose order a copy could change";
const zoneTables = ["time_zone", "time_zone_transition_type", "time_zone_transition"];

const definitions: Partial<Record<Kind, Define>> = {
  component: (_, [urn = ""]) => Promise.resolve([`INSTALL COMPONENT ${quoteString(urn)}`]),
  async plugin(query, [name = ""]) {
    const row = await find(query, "information_schema.PLUGINS", { PLUGIN_NAME: name });
    // INSTALL PLUGIN loads it after InnoDB, which could then not recover its encrypted tables.
    if (text(row, "PLUGIN_TYPE") === "KEYRING") throw new Error(keyringAdvice);
    return [`INSTALL PLUGIN ${quoteIdentifier(name)} SONAME ${quoted(row, "PLUGIN_LIBRARY")}`];
  },
  async loadable_function(query, [name = ""]) {
    const row = await find(query, "mysql.func", { name });
    const type = text(row, "type") === "aggregate" ? "AGGREGATE FUNCTION" : "FUNCTION";
    const returns = `RETURNS ${returnTypes[integer(row, "ret")]}`;
    return [`CREATE ${type} ${quoteIdentifier(name)} ${returns} SONAME ${quoted(row, "dl")}`];
  },
  async resource_group(query, [name = ""]) {
    const table = "information_schema.RESOURCE_GROUPS";
    const row = await find(query, table, { RESOURCE_GROUP_NAME: name });
    return [
      `CREATE RESOURCE GROUP ${quoteIdentifier(name)} TYPE = ${text(row, "RESOURCE_GROUP_TYPE")} ` +
      `VCPU = ${text(row, "VCPU_IDS")} THREAD_PRIORITY = ${integer(row, "THREAD_PRIORITY")} ` +
      (flag(row, "RESOURCE_GROUP_ENABLED") ? "ENABLE" : "DISABLE"),
    ];
  },
  /** The zone keeps its number, so that later row events apply. A number that is in use is an error. */
  async time_zone(query, [name = ""]) {
    const zone = await find(query, "mysql.time_zone_name", { Name: name });
    const statements = [insert("time_zone_name", [zone])];
    for (const table of zoneTables) {
      const rows = await query(
        `SELECT * FROM mysql.${table} WHERE Time_zone_id = ${integer(zone, "Time_zone_id")}`,
      );
      if (rows.length > 0) statements.push(insert(table, rows));
    }
    return statements;
  },
  async schema(query, [name = ""]) {
    const [row = {}] = await query(`SHOW CREATE DATABASE ${quoteIdentifier(name)}`);
    return [text(row, "Create Database")];
  },
  function: storedObject("FUNCTION"),
  procedure: storedObject("PROCEDURE"),
  view: storedObject("VIEW"),
  async trigger(query, key) {
    const [schema = "", name = ""] = key;
    const table = "information_schema.TRIGGERS";
    const row = await find(query, table, { TRIGGER_SCHEMA: schema, TRIGGER_NAME: name });
    const alike = await query(
      select(table, Object.fromEntries(triggerPlace.map((column) => [column, text(row, column)]))),
    );
    if (alike.length > 1) throw new Error(triggerOrder);
    return await storedObject("TRIGGER")(query, key);
  },
  async privilege(query, key) {
    const [user = "", host = "", level, name = ""] = key;
    if (level !== "global") return [grantStatement(key)];
    // A global privilege must not arrive without its partial revokes. SHOW GRANTS omits some.
    const row = await find(query, "mysql.user", { User: user, Host: host });
    const { Restrictions = [] }: Attributes = JSON.parse(text(row, "User_attributes", "") || "{}");
    const revoked = name === "GRANT OPTION" ? "GRANT" : name;
    const revokes = Restrictions.filter(({ Privileges }) => Privileges.includes(revoked))
      .map(({ Database }) => grantStatement([user, host, "revoke", revoked, Database]));
    return [grantStatement(key), ...revokes];
  },
  async default_role(query, [user = "", host = ""]) {
    const rows = await query(select("mysql.default_roles", { USER: user, HOST: host }));
    const roles = rows.map((row) =>
      quoteAccount(text(row, "DEFAULT_ROLE_USER"), text(row, "DEFAULT_ROLE_HOST"))
    );
    return [`SET DEFAULT ROLE ${roles.join(", ")} TO ${quoteAccount(user, host)}`];
  },
};

/**
 * Whether the object can safely be created on a replica. What the primary lacks may have been removed
 * on purpose: UNINSTALL, for example, leaves a plugin on all replicas.
 */
export function canCopy(kind: Kind, state: Difference["state"]): boolean {
  return state === "missing" && (kind === "account" || kind in definitions);
}

/** The statements for one session. Accounts are refused; see `defineAccount`. */
export async function defineObjects(query: Query, kind: Kind, keys: readonly Key[]) {
  const define = definitions[kind];
  if (define === undefined) throw new Error(`Objects of the kind ${kind} cannot be copied`);
  const statements: string[] = [];
  for (const key of keys) statements.push(...await define(query, key));
  if (kind === "time_zone") return ["START TRANSACTION", ...statements, "COMMIT"];
  // Otherwise GRANT would create a missing account, without a password.
  if (kind === "privilege" && has(await readVersion(query), "the mode NO_AUTO_CREATE_USER")) {
    return ["SET SESSION sql_mode = 'TRADITIONAL'", ...statements];
  }
  return statements;
}

/**
 * Statements for the server that has the account. They change nothing there, and its replicas create
 * the account from the binary log, so no agent sends a password hash.
 */
export async function defineAccount(
  query: Query,
  [user = "", host = ""]: Key,
  /** Rejects unless every replica has loaded this plugin. Otherwise its applier would stop. */
  checkPlugin: (plugin: string) => Promise<void>,
) {
  const account = quoteAccount(user, host);
  if (!has(await readVersion(query), "the data dictionary")) {
    throw new Error(
      "MySQL 5.7 does not log CREATE USER for an existing account: save its definition and " +
        "grants, run DROP USER IF EXISTS on the primary, and create it again",
    );
  }
  const row = await find(query, "mysql.user", { User: user, Host: host });
  const hash = text(row, "authentication_string", "");
  const isRole = hash === "" && row.account_locked === "Y" && row.password_expired === "Y";
  if (isRole) return [`CREATE ROLE IF NOT EXISTS ${account}`];
  if (hash === "" && text(row, "plugin").endsWith("_password")) {
    throw new Error(`${account} has no password, so a password policy could stop the applier`);
  }
  if (text(row, "User_attributes", "").includes('"multi_factor_authentication"')) {
    throw new Error(`${account} has several authentication factors`);
  }
  await checkPlugin(text(row, "plugin"));
  const [shown = {}] = await query(`SHOW CREATE USER ${account}`);
  // The default roles, which precede REQUIRE, may be missing too, and that would stop the applier.
  const options = /^(?:'(?:[^'\\]|\\.)*'|`[^`]*`|[^'`])*? (REQUIRE .*)$/s
    .exec(String(Object.values(shown)[0]))?.[1];
  if (options === undefined) throw new Error(`Cannot read the definition of ${account}`);
  const identified = `IDENTIFIED WITH ${quoted(row, "plugin")}`;
  const password = hash === "" ? "" : ` AS ${quoteString(hash)}`;
  const changedAt = text(row, "password_last_changed", "");
  return [
    // The password keeps its age, and so expires on all servers at once.
    ...changedAt === "" ? [] : [`SET timestamp = UNIX_TIMESTAMP(${quoteString(changedAt)})`],
    `CREATE USER IF NOT EXISTS ${account} ${identified}${password} ${options}`,
  ];
}

/** @throws {Error} if this server could run only a part of these statements. */
export async function checkStatements(query: Query, statements: readonly string[]): Promise<void> {
  if (!statements.some((sql) => sql.startsWith("REVOKE "))) return;
  const [row = {}] = await query("SELECT @@GLOBAL.partial_revokes AS allowed");
  if (flag(row, "allowed")) return;
  throw new Error(
    'An account has a partial revoke, which needs "xenon cluster set partial_revokes=ON"',
  );
}

function storedObject(type: StoredType): Define {
  return async (query, key) => {
    const { row, definition } = await readShown(query, type, key);
    return [
      `USE ${quoteIdentifier(key[0] ?? "")}`,
      `SET SESSION sql_mode = ${quoteString(text(row, "sql_mode", ""))}, ` +
      `collation_connection = ${quoted(row, "collation_connection")}`,
      definition,
    ];
  };
}

function select(table: string, columns: Readonly<Record<string, string>>): string {
  const conditions = Object.keys(columns).map((name) => `${name} = ${quoted(columns, name)}`);
  return `SELECT * FROM ${table} WHERE ${conditions.join(" AND ")}`;
}

async function find(query: Query, table: string, columns: Readonly<Record<string, string>>) {
  const [row] = await query(select(table, columns));
  if (row === undefined) throw new Error("The object no longer exists");
  return row;
}

function insert(table: string, rows: readonly Row[]): string {
  const tuples = rows.map((row) => `(${Object.keys(row).map((column) => quoted(row, column))})`);
  return `INSERT INTO mysql.${table} VALUES ${tuples}`;
}

function quoted(row: Row, column: string): string {
  return quoteString(text(row, column));
}
