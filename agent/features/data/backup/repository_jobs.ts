/** The jobs that the leader starts on a member: a backup into the repository, and a restore drill. */
import * as v from "valibot";
import { makeOpenDirectory } from "../../../../lib/files.ts";
import { realDirectories } from "../../../../backup/files/real_directories.ts";
import { DamagedPages } from "../../../../backup/physical/copy_method.ts";
import type { Upload } from "../../../../backup/repository/backups.ts";
import type { BackupOptions } from "../../../../backup/local/request.ts";
import { takeBackup } from "../../../../backup/local/take_backup.ts";
import { reservedBytes } from "../../../../backup/restore/replay.ts";
import { guardUndoSpace } from "../../../../backup/restore/undo_guard.ts";
import { directoriesOf } from "../../../../mysql/server/server_variables.ts";
import type { RepositorySettings } from "../../../../backup/repository/settings.ts";
import { observeSettings } from "../../../../backup/temporary/server_settings.ts";
import {
  recordChecksums,
  type ServerChecksums,
} from "../../../../mysql/verify/server_checksums.ts";
import { stallTimer, waitUnless } from "../../../../lib/clock.ts";
import { formatLine, parse, union } from "../../../../mysql/gtid.ts";
import { versionOf } from "../../../../mysql/server/server.ts";
import { has } from "../../../../mysql/capabilities.ts";
import {
  type Config,
  notConfigured,
  repositorySettings,
  workDirectoryOf,
} from "../../../config/config_shape.ts";
import type { JobKind } from "../../process/jobs/jobs.ts";
import type { JobTask } from "../../../../backup/job/ports.ts";
import {
  type BackupStatus,
  jobNames,
  type JobParams,
  jobParamsSchema,
} from "../../../schemas/backup.ts";
import { type CallOptions, runInWorker } from "./worker_process.ts";
import type { AgentContext } from "../../context.ts";
import { missingFrom } from "../../../../backup/job/started_copy.ts";
import { dictionaryScanMs } from "../../../../mysql/facts/engines.ts";
import { rebuildOptions } from "../rebuild/service.ts";
import { createCopyCalls } from "../copies/copy_calls.ts";
import { pagesNotChecked } from "../rebuild/rebuild_host.ts";
import { backupOptions } from "./local_jobs.ts";
import { connect } from "./local_log.ts";
import { formatBytes } from "../../../../lib/units.ts";

interface JobContext extends AgentContext {
  readonly leaderStatus: () => Promise<BackupStatus | null>;
  readonly task: JobTask;
  readonly params: JobParams;
}

const pollMs = 250;
const leaderWaitMs = 600_000;
/** Crash recovery of a large copy reports no progress. */
const silenceMs = 6 * 3_600_000;
const probeMs = 300_000;

export function repositoryJobs(
  context: Omit<JobContext, "task" | "params">,
): Readonly<Record<string, JobKind>> {
  const kind = (run: typeof backUp): JobKind => ({
    accept: (params) => {
      settingsIn(context.config);
      return v.parse(jobParamsSchema, params);
    },
    run: (task) => run({ ...context, task, params: v.parse(jobParamsSchema, task.request) }),
  });
  return { [jobNames.backup]: kind(backUp), [jobNames.drill]: kind(drill) };
}

async function backUp(context: JobContext): Promise<string> {
  const { task, params } = context;
  const settings = settingsIn(context.config);
  const staging = `${await workDirectory(context.config)}/.xenon-backup`;
  try {
    if (task.resumed) {
      // This only ends what the previous agent left running, and then fails.
      await copy(context, staging).catch(() => {});
      throw new Error("The agent was restarted during the backup");
    }
    task.report("Checking the repository and this server");
    const probe = { signal: task.signal, silenceMs: probeMs };
    const exists = `The repository already has the backup ${params.name}`;
    if (await runInWorker(settings, { task: "probe", params }, probe)) return exists;

    // A copy that is older than the request might not close a gap in the archive.
    await catchUp(context);
    const { settings: server } = await observeSettings((sql) => query(context, sql));
    const [own] = await query(context, "SELECT @@GLOBAL.server_uuid AS uuid");
    await realDirectories.removeTree(staging);
    return await copy(context, staging, async (path, facts) => {
      await untilLeader(
        context,
        "The copy has transactions that the primary has not committed",
        (committed) => missingFrom(committed, facts.gtids),
      );
      const takenBy = context.config.server.id;
      const serverUuid = facts.source === takenBy ? String(own?.uuid) : undefined;
      const bytes = await upload(context, settings, { path, facts, server, takenBy, serverUuid });
      return bytes === null ? exists : `Stored the backup ${params.name} (${formatBytes(bytes)})`;
    });
  } finally {
    if (!task.agentIsStopping()) await realDirectories.removeTree(staging);
  }
}

/** Returns the stored bytes, or null if another member has stored this backup. The donor learns the result of the page check. */
async function upload(
  { config, location, peers, task, params }: JobContext,
  settings: RepositorySettings,
  backup: Pick<Upload, "path" | "facts" | "server" | "takenBy" | "serverUuid">,
): Promise<number | null> {
  await task.save({ step: "upload", checkpoint: null });
  task.report("Uploading the copy, and computing its checksums");
  const mysqld = config.backup.checkPages ? location.mysqld : undefined;
  if (mysqld === undefined) task.report(pagesNotChecked);
  const request = { task: "upload", params: { ...params, ...backup, mysqld } } as const;
  const result = await runInWorker(settings, request, following(task));
  const { source } = backup.facts;
  const calls = createCopyCalls(peers);
  if ("damaged" in result) {
    await calls.checked(source, result.damaged);
    throw new DamagedPages(result.damaged, `The copy of ${source}`);
  }
  if (result.isChecked) await calls.checked(source, null);
  return result.storedBytes;
}

