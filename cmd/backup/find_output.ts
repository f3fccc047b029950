/** The output of `xenon backup find`. */
import { joinLines } from "../../agent/diagnosis/cluster/text.ts";
import type { Found, Match } from "../../backup/archive/find.ts";
import { type Catalog, gapsOf, lineageOf, originOf } from "../../backup/repository/catalog.ts";
import { isFuture } from "../../backup/repository/clock_jumps.ts";
import { presentOf } from "../../backup/repository/ownership.ts";
import { formatTime } from "../../backup/restore/target.ts";
import { changeKinds } from "../../backup/undo/rows.ts";
import type { Summary } from "../../backup/undo/summary.ts";
import { has } from "../../mysql/capabilities.ts";
import { contains, emptySet, formatLine, isEmpty, union } from "../../mysql/gtid.ts";
import { parseVersion } from "../../mysql/version.ts";
import { formatDuration } from "../../raft/model/reason_messages.ts";
import type { Output } from "../output/formats.ts";
import { summaryLines, summaryValue } from "./summary_output.ts";

/** In a longer list, the matches that have the same counts and statement share a line. */
const fullListMax = 50;
const groupSizeMin = 5;
/** Below a summary, only this many matches are listed, unless --limit asks for more than its default. */
const fewMax = 5;
const defaultLimit = 20;
const screenLines = 24;

export interface Sources {
  /** Null without a repository. */
  readonly catalog: Catalog | null;
  /** Null if only the archive was meant to be searched. */
  readonly primary: "searched" | { readonly problem: string } | null;
  readonly since?: number;
  readonly typedEnd?: TypedEnd;
  readonly summary?: Summary;
  /** Why there is no summary, although the search asks for one. */
  readonly summaryProblem?: string;
}

export interface TypedEnd {
  readonly at: number;
  /** The last match after `at` within the second or minute that was typed. */
  lastMatchAt: number | null;
}

/** The time from which the logs lack no purged transaction. Null if they lack none. */
function logStartOf({ purged }: Found, { catalog, primary }: Sources, now: number): number | null {
  const history = catalog?.histories.at(-1);
  const origin = history ? originOf(catalog!, history) : emptySet;
  const segments = history ? lineageOf(catalog!, history).segments : [];
  const lacking = primary === "searched"
    ? purged?.gtids ?? emptySet
    : union(origin, segments[0]?.before ?? emptySet);
  if (isEmpty(lacking)) return null;
  const archived = segments.find(({ before }) => contains(union(origin, before), lacking));
  return Math.min(purged?.until ?? now, archived?.firstAt ?? now, now);
}

/** What the list lacks, although it was asked for. */
function omissions(logStart: number | null, { since = 0, typedEnd }: Sources, now: number) {
  const lines: string[] = [];
  if (logStart !== null) {
    lines.push(
      `the available logs begin at ${formatTime(logStart)}. Earlier transactions were purged, ` +
        "so matches may be missing",
    );
  }
  if (typedEnd?.lastMatchAt) {
    lines.push(
      `--until means exactly ${formatTime(typedEnd.at)}. To include the matches within the ` +
        `second or minute that was typed, use --until ${formatTime(typedEnd.lastMatchAt)}`,
    );
  }
  if (since > now) {
    lines.push(`--since means ${formatTime(since)}, which is in the future; add a date`);
  }
  return lines;
}

function describeArchive(catalog: Catalog | null, now: number) {
  if (catalog === null) return { history: null, endsAt: 0, gapEndsAt: 0, notes: [] };
  const history = catalog.histories.at(-1);
  const lineage = history && lineageOf(catalog, history);
  const gaps = lineage ? gapsOf(lineage) : emptySet;
  const afterGaps = lineage?.segments.find(({ before }) => contains(before, gaps));
  const gapEndsAt = isEmpty(gaps) ? 0 : afterGaps?.firstAt ?? Infinity;
  const present = presentOf(catalog, now);
  const future = catalog.segments.find(({ lastAt }) => isFuture(lastAt, present));
  const endsAt = catalog.segments.reduce(
    (latest, { firstAt, lastAt }) =>
      Math.max(latest, ...[firstAt, lastAt].filter((at) => !isFuture(at, present))),
    0,
  );
  const notes = [
    ...isEmpty(gaps) ? [] : [`the archive lacks these transactions: ${formatLine(gaps)}`],
    ...future === undefined ? [] : [describeJump(future.lastAt)],
  ];
  return { history: history?.number ?? null, endsAt, gapEndsAt, notes };
}

