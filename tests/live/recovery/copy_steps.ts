/** Shared by the tests of `restore --copy` that run without agents. */
import { type ImportOptions, importTables } from "../../../backup/table_import/import_tables.ts";
import { parseTablePattern } from "../../../backup/restore/target.ts";
import type { ArchivedServer } from "../../lab/archived_server.ts";
import { TableReader } from "../../../mysql/verify/table_reader.ts";
import { connectAsXenon } from "../support/lab.ts";

export type Servers = Readonly<Record<"source" | "primary", ArchivedServer>>;

/** Changes from +10:00 to +09:00 on 2020-09-13 at 22:00 UTC, so that an hour occurs twice. */
export const labZone = [
  "INSERT INTO mysql.time_zone VALUES (1, 'N')",
  "INSERT INTO mysql.time_zone_name VALUES ('Lab', 1)",
  "INSERT INTO mysql.time_zone_transition_type VALUES (1, 0, 36000, 1, 'S'), (1, 1, 32400, 0, 'W')",
  "INSERT INTO mysql.time_zone_transition VALUES (1, 1590000000, 0), (1, 1600034400, 1)",
  "SET GLOBAL time_zone = 'Lab'",
];

/** Returns what it printed. */
export async function copy(
  servers: Servers,
  names: readonly string[],
  options: Partial<ImportOptions> = {},
) {
  await using source = await connectAsXenon(servers.source.sandbox);
  await using primary = await connectAsXenon(servers.primary.sandbox);
  const reported: string[] = [];
  const lines = await importTables({
    source: await TableReader.open(source),
    primary: await TableReader.open(primary),
    patterns: names.map((name) => parseTablePattern(name)!),
    into: undefined,
    excluded: [],
    report: (line) => void reported.push(line),
    progress: () => Promise.resolve(),
    ...options,
  });
  return [...reported, ...lines, ""].join("\n");
}
