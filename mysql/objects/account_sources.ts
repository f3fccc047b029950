/** The sources of accounts and privileges. No password hash is part of a checksum. */
import { quoteAccount, quoteIdentifier } from "../sql/quote.ts";
import { names, type Source } from "./source.ts";

const needs = "the data dictionary";
const byAccount = { key: ["User", "Host"], ofAccount: true } as const;

export const accounts: readonly Source[] = [{
  ...byAccount,
  table: "mysql.user",
  values: [
    "IFNULL(LENGTH(authentication_string), 0) > 0",
    ...names(`ssl_type ssl_cipher x509_issuer x509_subject max_questions max_updates max_connections
      max_user_connections password_expired password_lifetime account_locked`),
  ],
  details: [
    // A role gets the default plugin of the release that created it.
    "IF(account_locked = 'Y', '', plugin)",
    ...[
      ...names("Password_reuse_history Password_reuse_time Password_require_current"),
      "JSON_EXTRACT(User_attributes, '$.Password_locking')",
      "JSON_LENGTH(User_attributes, '$.additional_password')",
      "JSON_EXTRACT(User_attributes, '$.multi_factor_authentication[*].plugin')",
    ].map((sql) => ({ sql, needs: "account attributes" } as const)),
  ],
}];

/**
 * The accounts that cannot log in, because the server has not loaded their plugin. A built-in plugin
 * can be disabled, as mysql_native_password is by default in MySQL 8.4.
 */
export const withoutPlugin: readonly Source[] = [{
  ...byAccount,
  key: [...byAccount.key, "plugin"],
  table: "mysql.user",
  where: "account_locked = 'N' AND plugin NOT IN ('', 'mysql_no_login') AND plugin NOT IN " +
    "(SELECT PLUGIN_NAME FROM information_schema.PLUGINS WHERE PLUGIN_STATUS = 'ACTIVE')",
}];

/** Equal passwords can have different salts, but a replicated change has the same time everywhere. */
export const passwords: readonly Source[] = [{
  ...byAccount,
  table: "mysql.user",
  where: "LENGTH(authentication_string) > 0",
  values: ["password_last_changed"],
}];

export const defaultRoles: readonly Source[] = [{
  ...byAccount,
  table: "mysql.default_roles",
  values: ["DEFAULT_ROLE_USER", "DEFAULT_ROLE_HOST"],
  needs,
}];

// Privileges, spelled as the columns of mysql.user without "_priv".
const onColumns = names("Select Insert Update References");
const onRoutines = names("Execute Alter_routine Grant");
const onTables = [
  ...onColumns,
  ...names("Delete Create Drop Grant Index Alter Create_view Show_view Trigger"),
];
const onSchemas = [
  ...onTables,
  ...names("Create_tmp_table Lock_tables Create_routine Alter_routine Execute Event"),
];
const onServer = [
  ...onSchemas,
  ...names(`Reload Shutdown Process File Show_db Super Repl_slave Repl_client Create_user
    Create_tablespace`),
];
const irregularNames: Readonly<Record<string, string>> = {
  Grant: "GRANT OPTION",
  Create_tmp_table: "CREATE TEMPORARY TABLES",
  Show_db: "SHOW DATABASES",
  Repl_slave: "REPLICATION SLAVE",
  Repl_client: "REPLICATION CLIENT",
};

/** Yields one row for each privilege that is granted, in its own column or in the column `set`. */
function eachGranted(list: readonly string[], set?: string): string {
  const rows = list.map((privilege, index) => {
    const name = irregularNames[privilege] ?? privilege.replace("_", " ").toUpperCase();
    return `SELECT ${index + 1} AS number, '${name}' AS privilege`;
  });
  const granted = list.map((privilege) =>
    set ? `FIND_IN_SET('${privilege.replace("_", " ")}', ${set}) > 0` : `${privilege}_priv = 'Y'`
  );
  return `JOIN (${rows.join(" UNION ALL ")}) AS known ON ELT(number, ${granted}) = '1'`;
}

function grants(table: string, key: string, rest: Partial<Source>): Source {
  return { table: `mysql.${table}`, key: names(key), ofAccount: true, ...rest };
}

/**
 * Each privilege is an object, so that a difference shows which server has more. The key is the
 * account, the level and what `describeGrant` needs at that level.
 */
