/**
 * Lists the data that a copy method may not transfer: non-InnoDB tables, encrypted data, and
 * tablespaces outside the data directory. It is read on the donor before a copy and again on the
 * copy, because DDL can run in between.
 */
import * as v from "valibot";
import { dirname } from "node:path";
import { type EngineTable, fileEngines, outsideInnodb } from "../../mysql/facts/engines.ts";
import { type Query, type Row, text } from "../../mysql/sql/rows.ts";
import { has } from "../../mysql/capabilities.ts";
import { parseVersion, type Version } from "../../mysql/version.ts";
import { grantToSeeAllTables } from "./grants.ts";

/** Length limit of each list that is sent to another agent. One entry is enough to refuse a copy. */
export const entriesMax = 500;

const shortText = v.pipe(v.string(), v.maxLength(4_096));
const listOf = <Entry extends v.GenericSchema>(entry: Entry) =>
  v.pipe(v.array(entry), v.maxLength(entriesMax), v.readonly());

export const engineTableSchema = v.object({
  schema: shortText,
  name: shortText,
  engine: shortText,
});

export const inventorySchema = v.object({
  /** Tables outside InnoDB. Those that no method copies come first. */
  tables: listOf(engineTableSchema),
  encryptedTables: listOf(v.object({ schema: shortText, name: shortText })),
  encryptedTablespaces: listOf(shortText),
  /** Names of the variables for log encryption that are ON. */
  encryptedLogs: listOf(shortText),
  /** One tablespace file for each directory outside the data directory. */
  externalFiles: listOf(shortText),
  /** The GRANT that the account needs to see all tables; null if it has it. */
  missingGrant: v.nullable(shortText),
  /** True for a primary that waits for its first acknowledgement: it cannot commit replicated DDL. */
  waiting: v.optional(v.boolean(), false),
  /** True for a primary whose clients wait for a missing replica: a copy would wait for their commits. */
  blocked: v.optional(v.boolean(), false),
  /** True for Percona Server, where XtraBackup uses LOCK TABLES FOR BACKUP. */
  hasBackupLocks: v.exactOptional(v.boolean()),
});

export type Inventory = Readonly<v.InferOutput<typeof inventorySchema>>;

/** A server with InnoDB tables only, unencrypted and inside its data directory. */
export const plainInventory: Inventory = {
  tables: [],
  encryptedTables: [],
  encryptedTablespaces: [],
  encryptedLogs: [],
  externalFiles: [],
  missingGrant: null,
  waiting: false,
  blocked: false,
};

/** The bit in a tablespace's flags; FSP_FLAGS_MASK_ENCRYPTION in storage/innobase/include/fsp0types.h. */
const encryptionFlag = 8_192;

/** A query on information_schema whose rows are JSON arrays of `columns`, in the column `entry`. */
export function entryQuery(columns: string, rest: string): string {
  return `SELECT CAST(JSON_ARRAY(${columns}) AS CHAR CHARACTER SET utf8mb4) AS entry ` +
    `FROM information_schema.${rest}`;
}

export interface InventoryScope {
  /** Lists all tables, beyond `entriesMax`. */
  readonly complete?: boolean;
  /** Opens no tablespace, which takes minutes if there are many. It misses an encrypted `mysql.ibd`. */
  readonly brief?: boolean;
}