/** Makes a verified copy below `staging`. With the clone plugin the server copies itself, and needs no other member. */
async function copy(
  context: JobContext,
  staging: string,
  store?: BackupOptions["store"],
): Promise<string> {
  const { config, location, task } = context;
  const base = backupOptions(config, location, rebuildOptions(context));
  const local = has(await versionOf(location.mysqld), "the plugin clone");
  return await takeBackup({
    ...base,
    ...store && { store },
    host: local ? { ...base.host, self: "" } : base.host,
    retention: { keepCount: 0, keepDays: 0 },
    reserveBytes: reservedBytes,
    storesKeys: settingsIn(config).keyFile !== null,
    skipsMemory: true,
  }, {
    ...task,
    request: {
      to: staging,
      from: local ? base.host.self : context.params.donor ?? null,
      method: "auto",
    },
    // A backup state in the status would suspend the purge of binary logs for an hour, as a rebuild does.
    save: (step) => task.save({ ...step, backupState: "NONE" }),
  });
}

/** Uses a new connection, because a copy may take longer than wait_timeout. */
async function query(context: AgentContext, sql: string) {
  await using connection = await connect(context);
  return await connection.query(sql, { deadlineMs: dictionaryScanMs });
}

async function catchUp(context: JobContext): Promise<void> {
  let target: string | undefined;
  await untilLeader(
    context,
    "This server did not catch up with the primary",
    async (committed) =>
      missingFrom(await rebuildOptions(context).host.executed(), target ??= committed),
  );
}

/** Waits until no transaction is missing, and fails only if that set stops changing. */
async function untilLeader(
  context: JobContext,
  failure: string,
  missing: (committed: string, status: BackupStatus) => string | null | Promise<string | null>,
): Promise<void> {
  const { clock, task, leaderStatus, params: { history } } = context;
  const stalled = stallTimer(clock, leaderWaitMs);
  for (let left: string | null = ""; !stalled(left);) {
    const status = await leaderStatus();
    if ((status?.repository?.overview?.history.number ?? history) > history) {
      throw new Error("The cluster started a new history during the backup");
    }
    if (typeof status?.committed === "string") left = await missing(status.committed, status);
    if (left === null) return;
    await waitUnless(task.signal, clock, pollMs);
  }
  throw new Error(`${failure}: no progress for ${leaderWaitMs / 60_000} minutes`);
}

async function drill(context: JobContext): Promise<string> {
  const { config, location: { mysqld }, task, params } = context;
  const settings = settingsIn(config);
  const directory = `${await workDirectory(config)}/drill`;
  const checksumFile = `${directory}.checksums`;
  try {
    if (task.resumed) throw new Error("The agent was restarted during the restore drill");
    await task.save({ step: "restore", checkpoint: null });
    const { host } = rebuildOptions(context);
    const variables = Object.fromEntries(await host.variables());
    // The checksums read every table, and a damaged page would crash the server.
    const directories = variables.datadir === undefined ? [] : [variables.datadir];
    await host.checkPages({ directories, member: host.self, running: true }, task);
    const checksums = await archivedChecksums(
      context,
      checksumFile,
      directoriesOf(new Map(Object.entries(variables)))?.undo ?? directory,
    );
    const drill = { ...params, node: config.server.id, directory, mysqld, variables, checksums };
    const { ok, message, seconds, incomplete } = await runInWorker(
      settings,
      { task: "drill", params: drill },
      following(task),
    );
    if (!ok) throw new Error(message);
    if (incomplete) task.report("Warning: the drill has not compared all rows", "incomplete");
    return `The drill ${message} in ${seconds} s`;
  } catch (error) {
    // A worker that was killed leaves its server running.
    const cleanup = { signal: AbortSignal.timeout(probeMs), silenceMs: probeMs };
    if (!task.agentIsStopping()) {
      await runInWorker(settings, { task: "removeDrill", params: { directory } }, cleanup);
    }
    throw error;
  } finally {
    await realDirectories.removeFile(checksumFile);
  }
}

/** The checksums of the local server at a position after the newest backup. Waits until that position is archived. */
async function archivedChecksums(
  context: JobContext,
  path: string,
  undoDirectory: string,
): Promise<ServerChecksums | null> {
  await catchUp(context);
  context.task.report("Computing the checksums of this server's tables");
  using guard = guardUndoSpace(context.clock, () => realDirectories.freeBytes(undoDirectory));
  const signal = AbortSignal.any([context.task.signal, guard.signal]);
  const checksums = await recordChecksums(() => connect(context), path, signal);
  await untilLeader(
    context,
    "The archive did not reach this server's position",
    (_, { repository }) => {
      // The restore reports a gap.
      const { covered = "", wanted = "" } = repository?.overview ?? {};
      return missingFrom(
        formatLine(union(parse(covered), parse(wanted))),
        checksums?.executed ?? "",
      );
    },
  );
  return checksums;
}

function following(task: JobTask): CallOptions {
  return {
    signal: task.signal,
    silenceMs,
    onEvent: (event) => "report" in event ? task.report(event.report) : task.progress(event),
  };
}

function settingsIn(config: Config) {
  const settings = repositorySettings(config);
  if (settings === null) throw new Error(notConfigured);
  return settings;
}

async function workDirectory(config: Config): Promise<string> {
  const path = workDirectoryOf(config);
  try {
    makeOpenDirectory(path);
    return await Deno.realPath(path);
  } catch (cause) {
    throw new Error(
      `Cannot create ${path}: create it for the agent's account, or set repository.work-dir`,
      { cause },
    );
  }
}
