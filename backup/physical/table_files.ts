/** Relates the files of MyISAM, MERGE, ARCHIVE and CSV tables to their tables. */
import type { EngineTable } from "../../mysql/facts/engines.ts";

/** A .CSM file holds no rows, and MySQL rewrites it when it closes a table that was only read. */
const rowFile = /^[^./][^/]*\/(?!#sql)[^/]+\.(MYD|MYI|MRG|ARZ|CSV)$/;
/** The log tables are not replicated, and no lock stops their writes. */
const logFile = /^mysql\/(general|slow)_log\./;

/** Whether the rows of a table depend on this file. The path is relative to the data directory. */
export function isTableFile(path: string): boolean {
  return rowFile.test(path) && !logFile.test(path);
}

export function isMyisamFile(path: string): boolean {
  return /\.MY[DI]$/.test(path);
}

/** Returns a function that finds the tables to which a file may belong. */
export function tableFinder(
  tables: readonly EngineTable[],
): (path: string) => readonly EngineTable[] {
  const keyOf = ({ schema, name }: EngineTable) => `${schema}/${name}`;
  const byKey = Map.groupBy(tables, keyOf);
  const decode = (text: string) =>
    text.replace(/@([0-9a-f]{4})/g, (_, code) => String.fromCharCode(parseInt(code, 16)));
  return (path) => {
    // "#" begins the name of a partition, and "@@@" follows a name that Windows reserves.
    const stem = path.replace(/[#.][^/]*$/, "").replaceAll("@@@", "");
    // Many non-ASCII letters are "@" and two characters, from a table that only the server has.
    const parts = stem.split(/@(?![0-9a-f]{4})../).map(decode);
    if (parts.length === 1) return byKey.get(decode(stem)) ?? [];
    const pattern = new RegExp(`^${parts.map(RegExp.escape).join("[^ -~]")}$`);
    return tables.filter((table) => pattern.test(keyOf(table)));
  };
}
