/** A restore drill: restores a member's position, compares the data with that member's, and records the result. */
import { messageOf, plural } from "../../lib/text.ts";
import { Periodic } from "../../lib/periodic.ts";
import { after, stopwatch } from "../../lib/real_clock.ts";
import { formatLine, intersect, parse, subtract } from "../../mysql/gtid.ts";
import { compareChecksums, type ServerChecksums } from "../../mysql/verify/server_checksums.ts";
import { tableLabel } from "../../mysql/verify/table.ts";
import { piecesOf, recordsWith } from "../archive/pieces.ts";
import { abbreviateNames } from "../physical/copy_losses.ts";
import { DamagedObject, type Drill, keys } from "../repository/records.ts";
import type { Repository } from "../repository/repository.ts";
import { firstTransaction, type Plan } from "./plan.ts";
import { ReplayFailure } from "./replay.ts";
import { removeRestore } from "./restore_state.ts";
import { type RestoreOptions, type RestoreReporter, runRestore } from "./run_restore.ts";
import { formatTime } from "./target.ts";
import { connectToRestored } from "./replay_server.ts";
import { ServerFailure } from "../temporary/server.ts";
import { DamagedPages } from "../physical/copy_method.ts";
import { readCatalog } from "../repository/catalog_reader.ts";
import { lineageOf, type Segment } from "../repository/catalog.ts";
import { backupName } from "../local/directory.ts";

export interface DrillOptions extends Omit<RestoreOptions, "request" | "result" | "reporter"> {
  readonly name: string;
  readonly node: string;
  readonly history: number;
  /** Of this node's server. With null, the drill restores the newest point and compares nothing. */
  readonly checksums: ServerChecksums | null;
  readonly reporter: Omit<RestoreReporter, "planned">;
}

class DataDiffers extends ServerFailure {}

const microsecond = 0.001;
const reportEveryMs = 600_000;

/** Leaves no server behind. */
export async function runDrill(options: DrillOptions): Promise<Drill> {
  const { repository, directory, node, history, checksums, signal } = options;
  const elapsed = stopwatch();
  let plan = null as Plan | null;
  let failure: unknown = null;
  await removeRestore(directory);
  const result = await runRestore({
    ...options,
    request: { target: { kind: "latest" }, history, backup: null },
    ...checksums !== null && { gtids: parse(checksums.executed) },
    result: "server",
    singleAttempt: true,
    reporter: { ...options.reporter, planned: (planned) => plan = planned },
  }).then((clientFile) => compareData(options, plan!, clientFile!))
    .catch((error) => ({ message: messageOf(failure = error).slice(0, 1_000) }));
  const seconds = Math.round(elapsed() / 100) / 10;
  await removeRestore(directory);
  signal.throwIfAborted();
  const drill = { endedAt: Date.now(), node, seconds, ok: failure === null, ...result };
  await repository.write(keys.drill(options.name), {
    ...drill,
    ...plan !== null && {
      backup: plan.backup.name,
      base: plan.backup.base,
      ...await effectOf(failure, plan, repository),
    },
    // The catalog is not encrypted, so statements and the server's log stay in the job.
    ...failure instanceof ServerFailure && { message: `${failure.summary}; see xenon jobs there` },
    ...failure instanceof DamagedPages &&
      { message: "The backup has a damaged InnoDB page; see xenon jobs there" },
  });
  return drill;
}

