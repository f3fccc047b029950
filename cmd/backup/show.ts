/** The output of `xenon backup list` and `xenon backup find`. */
import { contentsOf } from "../../agent/features/backup/overview.ts";
import type { RepositoryStatus } from "../../agent/base/schemas/backup.ts";
import { describeReason } from "../../backup/archive/choose_history.ts";
import type { Found } from "../../backup/archive/find.ts";
import { formatTime } from "../../backup/recovery/target.ts";
import { type Catalog, type Damage, gapsOf, lineageOf } from "../../backup/repository/catalog.ts";
import { formatLine } from "../../mysql/gtid.ts";
import { formatBytes } from "../jobs/lines.ts";
import type { Facts } from "../output/facts.ts";

export interface Listing {
  readonly location: string;
  readonly catalog: Catalog;
  readonly damage: Damage;
  /** Null if no agent answered. */
  readonly status: RepositoryStatus | null;
}

export function listFacts({ location, catalog, damage, status }: Listing): Facts {
  const { backups, ranges, lastDrill } = contentsOf(catalog);
  const histories = catalog.histories.map((history) => {
    const { number, reason, createdAt } = history;
    return { number, reason, createdAt, gaps: formatLine(gapsOf(lineageOf(catalog, history))) };
  });
  const lines = [
    ...ranges.length === 0 ? ["Recoverable: nothing yet"] : [],
    ...histories.flatMap(({ number, reason, createdAt, gaps }) => [
      ...reason === "first"
        ? []
        : [`History ${number} started at ${formatTime(createdAt)} ${describeReason(reason)}`],
      ...ranges.filter(({ history }) => history === number)
        .flatMap(({ from, to, series, keys = [] }, index, all) => [
          ...series === all[index - 1]?.series ? [] : [`With MySQL ${series}:`],
          `Recoverable: ${formatTime(from)} to ${formatTime(to)} (history ${number})`,
          ...keys.map((key) => `  needs the key ${key}`),
        ]),
      ...gaps === "" ? [] : [`Gap in history ${number}: ${gaps}`],
    ]),
    ...backups.flatMap(({ name, excluded = [] }) =>
      excluded.length === 0 ? [] : [`The backup ${name} lacks the rows of ${excluded.join(", ")}`]
    ),
    ...damage.objects.map((key) => `Missing or damaged: ${key}`),
    lastDrill === null
      ? "Last drill: none"
      : `Last drill: ${formatTime(lastDrill.endedAt)} on ${lastDrill.node}, ` +
        `${
          lastDrill.ok ? "passed in" : "FAILED after"
        } ${lastDrill.seconds} s: ${lastDrill.message}`,
    ...status === null ? [] : statusLines(status),
  ];
  return {
    above: `Repository: ${location}\n`,
    table: {
      header: ["Backup", "Taken", "History", "Source", "Size", "Stored", "State"],
      rows: backups.map((backup) => [
        backup.name,
        formatTime(backup.takenAt),
        String(backup.history),
        backup.source,
        formatBytes(backup.bytes),
        formatBytes(backup.storedBytes),
        backup.damaged ? "DAMAGED" : backup.excluded?.length ? "PARTIAL" : "ok",
      ]),
    },
    below: lines.map((line) => `${line.replace(/\p{Cc}/gu, " ")}\n`).join(""),
    value: {
      location,
      backups: backups.map((backup) => ({ ...backup, takenAt: formatTime(backup.takenAt) })),
      ranges: ranges.map(({ from, to, ...range }) => ({
        ...range,
        from: formatTime(from),
        to: formatTime(to),
      })),
      histories: histories.map((history) => ({
        ...history,
        createdAt: formatTime(history.createdAt),
      })),
      missingObjects: damage.objects,
      lastDrill: lastDrill === null
        ? null
        : { ...lastDrill, endedAt: formatTime(lastDrill.endedAt) },
      lagSeconds: status?.lagSeconds ?? null,
    },
  };
}

function statusLines(
  { lagSeconds, error, running, lastBackupError, nextBackupAt }: RepositoryStatus,
): string[] {
  return [
    lagSeconds !== null && `Archive lag: ${lagSeconds} s`,
    error !== null && `Archiving fails: ${error}`,
    lastBackupError !== null && `The last backup failed on ${lastBackupError}`,
    running !== null && `Running: ${running.kind} on ${running.node} (job ${running.job})`,
    nextBackupAt !== null && `Next backup: ${formatTime(nextBackupAt)}`,
  ].filter((line) => line !== false);
}

export function findFacts({ matches, damage }: Found, limit: number): Facts {
  const found = matches.map(({ at, gtid, history, statement }) => ({
    time: formatTime(at),
    gtid,
    history,
    statement,
  }));
  const last = found.at(-1);
  return {
    table: {
      header: ["Time", "GTID", "History", "Statement"],
      rows: found.map((
        { time, gtid, history, statement },
      ) => [time, gtid, String(history), statement]),
    },
    // A GTID must stay on one line so that it can be copied.
    text: last === undefined
      ? "No archived transaction matches. The last few seconds may not be archived yet.\n"
      : found.map(({ time, gtid, statement }) => `${time.padEnd(27)}  ${gtid}  ${statement}\n`)
        .join("") +
        `To restore the state before the last one: xenon restore --before ${last.gtid}\n`,
    notes: [
      ...damage.map((message) => `part of the archive was not searched: ${message}`),
      ...found.length < limit ? [] : ["there may be earlier matches: use --until or --limit"],
    ],
    complete: damage.length === 0,
    value: { transactions: found },
  };
}
