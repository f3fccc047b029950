/** Chooses the restored tables and objects to import into the primary, and finds name conflicts before any row is imported. */
import { quoteString } from "../../mysql/sql/quote.ts";
import { tableLabel, type TableName } from "../../mysql/verify/table.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import { allExist, checkNames, conflict, lacksRows, noMatch, sameTarget } from "./checks.ts";
import { type ExactDefinition, readDefinition } from "./definition.ts";
import {
  isSameObject,
  listObjects,
  objectLabel,
  type ObjectName,
  readObject,
  readTriggers,
  type StoredObject,
} from "./objects.ts";
import { fromBytes } from "./sql.ts";
import { lowerCase, type TablePattern } from "../../mysql/sql/names.ts";
import { covers, type NameRule, nameRule, readNameMode } from "../restore/table_names.ts";

export interface ImportOptions {
  readonly source: TableReader;
  readonly primary: TableReader;
  readonly patterns: readonly TablePattern[];
  /** The schema on the primary, instead of each table's own. */
  readonly into: string | undefined;
  /** The tables whose rows the backup lacks. */
  readonly excluded: readonly TableName[];
  /** Accepts that values inside JSON lose the types that their text does not show. */
  readonly jsonAsText?: boolean | undefined;
  /** Called for everything that is left out or arrives changed. */
  readonly report: (line: string) => void;
  /** Called between statements. It may wait for replicas, and throws to end the import. */
  readonly progress: (line: string) => Promise<void>;
}

export interface PlannedTable extends ExactDefinition {
  readonly target: TableName;
  /** Its name until it is complete. */
  readonly staging: TableName;
  readonly triggers: readonly StoredObject[];
}

export interface ImportPlan {
  readonly tables: PlannedTable[];
  /** Routines, views and events. */
  readonly objects: StoredObject[];
  /** For each schema on the primary, the restored one whose defaults it gets if it is new. */
  readonly schemas: Map<string, string>;
}

/** The names of an import's account and of its unfinished tables. */
export const temporaryNames = /^xenon_copy_[0-9a-f]{16}$/;

export function temporaryName(): string {
  return `xenon_copy_${crypto.getRandomValues(new Uint8Array(8)).toHex()}`;
}

export function isSameTable(a: TableName, b: TableName): boolean {
  return a.schema === b.schema && a.name === b.name;
}

interface Planning extends ImportOptions {
  /** The primary's. It has already been applied to `into`. */
  readonly rule: NameRule;
}

export async function planImport(given: ImportOptions): Promise<ImportPlan> {
  const { source, primary, patterns } = given;
  const sourceRule = nameRule(await readNameMode((sql) => source.query(sql)));
  const rule = nameRule(await readNameMode((sql) => primary.query(sql)));
  checkNames({ ...given, rule: sourceRule });
  const options = { ...given, rule, into: given.into && rule(given.into) };
  const restored = (await source.tables()).filter(({ name }) => !temporaryNames.test(name));
  const plan: ImportPlan = { tables: [], objects: [], schemas: new Map() };
  for (const pattern of patterns) {
    const schema = sourceRule(pattern.schema);
    const isNamed = pattern.name !== null;
    const matches = (other: TableName) => covers(sourceRule, pattern, other);
    const tables = restored.filter(matches);
    const objects = (await listObjects(source, schema))
      .filter((object) => matches(object) && (!isNamed || object.kind === "VIEW"));
    if (tables.length + objects.length === 0) throw noMatch(pattern);
    const target = options.into ?? rule(schema);
    if (!plan.schemas.has(target)) plan.schemas.set(target, schema);
    for (const table of tables) await addTable(options, plan, { table, isNamed });
    await addObjects(options, plan, objects);
  }
  if (plan.tables.length + plan.objects.length > 0) return plan;
  throw allExist();
}

