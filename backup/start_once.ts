/**
 * Starts a server on a copy once, lets it recover, asks it what it holds, and stops it cleanly. Nobody
 * can connect to it meanwhile: the questions are in its init file. It reads no option file, because
 * that names files of the real server: temporary and external tablespaces, logs, the keyring.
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
  readonly dataFolder: string;
  /** A folder that the server may write to. It exists; what is in it afterwards is no harm. */
  readonly workFolder: string;
  /** User that the server runs as, when we are root. */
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

/** Gives what the server finds in its data; rejects with why it does not start. */
export async function startOnce(options: StartOnce): Promise<Started> {
  const { dataFolder, workFolder } = options;
  const questions = `${workFolder}/questions.sql`;
  const version = await versionOf(options.mysqld);
  const queries = ["SELECT @@GLOBAL.gtid_executed", ...dictionaryQueries(version)];
  const answer = (index: number) => `${workFolder}/answer-${index}`;
  // Without escapes, the line breaks of a GTID set stay as they are.
  const lines = queries.map((sql, index) =>
    `${sql} INTO OUTFILE ${quoteString(answer(index))} FIELDS ESCAPED BY '';\n`
  );
  Deno.writeTextFileSync(questions, `${lines.join("")}SHUTDOWN;\n`, { mode: 0o644 });
  const result = await run(commandOf(options, questions, version), {
    deadlineMs: startMs,
    ownSession: true,
    ...(options.signal === undefined ? {} : { signal: options.signal }),
  });
  options.signal?.throwIfAborted();
  if (!succeeded(result)) {
    const why = `${describeResult(result)}\n${lastLines(`${workFolder}/error.log`)}`;
    throw new Error(`The copy in "${dataFolder}" cannot be started: ${why}`);
  }
  // The identity that it gave itself; every server gets one of its own at its first real start.
  Deno.removeSync(`${dataFolder}/auto.cnf`);
  const [executed = "", ...rest] = queries.map((_, index) => Deno.readTextFileSync(answer(index)));
  const entries = rest.join("").split("\n").filter((line) => line !== "");
  return { executed: executed.trim(), inventory: inventoryOf(entries) };
}

function commandOf(
  options: StartOnce,
  questions: string,
  version: Version,
): readonly string[] {
  const { mysqld, dataFolder, workFolder, uid, memoryBytes } = options;
  return [
    mysqld,
    "--no-defaults",
    ...(Deno.uid() === 0 ? [`--user=${uid}`] : []),
    `--datadir=${dataFolder}`,
    `--init-file=${questions}`,
    `--socket=${workFolder}/s`,
    `--pid-file=${workFolder}/pid`,
    `--log-error=${workFolder}/error.log`,
    "--secure-file-priv=",
    "--skip-networking",
    "--loose-mysqlx=0",
    "--gtid-mode=ON",
    "--enforce-gtid-consistency=ON",
    // It must write nothing that a backup would then hold.
    "--skip-log-bin",
    `--relay-log=${workFolder}/relay`,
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
