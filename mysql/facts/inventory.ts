/** Inspects a server before it joins a cluster, with one login and a few queries. */

import type { Connection } from "../client/client.ts";
import { type ListenAddress, readListenAddress } from "../client/listen_address.ts";
import { type EngineTable, fileEngines, outsideInnodb } from "./engines.ts";
import type { ServerFacts } from "./facts.ts";
import { globalPrivileges, missingPrivileges } from "../accounts/privileges.ts";
import { rowsOf, text } from "../sql/rows.ts";
import type { ServerVariables } from "../server/server_variables.ts";
import { has } from "../capabilities.ts";
import type { Version } from "../version.ts";
import { firstPoll } from "./read_facts.ts";
import { systemSchemasSql } from "./tables.ts";
import { type ClientKeys, readClientKeys } from "./client_keys.ts";
import { recordsDigests } from "../verify/unlogged_hints.ts";

export interface ServerInventory {
  readonly facts: ServerFacts;
  /** As SHOW GLOBAL VARIABLES has them. */
  readonly variables: ServerVariables;
  readonly listenAddress: ListenAddress;
  /** Variables at their compiled-in default; empty if the version does not report that. */
  readonly untouched: ReadonlySet<string>;
  /** Variables set by SET PERSIST. */
  readonly persisted: ReadonlySet<string>;
  /** Accounts with a DNS host name, such as 'app'@'web1.example'. */
  readonly namedAccounts: readonly string[];
  /** Application accounts at localhost, which a TCP login matches only with name resolution. */
  readonly localhostAccounts: readonly string[];
  /** Some tables without a primary or unique key, such as shop.log; null if the scan failed. */
  readonly keylessTables: readonly string[] | null;
  /** Some non-InnoDB application tables; null likewise. */
  readonly otherEngines: readonly EngineTable[] | null;
  readonly clientKeys?: ClientKeys;
  /** Whether performance_schema would show that a session has set sql_log_bin. */
  readonly recordsDigests?: boolean;
  /** CURRENT_USER(). */
  readonly account: string;
  /** Its global privileges, as SHOW GRANTS names them. */
  readonly granted: ReadonlySet<string>;
}

const accountsMax = 5;
/** Host names contain letters; IPv6 addresses also contain colons. */
const namedAccountsQuery =
  "SELECT CONCAT(QUOTE(User), '@', QUOTE(Host)) AS account FROM mysql.user WHERE " +
  "Host REGEXP '[a-z]' AND Host NOT LIKE '%:%' AND Host <> 'localhost' " +
  `ORDER BY User, Host LIMIT ${accountsMax}`;
/**
 * Leaves out the accounts that cannot log in over TCP or also exist at 127.0.0.1, and those of the
 * package and of xenon. The agent's own login is checked separately.
 */
const localhostAccountsQuery =
  "SELECT CONCAT(QUOTE(User), '@', QUOTE(Host)) AS account FROM mysql.user " +
  "WHERE Host = 'localhost' AND account_locked = 'N' " +
  "AND plugin NOT IN ('auth_socket', 'mysql_no_login') " +
  "AND User NOT IN (SELECT User FROM mysql.user WHERE Host = '127.0.0.1') " +
  "AND User NOT IN ('root', 'debian-sys-maint') AND LEFT(User, 6) <> 'xenon_' " +
  `AND CONCAT(User, '@localhost') <> CURRENT_USER() ORDER BY User LIMIT ${accountsMax}`;

