/** Parses times given on the command line. Nothing here reads the clock. */
import { parseQuantity, units } from "../lib/units.ts";

export type When =
  | { readonly kind: "at"; readonly ms: number }
  /** A time of day in the local time zone. */
  | { readonly kind: "today"; readonly hours: number; readonly minutes: number; readonly s: number }
  | { readonly kind: "ago"; readonly ms: number };

/** Keeps every resolved time within the range of `Date`. */
const agoMsMax = 1_000_000 * units.days.size;

/** The accepted formats, for error messages. */
export const timeFormats =
  'a time such as "2026/07/31 15:58:33", "2026-07-31T15:58:33Z" or "15:58", or a duration such as "10m"';

/** Returns null if the text is in none of the accepted formats. */
export function parseWhen(text: string): When | null {
  const ms = parseQuantity(text, units.ms);
  if (ms !== null && ms < agoMsMax) return { kind: "ago", ms: Math.round(ms) };
  const day = /^([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))?$/.exec(text);
  if (day !== null) {
    const [hours, minutes, s] = [day[1], day[2], day[3] ?? "0"].map(Number) as [
      number,
      number,
      number,
    ];
    return { kind: "today", hours, minutes, s };
  }
  return parseDate(text);
}

/** Unix time in milliseconds. A duration counts back from now. */
export function resolveWhen(when: When, nowMs: number): number {
  switch (when.kind) {
    case "at":
      return when.ms;
    case "ago":
      return nowMs - when.ms;
    case "today":
      return new Date(nowMs).setHours(when.hours, when.minutes, when.s, 0);
  }
}

/** Like `resolveWhen`, but in the future: "2h" is in two hours, and "04:00" is the next 04:00. */
export function resolveAhead(when: When, nowMs: number): number {
  if (when.kind === "ago") return nowMs + when.ms;
  const ms = resolveWhen(when, nowMs);
  if (when.kind !== "today" || ms > nowMs) return ms;
  // Daylight saving time: a day may have 23 or 25 hours.
  return new Date(nowMs).setHours(when.hours + 24, when.minutes, when.s, 0);
}

/** Accepts radondb/xenon's format and ISO 8601. The default zone is the local one. */
function parseDate(text: string): When | null {
  const parts =
    /^(\d{4})[/-](\d\d)[/-](\d\d)(?:[ T](\d\d):(\d\d)(?::(\d\d(?:\.\d{1,6})?))?)?(Z|[+-]\d\d:?\d\d)?$/
      .exec(text);
  if (parts === null) return null;
  const [, year, month, day, hours = "00", minutes = "00", seconds = "00", zone = ""] = parts;
  const ms = Date.parse(`${year}-${month}-${day}T${hours}:${minutes}:${seconds}${zone}`);
  // Date.parse would read February 31 as March 3.
  const real = Number(day) <= new Date(Date.UTC(Number(year), Number(month), 0)).getUTCDate();
  return Number.isNaN(ms) || !real ? null : { kind: "at", ms };
}
