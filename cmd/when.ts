/** Parses times given on the command line. Nothing here reads the clock. */
import { InvalidArgumentError } from "@commander-js/extra-typings";
import { parseQuantity, units } from "../lib/units.ts";

/** A local time is kept as the milliseconds that the same digits mean in UTC. */
export type When =
  | { readonly kind: "at" | "local"; readonly ms: number; readonly unitMs: number }
  /** A time of day in the local time zone. `ms` counts from midnight. */
  | { readonly kind: "today"; readonly ms: number; readonly unitMs: number }
  | { readonly kind: "ago"; readonly ms: number };

const minuteMs = 60_000;
const dayMs = units.days.size;
/** Keeps every resolved time within the range of `Date`. */
const agoMsMax = 1_000_000 * dayMs;

/** The accepted formats, for error messages. */
export const timeFormats =
  'a time such as "2026/07/31 15:58:33", "2026-07-31T15:58:33Z" or "15:58", or a duration such as "10m"';

/** Returns null if the text is in none of the accepted formats. */
export function parseWhen(text: string): When | null {
  const ms = parseQuantity(text, units.ms);
  if (ms !== null && ms < agoMsMax) return { kind: "ago", ms: Math.round(ms) };
  const [, hours, minutes, seconds = 0] =
    /^([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))?$/.exec(text) ??
      [];
  if (hours === undefined) return parseDate(text);
  const sinceMidnight = Date.UTC(1970, 0, 1, Number(hours), Number(minutes), Number(seconds));
  return { kind: "today", ms: sinceMidnight, unitMs: unitOf(text) };
}

/** The last unit that a time names, in milliseconds: a day, a minute, a second or a fraction. */
export function unitOf(text: string): number {
  const [time, seconds, fraction = ""] = /(?<![\d+-])\d\d?:\d\d(:\d\d(?:[.,](\d+))?)?/.exec(text) ??
    [];
  if (time === undefined) return dayMs;
  return seconds === undefined ? minuteMs : 1_000 / 10 ** fraction.length;
}

/** Unix time in milliseconds. A duration counts back from now. Throws unless there is a single meaning. */
export function resolveWhen(when: When, nowMs: number): number {
  switch (when.kind) {
    case "at":
      return when.ms;
    case "ago":
      return nowMs - when.ms;
    case "local":
      return onlyMeaning(when.ms);
    case "today":
      return onlyMeaning(localMidnight(nowMs) + when.ms);
  }
}

/** The last microsecond of the typed unit: 14:15:59.999999 for "14:15". */
export function resolveUnitEnd(when: When, nowMs: number): number {
  const ms = resolveWhen(when, nowMs);
  return when.kind === "ago" || when.unitMs <= 0.001
    ? ms
    : (Math.round((ms + when.unitMs) * 1_000) - 1) / 1_000;
}

/** Like `resolveWhen`, but in the future: "2h" is in two hours, and "04:00" is the next 04:00. */
export function resolveAhead(when: When, nowMs: number): number {
  if (when.kind === "ago") return nowMs + when.ms;
  if (when.kind !== "today") return resolveWhen(when, nowMs);
  const today = localMidnight(nowMs) + when.ms;
  const isAhead = today > nowMs + offsetAt(nowMs) || meaningsOf(today).some((ms) => ms > nowMs);
  return onlyMeaning(isAhead ? today : today + dayMs);
}

/** `Temporal.Now.timeZoneId()` is UTC for TZ=UTC+3 or a path, which `Date` honors. */
function offsetAt(ms: number): number {
  return -new Date(ms).getTimezoneOffset() * minuteMs;
}

function localMidnight(nowMs: number): number {
  return Math.floor((nowMs + offsetAt(nowMs)) / dayMs) * dayMs;
}

/** A change of the clocks skips some local times, and repeats others. */
function meaningsOf(local: number): readonly number[] {
  const offsets = new Set([offsetAt(local - dayMs), offsetAt(local + dayMs)]);
  return [...offsets].filter((offset) => offsetAt(local - offset) === offset)
    .map((offset) => local - offset);
}

function onlyMeaning(local: number): number {
  const meanings = meaningsOf(local);
  if (meanings.length === 1) return meanings[0]!;
  const inUtc = (ms: number) => new Date(ms).toISOString().replace(".000", "");
  const time = inUtc(local).slice(0, -1).replace("T", " ");
  throw new InvalidArgumentError(
    meanings.length === 0
      ? `The local time ${time} does not exist, because the clocks skip it. Give another time.`
      : `The local time ${time} occurs twice, because the clocks are set back. ` +
        `Give ${meanings.map(inUtc).join(" or ")}.`,
  );
}

/** Accepts radondb/xenon's format and ISO 8601. The default zone is the local one. */
function parseDate(text: string): When | null {
  const parts =
    /^(\d{4})[/-](\d\d)[/-](\d\d)(?:[ T](\d\d):(\d\d)(?::(\d\d(?:\.\d{1,6})?))?)?(Z|[+-]\d\d:?\d\d)?$/
      .exec(text);
  if (parts === null) return null;
  const [, year, month, day, hours = "00", minutes = "00", seconds = "00", zone] = parts;
  const ms = Date.parse(`${year}-${month}-${day}T${hours}:${minutes}:${seconds}${zone ?? "Z"}`);
  // Date.parse would read February 31 as March 3.
  const real = Number(day) <= new Date(Date.UTC(Number(year), Number(month), 0)).getUTCDate();
  if (Number.isNaN(ms) || !real) return null;
  // Date.parse drops the microseconds.
  return { kind: zone === undefined ? "local" : "at", ms, unitMs: Math.max(1, unitOf(text)) };
}
