/**
 * Rebuilds a replica from a donor. Controls the order of the steps, the rollback after a failure or
 * a cancel, and the resume after an agent restart.
 *
 * Until the agent takes control of the new server, every failure and cancel restores the old data.
 * After that the new server stays, because it may have acknowledged transactions, and the old data
 * is kept in its holding directory. With --discard-old, a failure leaves the node without data.
 */
import { messageOf, plural } from "../../lib/text.ts";
import { formatLine, isEmpty } from "../../mysql/gtid.ts";
import type { CopyMethod } from "../physical/copy_method.ts";
import {
  afterRestart,
  decodeCheckpoint,
  type RebuildCheckpoint,
  rollbackPlan,
} from "./checkpoint.ts";
import { busyStateOf, RebuildJournal } from "./journal.ts";
import {
  dataOf,
  emptyOld,
  oldDirectories,
  removeCopy,
  removeWork,
  restoreOld,
  workOf,
} from "../files/moves.ts";
import type { JobTask } from "../job/ports.ts";
import {
  type Checked,
  checkRebuild,
  copyRequestOf,
  type RebuildOptions,
  type RebuildRequest,
  recheck,
} from "./checks.ts";
import { continueRebuild, replace, type Run, untilDonorReady } from "./steps.ts";
import { hasTablespaces } from "../files/tablespaces.ts";

const checksValidMs = 5_000;
const noOldData = "the old data was discarded, so this node has none";

/** Starts a rebuild, or resumes one from its checkpoint. */
export async function rebuildServer(
  options: RebuildOptions,
  task: JobTask,
  request: RebuildRequest,
): Promise<string> {
  const startedAt = options.ticker.now();
  const run: Run = {
    options,
    task,
    from: request.from,
    record: new RebuildJournal(task),
    startedAt,
  };
  return task.resumed
    ? await resume(run, decodeCheckpoint(task.checkpoint))
    : await begin(run, request);
}

async function begin(run: Run, request: RebuildRequest): Promise<string> {
  const { options, task } = run;
  // Mark this node busy before reading the others: if two nodes start at once, one sees the other.
  if (!request.dryRun) {
    await task.save({ step: "S1", checkpoint: null, backupState: busyStateOf("S1") });
  }
  const checks = { ...options, request, job: task.number, control: task };
  await options.compareOwnData?.(request, task);
  let result = await checkRebuild(checks);
  // A suspension disconnects the clients, so it comes only after the other checks have passed.
  if (result.kind !== "problems" && result.checked.needsSuspension && !request.dryRun) {
    await options.host.suspendWrites(task);
    result = await checkRebuild(checks);
  }
  if (result.kind === "problems") throw refusal(task, result.problems);
  const { method, extra } = result.checked;
  task.report(
    `Preflight checks passed; method: ${method.name}`,
    request.dryRun ? "main" : "detail",
  );
  const readers = await options.findReaders?.();
  if (readers?.warning) task.report(`warning: ${readers.warning}`);
  if (request.dryRun) return printPlan(task, result.checked);
  const saved = await save(run, result.checked);
  const tables = await options.host.donorTables(saved.donor.id, task);
  // A lagging donor must not keep this server down.
  await untilDonorReady(run, saved, { maySend: false, signal: task.signal });
  if (!options.seeds && options.ticker.now() - run.startedAt > checksValidMs) {
    const problems = await recheck(checks, result.checked);
    if (problems.length > 0) throw refusal(task, problems);
  }
  const onStopped = () => readers?.record(extra);
  return await withRollback(run, saved, () => replace(run, saved, { method, tables, onStopped }));
}

/** Handles a rebuild that an agent restart interrupted. */
async function resume(run: Run, begun: RebuildCheckpoint | null): Promise<string> {
  const { task } = run;
  const command = run.options.seeds ? "xenon cluster follow" : "xenon mysql rebuildme";
  const next = begun === null ? "nothing" : afterRestart(begun.phase);
  if (begun === null || next === "nothing") {
    throw new Error(
      `The agent restarted before the rebuild changed anything: run "${command}" again`,
    );
  }
  const { phase } = begun;
  if (next === "resume") {
    task.report(`The agent restarted in the rebuild phase "${phase}": resuming`);
    return await withRollback(run, begun, () => continueRebuild(run, begun));
  }
  task.report(`The agent restarted in the rebuild phase "${phase}": rolling back`);
  const reason = "The agent restarted during the rebuild";
  await undo(run, begun, reason);
  const outcome = begun.discard === "begun" ? noOldData : "rolled back to the old data";
  throw new Error(
    `${reason}: ${outcome}. Run "${command}" again`,
  );
}

/** The error repeats the lines for the job status. A command prints only one of the two. */
function refusal(task: JobTask, problems: readonly string[]): Error {
  for (const problem of problems) task.report(`problem: ${problem}`);
  const found = plural(problems.length, "problem");
  return new Error(
    `Cannot rebuild this node (${found}); nothing was changed: ` +
      problems.join("; "),
  );
}

