/**
 * The job that restores a local backup onto a host without data. The copied files are compared with
 * the manifest before they are installed. Any failure before the server responds leaves the host
 * empty again. The backup is only read.
 *
 * The step IDs ("R1") are stored in the job journal and shown in JSON.
 */
import * as v from "valibot";
import { messageOf, plural } from "../../lib/text.ts";
import { describeTable } from "../../mysql/facts/engines.ts";
import { directoriesOf } from "../../mysql/server/server_variables.ts";
import { copyFiles, type StoredManifest } from "./backup_files.ts";
import { syncDirectory } from "../files/trees.ts";
import { separateLocations } from "../files/locations.ts";
import {
  dataOf,
  discard,
  installCopy,
  removeWork,
  stageCopy,
  targetOf,
  workOf,
} from "../files/moves.ts";
import { abbreviateNames, emptyTables } from "../physical/copy_losses.ts";
import type { Host, JobTask } from "../job/ports.ts";
import type { Directories } from "../files/directories.ts";
import { gtidsOfCopy, waitForServer } from "../job/started_copy.ts";
import { decodeRestoreRequest } from "./request.ts";
import { prepareFirstStart } from "../files/first_start.ts";
import { DamagedPages } from "../physical/copy_method.ts";
import {
  checkpointSchema,
  checkRestore,
  dataEntries,
  locationProblems,
  type RestoreCheckpoint,
  type RestoreOptions,
} from "./restore_checks.ts";

/** The last line of a successful restore. */
const completed = "completed OK!";

/** Starts or resumes a restore. Returns the job's final message. */
export async function restoreLocalBackup(options: RestoreOptions, task: JobTask): Promise<string> {
  if (task.resumed) return await resume(options, task);
  const { checkpoint, manifest } = await checkRestore(options, task);
  await stopAndRecheck(options, task, checkpoint, manifest);
  return await withRollback(options, { task, checkpoint }, async () => {
    await enter(task, checkpoint, "R3");
    await discardFiles(options.directories, checkpoint);
    await copyAndVerify(options, task, checkpoint, manifest);
    return await installAndStart(options, task, { ...checkpoint, phase: "placing" });
  });
}

async function resume(options: RestoreOptions, task: JobTask): Promise<string> {
  const checkpoint = task.checkpoint === null ? null : v.parse(checkpointSchema, task.checkpoint);
  switch (checkpoint?.phase) {
    case "done":
      return completed;
    case "placing":
    case "starting":
      if (await isMember(options)) return await markDone(task, checkpoint);
      task.report(`The agent restarted in the restore phase "${checkpoint.phase}": resuming`);
      return await withRollback(
        options,
        { task, checkpoint },
        () => installAndStart(options, task, checkpoint),
      );
    case "copying":
    case "undoing":
      await undo(options, task, checkpoint);
      break;
    case "stopping":
    case undefined:
      await task.save({ step: "R0", checkpoint: null, controlReason: null });
  }
  throw new Error(
    "The agent restarted during the restore, which was rolled back: " +
      'run the same "xenon mysql restore" command again',
  );
}

/** Assumes membership if the cluster cannot be queried. */
async function isMember({ host }: RestoreOptions): Promise<boolean> {
  return await host.cluster(null).then(({ member }) => member, () => true);
}

/** A host can be added only after its restore, so only the final checkpoint was missing. */
async function markDone(task: JobTask, checkpoint: RestoreCheckpoint): Promise<string> {
  await task.save({
    step: "R8",
    checkpoint: { ...checkpoint, phase: "done" },
    controlReason: null,
  });
  task.report("This node has joined a cluster, so the restore had finished: nothing was changed");
  return completed;
}

/** Pauses automatic restarts, stops the server, and checks that its directories are still empty. */
async function stopAndRecheck(
  { host, directories }: RestoreOptions,
  task: JobTask,
  checkpoint: RestoreCheckpoint,
  manifest: StoredManifest,
): Promise<void> {
  await enter(task, { ...checkpoint, phase: "stopping" }, "R2");
  try {
    await host.stopServer();
    const problems = await locationProblems(directories, checkpoint.locations, manifest);
    if (problems.length > 0) throw new Error(`Cannot restore: ${problems.join("; ")}`);
  } catch (error) {
    if (!task.agentIsStopping()) {
      await task.save({ step: "R2", checkpoint: null, controlReason: null });
    }
    throw error;
  }
}

