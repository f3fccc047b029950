/**
 * Formats a log event as one line: time, level, message, then key=value pairs. A value can never
 * start a new line or pass for another key. Pure.
 */
export type LogLevel = "DEBUG" | "INFO" | "WARNING" | "ERROR";

/** From the most verbose to the least. */
const LOG_LEVELS: readonly LogLevel[] = ["DEBUG", "INFO", "WARNING", "ERROR"];

/** Longer lines are truncated, because an error may contain a child process's whole output. */
export const LOG_LINE_CHARACTERS_MAX = 4096;

export type LogValue = string | number | boolean | bigint | null;
export type LogFields = Readonly<Record<string, LogValue>>;

export interface LogEvent {
  /** ISO 8601 with milliseconds, for display only. */
  readonly time: string;
  readonly level: LogLevel;
  readonly message: string;
  readonly fields: LogFields;
}

/** The line without a newline. `json` gives one JSON object with the same fields. */
export function formatLogLine(event: LogEvent, format: "text" | "json"): string {
  return format === "json" ? formatJson(event) : formatText(event);
}

/** Whether `level` is at or above the threshold `least`. */
export function isLogged(level: LogLevel, least: LogLevel): boolean {
  return LOG_LEVELS.indexOf(level) >= LOG_LEVELS.indexOf(least);
}

function formatText(event: LogEvent): string {
  const fields = Object.entries(event.fields).map(([key, value]) => ` ${key}=${quoted(value)}`);
  return cut(`${event.time} [${event.level}] ${plain(event.message)}${fields.join("")}`);
}

/** Truncates the message and the values separately, so that the line stays valid JSON. */
function formatJson(event: LogEvent): string {
  const { time, level, message, fields } = event;
  const whole = JSON.stringify({ time, level, sentence: message, ...fields }, bigintAsText);
  if (whole.length <= LOG_LINE_CHARACTERS_MAX) return whole;
  const shares = 2 + Object.keys(fields).length;
  // A JSON escape takes at most six characters.
  const each = Math.floor(LOG_LINE_CHARACTERS_MAX / shares / 6);
  const short = Object.entries(fields).slice(0, 64).map(([key, value]) =>
    [key, typeof value === "string" ? cut(value, each) : value] as const
  );
  const record = { time, level, sentence: cut(message, each), ...Object.fromEntries(short) };
  return JSON.stringify(record, bigintAsText);
}

function bigintAsText(_key: string, value: unknown): unknown {
  return typeof value === "bigint" ? String(value) : value;
}

function quoted(value: LogValue): string {
  const text = String(value);
  return /^[^\s"=\p{Cc}]+$/u.test(text) ? text : JSON.stringify(plain(text));
}

/** Escapes control characters, including newlines. */
function plain(text: string): string {
  return text.replace(
    /[\p{Cc}\u2028\u2029]/gu,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  ).replaceAll("\\u000a", "\\n").replaceAll("\\u0009", "\\t");
}

function cut(text: string, charactersMax: number = LOG_LINE_CHARACTERS_MAX): string {
  if (text.length <= charactersMax) return text;
  const tail = ` ...cut, ${text.length} characters`;
  return text.slice(0, Math.max(0, charactersMax - tail.length)) + tail;
}
