/** The point to restore to, and how times are read and printed. A time always has a zone. */
import { count, formatLine, parse } from "../../mysql/gtid.ts";

export type Target =
  | { readonly kind: "latest" }
  /** Keeps the transactions that were committed at or before this time, in milliseconds since 1970. */
  | { readonly kind: "time"; readonly at: number }
  /** Keeps everything that precedes this transaction. */
  | { readonly kind: "before"; readonly gtid: string };

const timePattern =
  /^(\d{4}-\d\d-\d\d)[ T](\d\d:\d\d)(?::(\d\d)(?:\.(\d{1,6}))?)? ?(Z|UTC|[+-]\d\d(?::?\d\d)?|[A-Za-z_]+\/[\w/+-]+)$/;

/** Null unless the text is a real date and time with a zone: an offset, Z, UTC or a name like Europe/Berlin. */
export function parseZonedTime(text: string): number | null {
  const [, date, minutes, seconds = "00", fraction = "", zone = ""] =
    timePattern.exec(text.trim()) ?? [];
  if (date === undefined) return null;
  try {
    // A local time that a clock change skips or repeats is rejected.
    const { epochMilliseconds } = Temporal.PlainDateTime.from(`${date}T${minutes}:${seconds}`)
      .toZonedDateTime(zone === "Z" ? "UTC" : zone, { disambiguation: "reject" });
    return (epochMilliseconds * 1_000 + Number(fraction.padEnd(6, "0"))) / 1_000;
  } catch {
    return null;
  }
}

/** UTC with all significant digits, so that `parseZonedTime` returns the same value. */
export function formatTime(at: number): string {
  const micros = Math.round(at * 1_000);
  const fraction = String(micros % 1e6).padStart(6, "0").replace(/(000)+$/, "");
  const seconds = new Date(Math.floor(micros / 1e6) * 1_000).toISOString().slice(0, 19);
  return `${seconds}${fraction === "" ? "" : `.${fraction}`}Z`;
}

/** Null unless the text names exactly one transaction. */
export function parseSingleGtid(text: string): string | null {
  try {
    const set = parse(text);
    return count(set) === 1n ? formatLine(set) : null;
  } catch {
    return null;
  }
}

/** As it is typed on the command line. */
export function describeTarget(target: Target): string {
  if (target.kind === "latest") return "--latest";
  return target.kind === "time" ? `--time ${formatTime(target.at)}` : `--before ${target.gtid}`;
}
