/** What `xenon undo` prints. Only `planLines` contains row values. */
import { joinLines } from "../../agent/diagnosis/cluster/text.ts";
import { formatTablePattern, formatTime } from "../../backup/restore/target.ts";
import type { RefusalReason, UndoRefusal } from "../../backup/undo/refusal.ts";
import type { Sample, SampleValue, TableCounts } from "../../backup/undo/report.ts";
import type { Review } from "../../backup/undo/review.ts";
import { changeKinds, changeVerbs } from "../../backup/undo/rows.ts";
import type { Extent } from "../../backup/undo/scan.ts";
import { type Filters, type Selection, selectsColumn } from "../../backup/undo/selection.ts";
import type { ChangeGroup } from "../../backup/undo/table_log.ts";
import { type ConflictReason, conflictReasons } from "../../backup/undo/states.ts";
import { plural, quoteShell, truncate } from "../../lib/text.ts";
import { systemSchemas } from "../../mysql/facts/tables.ts";
import { count, formatLine } from "../../mysql/gtid.ts";
import { tableLabel, type TableName } from "../../mysql/verify/table.ts";
import type { Output } from "../output/formats.ts";
import { gtidCharactersMax, printable, undoCommandFor } from "./command_text.ts";
import { type ShownWarning, warningLines } from "./warnings.ts";

export interface UndoResult extends Extent {
  readonly dryRun: boolean;
  readonly tables: readonly TableCounts[];
  readonly conflictsFile: string | null;
  readonly warnings: readonly ShownWarning[];
  /** Null unless rows were restored. */
  readonly reverseCommand: string | null;
}

const reasonTexts: Readonly<Record<ConflictReason, string>> = {
  changed: "changed again later",
  missing: "deleted or given another key later",
  duplicate: "another row has the unique value",
  parent: "the parent row is missing",
  children: "other rows reference it",
  rejected: "MySQL does not accept the old values",
  transaction: "its transaction changed several tables, and has a conflict",
};
/** The binary log may lack all rows after these. */
const withoutRows: readonly RefusalReason[] = [
  "version",
  "gap",
  "statement",
  "partialImage",
  "value",
];
/** An error line has no room for a longer list of tables. */
const listCharactersMax = 300;
const shownColumnsMax = 5;
const shownCharactersMax = 40;

export function total(
  tables: readonly TableCounts[],
  count: "pending" | "restored" | "alreadyRestored" | "conflicts",
): number {
  return tables.reduce((sum, table) => sum + table[count], 0);
}

export function describeRange({ range }: Selection): string {
  return "from" in range
    ? `${formatTime(range.from)} to ${formatTime(range.to)}`
    : truncate(formatLine(range), gtidCharactersMax);
}

/** A placeholder unless the range is one transaction. */
export function onlyGtid({ range }: Selection): string {
  return "from" in range || count(range) > 1n ? "GTID" : formatLine(range);
}

export function planLines(
  plan: Extent & Pick<UndoResult, "tables">,
  samples: readonly Sample[],
  filters: Filters,
): readonly string[] {
  const { transactions, firstGtid, tables, otherTables, earlierUndos } = plan;
  const gtid = truncate(plan.gtid, gtidCharactersMax);
  const [from, to] = [plan.committedAt, plan.lastCommittedAt].map(formatTime);
  const lines = transactions === 1
    ? [`Transaction ${firstGtid} of ${from}`]
    : [`${transactions} transactions of ${gtid}`, `Committed from ${from} to ${to}`];
  for (const table of tables) {
    const own = samples.filter(({ schema, name }) =>
      schema === table.schema && name === table.name
    );
    const section = (title: string, count = 0, conflict?: ConflictReason | null) => {
      if (count > 0) lines.push(`  ${title}: ${plural(count, "row")}`);
      lines.push(...own.filter((sample) => sample.conflict === conflict).map(sampleLine));
    };
    const changes = changeKinds.filter((kind) => table[kind] > 0)
      .map((kind) => `${plural(table[kind], "row")} ${kind}`);
    lines.push(`${tableLabel(table)}: ${changes.join(", ") || "no lasting change"}`);
    if (transactions > 1 || table.groups.length > 1 || filters.columns.length > 0) {
      lines.push(...table.groups.map((group) => groupLine(group, filters)));
    }
    if (table.deleted > 0 && table.addedColumns.length > 0) {
      lines.push(
        `  Deleted rows get the default of these new columns: ${table.addedColumns.join(", ")}`,
      );
    }
    section("To restore", table.pending, null);
    section("Already restored", table.alreadyRestored);
    for (const reason of conflictReasons) {
      section(`Conflict, ${reasonTexts[reason]}`, table.reasons[reason], reason);
    }
  }
  if (otherTables.length > 0) {
    lines.push(`Kept: all changes of ${otherTables.map(tableLabel).join(", ")}`);
  }
  for (
    const [title, count] of [["Selected", earlierUndos?.selected], [
      "Kept",
      earlierUndos?.kept,
    ]] as const
  ) {
    if (count) lines.push(`${title}: ${plural(count, "transaction")} of an earlier undo`);
  }
  return lines.map(printable);
}

