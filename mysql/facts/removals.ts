/** What a server's clients use and a later MySQL release has removed. It only reads. */
import { atLeast, type Version } from "../version.ts";
import { isMemberAccountSql } from "../accounts/replication_account.ts";
import { quoteString } from "../sql/quote.ts";
import { type Query, text } from "../sql/rows.ts";
import { systemSchemasSql } from "./tables.ts";

export interface Removal {
  /** "hashing" and "hashing_in_tables" are for MD5() and SHA1(). */
  readonly name: string;
  readonly message: string;
}

interface Rule {
  readonly name: string;
  /** The first series without it. */
  readonly from: readonly [major: number, minor: number];
  /** Each selects examples as `name`. */
  readonly queries: readonly string[];
  readonly describe: (examples: string) => string;
}

const examplesMax = 5;

/** The statements that clients have run since the server started. Digests contain no values. */
function statements(pattern: string): string {
  return "SELECT DISTINCT CONCAT('statements in ', IFNULL(SCHEMA_NAME, 'no schema')) AS name " +
    "FROM performance_schema.events_statements_summary_by_digest " +
    `WHERE UPPER(DIGEST_TEXT) REGEXP ${quoteString(pattern)}`;
}

const hashingCall = "(^|[^A-Z0-9_$.])(MD5|SHA1?)`? *[(]";
type Definitions =
  readonly (readonly [table: string, schema: string, name: string, body: string])[];

const storedObjects: Definitions = [
  ["ROUTINES", "ROUTINE_SCHEMA", "ROUTINE_NAME", "ROUTINE_DEFINITION"],
  ["TRIGGERS", "TRIGGER_SCHEMA", "TRIGGER_NAME", "ACTION_STATEMENT"],
  ["EVENTS", "EVENT_SCHEMA", "EVENT_NAME", "EVENT_DEFINITION"],
  ["VIEWS", "TABLE_SCHEMA", "TABLE_NAME", "VIEW_DEFINITION"],
];
const columnExpression =
  "IF(EXTRA LIKE 'DEFAULT_GENERATED%', COLUMN_DEFAULT, GENERATION_EXPRESSION)";
const tableExpressions: Definitions = [
  ["COLUMNS", "TABLE_SCHEMA", "TABLE_NAME", columnExpression],
  ["STATISTICS", "TABLE_SCHEMA", "TABLE_NAME", "EXPRESSION"],
  ["CHECK_CONSTRAINTS", "CONSTRAINT_SCHEMA", "CONSTRAINT_NAME", "CHECK_CLAUSE"],
];

function matching(definitions: Definitions, pattern: string): readonly string[] {
  return definitions.map(([table, schema, name, body]) =>
    `SELECT DISTINCT CONCAT(${schema}, '.', ${name}) AS name FROM information_schema.${table} ` +
    `WHERE ${schema} NOT IN (${systemSchemasSql}) AND UPPER(${body}) REGEXP ${quoteString(pattern)}`
  );
}

function plugins(from: Rule["from"], names: string): Rule {
  return {
    name: "plugin",
    from,
    queries: [
      "SELECT PLUGIN_NAME AS name FROM information_schema.PLUGINS " +
      `WHERE PLUGIN_STATUS = 'ACTIVE' AND PLUGIN_NAME REGEXP '^(${names})$'`,
    ],
    describe: (found) => `has removed the plugin ${found}: replace or uninstall it first`,
  };
}

function syntax(from: Rule["from"], what: string, queries: readonly string[]): Rule {
  const describe = (found: string) => `has removed ${what}, as used by ${found}: change that first`;
  return { name: "syntax", from, queries, describe };
}

