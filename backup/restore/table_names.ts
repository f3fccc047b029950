/** Matches the names of schemas and tables as MySQL does, and looks them up on a server. */
import * as v from "valibot";
import type { TableName } from "../../mysql/facts/engines.ts";
import { lowerCase } from "../../mysql/sql/names.ts";
import { quoteString } from "../../mysql/sql/quote.ts";
import { type Query, text } from "../../mysql/sql/rows.ts";
import type { TablePattern, TableSelection } from "./target.ts";

/** Returns a name as the server compares it. */
export type NameRule = (name: string) => string;

/** `mode` is the value of lower_case_table_names. */
export function nameRule(mode: string): NameRule {
  return mode === "0" ? (name) => name : lowerCase;
}

export async function readNameMode(query: Query): Promise<string> {
  const [row = {}] = await query("SELECT @@lower_case_table_names AS mode");
  return text(row, "mode");
}

/** Whether the pattern includes a table, or all that another pattern includes. */
export function covers(rule: NameRule, pattern: TablePattern, other: TablePattern): boolean {
  return rule(pattern.schema) === rule(other.schema) &&
    (pattern.name === null || other.name !== null && rule(pattern.name) === rule(other.name));
}

export function isSelected(
  rule: NameRule,
  { only, exclude }: TableSelection,
  table: TableName,
): boolean {
  const includesTable = (pattern: TablePattern) => covers(rule, pattern, table);
  return (only.length === 0 || only.some(includesTable)) && !exclude.some(includesTable);
}

const names = v.array(v.object({ schema: v.string(), name: v.string() }));
export const targetsParams = v.object({ schemas: v.array(v.string()), tables: names });
export const targetsSchema = v.object({
  nameMode: v.string(),
  /** The requested names that a table or view has. */
  existing: names,
  readOnlySchemas: v.array(v.string()),
  /** The session of a running import. The key is part of an RPC result. */
  copySession: v.nullable(v.string()),
});

const objectSchema = v.object({ kind: v.string(), schema: v.string(), name: v.string() });
export const objectsParams = v.object({ schemas: v.array(v.string()) });
/** The GTID set is read after the names. */
export const objectsSchema = v.object({ objects: v.array(objectSchema), executed: v.string() });

/** A table, view, routine or event. */
export type SchemaObject = Readonly<v.InferOutput<typeof objectSchema>>;
export type TargetNames = v.InferOutput<typeof targetsParams>;
export type Targets = v.InferOutput<typeof targetsSchema>;

/** What would obstruct an import under these names. Reads only the data dictionary's entries for them. */
export async function readTargets(query: Query, wanted: TargetNames): Promise<Targets> {
  const nameMode = await readNameMode(query);
  const rule = nameRule(nameMode);
  const isListed = async (rest: string) =>
    (await query(`SELECT 1 FROM information_schema.${rest}`)).length > 0;
  const existing: TableName[] = [];
  for (const { schema, name } of wanted.tables) {
    const table = { schema: rule(schema), name: rule(name) };
    if (await isListed(`TABLES WHERE ${isTable(table)}`)) existing.push(table);
  }
  const readOnlySchemas: string[] = [];
  for (const schema of wanted.schemas.map(rule)) {
    const name = quoteString(schema);
    const readOnly =
      "SCHEMATA /*!80022 JOIN information_schema.SCHEMATA_EXTENSIONS USING (SCHEMA_NAME) */ " +
      `WHERE SCHEMA_NAME = ${name} AND (FALSE /*!80022 OR OPTIONS LIKE '%READ ONLY=1%' */)`;
    if (await isListed(readOnly)) readOnlySchemas.push(schema);
  }
  const [lock = {}] = await query("SELECT IS_USED_LOCK('xenon_copy') AS id");
  return { nameMode, existing, readOnlySchemas, copySession: text(lock, "id", "") || null };
}

/** A condition on a view of information_schema. */
export function isTable({ schema, name }: TableName): string {
  return `TABLE_SCHEMA = ${quoteString(schema)} AND TABLE_NAME = ${quoteString(name)}`;
}