function groupLine({ change, columns, selected, count }: ChangeGroup, filters: Filters): string {
  const kept = columns?.filter((label) => selected && !selectsColumn(filters, label)) ?? [];
  const names = columns?.filter((label) => !kept.includes(label)).join(", ") ?? "other columns";
  const changes = plural(count, changeVerbs[change]) + (names && ` of ${names}`);
  const rest = kept.length === 0 ? "" : ` (kept: their changes of ${kept.join(", ")})`;
  return `  ${selected ? "Selected" : "Kept"}: ${changes}${rest}`;
}

function sampleLine(sample: Sample): string {
  const { kind, conflict, values } = sample;
  const key = values.filter(({ isKey }) => isKey).map((one) => lastLogged(sample, one)).join(", ");
  const details = detailsOf(sample);
  if (details.length > shownColumnsMax) details.splice(shownColumnsMax, Infinity, "...");
  const verb = { inserted: "delete", updated: "update", deleted: "insert" }[kind];
  const action = conflict === null ? verb : `cannot ${verb}`;
  const line = [`${action} ${key}`, details.join(", ")].filter(Boolean).join(": ");
  return `    ${line}`;
}

function detailsOf(sample: Sample): string[] {
  const { kind, conflict, values } = sample;
  if (conflict === "changed") {
    const details = values.filter(({ later }) => later !== undefined)
      .map((one) => `${one.column} is now ${shown(one, "later")}`);
    if (sample.changedBetween) {
      details.unshift("other work changed it between two selected changes");
    }
    return details.length > 0 ? details : ["other work changed it, and then changed it back"];
  }
  if (kind === "updated") {
    return values.filter(({ isChanged }) => isChanged)
      .map((one) => `${lastLogged(sample, one)} -> ${shown(one, "before")}`);
  }
  return values.filter(({ isKey }) => !isKey).map((one) => lastLogged(sample, one));
}

function lastLogged({ kind }: Sample, value: SampleValue): string {
  return `${value.column} ${shown(value, kind === "deleted" ? "before" : "after")}`;
}

function shown(column: SampleValue, time: "before" | "after" | "later"): string {
  const value = column[time] ?? null;
  if (value === null) return "NULL";
  if (column.isUtc) return `"${value}" UTC`;
  const short = truncate(value, shownCharactersMax);
  return /^-?[\d.]+$/.test(value) ? short : JSON.stringify(short);
}

export function reversalLines(command: string | null): readonly string[] {
  return command === null ? [] : [`To reverse this undo: ${command}`];
}

/** The text leaves out the warnings that were `printed` before the write. */
export function resultOutput(result: UndoResult, printed: readonly ShownWarning[] = []): Output {
  const { dryRun, tables, conflictsFile, warnings } = result;
  const later = warnings.filter(({ reason }) => !printed.some((one) => one.reason === reason));
  const conflicts = total(tables, "conflicts");
  const rows = plural(total(tables, dryRun ? "pending" : "restored"), "row");
  const lines = [
    dryRun ? `Dry run: ${rows} would be restored.` : `Restored and read back ${rows}.`,
  ];
  lines.push(...later.flatMap(warningLines));
  lines.push(...tables.flatMap(describeRecomputed));
  if (tables.some(({ reasons }) => reasons.transaction)) {
    lines.push(
      "A transaction that changed several tables is undone whole or not at all. Remove the cause " +
        "of its conflict and repeat the command, unless the application has already restored those rows.",
    );
  }
  if (conflicts > 0) {
    const partial = dryRun ? "The undo would be partial" : "The undo is partial";
    lines.push(`${partial}, because of ${plural(conflicts, "conflict")}.`);
  } else if (warnings.length > 0) {
    lines.push("Wrong rows may remain.");
  } else if (!dryRun) lines.push("The undo is complete.");
  if (conflictsFile !== null) lines.push(`The old values of those rows are in ${conflictsFile}`);
  if (conflictsFile !== null && tables.some(({ updated, reasons }) => updated && reasons.changed)) {
    lines.push(
      'To correct a counter, add its "before" minus its "after", unless the row has "changedBetween".',
    );
  }
  lines.push(...reversalLines(result.reverseCommand));
  const counts = ["pending", "restored", "alreadyRestored", "conflicts"] as const;
  const complete = conflicts + warnings.length === 0;
  return {
    table: {
      header: ["Table", "Pending", "Restored", "Already restored", "Conflicts"],
      rows: tables.map((table) => [tableLabel(table), ...counts.map((count) => `${table[count]}`)]),
    },
    text: joinLines(lines),
    value: { ...result, ...timesOf(result), complete },
    complete,
  };
}

