/**
 * Adds tables outside InnoDB to a clone of the local server, which leaves them empty. Locking them for the whole copy
 * would stop replication, so a table is added only if its files have not changed since before the clone began.
 */
import { readdir } from "node:fs/promises";
import type { EngineTable } from "../../mysql/facts/engines.ts";
import { type Row, text } from "../../mysql/sql/rows.ts";
import { flushTable } from "../physical/flush_tables.ts";

/** Copies into a data directory, and returns the tables whose rows it now has. */
export type CopyIdleTables = (
  target: string,
  signal: AbortSignal,
) => Promise<readonly EngineTable[]>;

const extensions: Readonly<Record<string, readonly string[]>> = {
  MYISAM: ["MYD", "MYI"],
  MRG_MYISAM: ["MRG"],
  ARCHIVE: ["ARZ"],
  CSV: ["CSV", "CSM"],
};

/** Call this before the clone starts, and its result after the first start on the clone, which empties the tables. */
export async function watchTables(
  query: (sql: string) => Promise<readonly Row[]>,
  tables: readonly EngineTable[],
): Promise<CopyIdleTables> {
  const data = text((await query("SELECT @@datadir AS path"))[0] ?? {}, "path");
  const watched: { table: EngineTable; paths: readonly string[]; state: string }[] = [];
  for (const table of tables) {
    const paths = await filesOf(data, table).catch(() => []);
    if (paths.length === 0 || !await flushTable(query, table)) continue;
    const state = await stateOf(data, paths);
    if (state !== null) watched.push({ table, paths, state });
  }
  return async (target, signal) => {
    const copied: EngineTable[] = [];
    for (const { table, paths, state } of watched) {
      signal.throwIfAborted();
      const isUnchanged = async () => await stateOf(data, paths) === state;
      if (!await isUnchanged()) continue;
      const files = paths.map((file) => [file, `${target}/${file}.new`] as const);
      for (const [file, copy] of files) {
        await Deno.copyFile(`${data}/${file}`, copy);
      }
      const valid = await flushTable(query, table) && await isUnchanged();
      for (const [file, copy] of files) {
        await (valid ? Deno.rename(copy, `${target}/${file}`) : Deno.remove(copy));
      }
      if (valid) copied.push(table);
    }
    return copied;
  };
}

/** Relative paths. Rejects if they cannot be determined. */
async function filesOf(data: string, { schema, name, engine }: EngineTable): Promise<string[]> {
  const directory = await entryOf(data, schema, "");
  return await Promise.all(
    (extensions[engine.toUpperCase()] ?? []).map(async (end) =>
      `${directory}/${await entryOf(`${data}/${directory}`, name, `.${end}`)}`
    ),
  );
}

/** MySQL encodes a character as "@" and its code, but many non-ASCII letters as "@" and two characters. */
export async function entryOf(directory: string, name: string, suffix: string): Promise<string> {
  const encoded = name.replace(
    /\W/g,
    (character) => `@${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
  const pattern = encoded.replace(/@(?!00[0-7])..../g, "($&|@..)");
  if (pattern === encoded) return encoded + suffix;
  const expression = new RegExp(`^${pattern}${RegExp.escape(suffix)}$`);
  const found = (await readdir(directory)).filter((entry) => expression.test(entry));
  if (found.length !== 1) throw new Error(`${found.length} files match "${name}"`);
  return found[0]!;
}

/** Null if the agent cannot read a file. */
async function stateOf(data: string, paths: readonly string[]): Promise<string | null> {
  const states = paths.map(async (path) => {
    using file = await Deno.open(`${data}/${path}`);
    const { ino, size, ctime } = await file.stat();
    // MySQL also rewrites this file for a table that was only read.
    return path.endsWith(".CSM") ? [] : [ino, size, ctime];
  });
  const results = await Promise.allSettled(states);
  return results.every(({ status }) => status === "fulfilled") ? JSON.stringify(results) : null;
}