/** Returns the summary of a drill that has passed. */
async function compareData(
  { checksums, node, signal, reporter }: DrillOptions,
  { backup, transactions, lastKept }: Plan,
  clientFile: string,
): Promise<Pick<Drill, "message" | "incomplete">> {
  const restored = `restored ${backup.name} and ${plural(transactions, "transaction")}` +
    (lastKept === null || transactions === 0 ? "" : ` up to ${formatTime(lastKept.at)}`);
  if (checksums === null) {
    const message = `${restored} (data not compared: ${node} was too busy for a snapshot)`;
    return { message, incomplete: true };
  }
  const excluded = new Set(backup.excluded?.map(tableLabel));
  // This takes hours on large data, and the agent ends a worker that stays silent.
  const run = () => reporter.report("Comparing the checksums of the restored tables");
  using _reports = new Periodic({ clock: { after }, run, intervalMs: reportEveryMs }).start(0);
  await using connection = await connectToRestored(clientFile);
  // This ends the display of the replay's progress.
  reporter.progress("replay", 0, 0);
  const { compared, skipped, differences } = await compareChecksums(connection, {
    ...checksums,
    excluded,
  }, signal);
  if (skipped.length > 0) reporter.report(`Not compared: ${abbreviateNames(skipped)}`);
  if (differences.length > 0) {
    throw new DataDiffers(
      `The restored data differs from ${node} in ${plural(differences.length, "table")}`,
      `${abbreviateNames(differences)}. Compare the members with xenon cluster verify`,
    );
  }
  const rest = skipped.length === 0 ? "" : `, ${skipped.length} not compared`;
  return {
    message: `${restored} (equal checksums for ${plural(compared, "table")}${rest})`,
    ...skipped.length > 0 && { incomplete: true },
  };
}

/** What the failure makes unrecoverable. A problem of this host, such as a full disk, has no effect. */
async function effectOf(
  failure: unknown,
  { backup, base, segments, gtids }: Plan,
  repository: Repository,
): Promise<Pick<Drill, "limit" | "differs" | "unreadable" | "backup">> {
  const replayed = subtract(gtids, backup.gtids);
  if (failure instanceof ReplayFailure) {
    const { gtid, at } = failure.transaction;
    return { limit: { gtids: gtid, at: Math.max(backup.takenAt, at - microsecond) } };
  }
  if (failure instanceof DataDiffers) {
    return { limit: { gtids: formatLine(replayed), at: backup.takenAt }, differs: true };
  }
  if (failure instanceof DamagedPages) return { unreadable: true };
  if (!(failure instanceof DamagedObject)) return {};
  if (failure.key.startsWith(keys.backupDirectory(backup))) return { unreadable: true };
  if (base !== undefined && failure.key.startsWith(keys.backupDirectory(base))) {
    return { unreadable: true, backup: base.name };
  }
  const limitAt = ({ gtids, firstAt }: Pick<Segment, "gtids" | "firstAt">) => ({
    limit: { gtids: formatLine(gtids), at: Math.max(backup.takenAt, firstAt - microsecond) },
  });
  for (const segment of recordsWith(segments, replayed)) {
    if (failure.key === keys.segment(segment)) {
      return limitAt({ ...segment, gtids: intersect(segment.gtids, replayed) });
    }
    if (!failure.key.startsWith(keys.segmentDirectory(segment))) continue;
    for await (const piece of piecesOf(repository, [segment], replayed)) {
      if (failure.key.startsWith(piece.key)) return limitAt(piece);
    }
  }
  return {};
}

/** Ends the listed range before the first of these transactions, unless that is not archived yet. */
export async function recordApplierError(
  repository: Repository,
  { node, unapplied, history }: {
    readonly node: string;
    readonly unapplied: string;
    readonly history: number;
  },
): Promise<void> {
  const catalog = await readCatalog(repository);
  const { segments, backups } = lineageOf(
    catalog,
    catalog.histories.find(({ number }) => number === history)!,
  );
  const first = await firstTransaction(repository, segments, parse(unapplied));
  if (first === null) return;
  const now = new Date();
  await repository.write(
    keys.drill(`${backupName(now)}-${first.gtid.replaceAll(":", "-")}`),
    {
      endedAt: now.getTime(),
      node,
      ok: false,
      seconds: 0,
      message: `the applier of ${node} stopped at ${first.gtid} of ${formatTime(first.at)}`,
      backup: backups.at(-1)?.name,
      applier: true,
      limit: { gtids: first.gtid, at: first.at - microsecond },
    } satisfies Drill,
  );
}
