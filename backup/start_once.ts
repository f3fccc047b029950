/**
 * Verifies a copy: starts a server on it once, lets it recover, reads its GTID set and inventory,
 * and shuts it down cleanly. The queries run from an init file, so no client connects. It reads no
 * option file, because those name the real server's tablespaces, logs and keyring.
 */
import { describeResult, run, succeeded } from "../lib/process.ts";
import { versionOf } from "../mysql/server/server.ts";
import { readOnlyStartOptions } from "../mysql/server/start_options.ts";
import { quoteString } from "../mysql/sql/quote.ts";
import type { Version } from "../mysql/version.ts";
import { dictionaryQueries, type Inventory, inventoryOf } from "./inventory.ts";

export interface StartOnce {
  readonly mysqld: string;
  /** More options for its command line, such as the settings that the data was created with. */
  readonly options: readonly string[];
  readonly dataDirectory: string;
  /** An existing directory for the server's temporary files. */
  readonly workDirectory: string;
  /** The server runs as this user if the agent is root. */
  readonly uid: number;
  readonly memoryBytes: number;
  readonly signal?: AbortSignal;
}

/** What the server found in the copy. */
export interface Started {
  readonly executed: string;
  readonly inventory: Inventory;
}

const startMs = 24 * 3_600_000;
const shownLinesMax = 5;
const shownCharactersMax = 1_000;

/** Rejects with the end of the error log if the server does not start. */
export async function startOnce(options: StartOnce): Promise<Started> {
  const { dataDirectory, workDirectory } = options;
  const initFile = `${workDirectory}/questions.sql`;
  const version = await versionOf(options.mysqld);
  const queries = [
    "SELECT @@GLOBAL.gtid_executed",
    ...dictionaryQueries(version, { complete: true }),
  ];
  const resultFile = (index: number) => `${workDirectory}/answer-${index}`;
  // Without escapes, the line breaks of a GTID set stay as they are.
  const lines = queries.map((sql, index) =>
    `${sql} INTO OUTFILE ${quoteString(resultFile(index))} FIELDS ESCAPED BY '';\n`
  );
  Deno.writeTextFileSync(initFile, `${lines.join("")}SHUTDOWN;\n`, { mode: 0o644 });
  const result = await run(commandOf(options, initFile, version), {
    deadlineMs: startMs,
    ownSession: true,
    ...(options.signal === undefined ? {} : { signal: options.signal }),
  });
  options.signal?.throwIfAborted();
  if (!succeeded(result)) {
    const why = `${describeResult(result)}\n${lastLines(`${workDirectory}/error.log`)}`;
    throw new Error(`Cannot start MySQL on the copy in "${dataDirectory}": ${why}`);
  }
  // Drop the generated server_uuid, so that every server restored from this copy gets its own.
  Deno.removeSync(`${dataDirectory}/auto.cnf`);
  const [executed = "", ...rest] = queries.map((_, index) =>
    Deno.readTextFileSync(resultFile(index))
  );
  const entries = rest.join("").split("\n").filter((line) => line !== "");
  return { executed: executed.trim(), inventory: inventoryOf(entries) };
}

function commandOf(
  options: StartOnce,
  initFile: string,
  version: Version,
): readonly string[] {
  const { mysqld, dataDirectory, workDirectory, uid, memoryBytes } = options;
  return [
    mysqld,
    "--no-defaults",
    ...(Deno.uid() === 0 ? [`--user=${uid}`] : []),
    `--datadir=${dataDirectory}`,
    `--init-file=${initFile}`,
    `--socket=${workDirectory}/s`,
    `--pid-file=${workDirectory}/pid`,
    `--log-error=${workDirectory}/error.log`,
    "--secure-file-priv=",
    "--skip-networking",
    "--loose-mysqlx=0",
    "--gtid-mode=ON",
    "--enforce-gtid-consistency=ON",
    // No binary log of this run may end up in the backup.
    "--skip-log-bin",
    `--relay-log=${workDirectory}/relay`,
    ...readOnlyStartOptions(version),
    "--event-scheduler=OFF",
    "--loose-auto-generate-certs=OFF",
    "--loose-sha256-password-auto-generate-rsa-keys=OFF",
    "--loose-caching-sha2-password-auto-generate-rsa-keys=OFF",
    "--innodb-buffer-pool-dump-at-shutdown=OFF",
    "--performance-schema=OFF",
    "--general-log=OFF",
    "--slow-query-log=OFF",
    "--server-id=4294967295",
    `--innodb-buffer-pool-size=${memoryBytes}`,
    ...options.options,
  ];
}

function lastLines(path: string): string {
  try {
    const lines = Deno.readTextFileSync(path).trimEnd().split("\n");
    const errors = lines.filter((line) => line.includes("[ERROR]"));
    const shown = errors.length > 0 ? errors : lines;
    return shown.slice(-shownLinesMax).join("\n").slice(-shownCharactersMax);
  } catch {
    return "it wrote no error log";
  }
}
