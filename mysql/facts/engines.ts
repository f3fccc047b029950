/** Non-InnoDB tables: replication is not crash-safe for them, and CLONE leaves them empty. */
import { has } from "../capabilities.ts";
import { quoteIdentifier } from "../sql/quote.ts";
import { type Row, text } from "../sql/rows.ts";
import type { Version } from "../version.ts";

export interface TableName {
  readonly schema: string;
  readonly name: string;
}

export interface EngineTable extends TableName {
  /** As information_schema.TABLES spells it: "MyISAM", "MRG_MYISAM". */
  readonly engine: string;
}

/**
 * A condition on information_schema.TABLES for the tables of other engines that store rows on this server.
 * BLACKHOLE and FEDERATED store none, and the two log tables are not replicated.
 */
export const outsideInnodb = "TABLE_TYPE = 'BASE TABLE' " +
  "AND UPPER(ENGINE) NOT IN ('INNODB', 'PERFORMANCE_SCHEMA', 'BLACKHOLE', 'FEDERATED') " +
  "AND NOT (TABLE_SCHEMA = 'mysql' AND TABLE_NAME IN ('general_log', 'slow_log'))";

/** Timeout for a query that visits every table. It reports no progress, and may open each file. */
export const dictionaryScanMs = 3_600_000;

/** The engines outside InnoDB whose rows xenon copies. Each table has its own files, and no redo log. */
export const fileEngines: readonly string[] = ["MYISAM", "MRG_MYISAM", "ARCHIVE", "CSV"];

export function isFileTable({ engine }: EngineTable): boolean {
  return fileEngines.includes(engine.toUpperCase());
}

/** Without the system tables of MySQL 5.7, which differ between servers. */
export async function listFileTables(
  server: {
    readonly version: Version;
    query(sql: string, deadlineMs: number): Promise<readonly Row[]>;
  },
): Promise<readonly EngineTable[]> {
  const own = has(server.version, "the data dictionary") ? "" : "AND TABLE_SCHEMA <> 'mysql' ";
  const rows = await server.query(
    "SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name, ENGINE AS engine " +
      `FROM information_schema.TABLES WHERE ${outsideInnodb} ${own}` +
      `AND UPPER(ENGINE) IN ('${fileEngines.join("', '")}') ` +
      "ORDER BY TABLE_SCHEMA, TABLE_NAME",
    dictionaryScanMs,
  );
  return rows.map((row) => ({
    schema: text(row, "db"),
    name: text(row, "name"),
    engine: text(row, "engine"),
  }));
}

/** The quoted name for SQL. */
export function quoteTable({ schema, name }: TableName): string {
  return `${quoteIdentifier(schema)}.${quoteIdentifier(name)}`;
}

/** The statement that converts a table and keeps its rows. */
export function toInnodb(table: TableName): string {
  return `ALTER TABLE ${quoteTable(table)} ENGINE=InnoDB`;
}

/** "shop.log (MyISAM)". */
export function describeTable({ schema, name, engine }: EngineTable): string {
  return `${schema}.${name} (${engine})`;
}
