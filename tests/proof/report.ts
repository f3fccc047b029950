/** Formats the outcomes of many runs as the table in docs/internals/benchmarks.md. */
import { median } from "../../sandbox/ledger.ts";
import type { Fault } from "./fault.ts";
import { complaintsOf, type Outcome } from "./outcome.ts";

/** The measurement conditions. */
export interface Occasion {
  readonly date: string;
  readonly machine: string;
  readonly versions: string;
  readonly command: string;
}

const begin = "<!-- table of make proof: begin -->";
const end = "<!-- table of make proof: end -->";
const columns = [
  "Fault",
  "Downtime, ms",
  "No timeouts",
  "Healthy",
  "Kills",
  "Lost",
  "Recovered",
];

/** The generated section of the document, including its two markers. */
export function reportOf(
  faults: readonly Fault[],
  outcomes: readonly Outcome[],
  occasion: Occasion,
): string {
  const runs = faults.map((fault) => {
    return { fault, mine: outcomes.filter((outcome) => outcome.fault === fault.name) };
  }).filter(({ mine }) => mine.length > 0);
  const rows = runs.map(({ fault, mine }) => rowOf(fault, mine));
  const wrong = runs.reduce((sum, { fault, mine }) => sum + wrongOf(fault, mine), 0);
  const lines = [columns, columns.map(() => "---"), ...rows].map((row) => `| ${row.join(" | ")} |`);
  const { date, machine, versions, command } = occasion;
  return [
    begin,
    "",
    `${date}, ${machine}, ${versions}; \`${command}\`. ${outcomes.length - wrong} of ` +
    `${outcomes.length} runs passed, ${totalsOf(outcomes)}`,
    "",
    ...lines,
    "",
    end,
  ].join("\n");
}

/** Replaces the table in the document. Throws if the markers are missing. */
export function insertReport(document: string, report: string): string {
  const from = document.indexOf(begin);
  const to = document.indexOf(end);
  if (from < 0 || to < from) throw new Error("Cannot write the table as its marks are missing");
  return document.slice(0, from) + report + document.slice(to + end.length);
}

function totalsOf(all: readonly Outcome[]): string {
  const good = all.filter(({ abortReason }) => abortReason === null);
  const longest = (value: (outcome: Outcome) => number) =>
    (Math.max(0, ...good.map(value)) / 1_000).toFixed(1);
  const twoCommitting = longest((one) => one.twoAcknowledgingMs);
  return `with ${good.reduce((sum, one) => sum + one.acknowledged, 0)} acknowledged writes. ` +
    `Servers killed by xenon: ${killedIn(good)}. ` +
    `The longest overlaps were ${twoCommitting} s for two servers committing, ` +
    `${longest((one) => one.twoHoldersMs)} s for two virtual IPs, and ` +
    `${longest((one) => one.twoOpenMs)} s for two servers with \`read_only\` off.`;
}

function rowOf(fault: Fault, all: readonly Outcome[]): readonly string[] {
  const good = all.filter(({ abortReason }) => abortReason === null);
  return [
    fault.name,
    shown(good.map(({ outageMs }) => outageMs)),
    shown(good.flatMap(({ patientMs }) => patientMs ?? [])),
    healthyOf(good),
    killedIn(good),
    String(good.reduce((sum, { lost }) => sum + lost, 0)),
    wholeOf(fault, all),
  ];
}

function killedIn(good: readonly Outcome[]): string {
  const counts = good.flatMap(({ killed }) => killed ?? []);
  return counts.length === 0 ? "-" : String(counts.reduce((sum, count) => sum + count));
}

/** Median and worst, or the value of a single run. */
function shown(milliseconds: readonly number[]): string {
  if (milliseconds.length === 0) return "-";
  if (milliseconds.length === 1) return String(Math.round(median(milliseconds)));
  return `${Math.round(median(milliseconds))} (${Math.round(Math.max(...milliseconds))})`;
}

/** How long it took after the fault until every member was healthy. */
function healthyOf(good: readonly Outcome[]): string {
  const all = good.flatMap(({ healthyMs }) => healthyMs === undefined ? [] : [healthyMs / 1_000]);
  return all.length === 0 ? "-" : median(all).toFixed(1);
}

/** An INVALID old primary is an acceptable outcome and is counted separately. */
function wholeOf(fault: Fault, all: readonly Outcome[]): string {
  const wrong = wrongOf(fault, all);
  const invalid = all.filter((outcome) => outcome.invalid.length > 0).length;
  const whole = all.length - wrong - invalid;
  return [
    `${whole}/${all.length}`,
    ...(invalid === 0 ? [] : [`${invalid} INVALID`]),
    ...(wrong === 0 ? [] : [`${wrong} WRONG`]),
  ].join(", ");
}

function wrongOf({ expect }: Fault, all: readonly Outcome[]): number {
  return all.filter((outcome) => complaintsOf(outcome, expect).length > 0).length;
}
