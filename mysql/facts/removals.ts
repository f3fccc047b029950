/** What a server's clients use and a later MySQL release has removed. It only reads. */
import { has } from "../capabilities.ts";
import type { Version } from "../version.ts";
import { isMemberAccountSql } from "../accounts/replication_account.ts";
import { quoteString } from "../sql/quote.ts";
import { type Query, text } from "../sql/rows.ts";
import type { ReadFiles } from "../server/option_files.ts";
import { systemSchemasSql } from "./tables.ts";

export interface Removal {
  /** "hashing" and "hashing_in_tables" are for MD5() and SHA1(). */
  readonly name: string;
  readonly message: string;
}

interface Server {
  readonly version: Version;
  readonly replicationUser: string;
  readonly optionFiles: Pick<ReadFiles, "options" | "required">;
}

interface Rule {
  readonly name: string;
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

function plugins(names: string): Rule {
  return {
    name: "plugin",
    queries: [
      "SELECT PLUGIN_NAME AS name FROM information_schema.PLUGINS " +
      `WHERE PLUGIN_STATUS = 'ACTIVE' AND PLUGIN_NAME REGEXP '^(${names})$'`,
    ],
    describe: (found) => `has removed the plugin ${found}: replace or uninstall it first`,
  };
}

function syntax(what: string, queries: readonly string[]): Rule {
  const describe = (found: string) => `has removed ${what}, as used by ${found}: change that first`;
  return { name: "syntax", queries, describe };
}

function reserved(words: string): Rule {
  const pattern = `'^(${words})$'`;
  return {
    name: "reserved_word",
    queries: [
      "SELECT DISTINCT CONCAT_WS('.', TABLE_SCHEMA, TABLE_NAME, " +
      `IF(UPPER(COLUMN_NAME) REGEXP ${pattern}, COLUMN_NAME, NULL)) AS name ` +
      `FROM information_schema.COLUMNS WHERE TABLE_SCHEMA NOT IN (${systemSchemasSql}) ` +
      `AND (UPPER(COLUMN_NAME) REGEXP ${pattern} OR UPPER(TABLE_NAME) REGEXP ${pattern})`,
    ],
    describe: (found) => `reserves the name of ${found}: check that applications quote it`,
  };
}

/** xenon converts the accounts of replicas and of clones itself. */
function nativePassword({ replicationUser }: Server, what: string, alternative = ""): Rule {
  const isAgent = "CONCAT(User, '@', Host) = CURRENT_USER()";
  return {
    name: "authentication",
    queries: [
      `SELECT CONCAT(QUOTE(User), '@', QUOTE(Host), IF(${isAgent}, ' (the agent)', '')) AS name ` +
      "FROM mysql.user WHERE plugin = 'mysql_native_password' AND account_locked = 'N' AND " +
      `User <> 'xenon_clone' AND NOT (${isMemberAccountSql("User", replicationUser)}) ` +
      `ORDER BY ${isAgent} DESC`,
    ],
    describe: (found) =>
      `${what} mysql_native_password, so ${found} could not log in, and the upgrade stops before ` +
      `the switchover: give each caching_sha2_password with ALTER USER${alternative}`,
  };
}

function keepsNativePassword({ optionFiles: { options } }: Server): boolean {
  const value = options.get("mysql-native-password");
  return value !== undefined && !/^(OFF|0|FALSE)$/i.test(value ?? "");
}

/** mysqld notices an unknown option only after it has upgraded the data directory. */
export const removedOptions = {
  "8.4": `admin-ssl avoid-temporal-upgrade binlog-transaction-dependency-tracking
    default-authentication-plugin expire-logs-days log-bin-use-v1-row-events master-info-file
    master-info-repository old-style-user-limits relay-log-info-file relay-log-info-repository
    show-old-temporals skip-host-cache skip-ssl slave-rows-search-algorithms ssl
    transaction-write-set-extraction`.split(/\s+/),
  "9.7": `innodb-log-file-size innodb-log-files-in-group innodb-undo-tablespaces
    mysql-native-password replica-parallel-type slave-parallel-type temptable-use-mmap`.split(
    /\s+/,
  ),
};

/** By the long-term series that has removed them. MySQL cannot skip one in an upgrade. */
const rules = {
  "8.4": (server: Server): readonly Rule[] => [
    ...keepsNativePassword(server) ? [] : [nativePassword(
      server,
      "disables",
      ", or add loose-mysql_native_password = ON to my.cnf on all members",
    )],
    plugins("keyring_(file|encrypted_file|oci)|authentication_fido|daemon_memcached"),
    syntax("the SHOW SLAVE statements, FLUSH HOSTS and LOCK TABLES with LOW_PRIORITY", [
      statements("^SHOW SLAVE |^FLUSH .*HOSTS|^LOCK TABLE.* LOW_PRIORITY WRITE"),
    ]),
    reserved("MANUAL|PARALLEL|QUALIFY|TABLESAMPLE"),
  ],
  "9.7": (server: Server): readonly Rule[] => [
    nativePassword(server, "has removed"),
    plugins("version_tokens"),
    reserved("EXTERNAL|LIBRARY"),
    {
      name: "hashing",
      queries: [statements(hashingCall), ...matching(storedObjects, hashingCall)],
      describe: (found) =>
        `needs the component classic_hashing for MD5() and SHA1(), as used by ${found}, and the ` +
        'upgrade stops until each upgraded member has it: "xenon doctor --fix" installs it',
    },
    {
      name: "hashing_in_tables",
      queries: matching(tableExpressions, hashingCall),
      describe: (found) =>
        `cannot open a table whose definition calls MD5() or SHA1(), as in ${found}, and its ` +
        "upgrade can crash: remove these expressions first",
    },
  ],
};

/** Null for the newest series, and for 5.7, which cannot share a cluster with 8.0. */
function nextSeries(version: Version): keyof typeof rules | null {
  if (!has(version, "the data dictionary")) return null;
  if (has(version, "SHOW SLAVE STATUS")) return "8.4";
  return has(version, "the component classic_hashing") ? null : "9.7";
}

/** For an upgrade to the next series. */
export async function findRemovals(query: Query, server: Server): Promise<readonly Removal[]> {
  const next = nextSeries(server.version);
  if (next === null) return [];
  const removals: Removal[] = [];
  const options = removedOptions[next].filter((name) => server.optionFiles.required.has(name));
  if (options.length > 0) {
    const message = `MySQL ${next} does not start with ${options.join(", ")}: remove that from ` +
      'my.cnf on all members, or add the prefix "loose-"';
    removals.push({ name: "option", message });
  }
  for (const { name, queries, describe } of rules[next](server)) {
    const names: string[] = [];
    for (const sql of queries) {
      const rows = await query(`${sql} LIMIT ${examplesMax + 1}`);
      names.push(...rows.map((row) => text(row, "name").replace(/\p{C}/gu, "?")));
    }
    if (names.length === 0) continue;
    const found = names.slice(0, examplesMax).join(", ") +
      (names.length > examplesMax ? " and others" : "");
    removals.push({ name, message: `MySQL ${next} ${describe(found)}` });
  }
  return removals;
}
