/** The point and the tables to restore, and how times are read and printed. A time always has a zone. */
import { count, formatLine, parse } from "../../mysql/gtid.ts";
import { tableArgument, type TablePattern } from "../../mysql/sql/names.ts";

export { formatTablePattern, parseTablePattern, type TablePattern } from "../../mysql/sql/names.ts";

export type Target =
  | { readonly kind: "latest" }
  /** Keeps the transactions that were committed at or before this time, in milliseconds since 1970. */
  | { readonly kind: "time"; readonly at: number }
  /** Keeps everything that precedes this transaction. */
  | { readonly kind: "before"; readonly gtid: string };

/**
 * `2026-07-31 16:10:02.5 UTC` or `2026/07/31T16:10+02:00`. The groups are the date, the hour with
 * the minute, the seconds, their fraction and the zone.
 */
const timePattern =
  /^(\d{4}[-/]\d\d[-/]\d\d)(?: +|T)(\d\d?:\d\d)(?::(\d\d)(?:[.,](\d{1,6})\d*)?)? *([a-z+-][\w/:+-]*)$/i;

/**
 * Abbreviations with one meaning, unlike CST, IST, BST or PST. Each is accepted only while its region uses it,
 * because "CET" in July may mean either offset.
 */
const abbreviations: Readonly<Record<string, string>> = {
  Z: "+00:00[UTC]",
  UTC: "+00:00[UTC]",
  GMT: "+00:00[UTC]",
  WET: "+00:00[Europe/Lisbon]",
  WEST: "+01:00[Europe/Lisbon]",
  CET: "+01:00[Europe/Berlin]",
  CEST: "+02:00[Europe/Berlin]",
  EET: "+02:00[Europe/Athens]",
  EEST: "+03:00[Europe/Athens]",
  MSK: "+03:00[Europe/Moscow]",
  HKT: "+08:00[Asia/Hong_Kong]",
  SGT: "+08:00[Asia/Singapore]",
  JST: "+09:00[Asia/Tokyo]",
  KST: "+09:00[Asia/Seoul]",
  AEST: "+10:00[Australia/Sydney]",
  AEDT: "+11:00[Australia/Sydney]",
  EST: "-05:00[America/New_York]",
  EDT: "-04:00[America/New_York]",
  MDT: "-06:00[America/Denver]",
  PDT: "-07:00[America/Los_Angeles]",
};

/** Null unless the text is a real date and time with a zone: an offset, an abbreviation or a name like Europe/Berlin. */
export function parseZonedTime(text: string): number | null {
  const [, date, minutes = "", seconds = "00", fraction = "", zone = ""] =
    timePattern.exec(text.trim()) ?? [];
  const suffix = zoneSuffix(zone);
  if (date === undefined || suffix === undefined) return null;
  try {
    // A local time that a clock change skips or repeats is rejected.
    const { epochMilliseconds } = Temporal.ZonedDateTime.from(
      `${date.replaceAll("/", "-")}T${minutes.padStart(5, "0")}:${seconds}${suffix}`,
      { disambiguation: "reject", offset: "reject" },
    );
    return (epochMilliseconds * 1_000 + Number(fraction.padEnd(6, "0"))) / 1_000;
  } catch {
    return null;
  }
}

function zoneSuffix(zone: string): string | undefined {
  const [, sign, hours, minutes = "00"] = /^(?:UTC|GMT)?([+-])(\d\d?)(?::?(\d\d))?$/i.exec(zone) ??
    [];
  if (hours !== undefined) return `[${sign}${hours.padStart(2, "0")}:${minutes}]`;
  return zone.includes("/") ? `[${zone}]` : abbreviations[zone.toUpperCase()];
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

export interface TableSelection {
  /** Empty selects every table. */
  readonly only: readonly TablePattern[];
  readonly exclude: readonly TablePattern[];
}

export const allTables: TableSelection = { only: [], exclude: [] };

/** As it is typed on the command line. */
export function describeSelection({ only, exclude }: TableSelection): readonly string[] {
  return [
    ...only.map((pattern) => `--only ${tableArgument(pattern)}`),
    ...exclude.map((pattern) => `--exclude ${tableArgument(pattern)}`),
  ];
}