async function addTable(
  options: Planning,
  { tables }: ImportPlan,
  { table, isNamed }: { readonly table: TableName; readonly isNamed: boolean },
): Promise<void> {
  const { into, rule } = options;
  const target = { schema: into ?? rule(table.schema), name: rule(table.name) };
  const earlier = tables.find((planned) => isSameTable(planned.target, target))?.table;
  if (earlier !== undefined) {
    if (isSameTable(earlier, table)) return;
    throw sameTarget(target);
  }
  if (!await exists(options.primary, "TABLE", target)) {
    tables.push(await planTable(options, table, target));
  } else if (isNamed) throw conflict("table", target);
  else options.report(`Not copied: ${tableLabel(target)} exists on the primary`);
}

async function planTable(
  options: ImportOptions,
  name: TableName,
  target: TableName,
): Promise<PlannedTable> {
  const { source, primary, excluded, report } = options;
  const definition = await readDefinition(source, name);
  if (definition.table.engine === "MEMORY") {
    report(`Warning: no backup has the rows of the MEMORY table ${tableLabel(name)}`);
  } else if (excluded.some((other) => isSameTable(other, name))) {
    throw lacksRows(name);
  }
  const staging = { ...target, name: temporaryName() };
  const triggers = await selfContained(
    options,
    name.schema,
    await readTriggers(source, name, staging),
  );
  const named = [["TRIGGER", triggers], ["CONSTRAINT", definition.foreignKeys]] as const;
  for (const [kind, objects] of named) {
    for (const object of objects) {
      const wanted = { ...target, name: object.name };
      if (await exists(primary, kind, wanted)) throw conflict(kind.toLowerCase(), wanted);
    }
  }
  return { ...definition, target, staging, triggers };
}

/** The names belong to one schema. */
async function addObjects(options: Planning, plan: ImportPlan, names: readonly ObjectName[]) {
  const { source, primary, into, report, rule } = options;
  if (names[0] === undefined) return;
  const schema = into ?? rule(names[0].schema);
  const present = await listObjects(primary, schema);
  const missing: StoredObject[] = [];
  for (const name of names) {
    const target = { ...name, schema };
    // The names of routines and events are never case-sensitive.
    const compared = name.kind === "VIEW" ? rule : lowerCase;
    const isTarget = (other: ObjectName) =>
      other.kind === name.kind && other.schema === schema &&
      compared(other.name) === compared(name.name);
    if (name.kind === "LIBRARY") {
      report(`Not copied: ${objectLabel(name)}`);
      continue;
    }
    const object = await readObject(source, name, schema);
    const other = present.some(isTarget)
      ? await readObject(primary, target)
      : plan.objects.find(isTarget);
    if (other !== undefined) {
      if (isSameObject(object, other)) continue;
      report(`Not copied: ${objectLabel(target)} exists on the primary with another definition`);
    } else if (name.kind === "FUNCTION" && lossyResult.test(object.statement)) {
      report(`Not copied: ${objectLabel(name)}, because MySQL may print its result type wrongly`);
    } else missing.push(object);
  }
  plan.objects.push(...await selfContained(options, names[0].schema, missing));
}

/**
 * A function like `f() RETURNS enum('?') CHARSET utf8mb4`, where `?` may stand for a lost
 * character.
 */
const lossyResult = /\) RETURNS (enum|set)\(.*\?.*\) CHARSET /;

/** Changes to an imported table in another schema must not reach the tables in use. */
async function selfContained(
  { source, into, report }: ImportOptions,
  schema: string,
  objects: readonly StoredObject[],
): Promise<readonly StoredObject[]> {
  if ((into ?? schema) === schema || objects.length === 0) return objects;
  const unquoted = (value: unknown) => String(value).replace(/[`"]/g, "");
  const schemas = (await source.query("SHOW DATABASES")).flatMap(Object.values).map(unquoted)
    .filter((name) => name !== "information_schema");
  return objects.filter((object) => {
    // A view names its new schema, in which a table may have the name of the former one.
    const others = schemas.filter((name) =>
      object.kind !== "VIEW" || ![schema, into].includes(name)
    );
    const qualified = new RegExp(`(?<![\\w.])(${others.map(RegExp.escape).join("|")})\\s*\\.`, "i");
    const body = fromBytes(object.statement).replace(/DEFINER ?= ?\S+/, "");
    const named = qualified.exec(unquoted(body))?.[1];
    if (named) {
      report(`Not copied: ${objectLabel({ ...object, schema })}, which names the schema ${named}`);
    }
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
