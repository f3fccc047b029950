/** Tables for the tests of page checksums, and damage to their files. */
import { findTool } from "../../../backup/physical/tools.ts";
import type { Row } from "../../../mysql/client/client.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { sequence } from "../../lab/profile/full_binlog.ts";

export const formats = { plain: "", zipped: "KEY_BLOCK_SIZE=4", sparse: "COMPRESSION='zlib'" };

/** InnoDB's background statistics would read a damaged page at an arbitrary time. */
export function createTables(
  tables: Readonly<Record<string, string>> = formats,
): readonly string[] {
  return [
    "CREATE DATABASE shop",
    ...Object.entries(tables).flatMap(([name, options]) => [
      `CREATE TABLE shop.${name} (id INT PRIMARY KEY, body CHAR(200)) STATS_AUTO_RECALC=0 ${options}`,
      `INSERT INTO shop.${name} SELECT n, REPEAT(SHA2(n, 256), 3) FROM ${sequence(3)}`,
    ]),
  ];
}

/** Waits until the redo log is no longer needed for the changes so far. Otherwise, a recovery may repair a page. */
export async function untilCheckpoint(
  sql: (...statements: readonly string[]) => Promise<readonly Row[]>,
): Promise<void> {
  const read = async (label: string) => {
    const [row] = await sql("SHOW ENGINE INNODB STATUS");
    return Number(RegExp(`${label}\\s+(\\d+)`).exec(String(row?.["Status"]))?.[1]);
  };
  const written = await read("Log sequence number");
  await sql("SET GLOBAL innodb_max_dirty_pages_pct = 0");
  await waitFor(async () => await read("Last checkpoint at") >= written, "there is no checkpoint");
  await sql("SET GLOBAL innodb_max_dirty_pages_pct = DEFAULT");
}

/** Overwrites 512 bytes, by default among the rows. Returns the function that restores the file. */
export function damage(path: string, offset = 6 * 16_384 + 512, byte = 0x5a): () => void {
  const before = Deno.readFileSync(path);
  using file = Deno.openSync(path, { write: true });
  file.seekSync(offset, Deno.SeekMode.Start);
  file.writeSync(new Uint8Array(512).fill(byte));
  file.syncSync();
  return () => Deno.writeFileSync(path, before);
}

export async function whyNoPageCheck(mysqld: string): Promise<string | null> {
  return await findTool(mysqld, "innochecksum") === null
    ? "innochecksum is missing; install it, or remove .cache/mysql and run: make downloads"
    : null;
}
