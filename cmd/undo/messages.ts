/** What `xenon undo` prints. Only `planLines` contains row values. */
import { joinLines } from "../../agent/diagnosis/cluster/text.ts";
import { formatTime } from "../../backup/restore/target.ts";
import type { UndoRefusal } from "../../backup/undo/refusal.ts";
import type { Sample, SampleValue, TableCounts } from "../../backup/undo/report.ts";
import { type ConflictReason, conflictReasons } from "../../backup/undo/states.ts";
import { plural, quoteShell, truncate } from "../../lib/text.ts";
import { systemSchemas } from "../../mysql/facts/tables.ts";
import { quoteIdentifier } from "../../mysql/sql/quote.ts";
import { tableLabel, type TableName } from "../../mysql/verify/table.ts";
import type { Output } from "../output/formats.ts";

export interface UndoResult {
  readonly gtid: string;
  readonly committedAt: number;
  readonly dryRun: boolean;
  readonly tables: readonly TableCounts[];
  readonly conflictsFile: string | null;
}

const reasonTexts: Readonly<Record<ConflictReason, string>> = {
  changed: "changed again later",
  missing: "deleted later",
  duplicate: "another row has the unique value",
  parent: "the parent row is missing",
  children: "other rows reference it",
  rejected: "MySQL does not accept the old values",
};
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

export function planLines(
  { gtid, committedAt, tables }: Pick<UndoResult, "gtid" | "committedAt" | "tables">,
  samples: readonly Sample[],
): readonly string[] {
  const lines = [`Transaction ${gtid} of ${formatTime(committedAt)}`];
  for (const table of tables) {
    const own = samples.filter(({ schema, name }) =>
      schema === table.schema && name === table.name
    );
    const section = (title: string, count = 0, conflict?: ConflictReason | null) => {
      if (count > 0) lines.push(`  ${title}: ${plural(count, "row")}`);
      lines.push(...own.filter((sample) => sample.conflict === conflict).map(sampleLine));
    };
    const changes = (["inserted", "updated", "deleted"] as const).filter((kind) => table[kind] > 0)
      .map((kind) => `${plural(table[kind], "row")} ${kind}`);
    lines.push(`${tableLabel(table)}: ${changes.join(", ") || "no lasting change"}`);
    section("To restore", table.pending, null);
    section("Already restored", table.alreadyRestored);
    for (const reason of conflictReasons) {
      section(`Conflict, ${reasonTexts[reason]}`, table.reasons[reason], reason);
    }
  }
  return lines;
}

function sampleLine(sample: Sample): string {
  const { kind, conflict, values } = sample;
  const key = values.filter(({ isKey }) => isKey).map((one) => lastLogged(sample, one)).join(", ");
  const details = detailsOf(sample);
  if (details.length > shownColumnsMax) details.splice(shownColumnsMax, Infinity, "...");
  const verb = { inserted: "delete", updated: "update", deleted: "insert" }[kind];
  const action = conflict === null ? verb : `cannot ${verb}`;
  const line = [`${action} ${key}`, details.join(", ")].filter(Boolean).join(": ");
  return `    ${line.replace(/[\p{Cc}\p{Cf}]/gu, "?")}`;
}

function detailsOf(sample: Sample): string[] {
  const { kind, conflict, values } = sample;
  if (conflict === "changed") {
    return values.filter(({ later }) => later !== undefined)
      .map((one) => `${one.column} is now ${shown(one, "later")}`);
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

export function resultOutput(result: UndoResult): Output {
  const { committedAt, dryRun, tables, conflictsFile } = result;
  const conflicts = total(tables, "conflicts");
  const rows = plural(total(tables, dryRun ? "pending" : "restored"), "row");
  const lines = [
    dryRun ? `Dry run: ${rows} would be restored.` : `Restored and read back ${rows}.`,
  ];
  if (conflicts > 0) {
    const partial = dryRun ? "The undo would be partial" : "The undo is partial";
    lines.push(`${partial}, because of ${plural(conflicts, "conflict")}.`);
  } else if (!dryRun) lines.push("The undo is complete.");
  if (conflictsFile !== null) lines.push(`The old values of those rows are in ${conflictsFile}`);
  const counts = ["pending", "restored", "alreadyRestored", "conflicts"] as const;
  return {
    table: {
      header: ["Table", "Pending", "Restored", "Already restored", "Conflicts"],
      rows: tables.map((table) => [tableLabel(table), ...counts.map((count) => `${table[count]}`)]),
    },
    text: joinLines(lines),
    value: { ...result, committedAt: formatTime(committedAt), complete: conflicts === 0 },
    complete: conflicts === 0,
  };
}

/** The next step after a refusal. */
export function adviceFor({ reason, tables }: UndoRefusal, gtid: string): string {
  if (reason === "readOnly") return "see xenon status";
  if (reason === "running") {
    return "wait for it, or KILL that session if its command no longer runs";
  }
  if (reason === "unknown" || reason === "empty") return "look the GTID up with xenon backup find";
  if (reason === "gap" && tables.length === 0) {
    return "choose an earlier time from xenon backup list, and copy the old rows into another schema: " +
      "xenon restore --time TIME --copy SCHEMA.TABLE --into OTHER_SCHEMA";
  }
  const restore = restoreAdvice(gtid, tables);
  if (reason !== "trigger") return restore;
  return "stop the table's writers, save SHOW CREATE TRIGGER, and drop the trigger until the undo " +
    `has finished, or ${restore}`;
}

/** One command for each schema, because tables of different schemas may have the same name. */
export function restoreAdvice(gtid: string, tables: readonly TableName[]): string {
  const restore = `xenon restore --before ${gtid}`;
  if (tables.some(({ schema }) => systemSchemas.includes(schema))) {
    return `read the old rows on a temporary server: ${restore}`;
  }
  const quoted = (name: string) => /^[\w$]+$/.test(name) ? name : quoteIdentifier(name);
  const suffix = `before_${gtid.split(":").at(-1)}`;
  const commands = [...Map.groupBy(tables, ({ schema }) => schema)].map(([schema, own]) => {
    const names = own.map(({ name }) => `${quoted(schema)}.${quoted(name)}`).join();
    const copied = names.length > listCharactersMax ? quoted(schema) : names;
    const into = `${schema.slice(0, 63 - suffix.length)}_${suffix}`;
    return `${restore} --copy ${quoteShell(copied)} --into ${quoteShell(into)}`;
  });
  const general = `${restore} --copy SCHEMA.TABLE --into ${suffix}`;
  return `copy the old rows into another schema: ${commands.join(" && ") || general}`;
}
