/** Creates and alters an imported table under its temporary name, and compares each result with the original. */
import { isDeepStrictEqual } from "node:util";
import { has } from "../../mysql/capabilities.ts";
import { DatabaseError } from "../../mysql/client/client_error.ts";
import { quoteTable } from "../../mysql/facts/engines.ts";
import { quoteIdentifier } from "../../mysql/sql/quote.ts";
import { tableLabel } from "../../mysql/verify/table.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import { differenceOf, type ExactDefinition, readDefinition } from "./definition.ts";
import {
  collationsOf,
  type DefinedIndex,
  hasSameOrigin,
  hasSameText,
  typesOf,
  variantsOf,
} from "./indexes.ts";
import type { ImportOptions, PlannedTable } from "./plan.ts";
import { computingSettings, indexSettings, runDdl, runDdlBytes, withSettings } from "./session.ts";
import { changeList, type ForeignKey, toBytes } from "./sql.ts";

/** ER_TOO_LONG_KEY, and the three errors for an illegal mix of collations. */
const variantErrors = [1071, 1267, 1270, 1271];

/** Creates the empty table with these foreign keys. */
export async function createStaging(
  options: ImportOptions,
  planned: PlannedTable,
  keys: readonly ForeignKey[],
): Promise<void> {
  const { source, primary } = options;
  await primary.query(`USE ${quoteIdentifier(planned.staging.schema)}`);
  // MySQL 5.7 does not print its default collation, which later series have changed.
  const implied = (collation: string) =>
    primary.query(`/*!80011 SET SESSION default_collation_for_utf8mb4 = ${collation} */`);
  await implied(
    has(source.version, "utf8mb4_0900_ai_ci") ? "utf8mb4_0900_ai_ci" : "utf8mb4_general_ci",
  );
  const body = changeList(
    planned.body,
    /\(/,
    (items) => [...items, ...keys.map(clauseOf).map(toBytes)],
  );
  const statement = toBytes(`CREATE TABLE ${quoteTable(planned.staging)}`) + body;
  const { forCreation } = await computingSettings(primary);
  await withSettings(
    primary,
    `${planned.zoneSetting}, ${forCreation}`,
    () => runDdlBytes(primary, statement),
  );
  await implied("DEFAULT");
  let found = await compareDefinition(primary, planned, { keys, altered: false });
  const dropped = found.nullDefaults.filter((name) => !planned.nullDefaults.includes(name));
  const clauses = dropped.map((name) => `ALTER COLUMN ${quoteIdentifier(name)} DROP DEFAULT`);
  if (clauses.length > 0) found = await alterStaging(primary, planned, { clauses, keys });
  const first = planned.indexes.findIndex((index) => !hasSameOrigin(index, indexIn(found, index)));
  if (first >= 0) {
    // The later ones are added again too, because the optimizer takes the first of two equal indexes.
    for (const index of planned.indexes.slice(first)) await replaceIndex(primary, planned, index);
    const replaced = await compareDefinition(primary, planned, { keys, altered: true });
    const changed = found.indexes.find((index) => !hasSameText(index, indexIn(replaced, index)));
    if (changed !== undefined) throw unusable(planned, changed, "another expression");
    found = replaced;
  }
  assertCollations(planned, found);
  reportTypes(options, planned, found);
}

function indexIn({ indexes }: ExactDefinition, { name }: DefinedIndex): DefinedIndex {
  return indexes.find((index) => index.name === name)!;
}

/** Creates an index of the empty table again, until its hidden columns are those of the original. */
async function replaceIndex(primary: TableReader, planned: PlannedTable, index: DefinedIndex) {
  const clauses = [
    ...planned.floatDefaults,
    "ALGORITHM=COPY",
    `DROP KEY ${quoteIdentifier(index.name)}`,
  ];
  const start = toBytes(`ALTER TABLE ${quoteTable(planned.staging)} ${clauses}, ADD `);
  for (const variant of variantsOf(index)) {
    const settings = `${planned.zoneSetting}, ${indexSettings(variant)}`;
    try {
      await withSettings(primary, settings, () => runDdlBytes(primary, start + variant.clause));
    } catch (error) {
      if (error instanceof DatabaseError && variantErrors.includes(error.errno)) continue;
      throw error;
    }
    if (hasSameOrigin(index, indexIn(await readDefinition(primary, planned.staging), index))) {
      return;
    }
  }
}

function assertCollations(planned: PlannedTable, found: ExactDefinition): void {
  for (const index of planned.indexes) {
    const collations = collationsOf(indexIn(found, index));
    if (collations === collationsOf(index)) continue;
    const wanted = collationsOf(index) || "none";
    throw unusable(planned, index, `the collation ${collations || "none"} instead of ${wanted}`);
  }
}

function unusable(planned: PlannedTable, index: DefinedIndex, difference: string): Error {
  const label = indexLabel(planned, index);
  return new Error(
    `The index ${label} would have ${difference}, so queries might not use it: ` +
      "copy this table with mysqldump, and create the index again with the application's settings",
  );
}

/** Replicas use their global div_precision_increment, so the imported table cannot take that of the original. */
function reportTypes(
  { report }: ImportOptions,
  planned: PlannedTable,
  found: ExactDefinition,
): void {
  for (const index of planned.indexes) {
    const types = typesOf(indexIn(found, index));
    const original = typesOf(index);
    if (types === original) continue;
    report(
      `Warning: the index ${indexLabel(planned, index)} holds ${types} instead of ${original}, ` +
        "because it was computed with the primary's version and global settings",
    );
  }
}

function indexLabel({ table }: PlannedTable, { name }: DefinedIndex): string {
  return tableLabel({ schema: tableLabel(table), name });
}

async function compareDefinition(
  primary: TableReader,
  planned: PlannedTable,
  { keys, altered }: { readonly keys: readonly ForeignKey[]; readonly altered: boolean },
) {
  const found = await readDefinition(primary, planned.staging);
  // MySQL treats both as the default, and the series print it differently.
  const plain = (key: ForeignKey) => ({
    ...key,
    actions: key.actions.replace(/ ON \w+ (RESTRICT|NO ACTION)/g, ""),
    // Their spelling is that of the parent only if it existed first.
    parentColumns: key.parentColumns.map((name) => name.toLowerCase()),
  });
  const lacking = keys.find((key) =>
    !found.foreignKeys.some((other) => isDeepStrictEqual(plain(key), plain(other)))
  );
  const added = found.nullDefaults.find((name) => altered && !planned.nullDefaults.includes(name));
  const difference = differenceOf(planned, found, altered) ??
    (lacking && `the foreign key ${lacking.name} differs`) ?? (added && `${added} has a default`);
  if (difference === undefined) return found;
  throw new Error(`The copy of ${tableLabel(planned.table)} has another definition: ${difference}`);
}

function clauseOf({ name, columns, parent, parentColumns, actions }: ForeignKey): string {
  return `CONSTRAINT ${quoteIdentifier(name)} FOREIGN KEY (${columns}) ` +
    `REFERENCES ${quoteTable(parent)} (${parentColumns})${actions}`;
}

export async function addForeignKeys(
  primary: TableReader,
  planned: PlannedTable,
  keys: readonly ForeignKey[],
) {
  if (keys.length === 0) return;
  // Another algorithm would compute the checked indexes again.
  const clauses = [...keys.map((key) => `ADD ${clauseOf(key)}`), "ALGORITHM=INPLACE"];
  assertCollations(planned, await alterStaging(primary, planned, { clauses, keys }));
}

async function alterStaging(
  primary: TableReader,
  planned: PlannedTable,
  { clauses, keys }: { readonly clauses: readonly string[]; readonly keys: readonly ForeignKey[] },
) {
  const sql = `ALTER TABLE ${quoteTable(planned.staging)} ${[
    ...planned.floatDefaults,
    ...clauses,
  ]}`;
  await withSettings(primary, planned.zoneSetting, () => runDdl(primary, sql));
  return await compareDefinition(primary, planned, { keys, altered: true });
}
