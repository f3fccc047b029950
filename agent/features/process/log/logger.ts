/**
 * Writes log lines to standard error or a file without blocking: a stalled reader must not freeze
 * an agent that holds a lease. Lines wait in a bounded queue; when it is full, lines are dropped
 * and counted. No logging library is used, because their sinks either lose the last lines or block
 * the process.
 */
import type { KeptLine } from "../../../schemas/node.ts";
import {
  formatLogLine,
  isLogged,
  type LogEvent,
  type LogFields,
  type LogLevel,
} from "./log_line.ts";
import { messageOf } from "../../../../lib/text.ts";
import { endOf } from "../../../../lib/real_clock.ts";

/** At most this many lines wait for a slow reader. */
const WAITING_LINES_MAX = 1000;

/** How much of the log file is read back at startup. */
const LOG_END_BYTES = 256 * 1024;

/** A file, standard error, or a list in tests. */
export interface LogSink {
  write(bytes: Uint8Array): Promise<number>;
  close(): void;
}

export interface LogOptions {
  readonly level: LogLevel;
  readonly format: "text" | "json";
  /** The fields of every line: role, id, view and epoch. Called for each line. */
  readonly identity?: () => LogFields;
  /** Receives every line as text, even if the sink drops it. */
  readonly keep?: (line: KeptLine) => void;
  /** Opens the sink; called again by `reopen()`. */
  readonly open: () => LogSink;
}

export interface Logger {
  write(level: Lowercase<LogLevel>, message: string, facts?: LogFields): void;
  /** Resolves when all lines are written, or after `deadlineMs`. Call it before exiting. */
  flush(deadlineMs: number): Promise<void>;
  /** Reopens the file after a rotation. On failure the old file stays in use. */
  reopen(): void;
  [Symbol.dispose](): void;
}

/** A slow reader loses lines but never delays the agent. */
export function createLogger(options: LogOptions): Logger {
  const waiting: string[] = [];
  let sink = options.open();
  let dropped = 0;
  let writing: Promise<void> | null = null;

  function write(name: Lowercase<LogLevel>, message: string, facts: LogFields = {}): void {
    const level = name.toUpperCase() as LogLevel;
    if (!isLogged(level, options.level)) return;
    const event = eventOf(level, message, { ...options.identity?.(), ...facts });
    options.keep?.({ time: event.time, line: formatLogLine(event, "text") });
    if (waiting.length < WAITING_LINES_MAX) push(event);
    else dropped++;
  }

  function push(event: LogEvent): void {
    waiting.push(`${formatLogLine(event, options.format)}\n`);
    writing ??= drain();
  }

  async function drain(): Promise<void> {
    // Waiting one microtask joins the lines of one event into one write.
    await Promise.resolve();
    while (waiting.length > 0) {
      await writeAll(sink, waiting.splice(0).join(""));
      if (dropped > 0) logDropped();
    }
    writing = null;
  }

  function logDropped(): void {
    const lines = dropped;
    dropped = 0;
    push(eventOf("WARNING", "Log lines were dropped because their reader was too slow", { lines }));
  }

  return {
    write,
    flush: (deadlineMs) => endOf(writing ?? Promise.resolve(), deadlineMs),
    reopen() {
      const former = sink;
      try {
        sink = options.open();
      } catch (error) {
        write(
          "warning",
          `${messageOf(error)}. Logging continues in the old file: fix that and send SIGHUP`,
        );
        return;
      }
      // Close the old file after any write in progress.
      (writing ?? Promise.resolve()).finally(() => former.close());
    },
    [Symbol.dispose]: () => sink.close(),
  };
}

function eventOf(level: LogLevel, message: string, fields: LogFields): LogEvent {
  return { time: new Date().toISOString(), level, message, fields };
}

/** Standard error, which systemd sends to the journal. */
export function openStderr(): LogSink {
  return { write: (bytes) => Deno.stderr.write(bytes), close: () => {} };
}

/** Appends to a file that only the agent's account and its group can read. */
export function openLogFile(path: string): LogSink {
  const file = openToAppend(path);
  return { write: (bytes) => file.write(bytes), close: () => file.close() };
}

function openToAppend(path: string): Deno.FsFile {
  try {
    return Deno.openSync(path, { append: true, create: true, mode: 0o640 });
  } catch (cause) {
    const reason = messageOf(cause).replace(/: open '.*'$/, "");
    throw new Error(
      `Cannot open log file ${JSON.stringify(path)}: ${reason}; ` +
        "the agent's account must be able to write it (log.file, owner and mode of the file and its directory)",
      { cause },
    );
  }
}

/** The end of an existing log file, starting at a whole line; empty if there is no file. */
export async function readLogEnd(path: string): Promise<string> {
  try {
    using file = await Deno.open(path);
    const { size } = await file.stat();
    const start = Math.max(0, size - LOG_END_BYTES);
    await file.seek(start, Deno.SeekMode.Start);
    const bytes = new Uint8Array(Math.min(size, LOG_END_BYTES));
    const length = await file.read(bytes) ?? 0;
    const text = new TextDecoder().decode(bytes.subarray(0, length));
    return start === 0 ? text : text.slice(text.indexOf("\n") + 1);
  } catch {
    // The earlier lines are optional.
    return "";
  }
}

/** A write error (full disk, closed pipe) loses the lines but must not end the agent. */
async function writeAll(sink: LogSink, text: string): Promise<void> {
  const bytes = new TextEncoder().encode(text);
  try {
    for (let done = 0; done < bytes.length;) done += await sink.write(bytes.subarray(done));
  } catch {
    // There is nowhere else to report it.
  }
}
