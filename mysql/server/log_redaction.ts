/** Reduces MySQL's error log to the text that is known to hold no row value, SQL or secret. Pure. */
import { unknownTextStart } from "../safe_text.ts";

const redacted = "(redacted)";
/** Such as `2026-07-31T16:10:02.123456Z 0 [Warning] `. */
const entryStart = /^\d{4}-\d\d-\d\dT\S+ +\d+ \[(System|Note|Warning|ERROR)\] /;

/** The signal, the assertion and the stack frames of a crash report. */
const crashReport = [
  /^[\w: -]+ mysqld got signal \d+ ?;?$/,
  /^[\w: -]*InnoDB: (Assertion failure|Failing assertion)/,
  /^\/\S+\(.*\) ?\[0x[0-9a-f]+\]$/,
  /^ *#\d+ 0x[0-9a-f]+ /,
];

export function redactErrorLog(lines: readonly string[]): readonly string[] {
  return lines.map(redactLine).filter((line, at, all) => line !== redacted || all[at - 1] !== line);
}

function redactLine(line: string): string {
  if (!entryStart.test(line)) return crashReport.some((form) => form.test(line)) ? line : redacted;
  const start = unknownTextStart(line);
  return start === null ? line : line.slice(0, start) + redacted;
}

/** For the lines that an operator sees in full. A misspelled option may hold a password. */
export function withoutOptionValue(line: string): string {
  return line.replace(/(unknown (?:variable|option) '[^='\n]*=).*/, `$1${redacted}'`);
}

export interface AbortCause {
  readonly error: string;
  /** Set if an option is the cause. */
  readonly option?: string;
  /** The socket's lock file names a running process. After a crash, that may be a reused pid. */
  readonly isSocketLocked?: boolean;
}

/** Why mysqld aborted a start, from the text of `explainEnd`. Null if it did not abort. */
export function abortCause(explained: string): AbortCause | null {
  const lines = explained.split("\n").filter((line) => line.includes("[ERROR]"));
  if (lines.length === 0 || !/Aborting|defaults handling/.test(explained)) return null;
  const [, error, option] = /(unknown (?:variable|option)) '(?:--)?([\w.-]+)/.exec(explained) ??
    /(Error while setting value) '.*' to '([\w.-]+)'/.exec(explained) ?? [];
  if (error && option) return { error: `${error} ${option}`, option };
  const first = lines[0]!.replace(/^.*?(?=\[ERROR\] )/, "");
  const known = unknownTextStart(first) ?? first.length;
  return {
    error: first.slice(0, known) + first.slice(known).replace(/(?<!\w)['"{].*/, redacted),
    isSocketLocked: /Another process with pid \d+ is using unix socket file/.test(explained),
  };
}
