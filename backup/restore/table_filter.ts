/**
 * Restores only some schemas or tables, with MySQL's replication filters. The other tables are dropped first, so
 * that neither the operator nor a RENAME TABLE can take their outdated rows for restored ones.
 */
import type { Connection } from "../../mysql/client/client.ts";
import { quoteTable, type TableName } from "../../mysql/facts/engines.ts";
import { tableArgument } from "../../mysql/sql/names.ts";
import { quoteString } from "../../mysql/sql/quote.ts";
import { text } from "../../mysql/sql/rows.ts";
import { describeSelection, type TablePattern, type TableSelection } from "./target.ts";
import { covers, isSelected, type NameRule, nameRule, readNameMode } from "./table_names.ts";
import { listTables, systemSchemas } from "../../mysql/facts/tables.ts";

const limits = { deadlineMs: 600_000 };

/**
 * Lasts until the server stops.
 *
 * @param empty tables whose rows the backup lacks. They keep their definition, and their changes are ignored.
 */
export async function applyFilter(
  connection: Connection,
  selection: TableSelection,
  empty: readonly TableName[],
): Promise<void> {
  if (describeSelection(selection).length + empty.length === 0) return;
  const schema = await readSchema(connection);
  const { only, exclude } = withParents(schema, selection);
  await connection.query("SET SESSION foreign_key_checks = OFF", limits);
  for (
    const table of schema.tables.filter((candidate) =>
      !isSelected(schema.rule, { only, exclude }, candidate)
    )
  ) {
    await connection.query(`DROP TABLE ${quoteTable(table)}`, limits);
  }
  const like = (name: string) => schema.rule(name).replace(/[\\%_]/g, "\\$&");
  const wild = ({ schema, name }: TablePattern) =>
    `${like(schema)}.${name === null ? "_%" : like(name)}`;
  const exact = empty.map(quoteTable);
  // "%." matches CREATE and DROP DATABASE, and no table. Accounts are in the schema mysql.
  const wanted = only.length === 0 ? [] : ["%.", "mysql.%", ...only.map(wild)];
  await connection.query(
    `CHANGE REPLICATION FILTER REPLICATE_IGNORE_TABLE = (${exact.join()}), ` +
      `REPLICATE_WILD_DO_TABLE = (${wanted.map(quoteString).join()}), ` +
      `REPLICATE_WILD_IGNORE_TABLE = (${exclude.map(wild).map(quoteString).join()})`,
    limits,
  );
}

/** Throws if the replay has not produced what was selected. */
export async function checkSelection(
  connection: Connection,
  selection: TableSelection,
): Promise<void> {
  if (describeSelection(selection).length === 0) return;
  const schema = await readSchema(connection);
  for (const pattern of selection.exclude) assertUnambiguous(schema, pattern);
  const absent = withParents(schema, selection).only.find((pattern) =>
    !schema.tables.some((table) => covers(schema.rule, pattern, table))
  );
  if (absent === undefined) return;
  const name = tableArgument(absent);
  throw new Error(
    selection.only.includes(absent)
      ? `--only ${name} matches no table at this point: check the name and the target`
      : `A restored table has a foreign key to ${name}: add --only ${name}`,
  );
}

/** MySQL's filter joins the names with a dot, so `example.com` and `example` can hit the schema `example.com`. */
function assertUnambiguous({ tables, rule }: Schema, pattern: TablePattern): void {
  const start = rule([pattern.schema, pattern.name].filter((part) => part !== null).join("."));
  const other = tables.find(({ schema, name }) =>
    rule(schema) !== rule(pattern.schema) &&
    (pattern.name === null
      ? rule(schema).startsWith(`${start}.`)
      : [schema, `${schema}.${name}`].map(rule).includes(start))
  );
  if (other === undefined) return;
  const schema = tableArgument({ schema: other.schema, name: null });
  throw new Error(
    `--exclude ${tableArgument(pattern)} can also mean tables of the schema ${schema}: ` +
      `use --exclude ${schema}, or --only`,
  );
}

interface Schema {
  readonly tables: readonly TableName[];
  readonly foreignKeys: readonly { readonly child: TableName; readonly parent: TableName }[];
  readonly rule: NameRule;
}

async function readSchema(connection: Connection): Promise<Schema> {
  const select = (rest: string) => connection.query(`SELECT ${rest}`, limits);
  const tables = await listTables((sql) => connection.query(sql, limits), systemSchemas);
  const keys = await select(
    "CONSTRAINT_SCHEMA AS db, TABLE_NAME AS name, UNIQUE_CONSTRAINT_SCHEMA AS parent_db, " +
      "REFERENCED_TABLE_NAME AS parent FROM information_schema.REFERENTIAL_CONSTRAINTS",
  );
  return {
    tables,
    foreignKeys: keys.map((row) => ({
      child: { schema: text(row, "db"), name: text(row, "name") },
      parent: { schema: text(row, "parent_db"), name: text(row, "parent") },
    })),
    rule: nameRule(await readNameMode((sql) => connection.query(sql, limits))),
  };
}

/** Cascading changes are not in the binary log, so a table needs the replay of the tables that it references. */
function withParents(schema: Schema, selection: TableSelection): TableSelection {
  const key = schema.foreignKeys.find(({ child, parent }) =>
    isSelected(schema.rule, selection, child) && !isSelected(schema.rule, selection, parent)
  );
  if (key === undefined) return selection;
  if (!selection.exclude.some((pattern) => covers(schema.rule, pattern, key.parent))) {
    return withParents(schema, { ...selection, only: [...selection.only, key.parent] });
  }
  const [child, parent] = [key.child, key.parent].map(tableArgument);
  throw new Error(`${child} has a foreign key to the excluded ${parent}: add --exclude ${child}`);
}
