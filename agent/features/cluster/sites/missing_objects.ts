/** Finds what the source's applications may use, and a dump of their schemas does not contain. */
import { messageOf } from "../../../../lib/text.ts";
import { anyMemberAccountPattern } from "../../../../mysql/accounts/replication_account.ts";
import { type Query, text } from "../../../../mysql/sql/rows.ts";
import { systemSchemasSql } from "../../../../mysql/facts/tables.ts";

const inUserSchema = (column: string) => `${column} NOT IN (${systemSchemasSql})`;
const objects = (table: string, prefix: string) => {
  const schema = `${prefix}_SCHEMA`;
  return `SELECT CONCAT(${schema}, '.', ${prefix}_NAME) AS name FROM information_schema.${table} ` +
    `WHERE ${inUserSchema(schema)}`;
};
const grants = (table: string, on: string) =>
  `SELECT CONCAT(REPLACE(GRANTEE, '''', ''), ' on ', ${on}) AS name, PRIVILEGE_TYPE AS detail FROM information_schema.${table} ` +
  "WHERE PRIVILEGE_TYPE IN ('SELECT', 'INSERT', 'UPDATE', 'DELETE', 'EXECUTE', 'TRIGGER', 'EVENT')";

const accountsSql = "SELECT CONCAT(User, '@', Host) AS name FROM mysql.user";
/** The source lists triggers and events only to an account with those privileges. */
const stored = { TRIGGERS: "TRIGGER", VIEWS: "TABLE", ROUTINES: "ROUTINE", EVENTS: "EVENT" };
const accountKinds = {
  accounts: [accountsSql],
  "privileges of": [
    grants("USER_PRIVILEGES", "'*.*'"),
    grants("SCHEMA_PRIVILEGES", "TABLE_SCHEMA"),
    grants("TABLE_PRIVILEGES", "TABLE_SCHEMA, '.', TABLE_NAME"),
  ],
};
const installedKinds = {
  "loadable functions": ["SELECT name FROM mysql.func"],
  plugins: [
    "SELECT PLUGIN_NAME AS name FROM information_schema.PLUGINS WHERE PLUGIN_STATUS = 'ACTIVE' " +
    "AND (PLUGIN_TYPE IN ('STORAGE ENGINE', 'FTPARSER') AND PLUGIN_LIBRARY IS NOT NULL OR PLUGIN_NAME IN " +
    "(SELECT plugin FROM mysql.user WHERE account_locked = 'N'))",
  ],
  "time zones in": ["SELECT 'mysql.time_zone_name' AS name FROM mysql.time_zone_name LIMIT 1"],
};
/** The accounts of MySQL itself, of xenon and of managed services. */
const serviceAccount =
  /^(mysql\.|xenon_(agent|clone|copy|trial)|rds(admin|repladmin|_)|AWS_|azure_|cloudsql|cloudiam)/;
const memberAccount = new RegExp(anyMemberAccountPattern);
/** For an existing account, MySQL 8.0 logs the password of CREATE USER in a form that stops the applier. */
const createAccount =
  "run CREATE USER IF NOT EXISTS without a password, ALTER USER with its password, and GRANT";
const shownMax = 20;

/**
 * `problems` prevent a promotion. `warnings` name what belongs to the installation, and what is not
 * known. `user` is the standby's account on a plain server. Another cluster needs it here too, to
 * follow this one after a switch.
 */
export async function missingObjects(local: Query, source: Query, user: string | null) {
  const problems: string[] = [];
  const warnings: string[] = [];
  const check = async (kind: string, repair: string | null, find: () => Promise<string[]>) => {
    try {
      const names = [...new Set(await find())];
      if (names.length === 0) return;
      const shown = names.slice(0, shownMax).join(", ");
      const more = names.length > shownMax ? ` and ${names.length - shownMax} more` : "";
      const lack = `this cluster lacks the ${kind} ${shown}${more}`;
      if (repair === null) warnings.push(`warning: ${lack}`);
      else problems.push(`${lack}: on the source, ${repair} while this cluster follows`);
    } catch (error) {
      warnings.push(`warning: the comparison with the source is incomplete: ${messageOf(error)}`);
    }
  };
  // The source may lack such an account too. Otherwise it is among the missing accounts.
  await check("definers", null, () => missingDefiners(local));
  const isNeeded = (name: string) =>
    !serviceAccount.test(name) && (user === null || !name.startsWith(`${user}@`)) &&
    !memberAccount.test(name.slice(0, name.indexOf("@")));
  for (const [kind, queries] of Object.entries(accountKinds)) {
    const find = async () => (await onlyOn(source, local, queries)).filter(isNeeded);
    await check(kind, createAccount, find);
  }
  for (const [table, prefix] of Object.entries(stored)) {
    const find = () => onlyOn(source, local, [objects(table, prefix)]);
    await check(table.toLowerCase(), "run DROP ... IF EXISTS and CREATE for each", find);
  }
  for (const [kind, queries] of Object.entries(installedKinds)) {
    await check(kind, null, () => onlyOn(source, local, queries));
  }
  return { problems, warnings };
}

async function onlyOn(source: Query, local: Query, queries: readonly string[]): Promise<string[]> {
  const names: string[] = [];
  for (const sql of queries) {
    const theirs = await source(sql);
    const ours = new Set((await local(sql)).map((row) => JSON.stringify(row)));
    for (const row of theirs) if (!ours.has(JSON.stringify(row))) names.push(text(row, "name"));
  }
  return names;
}

/** Replicated rows run no triggers, so these fail only after the promotion, with error 1449. */
async function missingDefiners(local: Query): Promise<string[]> {
  const accounts = new Set((await local(accountsSql)).map((row) => text(row, "name")));
  const missing = new Map<string, string>();
  for (const [table, prefix] of Object.entries(stored)) {
    for (
      const row of await local(objects(table, prefix).replace(" FROM", ", DEFINER AS account FROM"))
    ) {
      const account = text(row, "account");
      if (!accounts.has(account)) missing.set(account, `${account} (of ${text(row, "name")})`);
    }
  }
  return [...missing.values()];
}