export const privileges: readonly Source[] = [
  grants("user", "User Host 'global' privilege", { join: eachGranted(onServer) }),
  grants("user", "User Host 'global' privilege", {
    join: eachGranted(["Create_role", "Drop_role"]),
    where: "Create_user_priv = 'N'",
    needs,
  }),
  // Upgrades add dynamic privileges, and GRANT ALL gives those that a server knows at that moment.
  grants("global_grants", "USER HOST 'global' PRIV WITH_GRANT_OPTION", {
    where: "(USER, HOST) IN (SELECT User, Host FROM mysql.user WHERE Super_priv = 'N')",
    needs,
    sameRelease: true,
  }),
  grants("db", "User Host 'schema' privilege Db", { join: eachGranted(onSchemas) }),
  grants("tables_priv", "User Host 'TABLE' privilege Db Table_name", {
    join: eachGranted(onTables, "Table_priv"),
  }),
  grants("columns_priv", "User Host 'column' privilege Db Table_name Column_name", {
    join: eachGranted(onColumns, "Column_priv"),
  }),
  // With automatic_sp_privileges, a source grants these to the creator, but a replica to the definer.
  grants("procs_priv", "User Host Routine_type privilege Db LOWER(Routine_name)", {
    join: eachGranted(onRoutines, "Proc_priv"),
    where: "CRC32(CONCAT(User, '@', Host)) + CRC32(Db) + CRC32(LOWER(Routine_name)) NOT IN " +
      "(SELECT CRC32(r.DEFINER) + CRC32(r.ROUTINE_SCHEMA) + CRC32(LOWER(r.ROUTINE_NAME)) " +
      "FROM information_schema.ROUTINES AS r)",
  }),
  grants("user", "User Host 'revoke' revoked.privilege revoked.db", {
    join: "JOIN JSON_TABLE(User_attributes, '$.Restrictions[*]' COLUMNS (" +
      "db VARCHAR(64) CHARACTER SET utf8mb4 PATH '$.Database', NESTED PATH '$.Privileges[*]' " +
      "COLUMNS (privilege VARCHAR(64) CHARACTER SET utf8mb4 PATH '$'))) AS revoked",
    needs: "partial revokes",
  }),
  grants("proxies_priv", "User Host 'proxy' Proxied_user Proxied_host With_grant", {}),
  grants("role_edges", "TO_USER TO_HOST 'role' FROM_USER FROM_HOST WITH_ADMIN_OPTION", { needs }),
];

/** The statement for a key of `privileges`. */
export function grantStatement(key: readonly string[]): string {
  const [user = "", host = "", level, name = "", schema = ""] = key;
  if (level !== "revoke") return `GRANT ${describeGrant(key)}`;
  const privilege = name === "GRANT" ? "GRANT OPTION" : quotePrivilege(name);
  return `REVOKE ${privilege} ON ${quoteIdentifier(schema)}.* FROM ${quoteAccount(user, host)}`;
}

function quotePrivilege(name: string): string {
  return /^[\w ]+$/.test(name) ? name : quoteIdentifier(name);
}

function describeGrant([user = "", host = "", level, ...rest]: readonly string[]): string {
  const to = `TO ${quoteAccount(user, host)}`;
  if (level === "role" || level === "proxy") {
    const [otherUser = "", otherHost = "", option] = rest;
    const grant = `${quoteAccount(otherUser, otherHost)} ${to}`;
    if (level === "role") return `${grant}${option === "Y" ? " WITH ADMIN OPTION" : ""}`;
    return `PROXY ON ${grant}${option === "1" ? " WITH GRANT OPTION" : ""}`;
  }
  const [name = "", ...path] = rest;
  const privilege = quotePrivilege(name);
  if (level === "global") {
    return `${privilege} ON *.* ${to}${path[0] === "Y" ? " WITH GRANT OPTION" : ""}`;
  }
  const [schema, object, column] = path.map((part) => part && quoteIdentifier(part));
  if (level === "schema") return `${privilege} ON ${schema}.* ${to}`;
  if (level === "column") return `${privilege} (${column}) ON ${schema}.${object} ${to}`;
  return `${privilege} ON ${level} ${schema}.${object} ${to}`;
}
