/** Chooses the restored tables to copy to the primary, and finds name conflicts before any row is copied. */
import { quoteString } from "../../mysql/sql/quote.ts";
import { type Row, text } from "../../mysql/sql/rows.ts";
import { type Table, tableLabel, type TableName } from "../../mysql/verify/table.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import { type ForeignKey, splitDefinition } from "./copy_sql.ts";
import { describePattern, type TablePattern } from "./target.ts";
import { quoteTable } from "../../mysql/facts/engines.ts";
import { systemSchemas } from "../../mysql/facts/tables.ts";

export interface CopyRequest {
  readonly source: TableReader;
  readonly primary: TableReader;
  readonly patterns: readonly TablePattern[];
  /** The schema on the primary, instead of each table's own. */
  readonly into: string | undefined;
  /** The tables whose rows the backup lacks. */
  readonly excluded: readonly TableName[];
  readonly report: (line: string) => void;
}

export interface TableCopy {
  readonly table: Table;
  readonly target: TableName;
  /** Its name until it is complete. */
  readonly staging: TableName;
  readonly body: string;
  readonly foreignKeys: readonly ForeignKey[];
  /** From information_schema, in the order in which they fire. */
  readonly triggers: readonly Row[];
}

/** The names of a copy's account and of its unfinished tables. */
export const temporaryNames = /^xenon_copy_[0-9a-f]{16}$/;

export function temporaryName(): string {
  return `xenon_copy_${crypto.getRandomValues(new Uint8Array(8)).toHex()}`;
}

export function isSameTable(a: TableName, b: TableName): boolean {
  return a.schema === b.schema && a.name === b.name;
}

export async function planCopy(request: CopyRequest): Promise<readonly TableCopy[]> {
  const { source, primary, patterns, into, report } = request;
  if (systemSchemas.includes(into?.toLowerCase() ?? "")) {
    throw new Error(`${into} is MySQL's own schema`);
  }
  const restored = (await source.tables()).filter(({ name }) => !temporaryNames.test(name));
  const copies: TableCopy[] = [];
  for (const pattern of patterns) {
    const tables = restored.filter((table) =>
      isSameTable(table, { ...pattern, name: pattern.name ?? table.name })
    );
    if (tables.length === 0) {
      throw new Error(`${describePattern(pattern)} matches no restored table`);
    }
    if (pattern.name === null) {
      report(`Views, routines and events of ${pattern.schema} are not copied`);
    }
    for (const table of tables) {
      const target = { schema: into ?? table.schema, name: table.name };
      const earlier = copies.find((copy) => isSameTable(copy.target, target))?.table;
      if (earlier !== undefined) {
        if (isSameTable(earlier, table)) continue;
        throw new Error(`Two tables would become ${tableLabel(target)}: use a schema for each`);
      }
      if (!await exists(primary, "TABLE", target)) {
        copies.push(await planTable(request, table, target));
      } else if (pattern.name !== null) throw conflict("table", target);
      else report(`Not copied: ${tableLabel(target)} exists on the primary`);
    }
  }
  if (copies.length > 0) return copies;
  throw new Error("All of these tables exist on the primary: use another schema with --into");
}

async function planTable(
  request: CopyRequest,
  name: TableName,
  target: TableName,
): Promise<TableCopy> {
  const { source, primary, excluded, report } = request;
  const table = (await source.describe(name))!;
  if (table.engine === "MEMORY") {
    report(`Warning: no backup has the rows of the MEMORY table ${tableLabel(name)}`);
  } else if (excluded.some((other) => isSameTable(other, name))) {
    throw new Error(
      `The backup lacks the rows of ${
        tableLabel(name)
      }: restore with another --backup, or name other tables`,
    );
  }
  const [row = {}] = await source.query(`SHOW CREATE TABLE ${quoteTable(name)}`);
  const { body, foreignKeys } = splitDefinition(text(row, "Create Table"), name.schema);
  const triggers = await readTriggers(request, name);
  for (const [kind, objects] of [["TRIGGER", triggers], ["CONSTRAINT", foreignKeys]] as const) {
    for (const object of objects) {
      const wanted = { ...target, name: String(object.name) };
      if (await exists(primary, kind, wanted)) throw conflict(kind.toLowerCase(), wanted);
    }
  }
  return {
    table,
    target,
    staging: { ...target, name: temporaryName() },
    body,
    foreignKeys,
    triggers,
  };
}

/** Changes to a copy in another schema must not reach the tables in use. */
async function readTriggers({ source, into, report }: CopyRequest, { schema, name }: TableName) {
  const triggers = await source.query(
    "SELECT TRIGGER_NAME AS name, DEFINER AS definer, ACTION_TIMING AS timing, " +
      "EVENT_MANIPULATION AS event, ACTION_STATEMENT AS body FROM information_schema.TRIGGERS " +
      `WHERE EVENT_OBJECT_SCHEMA = ${quoteString(schema)} ` +
      `AND EVENT_OBJECT_TABLE = ${quoteString(name)} ORDER BY ACTION_ORDER`,
  );
  if ((into ?? schema) === schema) return triggers;
  const unquoted = (value: unknown) => String(value).replace(/[`"]/g, "");
  const schemas = (await source.query("SHOW DATABASES")).flatMap(Object.values).map(unquoted);
  const qualified = new RegExp(`(?<!\\w)(${schemas.map(RegExp.escape).join("|")})\\s*\\.`, "i");
  return triggers.filter((trigger) => {
    const named = qualified.exec(unquoted(text(trigger, "body")))?.[1];
    if (named) report(`Not copied: the trigger ${trigger.name}, which names the schema ${named}`);
    return !named;
  });
}

const views = { TABLE: "TABLES", TRIGGER: "TRIGGERS", CONSTRAINT: "REFERENTIAL_CONSTRAINTS" };

export async function exists(
  server: TableReader,
  kind: keyof typeof views,
  { schema, name }: TableName,
) {
  const rows = await server.query(
    `SELECT 1 FROM information_schema.${views[kind]} ` +
      `WHERE ${kind}_SCHEMA = ${quoteString(schema)} AND ${kind}_NAME = ${quoteString(name)}`,
  );
  return rows.length > 0;
}

function conflict(kind: string, name: TableName): Error {
  return new Error(
    `The ${kind} ${
      tableLabel(name)
    } exists on the primary and is never replaced: use another schema with --into`,
  );
}
