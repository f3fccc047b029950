/** Controls which rows of `largeTable` a server has in its buffer pool. */
import { connectAsRoot, runStatements, type Sandbox } from "../../../sandbox/sandbox.ts";
import { largeTable } from "./data_sets.ts";

/** Makes the rows the most recently used ones, and returns the number of pages read from disk. */
export async function cacheRows(server: Sandbox, condition: string): Promise<number> {
  const reads = "(SELECT VARIABLE_VALUE FROM performance_schema.global_status " +
    "WHERE VARIABLE_NAME = 'Innodb_pages_read')";
  const [row] = await runStatements(
    connectAsRoot(server),
    `SET @before = ${reads}`,
    "SET GLOBAL innodb_old_blocks_time = 0",
    `SELECT SUM(LENGTH(body)) FROM ${largeTable} WHERE ${condition}`,
    "SET GLOBAL innodb_old_blocks_time = DEFAULT",
    `SELECT ${reads} - @before AS pages`,
  );
  return Number(row?.["pages"]);
}
