/** The summary by shape in the output of `xenon backup find`. */
import { formatTime } from "../../backup/restore/target.ts";
import { formatShape, type ShapeCounts } from "../../backup/undo/shapes.ts";
import type { Entry, Summary } from "../../backup/undo/summary.ts";
import { plural, quoteShell } from "../../lib/text.ts";
import { gtidOf } from "../../mysql/binary_log/log_file.ts";
import { tableLabel } from "../../mysql/verify/table.ts";
import { printable, undoCommandFor } from "../undo/command_text.ts";
import { describeChanges, describeShape } from "../undo/warnings.ts";

const titles: Readonly<Record<Entry["kind"], string>> = {
  script: "Script",
  new: "New",
  burst: "Burst",
  partial: "Partly undone",
  usual: "Usual",
  undone: "Undone",
  load: "Initial load",
  undo: "Earlier undo",
};
const shownMax = 10;
/** A change this close to the start of the logs may have begun before them. */
const logStartMs = 10_000;

/** `logStart` is set if transactions of the period were purged. */
export function summaryLines(summary: Summary, logStart: number | null): readonly string[] {
  const { from, to, comparedFrom, entries, statements, isLimited } = summary;
  const lines = [
    `Changes from ${formatTime(Math.max(from, logStart ?? 0))} to ${formatTime(to)}, ` +
    (logStart === null
      ? `compared with those since ${formatTime(comparedFrom)}:`
      : "with no earlier logs to compare them with:"),
    ...entries.slice(0, shownMax).flatMap((entry) => entryLines(entry, logStart)),
  ];
  if (entries.length > shownMax) {
    lines.push(`To list ${plural(entries.length - shownMax, "more shape")}, add -o json.`);
  }
  if (statements !== null) {
    lines.push(
      `${plural(statements.transactions, "statement")} changed data without logging its rows, ` +
        `from ${gtidOf(statements.first)} on. --min-rows 1000000000 lists only those.`,
    );
  }
  if (isLimited) {
    lines.push("Some changes are left out. Narrow the search with --table or --since.");
  }
  return [...lines, "For an earlier period, give --since."].map(printable);
}

function entryLines(entry: Entry, logStart: number | null): readonly string[] {
  const { shape, kind, stretch, periodRows, occurredBefore, included, kept } = entry;
  const [first, last] = [stretch.first.at, stretch.last.at].map(formatTime);
  const times = first === last ? first : `${first} to ${last}`;
  const others = periodRows - stretch.rows;
  const hasCommand = entry.selection !== null;
  const hasSessions = entry.selection?.sessions !== undefined;
  const isByTime = hasCommand && !hasSessions;
  const children = entry.unrestoredChildren?.map(tableLabel) ?? [];
  const details = [
    `${plural(stretch.transactions, "transaction")}, ${times}`,
    hasSessions && "The command keeps the changes of other sessions",
    kind === "burst" && stretch.transactions > 1 && isByTime &&
    "This shape occurred before, so correct changes may be among them",
    kind !== "burst" && kind !== "script" && occurredBefore && "This shape occurred before",
    kind === "new" && logStart !== null && stretch.first.at - logStart <= logStartMs &&
    "The logs begin with it, so it may be the application's usual work",
    others > 0 &&
    `The period has ${plural(others, "more such row")}${isByTime ? " at other times" : ""}`,
    hasCommand && included.size > 0 && `The command includes ${describeChanges(included)}`,
    hasCommand && kept.size > 0 && `It keeps ${describeChanges(kept)} of the same transactions`,
    entry.restoredRows !== undefined &&
    `Undos of this time have restored ${plural(entry.restoredRows, "row")}. The others may be ` +
      "conflicts, changed twice, or never selected. " +
      (hasCommand ? "The command skips the restored rows" : "If an undo has stopped, repeat it"),
    entry.continues && "It continued during this search. Stop its source, and search again",
    ...mixedLines(entry),
    children.length > 0 &&
    `If they cascaded to ${children.join(", ")}, those rows were not restored`,
    commandOf(entry, logStart),
  ];
  const title = titles[kind] + (children.length > 0 ? " without child rows" : "");
  return [
    `${title}: ${describeShape(shape, stretch.rows)}`,
    ...details.filter(Boolean).map((line) => `  ${line}`),
  ];
}

function mixedLines({ shape, mixed }: Entry): readonly string[] {
  if (mixed === undefined) return [];
  const { expectedRows, sessions } = mixed;
  const reason = expectedRows === null
    ? "several sessions made them throughout the logs, as an application does"
    : `about ${expectedRows} are correct at the usual rate, and no sessions tell them apart`;
  const list = [...sessions].map(([session, rows]) => `${session} (${rows})`).join(", ");
  return [
    `No command, because ${reason}`,
    list && `Sessions with many such changes: ${list}`,
    `To select some, use --from, --to, --session and --shape ${quoteShell(formatShape(shape))}`,
  ];
}

/** An undo warns of purged logs only if it gets more than one GTID, or a time range. */
function commandOf({ selection, stretch, shape }: Entry, logStart: number | null): string | null {
  if (selection === null) return null;
  if ("from" in selection.range || stretch.first.at !== logStart) return undoCommandFor(selection);
  const range = { from: logStart, to: logStart };
  const tables = selection.tables.length > 0 ? selection.tables : [shape];
  return undoCommandFor({ ...selection, range, tables });
}

export function summaryValue(summary: Summary, logStart: number | null) {
  const listed = (counts: ShapeCounts) =>
    [...counts].map(([shape, rows]) => ({ shape: formatShape(shape), rows }));
  return {
    from: formatTime(summary.from),
    to: formatTime(summary.to),
    comparedFrom: formatTime(summary.comparedFrom),
    limited: summary.isLimited,
    statements: summary.statements?.transactions ?? 0,
    shapes: summary.entries.map((entry) => ({
      shape: formatShape(entry.shape),
      kind: entry.kind,
      rows: entry.stretch.rows,
      periodRows: entry.periodRows,
      ...entry.unrestoredChildren &&
        { unrestoredChildren: entry.unrestoredChildren.map(tableLabel) },
      ...entry.restoredRows !== undefined && { restoredRows: entry.restoredRows },
      ...entry.continues && { continues: true },
      ...entry.mixed && {
        mixed: { ...entry.mixed, sessions: Object.fromEntries(entry.mixed.sessions) },
      },
      transactions: entry.stretch.transactions,
      firstAt: formatTime(entry.stretch.first.at),
      lastAt: formatTime(entry.stretch.last.at),
      occurredBefore: entry.occurredBefore,
      included: listed(entry.included),
      kept: listed(entry.kept),
      command: commandOf(entry, logStart),
    })),
  };
}
