/**
 * Settings that are fixed when a data directory is initialized. A server with different values does
 * not start on that data, so the recipient must match the donor.
 */
import * as v from "valibot";
import { rowsOf, text } from "../../mysql/sql/rows.ts";
import type { ServerVariables } from "../../mysql/server/server_variables.ts";
import { entryOf, namesWhere } from "../../mysql/variables/table.ts";

export const fixedNames = namesWhere(({ initial }) => initial);

export const settingsSchema = v.record(v.string(), v.pipe(v.string(), v.maxLength(1_000)));
export type FixedSettings = Readonly<v.InferOutput<typeof settingsSchema>>;

const fixedColumns = fixedNames.map((name) => `@@GLOBAL.${name} AS ${name}`).join(", ");
/** Runs on the donor. */
export const fixedQuery = `SELECT ${fixedColumns}`;

/** Reads the row of `fixedQuery`. */
export function readFixed(rows: unknown): FixedSettings {
  const [row = {}] = rowsOf(rows);
  return Object.fromEntries(fixedNames.map((name) => [name, text(row, name)]));
}

/** Without a data directory mysqld cannot test the file system, and reports 2 instead of 0. */
function meantBy(name: string, value: string | undefined): string | undefined {
  return name === "lower_case_table_names" && value === "2" ? "0" : value;
}

/** One message per setting that differs from the source's. Unknown settings (null) pass. */
export function fixedProblems(
  source: { readonly of: string; readonly settings: FixedSettings | null },
  here: ServerVariables,
): readonly string[] {
  return fixedNames.flatMap((name) => {
    const theirs = source.settings?.[name];
    const ours = meantBy(name, here.get(name)) ?? entryOf(name).initial;
    if (theirs === undefined || theirs === ours) return [];
    return [
      `${name} is ${theirs} at ${source.of} and ${ours} here, and it cannot change after initialization: ` +
      `set ${name} = ${theirs} in the option file on this host`,
    ];
  });
}

/** Options with which a temporary server can read the data. The donor's values take precedence. */
export function fixedOptions(
  donor: FixedSettings | null,
  here: ServerVariables,
): readonly string[] {
  return fixedNames.map((name) => {
    const value = donor?.[name] ?? meantBy(name, here.get(name)) ?? entryOf(name).initial ?? "";
    return `--${name.replaceAll("_", "-")}=${withoutDirectories(value)}`;
  });
}

/** An absolute path in innodb_data_file_path would lead a temporary server to the real server's file. */
export function withoutDirectories(dataFilePath: string): string {
  return dataFilePath.replaceAll(/[^;]*\//g, "");
}
