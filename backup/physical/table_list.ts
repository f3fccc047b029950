/**
 * Compares a copy with its donor's list of schemas, tables and tablespace files. Equal GTID sets do
 * not show that a table is missing, and since MySQL 8 the data dictionary lists a table that has no
 * file.
 */
import { Buffer } from "node:buffer";
import { gunzipSync, gzipSync } from "node:zlib";
import * as v from "valibot";
import { has } from "../../mysql/capabilities.ts";
import { type Query, text } from "../../mysql/sql/rows.ts";
import { readVersion, type Version } from "../../mysql/version.ts";
import { abbreviateNames } from "./copy_losses.ts";
import { entryQuery } from "./inventory.ts";

/** JSON arrays: ["schema", schema], ["table", schema, table] and ["file", tablespace, its ID]. */
export type TableList = readonly string[];

/** More would exceed the agent's heap. Only the schemas of such a server are compared. */
const tablesMax = 100_000;
/** The same applies to a list that a call between agents cannot carry. It ends with `cut`. */
const packedMax = 3_000_000;
const cut = '["cut"]';
/** A server of another patch level changes these at its first start. */
const systemSchemas = "'mysql', 'sys', 'information_schema', 'performance_schema'";
/** FSP_FLAGS_MASK_DATA_DIR. The server may not have located such a file yet. */
const externalFlag = 1_024;

/** Each row is one entry of the list, in the column `entry`. */
export function tableListQueries(version: Version): readonly string[] {
  const modern = has(version, "the table INNODB_TABLESPACES");
  const limit = `LIMIT ${tablesMax}`;
  return [
    entryQuery("'schema', SCHEMA_NAME", "SCHEMATA WHERE SCHEMA_NAME NOT LIKE '#mysql50#%'"),
    entryQuery(
      "'table', TABLE_SCHEMA, TABLE_NAME",
      `TABLES WHERE TABLE_SCHEMA NOT IN (${systemSchemas}) ` +
        `AND TABLE_SCHEMA NOT LIKE '#mysql50#%' AND TABLE_NAME NOT LIKE '#mysql50#%' ${limit}`,
    ),
    entryQuery(
      "'file', NAME, CONCAT(SPACE)",
      `${modern ? "INNODB_TABLESPACES" : "INNODB_SYS_TABLESPACES"} WHERE SPACE_TYPE = 'Single' ` +
        `AND FILE_SIZE > 0 AND FLAG & ${externalFlag} = 0 AND NAME NOT LIKE '%/#sql%' ` +
        `AND SUBSTRING_INDEX(NAME, '/', 1) NOT IN (${systemSchemas}) ${limit}`,
    ),
  ];
}

/** `isSchema` excludes other directories in the data directory, which 5.7 lists as schemas. */
export async function readTableList(
  query: Query,
  isSchema: (name: string) => Promise<boolean> = () => Promise.resolve(true),
): Promise<TableList> {
  let list: readonly string[] = [];
  for (const sql of tableListQueries(await readVersion(query))) {
    list = list.concat((await query(sql)).map((row) => text(row, "entry")));
  }
  const others = new Set<string>();
  for (const entry of ofKind(list, "schema")) {
    if (!await isSchema(partsOf(entry)[1] ?? "")) others.add(entry);
  }
  return list.filter((entry) => !others.has(entry));
}

export function hasTables(list: TableList): boolean {
  return ofKind(list, "table").length > 0;
}

/** For a call between agents, and for the work directory of a rebuild. */
export function packTableList(list: TableList): string {
  const packed = gzipSync(list.join("\n")).toString("base64");
  return packed.length <= packedMax ? packed : packTableList([...ofKind(list, "schema"), cut]);
}

export function unpackTableList(packed: string): TableList {
  return gunzipSync(Buffer.from(packed, "base64")).toString().match(/[^\n]+/g) ?? [];
}

export interface Comparison {
  readonly donor: string;
  /** The donor's packed list from before the copy; null if a resumed job has not stored it. */
  readonly before: string | null;
  readonly copy: TableList;
  /** Reads the donor's packed list again. */
  readonly readAgain: () => Promise<string>;
  readonly report: (message: string) => void;
}

/** Throws if the copy lacks something that the donor had both before and after it. */
export async function compareTables(comparison: Comparison): Promise<void> {
  const { donor, copy, readAgain, report } = comparison;
  if (comparison.before === null) {
    return report(`warning: the tables were not compared with ${donor}: its list was not stored`);
  }
  let before = unpackTableList(comparison.before);
  const isCut = (list: TableList) =>
    list.at(-1) === cut || ["table", "file"].some((kind) => ofKind(list, kind).length >= tablesMax);
  if (isCut(before) || isCut(copy)) {
    report(`warning: only the schemas were compared, because ${donor} has too many tables`);
    before = ofKind(before, "schema");
  }
  let missing = without(before, copy);
  if (missing.length > 0) {
    missing = unchanged(missing, without(before, unpackTableList(await readAgain())));
  }
  if (missing.length > 0) {
    throw new Error(
      `The copy lacks ${describe(missing)} of ${donor}: check that [backup] xtrabackup-bindir ` +
        "has no script that adds options, or run the command again if DDL has replaced them",
    );
  }
  report(`Verified: the copy has every schema and table of ${donor}`);
}

/** Leaves out what DDL has removed, and what it has created again, which has a new tablespace ID. */
function unchanged(missing: TableList, removed: TableList): TableList {
  const replaced = new Set(
    ofKind(removed, "file").flatMap((entry) => {
      const [table = ""] = (partsOf(entry)[1] ?? "").split("#");
      return [table, table.split("/")[0]];
    }),
  );
  return without(missing, removed).filter((entry) =>
    !replaced.has(partsOf(entry).slice(1).join("/"))
  );
}

/** Names a table only if its schema is there, and a file only if its table is. */
function describe(missing: TableList): string {
  const named = new Set<string>();
  const names: string[] = [];
  for (const [kind, first = "", second = ""] of missing.map(partsOf)) {
    const path = kind === "table" ? `${first}/${second}` : first;
    if (named.has(path.split("/")[0] ?? "") || named.has(path.split("#")[0] ?? "")) continue;
    named.add(path);
    names.push(kind === "file" ? `file ${path}.ibd` : `${kind} ${path.replace("/", ".")}`);
  }
  return abbreviateNames(names);
}

function without(list: TableList, others: TableList): TableList {
  const excluded = new Set(others);
  return list.filter((entry) => !excluded.has(entry));
}

function ofKind(list: TableList, kind: string): TableList {
  return list.filter((entry) => entry.startsWith(`["${kind}"`));
}

function partsOf(entry: string): readonly string[] {
  return v.parse(v.array(v.string()), JSON.parse(entry));
}
