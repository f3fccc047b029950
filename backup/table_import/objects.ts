/** Imports triggers, routines, views and events, each with the settings of the session that created it. */
import { isDeepStrictEqual } from "node:util";
import { has } from "../../mysql/capabilities.ts";
import { quoteTable } from "../../mysql/facts/engines.ts";
import { quoteIdentifier, quoteString } from "../../mysql/sql/quote.ts";
import { type Query, text } from "../../mysql/sql/rows.ts";
import { readVersion, type Version } from "../../mysql/version.ts";
import { grantToSeeAllTables } from "../physical/grants.ts";
import type { SchemaObject } from "../restore/table_names.ts";
import { tableLabel, type TableName } from "../../mysql/verify/table.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import { computingSettings, readBytes, runDdlBytes, withSettings } from "./session.ts";
import { fromBytes, renameSchema, toBytes, triggerBody } from "./sql.ts";

export interface ObjectName extends TableName {
  readonly kind: "TRIGGER" | "FUNCTION" | "PROCEDURE" | "VIEW" | "EVENT" | "LIBRARY";
}

export interface StoredObject extends ObjectName {
  /** The bytes of its CREATE statement. An event is disabled in it. */
  readonly statement: string;
  /** The session variables that MySQL stores with it. */
  readonly settings: Readonly<Record<string, string>>;
  /** The default of its schema when it was created, which its variables use. A view has none. */
  readonly schemaCollation: string | undefined;
}

export function objectLabel(object: ObjectName): string {
  return `the ${object.kind.toLowerCase()} ${tableLabel(object)}`;
}

/** Everything in a schema but its tables and triggers. */
export async function listObjects(
  server: { readonly version: Version; readonly query: Query },
  schema: string,
): Promise<ObjectName[]> {
  const objects: ObjectName[] = [];
  const views = [
    ["ROUTINES", "ROUTINE", "ROUTINE_TYPE"],
    ["VIEWS", "TABLE", "'VIEW'"],
    ["EVENTS", "EVENT", "'EVENT'"],
    ...has(server.version, "the table LIBRARIES") ? [["LIBRARIES", "LIBRARY", "'LIBRARY'"]] : [],
  ];
  for (const [view, prefix, kind] of views) {
    const rows = await server.query(
      `SELECT ${kind} AS kind, ${prefix}_NAME AS name, ${prefix}_SCHEMA AS db ` +
        `FROM information_schema.${view} ` +
        `WHERE ${prefix}_SCHEMA = ${quoteString(schema)} ORDER BY 1, 2`,
    );
    // MySQL 5.7 also lists the routines of a schema whose name differs only in case.
    for (const row of rows.filter((row) => text(row, "db") === schema)) {
      objects.push({
        kind: text(row, "kind") as ObjectName["kind"],
        schema,
        name: text(row, "name"),
      });
    }
  }
  return objects;
}

/** All that an import of these schemas could create, and then the server's GTID set. */
export async function listSchemas(query: Query, schemas: readonly string[]) {
  const grants = (await query("SHOW GRANTS")).flatMap((row) => Object.values(row).map(String));
  if (grantToSeeAllTables(grants, "@") !== null) throw new Error("The agent cannot see all tables");
  const version = await readVersion(query);
  let objects: SchemaObject[] = [];
  for (const schema of schemas) {
    const tables = await query(
      "SELECT TABLE_NAME AS name FROM information_schema.TABLES " +
        `WHERE TABLE_SCHEMA = ${quoteString(schema)} AND TABLE_TYPE = 'BASE TABLE'`,
    );
    objects = objects.concat(
      tables.map((row) => ({ kind: "TABLE", schema, name: text(row, "name") })),
      await listObjects({ version, query }, schema),
    );
  }
  const [row = {}] = await query("SELECT @@GLOBAL.gtid_executed AS executed");
  return { objects, executed: text(row, "executed") };
}

const identifier = '(?:(?:`[^`]*`)+|(?:"[^"]*")+)';
/**
 * MySQL prints the start of a statement and its comment in UTF-8, and the rest as the client sent
 * it. A statement up to the end of its object's name: `CREATE DEFINER=app@localhost VIEW shop.v`,
 * with quoted names.
 */
const head = new RegExp(
  `^CREATE .*? (?:TRIGGER|FUNCTION|PROCEDURE|VIEW|EVENT) ${identifier}(?:\\.${identifier})?`,
  "s",
);
/** The string after COMMENT in the definition of a routine or a disabled event. */
const comment = /(?<=\n {4}COMMENT | DISABLE COMMENT )'(?:[^'\\]|\\.|'')*'/s;
/** The last word of `ON COMPLETION PRESERVE ENABLE`, or `DISABLE ON SLAVE` in its place. */
const eventState = /(?<= ON COMPLETION (?:NOT )?PRESERVE )(ENABLE|DISABLE( ON \w+)?)/;
const sessionVariables = ["sql_mode", "time_zone", "character_set_client", "collation_connection"];

