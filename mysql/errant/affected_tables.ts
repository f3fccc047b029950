/** Lists the tables that errant transactions may have changed, which mysql/verify/ then compares. */
import { listTables, systemSchemas } from "../facts/tables.ts";
import { type Query, text } from "../sql/rows.ts";
import type { TableName } from "../verify/table.ts";

/**
 * The tables with these names (`schema.table`), or with `all` every user table too. Tables that a foreign key
 * cascades to are included, because the binary log does not show those changes.
 */
export async function affectedTables(
  query: Query,
  names: readonly string[],
  all: boolean,
): Promise<readonly TableName[]> {
  const keys = await query(
    "SELECT CONCAT(UNIQUE_CONSTRAINT_SCHEMA, '.', REFERENCED_TABLE_NAME) AS parent, " +
      "CONCAT(CONSTRAINT_SCHEMA, '.', TABLE_NAME) AS child " +
      "FROM information_schema.REFERENTIAL_CONSTRAINTS " +
      "WHERE UPDATE_RULE IN ('CASCADE', 'SET NULL') OR DELETE_RULE IN ('CASCADE', 'SET NULL')",
  );
  // Lower case, as lower_case_table_names may differ from what a statement spelled.
  const wanted = new Set(names.map((name) => name.toLowerCase()));
  for (const parent of wanted) {
    const children = keys.filter((row) => text(row, "parent").toLowerCase() === parent);
    for (const row of children) wanted.add(text(row, "child").toLowerCase());
  }
  return (await listTables(query)).filter(({ schema, name }) =>
    wanted.has(`${schema}.${name}`.toLowerCase()) || (all && !systemSchemas.includes(schema))
  );
}
