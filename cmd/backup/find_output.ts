/** The output of `xenon backup find`. */
import { joinLines, withoutControls } from "../../agent/diagnosis/cluster/text.ts";
import type { Found, Match } from "../../backup/archive/find.ts";
import { type Catalog, gapsOf, lineageOf } from "../../backup/repository/catalog.ts";
import { isFuture } from "../../backup/repository/clock_jumps.ts";
import { presentOf } from "../../backup/repository/ownership.ts";
import { formatTablePattern, formatTime } from "../../backup/restore/target.ts";
import { changeKinds, changeVerbs } from "../../backup/undo/rows.ts";
import { quoteShell } from "../../lib/text.ts";
import { has } from "../../mysql/capabilities.ts";
import { formatLine } from "../../mysql/gtid.ts";
import { parseVersion } from "../../mysql/version.ts";
import { formatDuration } from "../../raft/model/reason_messages.ts";
import type { Output } from "../output/formats.ts";

/** In a longer list, the matches that have the same counts and statement share a line. */
const fullListMax = 50;
const groupSizeMin = 5;
const previewsMax = 3;

export interface Sources {
  /** Null without a repository. */
  readonly catalog: Catalog | null;
  /** Null if only the archive was meant to be searched. */
  readonly primary: "searched" | { readonly problem: string } | null;
}

function describeArchive(catalog: Catalog | null, now: number) {
  if (catalog === null) return { history: null, endsAt: 0, notes: [] };
  const history = catalog.histories.at(-1);
  const gaps = history === undefined ? "" : formatLine(gapsOf(lineageOf(catalog, history)));
  const present = presentOf(catalog, now);
  const future = catalog.segments.find(({ lastAt }) => isFuture(lastAt, present));
  const endsAt = catalog.segments.reduce(
    (latest, { firstAt, lastAt }) =>
      Math.max(latest, ...[firstAt, lastAt].filter((at) => !isFuture(at, present))),
    0,
  );
  const notes = [
    ...gaps === "" ? [] : [`the archive lacks these transactions: ${gaps}`],
    ...future === undefined ? [] : [describeJump(future.lastAt)],
  ];
  return { history: history?.number ?? null, endsAt, notes };
}

export function findOutput(found: Found, { catalog, primary }: Sources, now: number): Output {
  const { matches, limited, damage } = found;
  const { endsAt, ...archive } = describeArchive(catalog, now);
  const isCurrent = primary === "searched";
  const transactions = matches.map(({ at, gtid, history, statement, rows }) => ({
    time: formatTime(at),
    gtid,
    history: history ?? archive.history,
    statement,
    rows,
    archived: history !== null,
  }));
  return {
    table: {
      header: ["Time", "GTID", "History", "Statement", "Inserted", "Updated", "Deleted"],
      rows: transactions.map(({ time, gtid, history, statement, rows }) => [
        time,
        gtid,
        String(history ?? ""),
        statement,
        ...changeKinds.map((change) => rows.complete ? String(rows[change]) : "unknown"),
      ]),
    },
    // A GTID must stay on one line so that it can be copied.
    text: joinLines([
      ...matches.length === 0 ? ["No transaction matches."] : [...listOf(matches), ""],
      ...catalog === null ? [] : [describeEnd(endsAt, now)],
      isCurrent
        ? "The search includes the primary's binary log."
        : "Later commits were not searched.",
      ...hintsFor(found, archive.history),
    ]),
    notes: [
      ...damage.map((message) => `part of the archive was not searched: ${message}`),
      ...archive.notes,
      ...primary === null || isCurrent
        ? []
        : [`the primary's binary log was not searched: ${primary.problem}`],
      ...limited ? ["there may be earlier matches: use --min-rows, --until or --limit"] : [],
    ],
    complete: damage.length === 0,
    value: {
      transactions,
      limited,
      primarySearched: isCurrent,
      archivedUntil: endsAt === 0 ? null : formatTime(endsAt),
    },
  };
}