/** Copies the files, verifies them against the manifest, and prepares the first start. */
async function copyAndVerify(
  { host, directories, date }: RestoreOptions,
  task: JobTask,
  checkpoint: RestoreCheckpoint,
  manifest: StoredManifest,
): Promise<void> {
  const { owner, backup } = checkpoint;
  const work = workOf(checkpoint);
  const target = targetOf(checkpoint);
  await directories.make(dataOf(checkpoint).directory, owner);
  await directories.make(work, owner);
  await directories.make(target, owner);
  const files = await copyFiles({ backup, to: target, manifest }, task);
  task.report(`Copied ${plural(files, "file")}`);
  task.report("Verified all checksums");
  await host.checkPages({ directories: [target], member: null }, task).catch((error) => {
    if (!(error instanceof DamagedPages)) throw error;
    if (decodeRestoreRequest(task.request).force) {
      return task.report(`warning: ${error.message}`, "incomplete");
    }
    throw new Error(`${error.message}: use another backup, or --force to rescue the other tables`);
  });
  await prepareFirstStart(directories, checkpoint, {
    version: manifest.serverVersion,
    persistedIn: null,
    binaryLog: directoriesOf(await host.variables())?.binaryLog ?? null,
    timestampMs: date(),
  });
  await syncDirectory(target, { deep: true });
  await stageCopy(directories, checkpoint);
  task.report("Prepared the files for a read-only first start", "detail");
}

/** Installs the completed copy, starts the server and verifies it. */
async function installAndStart(
  options: RestoreOptions,
  task: JobTask,
  checkpoint: RestoreCheckpoint,
): Promise<string> {
  const { directories, host } = options;
  if (checkpoint.phase === "placing") {
    await enter(task, checkpoint, "R6");
    await installCopy(directories, checkpoint);
    task.report(`Installed the data in ${dataOf(checkpoint).directory}`);
  }
  await enter(task, { ...checkpoint, phase: "starting" }, "R7");
  await host.startServer();
  const executed = await waitForServer(options, task.signal);
  await host.forgetSource();
  await refuseIncomplete(host, task, checkpoint);
  const { set, serverLacksSome } = gtidsOfCopy(executed, checkpoint.gtids);
  if (serverLacksSome) await host.setPurged(set);
  task.report("MySQL is running and has all transactions of the backup");
  await removeWork(directories, checkpoint);
  await host.forgetShutdown();
  await task.save({
    step: "R8",
    checkpoint: { ...checkpoint, phase: "done" },
    controlReason: null,
  });
  host.pollNow();
  task.report(`Next: run "xenon cluster add ${host.self}" on a cluster member`);
  return completed;
}

/** Backups of xenon 0.2.0 and earlier were not checked for tables that their method does not copy. */
async function refuseIncomplete(
  host: Host,
  task: JobTask,
  checkpoint: RestoreCheckpoint,
): Promise<void> {
  const { inventory, unreadable } = await host.inspect();
  const empty = emptyTables(inventory, checkpoint).map(describeTable);
  const problems = [
    empty.length > 0 && `it has no rows of ${abbreviateNames(empty)}`,
    unreadable.length > 0 && `this host's keyring has no key for ${abbreviateNames(unreadable)}`,
    inventory.missingGrant !== null && "the agent's account cannot see all of its tables",
  ].filter((problem) => problem !== false).join("; ");
  if (problems === "") return;
  if (decodeRestoreRequest(task.request).force) {
    return task.report(`warning: incomplete backup: ${problems}`, "incomplete");
  }
  throw new Error(
    `The backup "${checkpoint.backup}" is incomplete: ${problems}. Use --force to restore the rest`,
  );
}

/** Rolls back after a failure or a cancel. */
async function withRollback(
  options: RestoreOptions,
  { task, checkpoint }: { readonly task: JobTask; readonly checkpoint: RestoreCheckpoint },
  work: () => Promise<string>,
): Promise<string> {
  try {
    return await work();
  } catch (error) {
    // The restarted agent resumes from the checkpoint.
    if (task.agentIsStopping()) throw error;
    await undo(options, task, checkpoint).catch((undoError) => {
      const undoFailure = messageOf(undoError);
      throw new Error(
        `${messageOf(error)}; the rollback failed (${undoFailure}) and MySQL was not started: ` +
          "fix the cause and restart the agent to retry the rollback",
      );
    });
    throw error;
  }
}

/** The directories were empty, so everything in them came from the backup. */
async function undo(
  { host, directories }: RestoreOptions,
  task: JobTask,
  checkpoint: RestoreCheckpoint,
): Promise<void> {
  // Journal the rollback before removing files, so that a restarted agent does not resume.
  const controlReason = `job ${task.number} is rolling back a restore`;
  await task.save({ step: "R0", checkpoint: { ...checkpoint, phase: "undoing" }, controlReason });
  await host.stopServer();
  await discardFiles(directories, checkpoint);
  await removeWork(directories, checkpoint);
  await task.save({ step: "R0", checkpoint: null, controlReason: null });
}

/** Moves the server's files into the job's work directory, which is removed at the end. */
async function discardFiles(
  directories: Directories,
  checkpoint: RestoreCheckpoint,
): Promise<void> {
  for (const location of separateLocations(checkpoint.locations)) {
    await discard(directories, checkpoint, location, await dataEntries(directories, location));
  }
}

async function enter(
  task: JobTask,
  checkpoint: RestoreCheckpoint,
  step: string,
): Promise<void> {
  task.signal.throwIfAborted();
  const controlReason = `job ${task.number} is restoring it`;
  await task.save({ step, checkpoint, controlReason });
}