/** The object as it would be in `schema`. */
export async function readObject(
  server: TableReader,
  { kind, ...name }: ObjectName,
  schema = name.schema,
): Promise<StoredObject> {
  const show = () => readBytes(server, `SHOW CREATE ${kind} ${quoteTable(name)}`);
  const row = kind === "VIEW" ? await qualifiedView(server, show) : await show();
  const created =
    Object.entries(row).find(([column]) => /^(Create |SQL Original)/.test(column))![1];
  const settings = Object.fromEntries(
    Object.entries(row).filter(([column]) => sessionVariables.includes(column)),
  );
  let statement = created;
  if (kind === "VIEW") statement = renameSchema(created, name.schema, schema);
  if (kind === "EVENT") statement = created.replace(eventState, "DISABLE");
  return {
    kind,
    schema,
    name: name.name,
    statement,
    settings,
    schemaCollation: row["Database Collation"],
  };
}

/** The text of a view omits the default schema, so it is longest in one that the view does not use. */
async function qualifiedView(server: TableReader, show: () => ReturnType<typeof readBytes>) {
  const rows = [];
  for (const schema of ["information_schema", "performance_schema", "mysql"]) {
    await server.query(`USE ${schema}`);
    rows.push(await show());
  }
  return rows.sort((a, b) => b["Create View"]!.length - a["Create View"]!.length)[0]!;
}

/** The triggers of a table as they would be on `target`, in the order in which they fire. */
export async function readTriggers(
  server: TableReader,
  { schema, name }: TableName,
  target: TableName,
): Promise<readonly StoredObject[]> {
  const rows = await server.query(
    "SELECT TRIGGER_NAME AS name, DEFINER AS definer, ACTION_TIMING AS timing, " +
      "EVENT_MANIPULATION AS event FROM information_schema.TRIGGERS " +
      `WHERE EVENT_OBJECT_SCHEMA = ${quoteString(schema)} ` +
      `AND EVENT_OBJECT_TABLE = ${quoteString(name)} ORDER BY ACTION_ORDER, TRIGGER_NAME`,
  );
  const triggers: StoredObject[] = [];
  for (const row of rows) {
    const named = { kind: "TRIGGER", schema, name: text(row, "name") } as const;
    const trigger = await readObject(server, named, target.schema);
    const definer = text(row, "definer").split(/@(?=[^@]*$)/).map(quoteString).join("@");
    const tableName = quoteIdentifier(target.name);
    const start = `CREATE DEFINER = ${definer} TRIGGER ${quoteIdentifier(named.name)} ` +
      `${text(row, "timing")} ${text(row, "event")} ON ${tableName} FOR EACH ROW`;
    triggers.push({ ...trigger, statement: toBytes(start) + triggerBody(trigger.statement) });
  }
  return triggers;
}

export async function createObject(primary: TableReader, object: StoredObject): Promise<void> {
  const { schema, settings } = object;
  let { statement } = object;
  for (const part of [head, comment]) {
    const found = part.exec(statement)?.[0] ?? "";
    if (!/[\x80-\xff]/.test(found)) continue;
    // MySQL 5.7 has already converted the name of a routine.
    const special = part === head && object.name.match(/[^\0-\x7f]+/g) || [];
    if (!special.every((text) => found.includes(toBytes(text)))) continue;
    const characterSet = quoteIdentifier(settings["character_set_client"]!);
    const { bytes = "" } = await readBytes(
      primary,
      `SELECT CONVERT(${quoteString(fromBytes(found))} USING ${characterSet}) AS bytes`,
    );
    statement = statement.replace(part, () => bytes);
  }
  const known = has(primary.version, "the mode NO_AUTO_CREATE_USER")
    ? settings
    : portable(settings);
  const assignments = Object.entries(known).map(([name, value]) =>
    `${name} = ${quoteString(value)}`
  );
  await primary.query(`USE ${quoteIdentifier(schema)}`);
  const set = object.kind === "VIEW"
    ? `${(await computingSettings(primary)).forViews}, ${assignments}`
    : `SET SESSION ${assignments}`;
  await withSettings(primary, set, () => runDdlBytes(primary, statement));
}

/** Without what the MySQL series spell differently. */
function portable(settings: StoredObject["settings"]): StoredObject["settings"] {
  return Object.fromEntries(
    Object.entries(settings).map(([name, value]) => [
      name,
      value.replace("utf8mb3", "utf8").split(",").filter((mode) => mode !== "NO_AUTO_CREATE_USER")
        .join(),
    ]),
  );
}

export function isSameObject(one: StoredObject, other: StoredObject): boolean {
  const [left, right] = [one, other].map(({ statement, settings }) => [
    // MySQL keeps a final semicolon only if it was inside a versioned comment, as in a dump.
    statement.replaceAll("utf8mb3", "utf8").replace(/[\s;]+$/, ""),
    portable(settings),
  ]);
  return isDeepStrictEqual(left, right);
}
