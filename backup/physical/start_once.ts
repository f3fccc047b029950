/**
 * Verifies a copy: starts a server on it once, lets it recover, reads its GTID set and inventory,
 * and shuts it down cleanly. The queries run from an init file, so no client connects.
 */
import { linesOf } from "../../lib/lines.ts";
import { versionOf } from "../../mysql/server/server.ts";
import { readOnlyStartOptions } from "../../mysql/server/start_options.ts";
import { quoteString } from "../../mysql/sql/quote.ts";
import { realDirectories } from "../files/real_directories.ts";
import { dictionaryQueries, type Inventory, inventoryOf } from "./inventory.ts";
import { type TableList, tableListQueries } from "./table_list.ts";
import { crashRecoveryMs, runServer, type TemporaryServerOptions } from "../temporary/server.ts";

/** What the server found in the copy. */
export interface Started {
  readonly executed: string;
  readonly inventory: Inventory;
  /** Empty without `listsTables`. */
  readonly tables: TableList;
}

/** Enough memory to start a prepared backup, without burdening the production server. */
export const checkMemoryBytes = 128 * 1024 ** 2;

/** MY-012545; MySQL 5.7 logs no error codes. */
const invalidRedoBlock = /Log block \d+ at lsn \d+ has valid header, but checksum field contains/;

/** Rejects with the end of the error log if the server does not start. `statements` change the copy first, without GTIDs. */
export async function startOnce(
  { statements = [], listsTables = false, ...options }: TemporaryServerOptions & {
    readonly statements?: readonly string[];
    readonly listsTables?: boolean;
  },
): Promise<Started> {
  const { dataDirectory, workDirectory } = options;
  const initFile = `${workDirectory}/queries.sql`;
  const version = await versionOf(options.mysqld);
  const listing = listsTables ? tableListQueries(version) : [];
  const queries = [
    "SELECT @@GLOBAL.gtid_executed",
    ...listing,
    ...dictionaryQueries(version, { complete: true }),
  ];
  const resultFile = (index: number) => `${workDirectory}/answer-${index}`;
  // Without escapes, the line breaks of a GTID set stay as they are.
  const lines = queries.map((sql, index) =>
    `${sql} INTO OUTFILE ${quoteString(resultFile(index))} FIELDS ESCAPED BY '';\n`
  );
  const changes = statements.length === 0 ? [] : ["SET GLOBAL read_only = OFF", ...statements];
  const script = [...changes.map((sql) => `${sql};\n`), ...lines, "SHUTDOWN;\n"];
  await realDirectories.write(initFile, script.join(""), options.owner);
  const own = [
    `--init-file=${initFile}`,
    "--secure-file-priv=",
    "--gtid-mode=ON",
    "--enforce-gtid-consistency=ON",
    "--server-id=4294967295",
    `--relay-log=${workDirectory}/relay`,
    "--performance-schema=OFF",
    "--innodb-buffer-pool-load-at-startup=OFF",
    ...readOnlyStartOptions(version),
  ];
  await runServer({ ...options, options: [...own, ...options.options] }, {
    deadlineMs: crashRecoveryMs,
    failure: `Cannot start MySQL on the copy in "${dataDirectory}"`,
  });
  await assertRecovered(options);
  // Drop the generated server_uuid, so that every server restored from this copy gets its own.
  Deno.removeSync(`${dataDirectory}/auto.cnf`);
  const [executed = "", ...rest] = queries.map((_, index) =>
    Deno.readTextFileSync(resultFile(index))
  );
  const entries = (texts: string[]) => texts.join("").split("\n").filter((line) => line !== "");
  const tables = entries(rest.splice(0, listing.length));
  return { executed: executed.trim(), inventory: inventoryOf(entries(rest)), tables };
}

/** InnoDB takes a block with a wrong checksum for the end of the redo log, and the server starts anyway. */
async function assertRecovered({ dataDirectory, workDirectory }: TemporaryServerOptions) {
  for await (const line of linesOf(`${workDirectory}/error.log`, invalidRedoBlock)) {
    throw new Error(
      `The copy in "${dataDirectory}" is inconsistent, because its recovery stopped at a redo log ` +
        "block without a valid checksum. On the donor, set innodb_log_checksums = ON, and repeat " +
        "the command after InnoDB's next checkpoint, which innodb_max_dirty_pages_pct = 0 hastens. " +
        `MySQL logged: ${line}`,
    );
  }
}