export function findOutput(found: Found, sources: Sources, now: number): Output {
  const { catalog, primary, summary, summaryProblem, since = 0, typedEnd } = sources;
  const { matches, limited, damage } = found;
  const { endsAt, ...archive } = describeArchive(catalog, now);
  const isCurrent = primary === "searched";
  const beginsAt = logStartOf(found, sources, now);
  // A list that has reached its limit ends before the logs do.
  const reached = summary?.from ?? (limited && since === 0 ? matches[0]?.at ?? 0 : since);
  const isAsked = isCurrent || since > 0;
  const logStart = isAsked && beginsAt !== null && reached <= beginsAt ? beginsAt : null;
  const complete = damage.length === 0 && (primary === null || isCurrent) &&
    reached >= archive.gapEndsAt;
  const transactions = matches.map(({ at, gtid, history, statement, rows, isUndo }) => ({
    time: formatTime(at),
    gtid,
    history: history ?? archive.history,
    statement,
    rows,
    archived: history !== null,
    ...isUndo && { undo: true },
  }));
  const isListed = summary === undefined || matches.length <= fewMax ||
    matches.length > defaultLimit || limited && matches.length < defaultLimit;
  const rest = [
    ...matches.length === 0 ? ["No transaction matches."] : [],
    ...matches.length > 0 && isListed ? [...listOf(matches), ""] : [],
    ...isListed ? [] : ["To list the transactions, add --min-rows 1, or a larger number."],
    ...catalog === null ? [] : [describeEnd(endsAt, now)],
    isCurrent
      ? "The search includes the primary's binary log."
      : "Later commits were not searched.",
    ...hintsFor(found, archive.history, summary),
  ];
  // A long list that was asked for takes no room from the summary.
  const room = screenLines - 1 - rest.length +
    (isListed && matches.length > fewMax ? matches.length : 0);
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
      ...summary ? [...summaryLines(summary, logStart, Math.min(room, screenLines)), ""] : [],
      ...rest,
    ]),
    notes: [
      ...damage.map((message) => `part of the archive was not searched: ${message}`),
      ...archive.notes,
      ...omissions(logStart, sources, now),
      ...summaryProblem === undefined ? [] : [`there is no summary: ${summaryProblem}`],
      ...primary === null || isCurrent
        ? []
        : [`the primary's binary log was not searched: ${primary.problem}`],
      ...limited && !summary
        ? ["there may be earlier matches: use --min-rows, --until or --limit"]
        : [],
    ],
    complete,
    value: {
      transactions,
      complete,
      limited,
      primarySearched: isCurrent,
      archivedUntil: endsAt === 0 ? null : formatTime(endsAt),
      ...logStart !== null && { logsBeginAt: formatTime(logStart) },
      ...typedEnd?.lastMatchAt && { laterMatchAt: formatTime(typedEnd.lastMatchAt) },
      ...summary && { summary: summaryValue(summary) },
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

function describeRows(match: Match): string {
  return `${describeCounts(match)}${match.isUndo ? " by an undo" : ""}`;
}

function describeCounts({ rows, tables }: Match): string {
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
export function suitsUndo({ reversible, serverVersion }: Match): boolean {
  const read = parseVersion(serverVersion);
  return reversible && read.ok && has(read.version, "expressions in the data dictionary");
}

/** Only a single match is named, because the last of several is rarely the mistake. */
function hintsFor(
  { matches, limited }: Found,
  history: number | null,
  summary?: Summary,
): readonly string[] {
  const [first] = matches;
  if (first === undefined) return [];
  const isSingle = matches.length === 1 && !limited;
  // The summary's commands select whole mistakes, which a command for one transaction would not.
  if (!isSingle && summary?.entries.some(({ selection }) => selection !== null)) return [];
  const gtid = isSingle ? first.gtid : "GTID";
  // The only large transaction of a table is often its initial load.
  const isLoad = first.rows.updated + first.rows.deleted === 0;
  const reversed = isLoad || first.isUndo ? "GTID" : gtid;
  // The cluster may have abandoned the transactions of an earlier history.
  const undoable = matches.filter((match) =>
    suitsUndo(match) && (match.history ?? history) === history
  );
  const subject = isSingle || !summary ? "its changes" : "a transaction";
  const canRestore = matches.some((match) => match.history !== null);
  return [
    ...isSingle || summary
      ? []
      : ["Choose a transaction, or narrow the search with --min-rows, --table or --text."],
    ...isSingle && isLoad && undoable.length > 0 && summary === undefined
      ? ["It only inserted rows. To find a loop of small changes, omit --min-rows and --text."]
      : [],
    ...undoable.length > 0 ? [`To reverse ${subject}: xenon undo ${reversed}`] : [],
    ...canRestore ? [`To restore the state before it: xenon restore --before ${gtid}`] : [],
    ...isSingle && !canRestore && history !== null
      ? ["It is not archived yet. For the restore command, repeat the search when it is."]
      : [],
    ...isSingle || summary || undoable.length < 2 ? [] : [
      "To undo many transactions at once, omit --min-rows and --text, or see xenon undo --help.",
    ],
  ];
}
