/**
 * Detects a shutdown that happened while commits were waiting for acknowledgements. MySQL reports
 * those commits to clients as successful, and the only trace is a warning in the error log.
 */
import { basename, dirname } from "node:path";
import type { ServerVariables } from "../../../../mysql/server/server_variables.ts";
import { messageOf } from "../../../../lib/text.ts";
import { linesOf } from "../../../../lib/lines.ts";

/** Matches the error number or name, or the text in log formats that have neither. */
const forcedLine =
  /MY-011145|ER_SEMISYNC_FORCED_SHUTDOWN|Forced shutdown\. Some updates might not be replicated/i;
/** Logged by every completed start, in all log formats. */
const readyLine = /ready for connections/i;
/** Logged at every verbosity, before the recovery of the binary log begins. */
const recoveryLine = /MY-013577|InnoDB initialization has ended/;
const startLine = /starting as process \d/;
const markers = [forcedLine, readyLine, recoveryLine, startLine];
const anyMarker = new RegExp(markers.map(({ source }) => source).join("|"), "i");
/** How much of the error log is searched, from its end. */
const logBytesMax = 16 * 1024 * 1024;

/** Describes the last forced shutdown in the error log, or returns null. */
export async function forcedShutdown(errorLog: string): Promise<string | null> {
  return forcedIn(await tail(errorLog) ?? "", errorLog);
}

/** The last run of a stopped server, and where it logged its errors. */
export interface LastRun {
  /** The agent saw the process end abruptly, without a shutdown. */
  readonly killed: boolean;
  /** The configured error log; null if errors go to standard error. */
  readonly errorLog: string | null;
  /** Where standard error goes if the agent starts the server. */
  readonly output: string;
  /** The pid in the file that a killed server leaves behind; 0 if there is none. */
  readonly pid: number;
  /** The systemd journal of its unit; empty without a unit. */
  readonly journal: () => Promise<string>;
  /** The settings in its option files. */
  readonly options: ServerVariables;
}

/**
 * Why clients may have seen unacknowledged commits succeed at the end of that run. Null only if the
 * log proves otherwise or the agent saw a crash; a missing log proves nothing.
 */
export async function checkForcedShutdown(run: LastRun): Promise<string | null> {
  const unknown = (reason: string) =>
    run.killed ? null : "a clean shutdown reports waiting commits as successful, and " +
      `the error log cannot rule that out: ${reason}`;
  const suppressed = suppression(run.options);
  if (suppressed !== null) return unknown(suppressed);
  const read = await readLastRun(run);
  return "reason" in read ? unknown(read.reason) : forcedIn(read.text, read.log);
}

/** Names a later start that reached crash recovery; null if the error log shows none. */
export async function loggedRecovery(run: LastRun): Promise<string | null> {
  const read = await readLastRun(run);
  if ("reason" in read || !recoveryLine.test(read.text)) return null;
  return `${JSON.stringify(read.log)} shows a start after the crash, whose recovery may have ` +
    "committed the transactions";
}

/** What was logged since the server last accepted connections. */
async function readLastRun(
  run: LastRun,
): Promise<{ readonly text: string; readonly log: string } | { readonly reason: string }> {
  const { errorLog, output, pid } = run;
  if (errorLog !== null) {
    const text = await wholeRun(errorLog).catch((error) => ({ reason: messageOf(error) }));
    return typeof text === "string" ? { text: lastRunOf(text), log: errorLog } : text;
  }
  // The output file may come from a different start, so its pid is checked.
  const printed = await tail(output).catch(() => null) ?? "";
  const begun = [...printed.matchAll(/starting as process (\d+)/g)].at(-1)?.[1];
  if (pid > 0 && Number(begun) === pid) return { text: lastRunOf(printed), log: output };
  const journal = await run.journal();
  if (readyLine.test(journal)) return { text: lastRunOf(journal), log: "the journal" };
  return { reason: "log_error names no file; add log_error = error.log to my.cnf" };
}

/**
 * A setting that keeps the warning out of the log. Verbosity is not checked, because each promotion
 * raises it.
 */
function suppression(options: ServerVariables): string | null {
  const list = options.get("log_error_suppression_list") ?? "";
  if (/011145|11145|ER_SEMISYNC_FORCED_SHUTDOWN/i.test(list)) {
    return "log_error_suppression_list has MY-011145; remove it from my.cnf";
  }
  const services = options.get("log_error_services") ?? "";
  return services === "" || services.includes("log_sink_internal")
    ? null
    : `log_error_services is ${JSON.stringify(services)}; add log_sink_internal to it in my.cnf`;
}

function lastRunOf(text: string): string {
  const lines = text.split("\n");
  return lines.slice(lines.findLastIndex((line) => readyLine.test(line)) + 1).join("\n");
}

function forcedIn(text: string, log: string): string | null {
  const line = text.split("\n").findLast((line) => forcedLine.test(line));
  if (line === undefined) return null;
  const at = /\d{4}-\d\d-\d\d[T ][\d:.]+\w*/.exec(line)?.[0] ?? "an unknown time";
  const name = JSON.stringify(log);
  return `${name} has MY-011145 at ${at}: the server was stopped while commits waited`;
}

/**
 * Includes the previous file if the log was rotated after the start, possibly even after the
 * shutdown.
 */
async function wholeRun(path: string): Promise<string> {
  const text = await tail(path);
  if (text !== null && readyLine.test(text)) return text;
  const former = await rotated(path);
  if (text === null && former === null) {
    throw new Error(`the error log ${JSON.stringify(path)} is missing`);
  }
  return `${former ?? ""}\n${text ?? ""}`;
}

/** The newest rotated file, such as "error.log.1", "error.log.1.gz" or "error.log-20261223". */
async function rotated(path: string): Promise<string | null> {
  const directory = dirname(path);
  const name = basename(path);
  let newest = { path: "", at: -Infinity };
  for (const entry of Deno.readDirSync(directory)) {
    if (!/^[.-]\d/.test(entry.name.slice(name.length)) || !entry.name.startsWith(name)) continue;
    const at = Deno.statSync(`${directory}/${entry.name}`).mtime?.getTime() ?? 0;
    if (at > newest.at) newest = { path: `${directory}/${entry.name}`, at };
  }
  return newest.path === "" ? null : await tail(newest.path);
}

/** The last line with each marker, in their order. Null if the file does not exist. */
async function tail(path: string): Promise<string | null> {
  try {
    const { size } = await Deno.stat(path);
    const start = path.endsWith(".gz") ? 0 : Math.max(0, size - logBytesMax);
    const last = new Map<RegExp, string>();
    for await (const line of linesOf(path, anyMarker, start)) {
      for (const marker of markers.filter((pattern) => pattern.test(line))) {
        last.delete(marker);
        last.set(marker, line);
      }
    }
    return [...last.values()].join("\n");
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return null;
    throw new Error(`Cannot read the error log "${path}" of the server`, { cause: error });
  }
}