/** For --dry-run: the steps after the preflight checks. */
function printPlan(task: JobTask, { checkpoint, oldData, method }: Checked): string {
  const { donor, holding, ran, member, keepOld } = checkpoint;
  const step = (action: string, skipped: string | null = null) =>
    task.report(skipped === null ? `Would ${action}` : `Would skip (${skipped}): ${action}`);
  const empty = oldData.length === 0 ? "there is no old data" : null;
  const alone = member ? null : "this node is not in a cluster yet";
  step("wait for the donor to catch up");
  step("make this node a learner");
  step("pause automatic restarts of MySQL");
  step("stop MySQL", ran ? null : "MySQL is not running");
  step(`move the old data to ${oldData.map((path) => `${path}/${holding}`).join(", ")}`, empty);
  if (checkpoint.discard) step("delete the old data");
  step(`copy the data from ${donor.id} with ${method.name}`);
  step("prepare, check and install the new data");
  step("start MySQL");
  step("wait until MySQL accepts connections");
  step("verify that the new data has the primary's transactions and the donor's tables");
  step("reset the replication settings copied from the donor");
  step("set gtid_purged", method.prepare ? null : "a clone includes its GTID set");
  step("return control of MySQL to the agent");
  step("wait for replication to start", alone);
  step("wait for the replica to catch up", alone);
  if (!checkpoint.discard) step(keepOld ? "keep the old data" : "remove the old data", empty);
  return "Dry run: nothing was changed on this node";
}

/** Saves errant transactions to files while the old server is still running. */
async function save({ options, task, record }: Run, checked: Checked): Promise<RebuildCheckpoint> {
  const { extra, checkpoint } = checked;
  if (extra === null || isEmpty(extra)) return checkpoint;
  const saved = await options.host.saveTransactions(formatLine(extra), task.number);
  task.report(`Saved the transactions that the primary lacks to ${saved.directory}: ${saved.what}`);
  if (checkpoint.discard && !saved.complete) {
    throw refusal(task, [
      "--discard-old needs all local transactions saved: move the data to another disk instead",
    ]);
  }
  return await record.write(
    { ...checkpoint, keepOld: checkpoint.keepOld || !saved.complete },
    "S3",
  );
}

/** Runs the remaining steps, and rolls back as far as possible if they fail. */
async function withRollback(
  run: Run,
  checkpoint: RebuildCheckpoint,
  work: () => Promise<string>,
): Promise<string> {
  try {
    return await work();
  } catch (error) {
    if (run.task.agentIsStopping()) throw error;
    const now = run.record.last ?? checkpoint;
    const reason = messageOf(error);
    switch (rollbackPlan(now.phase)) {
      case "nothing":
        throw error;
      case "none":
        throw new Error(await noRollbackMessage(run, now, reason));
      case "rollBack":
        run.task.report(`${reason}: rolling back`);
        await undo(run, now, reason);
        if (now.discard === "begun") {
          throw new Error(`${reason}; ${noOldData}. Run "xenon mysql rebuildme" again`);
        }
        throw new Error(`${reason}; rolled back to the old data, nothing was lost`);
    }
  }
}

async function undo(run: Run, checkpoint: RebuildCheckpoint, reason: string): Promise<void> {
  try {
    const { methods, limits } = run.options;
    const method: CopyMethod | undefined = methods.find(({ name }) => name === checkpoint.method);
    const at = await journalRollback(run, checkpoint);
    await method?.abandon?.(copyRequestOf(at, limits));
    await rollBack(run, at);
  } catch (error) {
    const why = messageOf(error);
    if (checkpoint.discard === "begun") {
      throw new Error(
        `${reason}; ${noOldData}, and the cleanup failed (${why}). Fix the cause and restart the agent`,
      );
    }
    const data = dataOf(checkpoint).directory;
    const work = workOf(checkpoint);
    throw new Error(
      `${reason}; the rollback failed (${why}) and MySQL was not started. The old data is in ` +
        `${data}/${checkpoint.holding}. Fix the cause and restart the agent to retry the rollback; or stop ` +
        `the agent, move the files back to ${data}, remove ${work}, and start the agent`,
    );
  }
}

/**
 * Journals the rollback before any new file is removed, so that a restarted agent does not resume.
 */
async function journalRollback(
  { record }: Run,
  checkpoint: RebuildCheckpoint,
): Promise<RebuildCheckpoint> {
  const { phase } = checkpoint;
  const complete = phase === "placing" || phase === "starting";
  // A clone writes external tablespaces to their final paths from the start.
  const inPlace = complete || (phase === "copying" && hasTablespaces(checkpoint));
  return inPlace ? await record.write({ ...checkpoint, phase: "undoing" }, "undo") : checkpoint;
}

/** Restores the old data and returns control of the server to the agent. */
async function rollBack(run: Run, checkpoint: RebuildCheckpoint): Promise<void> {
  const { options, record } = run;
  const { host, directories } = options;
  const { phase } = checkpoint;
  let at = checkpoint;
  // Never move files under a running server, however it was started. If nothing was moved, it keeps
  // running.
  const isAside = (await oldDirectories(directories, checkpoint)).length > 0;
  if (isAside && await host.serverRuns()) await host.stopServer();
  if (phase === "undoing") {
    await host.stopServer();
    await removeCopy(directories, checkpoint);
    at = await record.write({ ...checkpoint, phase: "movingAside" }, "undo");
  }
  if (at.discard === "begun") await emptyOld(directories, at);
  if (phase === "stopping") await removeWork(directories, at);
  else await restoreOld(directories, at);
  if (at.ran && at.discard !== "begun") await startOld(run);
  await record.write({ ...at, phase: "checking" }, "undo");
}

/** Runs before automatic restarts resume. A failed start must not keep the job from ending. */
async function startOld({ options, task }: Run): Promise<void> {
  try {
    await options.host.startServer();
  } catch (error) {
    task.report(messageOf(error));
  }
}

async function noRollbackMessage(
  { options }: Run,
  checkpoint: RebuildCheckpoint,
  reason: string,
): Promise<string> {
  const old = await oldDirectories(options.directories, checkpoint);
  const kept = old.length === 0 ? "" : `; the old data is kept in ${old.join(", ")}`;
  return `${reason}; not rolled back, because the new server may have acknowledged transactions` +
    `${kept}. Run "xenon cluster status" to see its state`;
}