/** Queries on the data dictionary. Their rows are for `inventoryOf`. */
export function dictionaryQueries(
  version: Version,
  { complete = false, brief = false }: InventoryScope = {},
): readonly string[] {
  const limit = complete ? "" : `LIMIT ${entriesMax}`;
  const copied = fileEngines.map((engine) => `'${engine}'`).join(", ");
  const modern = has(version, "the table INNODB_TABLESPACES");
  const spaces = !modern ? "INNODB_SYS_TABLESPACES" : `INNODB_TABLESPACES${brief ? "_BRIEF" : ""}`;
  const files = modern && brief
    ? entryQuery("'file', PATH", `${spaces} WHERE PATH LIKE '/%.ibd'`)
    : entryQuery(
      "'file', FILE_NAME",
      "FILES WHERE FILE_TYPE = 'TABLESPACE' AND FILE_NAME LIKE '/%' AND FILE_ID <> 0",
    );
  const encryptedTables = entryQuery(
    "'encryptedTable', TABLE_SCHEMA, TABLE_NAME",
    `TABLES WHERE UPPER(CREATE_OPTIONS) LIKE '%ENCRYPTION=_Y%' ${limit}`,
  );
  return [
    entryQuery(
      "'table', TABLE_SCHEMA, TABLE_NAME, ENGINE",
      `TABLES WHERE ${outsideInnodb} ` +
        `ORDER BY UPPER(ENGINE) IN (${copied}), TABLE_SCHEMA, TABLE_NAME ${limit}`,
    ),
    ...modern ? [encryptedTables] : [],
    entryQuery("'encryptedTablespace', NAME", `${spaces} WHERE FLAG & ${encryptionFlag} ${limit}`),
    files,
  ];
}

/** The inventory from the rows of `dictionaryQueries`. */
export function inventoryOf(entries: readonly string[]): Inventory {
  const rows = entries.map((entry) => v.parse(v.array(v.string()), JSON.parse(entry)));
  const of = (kind: string) => rows.filter(([first]) => first === kind).map((row) => row.slice(1));
  const files = of("file").map(([path = ""]) => [dirname(path), path] as const);
  return {
    ...plainInventory,
    tables: of("table").map(([schema = "", name = "", engine = ""]) => ({ schema, name, engine })),
    encryptedTables: of("encryptedTable").map(([schema = "", name = ""]) => ({ schema, name })),
    encryptedTablespaces: of("encryptedTablespace").map(([name = ""]) => name),
    externalFiles: [...new Map(files).values()].slice(0, entriesMax),
  };
}

/** The tables whose files are complete only after a flush. */
export async function readBufferedTables(ask: Query): Promise<readonly EngineTable[]> {
  const rows = await ask(entryQuery(
    "'table', TABLE_SCHEMA, TABLE_NAME, ENGINE",
    `TABLES WHERE ${outsideInnodb} AND UPPER(ENGINE) IN ('ARCHIVE', 'CSV')`,
  ));
  return inventoryOf(rows.map((row) => text(row, "entry"))).tables;
}

const logsQuery = "SHOW GLOBAL VARIABLES WHERE Value = 'ON' AND Variable_name IN " +
  "('innodb_redo_log_encrypt', 'innodb_undo_log_encrypt', 'binlog_encryption')";
const backupLocksQuery =
  "SHOW GLOBAL VARIABLES WHERE Value = 'YES' AND Variable_name = 'have_backup_locks'";

/** Reads the inventory of a running server. */
export async function readInventory(
  ask: (sql: string) => Promise<readonly Row[]>,
  scope: InventoryScope = {},
): Promise<Inventory> {
  const [self = {}] = await ask("SELECT CURRENT_USER() AS account, VERSION() AS version");
  const read = parseVersion(text(self, "version"));
  if (!read.ok) throw new Error(read.reason);
  const rows: Row[] = [];
  for (const sql of dictionaryQueries(read.version, scope)) rows.push(...await ask(sql));
  const grants = (await ask("SHOW GRANTS")).flatMap((row) => Object.values(row).map(String));
  const hasBackupLocks = (await ask(backupLocksQuery)).length > 0;
  return {
    ...inventoryOf(rows.map((row) => text(row, "entry"))),
    encryptedLogs: (await ask(logsQuery)).map((row) => text(row, "Variable_name")),
    missingGrant: grantToSeeAllTables(grants, text(self, "account")),
    ...hasBackupLocks && { hasBackupLocks },
  };
}

export interface Inspection {
  readonly inventory: Inventory;
  /** Encrypted tables that the server cannot open. */
  readonly unreadable: readonly string[];
}
