/**
 * Whether a server was asked to stop while commits waited: it tells their clients "committed" then, and only a
 * warning in its error log tells of that.
 */
import type { ServerVariables } from "../../mysql/server/server_variables.ts";
import { messageOf } from "../../lib/message_of.ts";

/** By number or name in the formats of the log, and by its words in logs without either. */
const forcedLine =
  /MY-011145|ER_SEMISYNC_FORCED_SHUTDOWN|Forced shutdown\. Some updates might not be replicated/i;
/** Every start that comes so far says it, in all formats. */
const readyLine = /ready for connections/i;
/** Logged at every verbosity, before the recovery of the binary log begins. */
const recoveryLine = /MY-013577|InnoDB initialization has ended/;
/** How much of the error log is searched, from its end. */
const logBytesMax = 16 * 1024 * 1024;

/** Names the last such stop that the error log tells of; null where it tells of none. */
export async function forcedShutdown(errorLog: string): Promise<string | null> {
  return forcedIn(await tail(errorLog) ?? "", errorLog);
}

/** The last run of a server that is dead, and where it wrote its errors. */
export interface LastRun {
  /** The agent saw it end at once: nobody had asked it to stop. */
  readonly killed: boolean;
  /** The file that the server or its options name; null where they go to standard error. */
  readonly errorLog: string | null;
  /** Where standard error goes if the agent starts the server. */
  readonly output: string;
  /** The process id in the file that a killed server leaves behind; 0 where there is none. */
  readonly pid: number;
  /** What its service wrote to the journal; empty where there is none. */
  readonly journal: () => Promise<string>;
  /** What its option files say. */
  readonly options: ServerVariables;
}

/**
 * Why clients may have been told "committed" when that run ended. Null only where its log proves that nobody
 * was, or the agent saw it: a log that is missing proves nothing.
 */
export async function checkForcedShutdown(run: LastRun): Promise<string | null> {
  const unknown = (because: string) =>
    run.killed ? null : 'a server that is asked to stop tells waiting clients "committed", and ' +
      `whether this one did cannot be read: ${because}`;
  const silent = silenced(run.options);
  if (silent !== null) return unknown(silent);
  const read = await readLastRun(run);
  return "because" in read ? unknown(read.because) : forcedIn(read.text, read.log);
}

/** Names a later start that reached crash recovery; null if the error log shows none. */
export async function loggedRecovery(run: LastRun): Promise<string | null> {
  const read = await readLastRun(run);
  if ("because" in read || !recoveryLine.test(read.text)) return null;
  return `${JSON.stringify(read.log)} shows a start after the crash, whose recovery may have ` +
    "committed the transactions";
}

/** What was logged since the server last accepted connections. */
async function readLastRun(
  run: LastRun,
): Promise<{ readonly text: string; readonly log: string } | { readonly because: string }> {
  const { errorLog, output, pid } = run;
  if (errorLog !== null) {
    const text = await wholeRun(errorLog).catch(messageOfFailure);
    return typeof text === "string" ? { text: lastRunOf(text), log: errorLog } : text;
  }
  // That file may be of another start, whose errors went elsewhere.
  const printed = await tail(output).catch(() => null) ?? "";
  const begun = [...printed.matchAll(/starting as process (\d+)/g)].at(-1)?.[1];
  if (pid > 0 && Number(begun) === pid) return { text: lastRunOf(printed), log: output };
  const journal = await run.journal();
  if (readyLine.test(journal)) return { text: lastRunOf(journal), log: "the journal" };
  return { because: "log_error names no file; write log_error = error.log into my.cnf" };
}

function messageOfFailure(error: unknown): { readonly because: string } {
  return { because: messageOf(error) };
}

/** What keeps the warning out of the log. The verbosity does not: each promotion raises it. */
function silenced(options: ServerVariables): string | null {
  const list = options.get("log_error_suppression_list") ?? "";
  if (/011145|11145|ER_SEMISYNC_FORCED_SHUTDOWN/i.test(list)) {
    return "log_error_suppression_list has MY-011145; take it out of my.cnf";
  }
  const services = options.get("log_error_services") ?? "";
  return services === "" || services.includes("log_sink_internal")
    ? null
    : `log_error_services is ${JSON.stringify(services)}; add log_sink_internal to it in my.cnf`;
}

function lastRunOf(text: string): string {
  const lines = text.split("\n");
  return lines.slice(lines.findLastIndex((one) => readyLine.test(one)) + 1).join("\n");
}

function forcedIn(text: string, log: string): string | null {
  const line = text.split("\n").findLast((one) => forcedLine.test(one));
  if (line === undefined) return null;
  const at = /\d{4}-\d\d-\d\d[T ][\d:.]+\w*/.exec(line)?.[0] ?? "some time ago";
  const name = JSON.stringify(log);
  return `${name} has MY-011145 of ${at}: the server was stopped while commits waited`;
}

/** With the file before, if the log was rotated since the run began: that may have been after its end. */
async function wholeRun(path: string): Promise<string> {
  const text = await tail(path);
  if (text !== null && readyLine.test(text)) return text;
  const former = await rotated(path);
  if (text === null && former === null) {
    throw new Error(`the error log ${JSON.stringify(path)} is missing`);
  }
  return `${former ?? ""}\n${text ?? ""}`;
}

/** The newest file that was made of this one: "error.log.1", "error.log.1.gz" or "error.log-20261223". */
async function rotated(path: string): Promise<string | null> {
  const cut = path.lastIndexOf("/");
  const [folder, name] = [path.slice(0, cut), path.slice(cut + 1)];
  let newest = { path: "", at: -Infinity };
  for (const entry of Deno.readDirSync(folder === "" ? "/" : folder)) {
    if (!/^[.-]\d/.test(entry.name.slice(name.length)) || !entry.name.startsWith(name)) continue;
    const at = Deno.statSync(`${folder}/${entry.name}`).mtime?.getTime() ?? 0;
    if (at > newest.at) newest = { path: `${folder}/${entry.name}`, at };
  }
  if (newest.path === "") return null;
  if (!newest.path.endsWith(".gz")) return await tail(newest.path);
  using file = await Deno.open(newest.path);
  return await new Response(file.readable.pipeThrough(new DecompressionStream("gzip"))).text();
}

/** Null where there is no such file. */
async function tail(path: string): Promise<string | null> {
  try {
    using file = await Deno.open(path);
    const { size } = await file.stat();
    await file.seek(Math.max(0, size - logBytesMax), Deno.SeekMode.Start);
    return await new Response(file.readable).text();
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return null;
    throw new Error(`Cannot read the error log "${path}" of the server`, { cause: error });
  }
}
