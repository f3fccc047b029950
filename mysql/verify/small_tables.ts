/** Compares many small tables with one call to each server. It proves only equality. */
import { type Comparison, startSnapshots } from "./compare_table.ts";
import type { ComparedServer, ListedTable } from "./compared_server.ts";
import { smallRowsMax } from "./checksum_sql.ts";
import { sameDefinition } from "./table.ts";

const smallBytesMax = 2 ** 20;

/** The row counts of the tables that are equal on all servers. The others need `compareTable`. */
export function equalSmallTables(
  comparison: Comparison,
  listed: readonly ListedTable[],
): Promise<ReadonlyMap<ListedTable, number>> {
  const servers = [comparison.primary, ...comparison.replicas.map(({ server }) => server)];
  return equalDigests(
    servers,
    listed,
    () => startSnapshots(comparison, ({ executed }) => executed),
  );
}

/** Like `equalSmallTables`. `catchUp` waits for lagging servers. */
export async function equalDigests(
  servers: readonly ComparedServer[],
  listed: readonly ListedTable[],
  catchUp: () => Promise<unknown>,
): Promise<ReadonlyMap<ListedTable, number>> {
  const tables = listed.filter(({ rows, bytes }) => rows <= smallRowsMax && bytes <= smallBytesMax);
  const equal = new Map<ListedTable, number>();
  if (tables.length < 2) return equal;
  await catchUp();
  // An error repeats in the comparison of the single table, which names it.
  const results = await Promise.all(
    servers.map((server) => server.digests({ tables }).catch(() => [])),
  );
  for (const [at, table] of tables.entries()) {
    const [expected, ...found] = results.map((digests) => digests[at]);
    if (!expected) continue;
    const isEqual = found.every((digest) =>
      digest?.rows === expected.rows && digest.sum === expected.sum &&
      sameDefinition(digest.definition, expected.definition)
    );
    if (isEqual) equal.set(table, expected.rows);
  }
  return equal;
}
