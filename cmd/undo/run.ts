/** Runs `xenon undo` in this process, so that no row value reaches an agent. */
import { resolve } from "node:path";
import {
  type Config,
  repositorySettings,
  workDirectoryOf,
} from "../../agent/config/config_shape.ts";
import { callPeer } from "../../agent/transport/rpc/calls.ts";
import { callOrRefuse } from "../../procedures/calls.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { Repository } from "../../backup/repository/repository.ts";
import type { RepositorySettings } from "../../backup/repository/settings.ts";
import { UndoRefusal } from "../../backup/undo/refusal.ts";
import { connectionsFor, type UndoOptions } from "../../backup/undo/preparation.ts";
import { writeReview } from "../../backup/undo/review.ts";
import type { Selection } from "../../backup/undo/selection.ts";
import type { Warning } from "../../backup/undo/surroundings.ts";
import { Undo } from "../../backup/undo/undo.ts";
import { checkNewFile } from "../../backup/undo/work_files.ts";
import { messageOf, plural } from "../../lib/text.ts";
import { parse } from "../../mysql/gtid.ts";
import { replicationLogin } from "../backup/primary_log.ts";
import { settingsFor } from "../backup/repository_options.ts";
import { changeDeadlineMs, openLocalCluster } from "../calls/connect.ts";
import { requireConfirmation } from "../confirm.ts";
import { CommandError } from "../exit.ts";
import { findConfig, readConfig } from "../lookup.ts";
import { isForPrograms, type Output } from "../output/formats.ts";
import type { Cluster, CommandContext } from "../ports.ts";
import { onSignals, stopSignals } from "../host/terminal.ts";
import {
  checkPrimaryDisk,
  connectToPrimary,
  throttled,
  whileAnyLags,
  type Writing,
} from "../restore/primary.ts";
import { hostFor } from "../restore/run.ts";
import { describeFilters, gtidCharactersMax, undoCommandFor } from "./command_text.ts";
import {
  adviceFor,
  describeRange,
  onlyGtid,
  planLines,
  restoreAdvice,
  resultOutput,
  reversalLines,
  reviewOutput,
  total,
} from "./messages.ts";
import type { UndoFlags } from "./options.ts";
import { refuseIfHarmful, showWarning, warningLines } from "./warnings.ts";

interface Undoing extends Writing {
  readonly selection: Selection;
  readonly flags: UndoFlags;
  readonly cluster: Cluster;
  readonly hasRepository: boolean;
}

export async function undo(
  context: CommandContext,
  flags: UndoFlags,
  selection: Selection,
): Promise<Output> {
  const cluster = await openLocalCluster(context);
  const interrupt = new AbortController();
  using _signals = onSignals(stopSignals, () => interrupt.abort(new Error("it was interrupted")));
  using terminal = await context.services.openScreen();
  const notes: string[] = [];
  const quiet = { line: (line: string) => void notes.push(line), progress() {} };
  const screen = isForPrograms(context.format) ? quiet : terminal;
  const { signal } = interrupt;
  const config = readConfig(await findConfig(context.env, context.config));
  const hasRepository = flags.repository !== undefined || repositorySettings(config) !== null;
  const undoing = { ...context, selection, flags, cluster, screen, signal, hasRepository };
  try {
    return { ...await run(undoing, config), notes };
  } catch (error) {
    if (error instanceof Refusal) throw error;
    const restore = restoreAdvice(onlyGtid(selection), [], hasRepository);
    const repeat = signal.aborted
      ? "repeat the command"
      : `correct that and repeat the command, or ${restore}`;
    throw new CommandError(
      `Cannot undo ${describeRange(selection)}: ${messageOf(error)}. No row was changed`,
      {
        next: error instanceof UndoRefusal
          ? adviceFor(error, selection, flags.sql, hasRepository)
          : repeat,
      },
    );
  }
}

