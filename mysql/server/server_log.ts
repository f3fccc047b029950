/** Reads the end of the error log to explain a failed or slow start. */
import { linesOf } from "../../lib/lines.ts";
import { quoteErrorLog } from "../row_values.ts";
import { redactErrorLog, withoutOptionValue } from "./log_redaction.ts";

/** A harmless error: the option file and the agent both load a semi-sync plugin. */
const pluginLoadedTwice = /'rpl_semi_sync_\w+' (already exists|with soname)/;
const logTailBytesMax = 4_096;
const reportBytesMax = 256 * 1_024;
const logTailLinesMax = 8;

/** A message with the last errors, or else the last lines, after offset `begin`. */
export function explainEnd(errorLog: string, begin: number): string {
  const lines = tailLines(errorLog, begin).filter((line) => !pluginLoadedTwice.test(line));
  if (lines.length === 0) {
    return begin > 0
      ? `its error log "${errorLog}" has no entries for this start`
      : `its error log "${errorLog}" is empty or cannot be read`;
  }
  const errors = lines.filter((line) => /\[ERROR\]/.test(line));
  const shown = (errors.length > 0 ? errors : lines).slice(-logTailLinesMax);
  return quoteErrorLog(errorLog, shown.map(withoutOptionValue));
}

/** The messages that begin a step of a start, or with null, end the start. */
const startPhases: readonly (readonly [RegExp, string | null])[] = [
  [/InnoDB initialization has started/, "InnoDB initialization and crash recovery"],
  [/Starting XA crash recovery/, "rollback or commit of the transactions that a crash interrupted"],
  [/Starting crash recovery/, "crash recovery"],
  [/Data dictionary upgrading|Server upgrade from .* started/, "upgrade"],
  [
    /starting as process|initialization has ended|recovery finished|upgrade from .* completed/,
    "initialization",
  ],
  [/ready for connections\.( Version|$)/, null],
];

/** The step of a start that is in progress according to the lines after `begin`, or null. */
export function startPhase(errorLog: string, begin: number): string | null {
  const announced = tailLines(errorLog, begin)
    .flatMap((line) => startPhases.filter(([message]) => message.test(line)));
  return announced.at(-1)?.[1] ?? null;
}

/** The end of the log without row values and secrets; no lines if it cannot be read. */
export function readRedactedLog(path: string): { path: string; lines: readonly string[] } {
  return { path, lines: redactErrorLog(tailLines(path, 0, reportBytesMax)) };
}

/** Only these parts of a crash report are quoted, because the rest has page dumps and statements. */
const crashCauses: readonly RegExp[] = [
  /Database page corruption on disk or a failed file read of page \[[\w:=, ]+\]/,
  /Unable to read page \[[\w:=, ]+\]/,
  /Semaphore wait has lasted > \d+ seconds/,
  /Operating system error number \d+/,
];
/** Such as `Assertion failure: fil0fil.cc:123` or `mysqld got signal 11`. */
const crashEnd =
  /Assertion failure(: [\w.]+:\d+| in thread \d+ in file [\w.]+ line \d+)|mysqld got signal \d+/;
/** InnoDB dumps a damaged page between its message and the crash. */
const crashReportBytes = 2 ** 18;

export interface ExitReport {
  /** The server was shut down. */
  readonly clean: boolean;
  /** Why it crashed, without row values; null if it wrote no crash report. */
  readonly reason: string | null;
}

/** How the last process ended. Never rejects. */
export async function readExit(errorLog: string): Promise<ExitReport> {
  const bytes = new Uint8Array(crashReportBytes);
  const read = async () => {
    using file = await Deno.open(errorLog);
    await file.seek(Math.max(0, (await file.stat()).size - bytes.length), Deno.SeekMode.Start);
    return new TextDecoder().decode(bytes.subarray(0, await file.read(bytes) ?? 0));
  };
  const tail = await read().catch(() => "");
  const run = tail.slice(Math.max(0, tail.lastIndexOf("starting as process")));
  const end = crashEnd.exec(run)?.[0];
  const cause = crashCauses.map((pattern) => pattern.exec(run)?.[0]).find(Boolean);
  return {
    clean: run.includes("Shutdown complete"),
    reason: end === undefined ? null : cause ?? end,
  };
}

/**
 * MySQL logs this as an error when binlog_error_action lets it continue without its binary log. The
 * relay log shares the message, and that of the slow log differs only in its last words.
 */
const loggingOff = /turning logging off for the whole duration/i;
const namesRelayLog = /\S*relay[^\s/]* for logging/;
const searchBytesMax = 16 * 1024 * 1024;

/** Whether the server has closed its binary log since `date`. False if the error log cannot be read. */
export async function closedBinlogSince(errorLog: string, date: number): Promise<boolean> {
  const start = Math.max(0, logSize(errorLog) - searchBytesMax);
  const lines = await Array.fromAsync(linesOf(errorLog, loggingOff, start)).catch(() => []);
  return lines.some((line) =>
    !namesRelayLog.test(line) && Date.parse(line.slice(0, line.indexOf(" "))) >= date
  );
}

/** The current size in bytes. */
export function logSize(path: string): number {
  try {
    return Deno.statSync(path).size;
  } catch {
    return 0; // Not created yet, or unreadable, which `explainEnd` reports.
  }
}

/** The last lines after `begin`. A log shorter than `begin` was rotated. */
function tailLines(path: string, begin: number, bytesMax = logTailBytesMax): readonly string[] {
  try {
    using file = Deno.openSync(path);
    const { size } = file.statSync();
    const first = size < begin ? 0 : begin;
    const cut = size - first > bytesMax;
    file.seekSync(cut ? size - bytesMax : first, Deno.SeekMode.Start);
    const bytes = new Uint8Array(bytesMax);
    const count = file.readSync(bytes) ?? 0;
    const lines = new TextDecoder().decode(bytes.subarray(0, count)).split("\n");
    // The first line is incomplete if the tail was cut.
    return lines.slice(cut ? 1 : 0).filter((line) => line.trim() !== "");
  } catch {
    // The caller says that the log cannot be read.
    return [];
  }
}