function describeRecomputed(table: TableCounts): readonly string[] {
  const label = tableLabel(table);
  return table.recomputedColumns.map((column) =>
    printable(
      `Rows of ${label} were not restored, because the generated column ${column} would get ` +
        "another value with the server's settings. Write them to a file with --sql, and give its " +
        "SET statements the application's settings.",
    )
  );
}

function timesOf({ committedAt, lastCommittedAt }: Extent) {
  return { committedAt: formatTime(committedAt), lastCommittedAt: formatTime(lastCommittedAt) };
}

export function reviewOutput(
  review: Omit<Review, "warnings"> & Pick<UndoResult, "warnings">,
  filters: Filters,
  files: { readonly sqlFile: string; readonly conflictsFile: string | null },
): Output {
  const result = { ...review, ...files, dryRun: true, reverseCommand: null };
  const complete = review.caveats.length + review.warnings.length === 0;
  const lines = [
    ...planLines(review, [], filters),
    `Wrote ${plural(review.statements, "statement")} to ${files.sqlFile}. No row was changed.`,
    ...review.caveats.map(({ message }) => printable(`Caveat: ${message}.`)),
    ...review.warnings.flatMap(warningLines),
    ...files.conflictsFile === null
      ? []
      : [`The old values of the conflicts are in ${files.conflictsFile}`],
  ];
  const value = { ...result, ...timesOf(review), complete };
  return { ...resultOutput(result), text: joinLines(lines), value, complete };
}

/** The next step after a refusal. */
export function adviceFor(
  { reason, tables, firstGtid, typedLastAt, hasOnlyDeletes, hasSql }: UndoRefusal,
  selection: Selection,
  sqlFile?: string,
  hasRepository = true,
): string {
  if (reason === "readOnly") return "see xenon status";
  if (reason === "running") {
    return "wait for it, or KILL that session if its command no longer runs";
  }
  if (typedLastAt !== null && "from" in selection.range) {
    const range = { from: selection.range.from, to: typedLastAt };
    return "--to means the start of the second or minute that was typed; to include the changes " +
      `within it, run ${undoCommandFor({ ...selection, range })}`;
  }
  if (reason === "session") return "give one of these to --session";
  if (reason === "shapes") return "select them with --table and --column";
  if (reason === "unknown" || reason === "empty") {
    return "look the changes up with xenon backup find";
  }
  if (reason === "name") return "correct the name";
  if (reason === "gap" && "from" in selection.range && firstGtid === null) {
    return "run xenon backup find --table TABLE, and use the GTIDs or the later --from that it prints";
  }
  if (reason === "gap" && tables.length === 0 && hasRepository) {
    return "choose an earlier time from xenon backup list, and copy the old rows into another schema: " +
      "xenon restore --time TIME --copy SCHEMA.TABLE --into OTHER_SCHEMA";
  }
  const restore = restoreAdvice(firstGtid ?? onlyGtid(selection), tables, hasRepository);
  if (reason === "ddl" && !hasSql && !hasRepository) {
    return `read the old rows in the binary log with mysqlbinlog -v, or ${restore}`;
  }
  if (sqlFile !== undefined || reason === "ddl" && !hasSql) return restore;
  if (reason === "statement" && onlyGtid(selection) === "GTID") {
    return `leave that transaction out, add --sql FILE for the others, or ${restore}`;
  }
  if (withoutRows.includes(reason)) return restore;
  const other = `add --sql FILE to get statements to review, or ${restore}`;
  if (reason === "cascade" && !hasOnlyDeletes) {
    return `leave out the deletes and key updates with --change or --column, ${other}`;
  }
  if (reason !== "trigger") return other;
  return "stop the table's writers, save SHOW CREATE TRIGGER, and drop the trigger until the undo " +
    `has finished, or ${other}`;
}

/**
 * One command for each schema, because tables of different schemas may have the same name. Each exits
 * with 3 if it leaves out a foreign key or trigger, which must not stop the next.
 */
export function restoreAdvice(
  gtid: string,
  tables: readonly TableName[],
  hasRepository = true,
): string {
  if (!hasRepository) {
    return "take the old rows from a backup of your own, because xenon has no repository";
  }
  const restore = `xenon restore --before ${gtid}`;
  if (tables.some(({ schema }) => systemSchemas.includes(schema))) {
    return `read the old rows on a temporary server: ${restore}`;
  }
  const suffix = `before_${gtid.split(":").at(-1)}`;
  const commands = [...Map.groupBy(tables, ({ schema }) => schema)].map(([schema, own]) => {
    const names = own.map(formatTablePattern).join();
    const copied = names.length > listCharactersMax
      ? formatTablePattern({ schema, name: null })
      : names;
    const into = `${schema.slice(0, 63 - suffix.length)}_${suffix}`;
    return `${restore} --copy ${quoteShell(copied)} --into ${quoteShell(into)}`;
  });
  const general = `${restore} --copy SCHEMA.TABLE --into ${suffix}`;
  const copy = commands.join("; ") || general;
  return `copy the old rows from a backup, if there is one, into another schema: ${copy}`;
}