const tablesMax = 5;
/** Every member must list the same tables, because doctor merges only equal warnings. */
const firstTables = `ORDER BY t.TABLE_SCHEMA, t.TABLE_NAME LIMIT ${tablesMax}`;
/** Application tables only. */
const keylessTablesQuery = "SELECT CONCAT(t.TABLE_SCHEMA, '.', t.TABLE_NAME) AS name " +
  "FROM information_schema.TABLES t LEFT JOIN information_schema.TABLE_CONSTRAINTS c " +
  "ON c.TABLE_SCHEMA = t.TABLE_SCHEMA AND c.TABLE_NAME = t.TABLE_NAME " +
  "AND c.CONSTRAINT_TYPE IN ('PRIMARY KEY', 'UNIQUE') " +
  "WHERE t.TABLE_TYPE = 'BASE TABLE' AND c.CONSTRAINT_NAME IS NULL AND t.TABLE_SCHEMA NOT IN " +
  `(${systemSchemasSql}) ${firstTables}`;

/** The tables whose rows xenon neither copies nor repairs. */
const otherEnginesQuery = "SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name, ENGINE AS engine " +
  `FROM information_schema.TABLES t WHERE ${outsideInnodb} ` +
  `AND UPPER(ENGINE) NOT IN ('${fileEngines.join("', '")}') ${firstTables}`;

/** Null if the server does not report how its variables were set. */
export function originsQuery(version: Version): string | null {
  if (!has(version, "the table variables_info")) return null;
  // variables_info shows a persisted value only after the next start.
  return "SELECT VARIABLE_NAME AS name, VARIABLE_SOURCE AS source FROM " +
    "performance_schema.variables_info WHERE VARIABLE_SOURCE = 'COMPILED' " +
    "UNION ALL SELECT VARIABLE_NAME, 'PERSISTED' FROM performance_schema.persisted_variables";
}

/**
 * Changes nothing. The scans of all tables come last, because a timeout closes the connection. A
 * `scanMs` of 0 omits them.
 */
export async function readServerInventory(
  connection: Connection,
  deadlineMs: number,
  scanMs: number,
): Promise<ServerInventory> {
  // Without the hint, the server would continue the scan after the timeout.
  const scan = (sql: string) =>
    scanMs === 0
      ? null
      : connection.query(sql.replace("SELECT", `SELECT /*+ MAX_EXECUTION_TIME(${scanMs}) */`), {
        deadlineMs: scanMs,
      })
        .catch(() => null);
  const ask = async (sql: string) => rowsOf(await connection.query(sql, { deadlineMs }));
  const facts = await firstPoll(connection, deadlineMs);
  const grants = (await ask("SHOW GRANTS")).flatMap((row) => Object.values(row).map(String));
  const variables = (await ask("SHOW GLOBAL VARIABLES")).map((row) =>
    [text(row, "Variable_name").toLowerCase(), text(row, "Value", "")] as const
  );
  const query = originsQuery(facts.version);
  const origins = query === null ? [] : await ask(query);
  const from = (source: string) => {
    const own = origins.filter((row) => text(row, "source") === source);
    return new Set(own.map((row) => text(row, "name")));
  };
  const accounts = async (sql: string) =>
    (await ask(sql).catch(() => [])).map((row) => text(row, "account"));
  const [self = {}] = await ask("SELECT CURRENT_USER() AS account");
  return {
    facts: { ...facts, privileges: missingPrivileges(grants, facts.version) },
    variables: new Map(variables),
    listenAddress: await readListenAddress(ask),
    untouched: from("COMPILED"),
    persisted: from("PERSISTED"),
    clientKeys: await readClientKeys(ask, new Map(variables)),
    // A missing privilege is reported separately.
    recordsDigests: await recordsDigests(ask).catch(() => true),
    namedAccounts: await accounts(namedAccountsQuery),
    localhostAccounts: await accounts(localhostAccountsQuery),
    otherEngines: (await scan(otherEnginesQuery))?.map((row) => ({
      schema: text(row, "db"),
      name: text(row, "name"),
      engine: text(row, "engine"),
    })) ?? null,
    keylessTables: (await scan(keylessTablesQuery))?.map((row) => text(row, "name")) ?? null,
    account: text(self, "account"),
    granted: globalPrivileges(grants).granted,
  };
}