function listOf(matches: readonly Match[]): readonly string[] {
  const alike = Map.groupBy(matches, (match) => `${describeRows(match)}  ${match.statement}`);
  const groups = [...alike].filter(([, { length }]) =>
    matches.length > fullListMax && length >= groupSizeMin
  );
  const grouped = new Set(groups.flatMap(([, group]) => group));
  const single = matches.filter((match) => !grouped.has(match));
  const gtidWidth = widest(single.map(({ gtid }) => gtid));
  const rowsWidth = widest(single.map(describeRows));
  return [
    ...groups.map(([text, { length }]) => `${length} transactions, each with: ${text}`),
    ...groups.length === 0 ? [] : ["To list each of these, add -o tsv."],
    ...single.map((match) =>
      [
        formatTime(match.at).padEnd(27),
        match.gtid.padEnd(gtidWidth),
        describeRows(match).padStart(rowsWidth),
        match.statement,
      ].join("  ")
    ),
  ];
}

function widest(texts: readonly string[]): number {
  return texts.reduce((width, { length }) => Math.max(width, length), 0);
}

function describeRows({ rows, tables }: Match): string {
  const counts = changeKinds.filter((change) => rows[change] > 0)
    .map((change) => `${rows[change]} ${change}`).join(", ");
  if (counts === "") return rows.complete ? "no rows" : "rows unknown";
  const known = tables > 1 ? `${counts} in ${tables} tables` : counts;
  return rows.complete ? known : `${known}, other rows unknown`;
}

function describeJump(at: number): string {
  return `after a clock jump, some transactions have future times such as ${formatTime(at)}, ` +
    "and --until leaves them out";
}

function describeEnd(endsAt: number, now: number): string {
  if (endsAt === 0) return "The archive has no transactions yet.";
  const age = formatDuration(Math.max(0, Math.round(now - endsAt)));
  const time = formatTime(endsAt);
  return `The archive ends at ${time} (${age} ago).`;
}

/** As far as the binary log shows. The undo itself also checks the tables. */
function suitsUndo({ reversible, serverVersion }: Match): boolean {
  const read = parseVersion(serverVersion);
  return reversible && read.ok && has(read.version, "expressions in the data dictionary");
}

/** Only a single match is named, because the last of several is rarely the mistake. */
function hintsFor({ matches, limited }: Found, history: number | null): readonly string[] {
  const [first] = matches;
  if (first === undefined) return [];
  const isSingle = matches.length === 1 && !limited;
  const gtid = isSingle ? first.gtid : "GTID";
  // The cluster may have abandoned the transactions of an earlier history.
  const undoable = matches.filter((match) =>
    suitsUndo(match) && (match.history ?? history) === history
  );
  const canRestore = matches.some((match) => match.history !== null);
  return [
    ...isSingle
      ? []
      : ["Choose a transaction, or narrow the search with --min-rows, --table or --text."],
    ...undoable.length > 0 ? [`To reverse its changes: xenon undo ${gtid}`] : [],
    ...canRestore ? [`To restore the state before it: xenon restore --before ${gtid}`] : [],
    ...isSingle ? [] : previewHint(undoable, limited),
  ];
}

/** By default, the binary log has no column names. An undo reads them from the primary. */
function previewHint(matches: readonly Match[], limited: boolean): readonly string[] {
  const changing = matches.filter(({ changedTable }) => changedTable !== null);
  const byTable = Map.groupBy(changing, ({ changedTable }) => formatTablePattern(changedTable!));
  if (byTable.size === 0) return [];
  const commands = [...byTable].sort(([, one], [, other]) => other.length - one.length)
    .slice(0, previewsMax).map(([table, own]) => {
      const times = own.map(({ at }) => at).sort((one, other) => one - other);
      const range = `--from ${formatTime(times[0]!)} --to ${formatTime(times.at(-1)!)}`;
      const filters = `--table ${quoteShell(table)}${changeFilter(own)}`;
      return withoutControls(`  xenon undo ${range} ${filters} --dry-run`);
    });
  return [
    "To see which columns the updates changed, and to undo many transactions at once, begin with:",
    ...commands,
    ...limited ? ["To include the matches that are not listed, give an earlier --from."] : [],
  ];
}

/** Leaves out the kinds of change that no match has, because they are other work in that time. */
function changeFilter(matches: readonly Match[]): string {
  const verbs = changeKinds.filter((kind) => matches.some(({ rows }) => rows[kind] > 0))
    .map((kind) => changeVerbs[kind]);
  return verbs.length < changeKinds.length ? ` --change ${verbs.join()}` : "";
}
