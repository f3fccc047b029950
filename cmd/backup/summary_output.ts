/** The summary by shape in the output of `xenon backup find`. */
import { formatTime } from "../../backup/restore/target.ts";
import { formatShape, type ShapeCounts } from "../../backup/undo/shapes.ts";
import { type Entry, history, type Summary } from "../../backup/undo/summary.ts";
import { plural } from "../../lib/text.ts";
import { gtidOf } from "../../mysql/binary_log/log_file.ts";
import { tableLabel } from "../../mysql/verify/table.ts";
import { printable, undoCommandFor } from "../undo/command_text.ts";
import { describeChanges, describeShape } from "../undo/warnings.ts";

const titles: Readonly<Record<Entry["kind"], string>> = {
  script: "Script",
  new: "New",
  burst: "Burst",
  partial: "Partly undone",
  unknown: "Changed",
  usual: "Usual",
  undone: "Undone",
  load: "Initial load",
  undo: "Earlier undo",
};

/** `logStart` is set if transactions of the period were purged. It has at most `room` lines. */
export function summaryLines(
  summary: Summary,
  logStart: number | null,
  room: number,
): readonly string[] {
  const { from, to, comparedFrom, entries, statements, isLimited } = summary;
  const lines = [
    `Changes from ${formatTime(Math.max(from, logStart ?? 0))} to ${formatTime(to)}` +
    (logStart === null ? `, compared with those since ${formatTime(comparedFrom)}:` : ":"),
  ];
  const notes = [
    entries.some(({ kind }) => kind === "unknown") &&
    `"${titles.unknown}" has no command: what is usual is only known after ` +
      `${history.ms / 60_000} minutes of logged work.`,
    entries.some(({ kind, mixed }) => kind === "unknown" || mixed) &&
    "Find a large transaction with --min-rows, or preview a loop with xenon undo --from, --to and --shape.",
    statements !== null &&
    `${plural(statements.transactions, "statement")} changed data without logging its rows, ` +
      `from ${gtidOf(statements.first)} on. Find those with --text, as in --text DROP.`,
    isLimited && "Some changes are left out. Narrow the search with --table or --since.",
  ].filter((line) => line !== false);
  let shown = 0;
  for (const entry of entries) {
    const own = entryLines(entry);
    if (shown > 0 && lines.length + own.length + notes.length >= room) break;
    lines.push(...own);
    shown++;
  }
  const more = entries.length - shown;
  const others = more > 0 ? `To list ${plural(more, "more shape")}, add -o json. ` : "";
  return [...lines, ...notes, `${others}For an earlier period, give --since.`].map(printable);
}

function entryLines(entry: Entry): readonly string[] {
  const { shape, kind, stretch, included, largest, selection } = entry;
  const [first, last] = [stretch.first.at, stretch.last.at].map(formatTime);
  const times = first === last ? first : `${first} to ${last}`;
  const children = entry.unrestoredChildren?.map(tableLabel) ?? [];
  const details = [
    `${plural(stretch.transactions, "transaction")}, ${times}`,
    largest && (largest.rows > 1 || stretch.transactions === 1 || largest.companions) &&
    `The largest is ${gtidOf(largest.first)}, with ${plural(largest.rows, "such row")}`,
    selection?.sessions && "The command keeps the changes of other sessions",
    selection && included.size > 0 && `The command includes ${describeChanges(included)}`,
    kind === "new" && !selection &&
    "No command, because its transactions have too many shapes. Select them by GTID",
    entry.restoredRows !== undefined &&
    `Undos of this time have restored ${plural(entry.restoredRows, "row")}. The others may be ` +
      "conflicts, changed twice, or never selected. " +
      (selection ? "The command skips the restored rows" : "If an undo has stopped, repeat it"),
    entry.continues && "It continued during this search. Stop its source, and search again",
    ...mixedLines(entry),
    children.length > 0 &&
    `If they cascaded to ${children.join(", ")}, those rows were not restored`,
    selection && undoCommandFor(selection),
  ];
  const title = titles[kind] + (children.length > 0 ? " without child rows" : "");
  return [
    `${title}: ${describeShape(shape, stretch.rows)}`,
    ...details.filter(Boolean).map((line) => `  ${line}`),
  ];
}

function mixedLines({ mixed }: Entry): readonly string[] {
  if (mixed === undefined) return [];
  const list = [...mixed.sessions].map(([session, rows]) => `${session} (${rows})`).join(", ");
  return [
    "No command, because no sessions tell them from the application's, of which the usual rate " +
    `gives about ${mixed.expectedRows}`,
    list && `Sessions with many such changes: ${list}`,
  ];
}

export function summaryValue(summary: Summary) {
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
      ...entry.largest &&
        { largest: { gtid: gtidOf(entry.largest.first), rows: entry.largest.rows } },
      ...entry.continues && { continues: true },
      ...entry.mixed && {
        mixed: { ...entry.mixed, sessions: Object.fromEntries(entry.mixed.sessions) },
      },
      transactions: entry.stretch.transactions,
      firstAt: formatTime(entry.stretch.first.at),
      lastAt: formatTime(entry.stretch.last.at),
      occurredBefore: entry.occurredBefore,
      included: listed(entry.included),
      command: entry.selection && undoCommandFor(entry.selection),
    })),
  };
}