function reserved(from: Rule["from"], words: string): Rule {
  const pattern = `'^(${words})$'`;
  return {
    name: "reserved_word",
    from,
    queries: [
      "SELECT DISTINCT CONCAT_WS('.', TABLE_SCHEMA, TABLE_NAME, " +
      `IF(UPPER(COLUMN_NAME) REGEXP ${pattern}, COLUMN_NAME, NULL)) AS name ` +
      `FROM information_schema.COLUMNS WHERE TABLE_SCHEMA NOT IN (${systemSchemasSql}) ` +
      `AND (UPPER(COLUMN_NAME) REGEXP ${pattern} OR UPPER(TABLE_NAME) REGEXP ${pattern})`,
    ],
    describe: (found) => `reserves the name of ${found}: check that applications quote it`,
  };
}

function rules(replicationUser: string): readonly Rule[] {
  const nativeAccounts = [
    "SELECT CONCAT(QUOTE(User), '@', QUOTE(Host)) AS name FROM mysql.user " +
    "WHERE plugin = 'mysql_native_password' AND account_locked = 'N' " +
    `AND User <> ${quoteString(replicationUser)} ` +
    `AND NOT (${isMemberAccountSql("User", replicationUser)})`,
  ];
  const native = (from: Rule["from"], what: string, alternative: string): Rule => ({
    name: "authentication",
    from,
    queries: nativeAccounts,
    describe: (found) =>
      `${what} mysql_native_password, so ${found} could not log in, and the upgrade stops before ` +
      `the switchover: give each caching_sha2_password with ALTER USER${alternative}`,
  });
  return [
    native(
      [8, 4],
      "disables",
      ", or add loose-mysql_native_password = ON to my.cnf on all members",
    ),
    plugins([8, 4], "keyring_(file|encrypted_file|oci)|authentication_fido|daemon_memcached"),
    syntax([8, 4], "SHOW SLAVE STATUS, FLUSH HOSTS and LOCK TABLES with LOW_PRIORITY", [
      statements("^SHOW SLAVE |^FLUSH .*HOSTS|^LOCK TABLE.* LOW_PRIORITY WRITE"),
    ]),
    reserved([8, 4], "MANUAL|PARALLEL|QUALIFY|TABLESAMPLE"),
    native([9, 0], "has removed", ""),
    reserved([9, 2], "LIBRARY"),
    plugins([9, 3], "version_tokens"),
    reserved([9, 4], "EXTERNAL"),
    {
      name: "hashing",
      from: [9, 6],
      queries: [statements(hashingCall), ...matching(storedObjects, hashingCall)],
      describe: (found) =>
        `needs the component classic_hashing for MD5() and SHA1(), as used by ${found}, and the ` +
        'upgrade stops until each upgraded member has it: "xenon doctor --fix" installs it',
    },
    {
      name: "hashing_in_tables",
      from: [9, 6],
      queries: matching(tableExpressions, hashingCall),
      describe: (found) =>
        `cannot open a table whose definition calls MD5() or SHA1(), as in ${found}, and its ` +
        "upgrade can crash: remove these expressions first",
    },
  ];
}

/** MySQL upgrades only to the next long-term series. No rule applies to 5.7, which cannot share a cluster with 8.0. */
function nextSeries(version: Version): Version {
  const [major = 9, minor = 7] = [[8, 0], [8, 4]]
    .find(([major = 0, minor = 0]) => !atLeast(version, major, minor, 0)) ?? [];
  return { ...version, major, minor, patch: 0 };
}

/** For an upgrade to the next series. */
export async function findRemovals(
  query: Query,
  version: Version,
  replicationUser: string,
): Promise<readonly Removal[]> {
  const next = nextSeries(version);
  const removals: Removal[] = [];
  for (const { name, from, queries, describe } of rules(replicationUser)) {
    if (atLeast(version, ...from, 0) || !atLeast(next, ...from, 0)) continue;
    const names: string[] = [];
    for (const sql of queries) {
      const rows = await query(`${sql} LIMIT ${examplesMax + 1}`);
      names.push(...rows.map((row) => text(row, "name").replace(/\p{C}/gu, "?")));
    }
    if (names.length === 0) continue;
    const found = names.slice(0, examplesMax).join(", ") +
      (names.length > examplesMax ? " and others" : "");
    removals.push({ name, message: `MySQL ${from.join(".")} ${describe(found)}` });
  }
  return removals;
}
