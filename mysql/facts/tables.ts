/** Lists a server's tables, and tells its own schemas from those of applications. */
import { quoteString } from "../sql/quote.ts";
import { type Query, text } from "../sql/rows.ts";
import type { TableName } from "./engines.ts";

export const systemSchemas = ["mysql", "sys", "performance_schema", "information_schema"];

/** For `NOT IN (...)`. */
export const systemSchemasSql = systemSchemas.map(quoteString).join(", ");

/** Reads only names, for which MySQL 8.0 and later open no table. Views are omitted. */
export async function listTables(
  query: Query,
  exceptSchemas: readonly string[] = [],
): Promise<readonly TableName[]> {
  const rows = await query(
    "SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name FROM information_schema.TABLES " +
      "WHERE TABLE_TYPE = 'BASE TABLE'" +
      exceptSchemas.map((schema) => ` AND TABLE_SCHEMA <> ${quoteString(schema)}`).join(""),
  );
  return rows.map((row) => ({ schema: text(row, "db"), name: text(row, "name") }));
}