async function run(context: Undoing, config: Config): Promise<Output> {
  const { env, selection, flags, cluster, screen, signal } = context;
  const { dryRun } = flags;
  const directory = resolve(env.workingDirectory, flags.dir ?? `${workDirectoryOf(config)}/undo`);
  const stamp = new Date(env.date()).toISOString().replace(/[-:]|\.\d+/g, "");
  const file = resolve(
    env.workingDirectory,
    flags.conflicts ?? `${directory}/conflicts-${stamp}.jsonl`,
  );
  if (flags.conflicts !== undefined) checkNewFile(file);
  const sqlFile = flags.sql === undefined ? null : resolve(env.workingDirectory, flags.sql);
  if (sqlFile !== null) checkNewFile(sqlFile);
  const repository = context.hasRepository
    ? await openArchive(context, settingsFor(flags, config))
    : null;
  // It runs mysqld, which takes as long as the logins.
  const host = hostFor(flags, config, env);
  host.catch(() => {});

  await using resources = new AsyncDisposableStack();
  const connections = await connectToPrimary(
    context,
    cluster,
    resources,
    connectionsFor(selection),
  );
  let login: ReturnType<typeof replicationLogin> | undefined;
  const options: UndoOptions = {
    selection,
    repository,
    connect: () => Promise.resolve(connections.shift()!),
    members: async () => (await (login ??= replicationLogin(context, config))).others,
    host: await host,
    directory,
    templateDirectory: flags.dir === undefined ? directory : undefined,
    signal,
    progress: (line) => screen.progress(line),
    checkPrimaryDisk: () => checkPrimaryDisk(context, cluster),
  };
  if (sqlFile !== null) {
    const review = await writeReview(options, { sql: sqlFile, conflicts: file });
    return reviewOutput({ ...review, warnings: shown(context, review.warnings) }, selection, {
      sqlFile,
      conflictsFile: total(review.tables, "conflicts") > 0 ? file : null,
    });
  }
  const prepared = await Undo.prepare(options);
  for (const unused of connections) await unused.close();
  // An error would hide what the undo has changed.
  resources.defer(() =>
    prepared[Symbol.asyncDispose]().catch((error) =>
      screen.line(`Warning: cannot remove the temporary server: ${messageOf(error)}`)
    )
  );
  const plan = { ...prepared.extent, dryRun, tables: prepared.counts() };
  if (!isForPrograms(context.format)) {
    for (const line of planLines(plan, await prepared.samples(), selection)) screen.line(line);
  }
  const pending = total(plan.tables, "pending");
  const known = shown(context, prepared.warnings());
  if (pending > 0) refuseIfHarmful(known);
  const writes = !dryRun && pending > 0;
  if (writes) {
    if (!isForPrograms(context.format)) {
      known.flatMap(warningLines).forEach((one) => screen.line(one));
    }
    if (!flags.yes) await confirm(context, pending);
    await apply(context, prepared);
  }
  const tables = prepared.counts();
  const saves = total(tables, "conflicts") > 0 && (!dryRun || flags.conflicts !== undefined);
  if (saves) await saveConflicts(context, prepared, file);
  const warnings = shown(context, prepared.warnings());
  const conflictsFile = saves ? file : null;
  const reverseCommand = reverseCommandFor(context, prepared);
  if (context.format === "tsv") {
    [...warnings.flatMap(warningLines), ...reversalLines(reverseCommand)].forEach((one) =>
      screen.line(one)
    );
  }
  const result = { ...plan, tables, warnings, conflictsFile, reverseCommand };
  return resultOutput(result, writes ? known : []);
}

function reverseCommandFor({ flags: { conflicts: _, ...paths } }: Undoing, prepared: Undo) {
  const reversal = prepared.reversal(gtidCharactersMax);
  return reversal && undoCommandFor(reversal, paths);
}

/** The commands leave --conflicts out, because that must name a new file. */
function shown({ flags: { conflicts: _, ...paths } }: Undoing, warnings: readonly Warning[]) {
  return warnings.map((warning) => showWarning(warning, paths));
}

/** The members' binary logs may suffice. */
function openArchive({ screen, signal }: Undoing, settings: RepositorySettings) {
  return Repository.open(settings, { withoutMarker: true, signal }).catch((error) => {
    signal.throwIfAborted();
    screen.line(`Warning: only the members' binary logs are read: ${messageOf(error)}`);
    return null;
  });
}

async function confirm(context: Undoing, rows: number) {
  const { signal } = context;
  signal.throwIfAborted();
  await Promise.race([
    new Promise((resolve) => signal.addEventListener("abort", resolve)),
    requireConfirmation(context, {
      question: `Restore ${plural(rows, "row")} on the primary?`,
      withoutTerminal: "refuse",
      next: "repeat the command and answer yes, or add --yes",
    }),
  ]);
  signal.throwIfAborted();
}

/** Nothing is changed without an entry in the audit log. */
async function apply(context: Undoing, prepared: Undo): Promise<void> {
  const { selection, flags, cluster, screen } = context;
  const { gtid } = prepared.extent;
  const filters = describeFilters(selection);
  const record = (phase: "started" | "stopped" | "finished") => {
    const tables = prepared.counts();
    const params = {
      gtid,
      ...filters !== "" && { filters },
      phase,
      pending: total(tables, "pending"),
      restored: total(tables, "restored"),
      conflicts: total(tables, "conflicts"),
    };
    return { method: "undo.record", params, deadlineMs: changeDeadlineMs(context) } as const;
  };
  await callOrRefuse(cluster, {
    ...record("started"),
    node: cluster.local,
    action: "write to the audit log",
    next: "check that this host's agent runs the same xenon version as this command",
  });
  try {
    await prepared.apply(throttled(context, cluster, whileAnyLags));
  } catch (error) {
    const stopped = record("stopped");
    await callPeer(cluster, cluster.local, stopped);
    const rows = plural(stopped.params.restored, "restored row");
    // A time range is shorter than GTIDs with many gaps.
    const range = gtid.length > gtidCharactersMax ? selection.range : parse(gtid);
    const again = `run "${undoCommandFor({ ...selection, range }, flags)}" again`;
    throw new CommandError(`The undo stopped after ${rows}: ${messageOf(error)}`, {
      details: reversalLines(reverseCommandFor(context, prepared)),
      next: error instanceof UndoRefusal
        ? `${again}; if that is refused, ` +
          adviceFor(error, selection, undefined, context.hasRepository)
        : `${again}, which continues with the remaining rows`,
    });
  }
  const answer = await callPeer(cluster, cluster.local, record("finished"));
  if ("failed" in answer) screen.line("Warning: the audit log lacks the end of this undo");
}

async function saveConflicts(context: Undoing, prepared: Undo, file: string): Promise<void> {
  await prepared.saveConflicts(file).catch((cause) => {
    const rows = plural(total(prepared.counts(), "restored"), "row");
    throw new CommandError(`Restored ${rows}, but cannot save the conflicts`, {
      cause,
      details: reversalLines(reverseCommandFor(context, prepared)),
      next: "repeat the command, and name a new file with --conflicts",
    });
  });
}
