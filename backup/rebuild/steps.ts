/**
 * The steps of a rebuild that change this node: stop MySQL, replace the data, start and verify the
 * new server. `rebuild.ts` decides when they run and handles failures.
 */
import { type CopyMethod, CopyRetries } from "../physical/copy_method.ts";
import { chooseDonor, isSuspect, problemOf } from "../physical/donor.ts";
import {
  abbreviateNames,
  droppedProblem,
  inventoryProblems,
  unverifiedError,
} from "../physical/copy_losses.ts";
import type { RebuildCheckpoint } from "./checkpoint.ts";
import type { RebuildJournal } from "./journal.ts";
import {
  dataOf,
  emptyOld,
  installCopy,
  moveOld,
  oldDirectories,
  removeCopy,
  removeOld,
  removeWork,
  stageCopy,
  workOf,
} from "../files/moves.ts";
import type { Host, JobTask, LocalNode } from "../job/ports.ts";
import { copyRequestOf, type RebuildOptions } from "./checks.ts";
import { commitsNeed } from "./cluster_problems.ts";
import { hasTablespaces } from "../files/tablespaces.ts";
import { growingPollMs, gtidsOfCopy, missingFrom, waitForServer } from "../job/started_copy.ts";
import { prepareFirstStart } from "../files/first_start.ts";
import { othersProblem } from "./space.ts";
import { compareTables } from "../physical/table_list.ts";
import { stallTimer } from "../../lib/clock.ts";
import { messageOf, plural } from "../../lib/text.ts";
import { count, parse } from "../../mysql/gtid.ts";
import { formatBytes } from "../../lib/units.ts";

/** Timeout without progress for replication to start, and again for catching up. */
const followMsMax = 600_000;
/** Timeout without progress for the donor to catch up with the primary. */
const catchUpMsMax = 300_000;
const listRetryMs = 5_000;
const pollMs = 200;
const pollsPerReport = 150;

/** A rebuild in progress. */
export interface Run {
  readonly options: RebuildOptions;
  readonly task: JobTask;
  readonly record: RebuildJournal;
  /** The donor that the operator named. */
  readonly from: string | null;
  /** When this agent process started or resumed it. */
  readonly startedAt: number;
}

/** Stops the server, moves the old data, copies the new data, then calls `continueRebuild`. */
export async function replace(
  run: Run,
  checkpoint: RebuildCheckpoint,
  { method, tables, onStopped }: {
    readonly method: CopyMethod;
    readonly tables: string;
    readonly onStopped: () => Promise<void> | undefined;
  },
): Promise<string> {
  const { host, directories } = run.options;
  const { task } = run;
  const lowered = await host.announceStop();
  if (lowered !== null) task.report(lowered);
  let at = await run.record.enter(checkpoint, "stopping", "S4");
  task.report(
    "This node is a learner during the rebuild: it does not vote or run for election",
    "detail",
  );
  task.report("Automatic restarts of MySQL are paused", "detail");
  await directories.make(dataOf(at).directory, at.owner);
  await makeWork(run, at, tables);
  using early = beginCopy(run, at, method);
  if (await host.serverRuns()) {
    await host.stopServer();
    task.report("Stopped MySQL");
  } else {
    task.report("MySQL is already stopped");
  }
  await onStopped();
  await untilDonorReady(run, at, { maySend: early.begunAt !== null, signal: task.signal });
  task.report(`Donor ${at.donor.id} is ready`, "detail");
  early.donorReady();
  await stopAgain(run);
  await host.recordBound();
  await ensureStopped(run);
  at = await run.record.enter(at, "movingAside", "S8");
  const moved = await moveOld(directories, at);
  await ensureStopped(run);
  task.report(
    moved.length === 0 ? "No old data to move" : `Moved the old data to ${moved.join(", ")}`,
    "detail",
  );
  if (at.discard) at = await discardOld(run, at);
  at = await copy(run, at, { method, begunAt: early.begunAt });
  return await continueRebuild(run, at);
}

/** The donor's table list from before the copy is stored, for a rebuild that is resumed. */
async function makeWork(
  { options: { directories } }: Run,
  at: RebuildCheckpoint,
  tables: string,
): Promise<void> {
  await directories.make(workOf(at), at.owner);
  await directories.write(tablesFile(at), tables, at.owner);
}

function tablesFile(checkpoint: RebuildCheckpoint): string {
  return `${workOf(checkpoint)}/donor-tables`;
}

/** Until it stopped, this server may have been the only one to acknowledge a commit. */
async function discardOld(run: Run, checkpoint: RebuildCheckpoint): Promise<RebuildCheckpoint> {
  const { options: { host, directories }, task } = run;
  const checkOthers = async () => {
    const cluster = await host.cluster(checkpoint.donor.id);
    const problem = othersProblem(host.self, cluster);
    if (problem !== null) throw new Error(problem);
    return cluster.leader;
  };
  const leader = await checkOthers();
  if (leader !== null && leader.id !== checkpoint.donor.id) {
    await untilDonorReady(run, { ...checkpoint, wanted: leader.executed }, {
      maySend: false,
      signal: task.signal,
    });
    await checkOthers();
  } else if ((await host.inventory(checkpoint.donor.id, task))?.blocked) {
    throw new Error("Commits on the primary are waiting for this replica, which blocks the copy");
  }
  const at = await run.record.enter({ ...checkpoint, discard: "begun" }, "movingAside", "S8");
  await emptyOld(directories, at);
  task.report("Deleted the old data");
  return at;
}

/** Waiting for the donor can take minutes, in which an operator or systemd may start the server. */
async function stopAgain({ options: { host }, task }: Run): Promise<void> {
  if (!await host.serverRuns()) return;
  await host.stopServer();
  task.report("MySQL was started outside this job: stopped it again");
}

/**
 * A server running while its files move would be mistaken for the new one and lose acknowledged
 * commits.
 */
async function ensureStopped({ options: { host } }: Run): Promise<void> {
  if (!await host.serverRuns()) return;
  throw new Error(
    "MySQL was started outside this job while its data was being replaced: leave it stopped",
  );
}

/** A copy started ahead of its step. Disposing of it cancels the wait for the donor. */
interface Early extends Disposable {
  /** Null if the method cannot start early. */
  readonly begunAt: number | null;
  /** Reports that the regular donor check has passed. */
  readonly donorReady: () => void;
}

/** Starts the copy while the server is still stopping, if the method supports that. */
function beginCopy(run: Run, checkpoint: RebuildCheckpoint, method: CopyMethod): Early {
  const over = new AbortController();
  const later = Promise.withResolvers<void>();
  const { signal } = run.task;
  // A clone writes external tablespaces to their final paths, which are free only after the old
  // data has moved. With --discard-old, there is no space yet.
  const begin = hasTablespaces(checkpoint) || checkpoint.discard ? undefined : method.begin;
  if (begin !== undefined) {
    // A failure here may be transient. If it is not, the check in `replace` reports it.
    const until = { maySend: false, signal: AbortSignal.any([signal, over.signal]) };
    const donorReady = untilDonorReady(run, checkpoint, until)
      .catch(() => later.promise);
    begin(copyRequestOf(checkpoint, run.options.limits), { donorReady, signal });
  }
  return {
    begunAt: begin === undefined ? null : run.options.ticker.now(),
    donorReady: later.resolve,
    [Symbol.dispose]: () => over.abort(),
  };
}

/**
 * Waits until the donor has the required transactions. With `maySend` it may be busy with this
 * copy.
 */
export async function untilDonorReady(
  { options: { host, ticker }, task }: Run,
  checkpoint: RebuildCheckpoint,
  { maySend, signal }: { readonly maySend: boolean; readonly signal: AbortSignal },
): Promise<void> {
  const { id } = checkpoint.donor;
  const stalled = stallTimer(ticker, catchUpMsMax);
  for (let polls = 1;; polls++) {
    const { members } = await host.cluster(id);
    const donor = members.find((member) => member.id === id);
    const problem = donor === undefined
      ? `${id} is no longer a member`
      : problemOf(donor, { maySend });
    if (problem !== null) throw new Error(`The donor is no longer usable: ${problem}`);
    const missing = missingFrom(donor?.status?.executed ?? "", checkpoint.wanted);
    if (missing === null) return;
    if (polls % pollsPerReport === 10) {
      task.report(`Waiting for ${id} to apply ${plural(count(parse(missing)), "transaction")}`);
    }
    if (stalled(missing)) {
      throw new Error(`The donor ${id} did not catch up with the primary: it lacks ${missing}`);
    }
    await ticker.wait(pollMs, signal);
  }
}

interface Attempt {
  readonly method: CopyMethod;
  readonly begunAt: number | null;
}

/** Repeats a copy that the donor caused to fail. A new host names a donor only to find the cluster. */
async function copy(
  run: Run,
  first: RebuildCheckpoint,
  { method, begunAt }: Attempt,
): Promise<RebuildCheckpoint> {
  const { options: { host, directories }, task } = run;
  const retries = new CopyRetries(run.from !== null && first.member);
  for (let at = first;; begunAt = null) {
    try {
      return await copyOnce(run, at, { method, begunAt });
    } catch (error) {
      const next = retries.after(error, at.donor.id);
      await ensureStopped(run);
      await removeCopy(directories, at);
      await removeWork(directories, at);
      if (next === "same") task.report(`${messageOf(error)}: repeating the copy`);
      else at = await withNextDonor(run, at, { method, retries });
      await makeWork(run, at, await host.donorTables(at.donor.id, task));
    }
  }
}

async function withNextDonor(
  run: Run,
  checkpoint: RebuildCheckpoint,
  { method, retries }: { readonly method: CopyMethod; readonly retries: CopyRetries },
): Promise<RebuildCheckpoint> {
  const { options: { host, limits }, task } = run;
  const { donor } = checkpoint;
  const cluster = await host.cluster(donor.id);
  const members = cluster.members.filter(({ id }) => !retries.excluded.has(id));
  const choice = chooseDonor(members, { self: host.self, from: null });
  const errors = [...retries.errors.values()];
  if (choice.kind === "none" || choice.donor.status === null) throw new Error(errors.join("; "));
  // Writes would be down for the whole copy, whereas a rollback brings a replica back at once.
  const isLost = !cluster.members.find(({ id }) => id === donor.id)?.status?.alive;
  const canReturn = checkpoint.ran && checkpoint.discard !== "begun";
  if (isLost && canReturn && commitsNeed(host.self, cluster)) {
    throw new Error(
      `${errors.join("; ")}; no other donor was tried, because commits may now need this ` +
        `replica: bring ${donor.id} back, and run the command again`,
    );
  }
  const { id, status: { mysql, version } } = choice.donor;
  task.report(`${retries.errors.get(donor.id)}: trying ${id} (${choice.why})`);
  const suspect = isSuspect(members, id);
  const at = { ...checkpoint, donor: { ...donor, id, mysql, version }, suspect };
  try {
    const problems = await method.check(copyRequestOf(at, limits), task);
    if (problems.length > 0) throw new Error([...errors, ...problems].join("; "));
  } catch (error) {
    retries.after(error, id);
    return await withNextDonor(run, at, { method, retries });
  }
  await untilDonorReady(run, at, { maySend: false, signal: task.signal });
  return at;
}

/** Copies, prepares and checks the new data in the work directory. */
async function copyOnce(
  run: Run,
  checkpoint: RebuildCheckpoint,
  { method, begunAt }: Attempt,
): Promise<RebuildCheckpoint> {
  const { host, directories, limits, ticker, seeds } = run.options;
  const { task } = run;
  let at = await run.record.enter(checkpoint, "copying", "S9");
  const request = copyRequestOf(at, limits);
  task.report(`Copying data from ${at.donor.id} with ${method.name}`);
  const startedAt = begunAt ?? ticker.now();
  const copied = await method.copy(request, task);
  task.report(`Copied ${describeTransfer(copied.bytes, ticker.now() - startedAt)}`);
  if (copied.unverified?.length) {
    // The inventory only provides the names.
    const inventory = await host.inventory(at.donor.id, task).catch(() => null);
    throw unverifiedError(copied.unverified, inventory?.tables ?? []);
  }
  // An unreachable primary is no reason to discard the copy.
  const { members } = await host.cluster(at.donor.id).catch(() => ({ members: [] }));
  const { gtids, hasFileTables = false } = copied;
  at = { ...at, gtids, hasFileTables, suspect: at.suspect || isSuspect(members, at.donor.id) };
  await run.record.write(at, "S10");
  if (method.prepare === undefined) {
    task.report("The new data needs no prepare phase", "detail");
  } else {
    await method.prepare(request, task);
    task.report("Prepared the new data", "detail");
  }
  const external = at.locations.filter(({ role }) => role === "tablespace");
  await host.checkPages({
    directories: [request.target, ...external.map(({ directory }) => directory)],
    member: seeds ? null : at.donor.id,
  }, task);
  await prepareFirstStart(directories, at, {
    version: at.donor.version,
    persistedIn: `${dataOf(at).directory}/${at.holding}`,
    binaryLog: at.binaryLog,
    timestampMs: run.options.date(),
  });
  await stageCopy(directories, at);
  return await run.record.enter(at, "placing", "S10");
}

/** Installs the completed copy and finishes the rebuild. Also the entry point for a resume. */
export async function continueRebuild(run: Run, checkpoint: RebuildCheckpoint): Promise<string> {
  const { directories, host } = run.options;
  let at = checkpoint;
  if (at.phase === "placing") {
    await ensureStopped(run);
    await installCopy(directories, at);
    // From here on, a running server must have started on the new data.
    await ensureStopped(run);
    at = await run.record.enter(at, "starting", "S11");
  }
  if (at.phase === "starting") {
    await start(run, at);
    await removeWork(directories, at);
    await host.forgetShutdown();
    // The last point at which a cancel rolls back.
    at = await run.record.enter(at, "following", "S16");
    host.pollNow();
    run.task.report("The agent manages MySQL again; automatic restarts are resumed", "detail");
  }
  await inheritRecords(run, at);
  if (!run.options.seeds) await follow(run, at);
  return await finish(run, at);
}

/** Replaces the old server's records, so it runs only once a rollback is impossible. */
async function inheritRecords(
  { options, task }: Run,
  checkpoint: RebuildCheckpoint,
): Promise<void> {
  const path = `${dataOf(checkpoint).directory}/auto.cnf`;
  const [, uuid] = /^server-uuid=(\S+)/m.exec(await options.directories.read(path) ?? "") ?? [];
  await options.inheritUnlogged?.(uuid ?? "", checkpoint.unlogged);
  if (!checkpoint.suspect) return;
  if (uuid === undefined) throw new Error(`Cannot read the new server's UUID from ${path}`);
  await options.markSuspect(uuid, checkpoint.donor.id);
  task.report('This node is suspect like its donor: run "xenon cluster verify"');
}

/** Starts the new server, verifies its data and resets its replication state. */
async function start(run: Run, checkpoint: RebuildCheckpoint): Promise<void> {
  const { host, directories } = run.options;
  const { task } = run;
  await host.startServer();
  task.report("Started MySQL");
  const executed = await waitForServer(run.options, task.signal);
  task.report("MySQL accepts connections", "detail");
  const { set, serverLacksSome } = gtidsOfCopy(executed, checkpoint.gtids);
  const missing = missingFrom(set, checkpoint.wanted);
  if (missing !== null) {
    throw new Error(`The new data lacks transactions of the primary: ${missing.slice(0, 500)}`);
  }
  await refuseIncomplete(host, checkpoint);
  const { id: donor } = checkpoint.donor;
  await compareTables({
    donor,
    before: await directories.read(tablesFile(checkpoint)),
    copy: await host.tables(),
    readAgain: () => listAgain(run, donor),
    report: (message) => task.report(message),
  });
  task.report(
    "Verified: MySQL has every transaction that the primary had when the rebuild started",
    "detail",
  );
  await host.forgetSource();
  task.report("Reset the replication settings copied from the donor", "detail");
  if (serverLacksSome) {
    await host.setPurged(set);
    task.report("Set gtid_purged", "detail");
  } else {
    task.report("gtid_purged needs no change", "detail");
  }
}

/** A donor that is restarting must not cost a finished copy. */
async function listAgain({ options: { host, ticker }, task }: Run, donor: string) {
  for (let attempt = 1;; attempt++) {
    try {
      return await host.donorTables(donor, task);
    } catch (error) {
      if (attempt * listRetryMs > catchUpMsMax) throw error;
      if (attempt === 1) task.report(`${messageOf(error)}: retrying`);
    }
    await ticker.wait(listRetryMs, task.signal);
  }
}

/** The donor's tables may have changed since the preflight. */
async function refuseIncomplete(host: Host, checkpoint: RebuildCheckpoint): Promise<void> {
  const { method, donor } = checkpoint;
  const { inventory, unreadable } = await host.inspect();
  const unreadableNames = abbreviateNames(unreadable);
  const problems = [
    ...inventoryProblems(inventory, { method, purpose: "rebuild", version: donor.version }),
    droppedProblem(inventory, checkpoint),
    ...unreadable.length === 0 ? [] : [
      `the encrypted tables ${unreadableNames} cannot be read: check the keyring of this host`,
    ],
  ].filter((problem) => problem !== null);
  if (problems.length > 0) throw new Error(`The copy is incomplete: ${problems.join("; ")}`);
}

/** Waits for replication, which the agent configures. */
async function follow(run: Run, checkpoint: RebuildCheckpoint): Promise<void> {
  const { task } = run;
  if (!checkpoint.member) {
    if (!checkpoint.joining) {
      const add = `xenon cluster add ${run.options.host.self}`;
      task.report("Replication was not started: this node is not in a cluster yet");
      task.report(`Next: run "${add}" on a cluster member; xenon join does that by itself`);
    }
    await run.record.write(checkpoint, "S18");
    return;
  }
  const { host } = run.options;
  // The primary may be unable to commit, and so to let it catch up, until it acknowledges again.
  if (host.local().hasLostState) {
    const join = `xenon join --replace ${host.self}`;
    if (!checkpoint.joining) task.report(`Next: this node has lost its state file: run "${join}"`);
    await run.record.write(checkpoint, "S18");
    return;
  }
  await until(run, "start replicating", ({ follows }) => follows);
  if (!host.local().leads) task.report("Replicating from the primary");
  await run.record.write(checkpoint, "S17");
  await until(run, "catch up with the primary", ({ caughtUp }) => caughtUp);
  // The applier is the last test of the copy. Under heavy writes, its lag may never be small.
  const received = host.local().position ?? "";
  await until(
    run,
    "apply what it has received",
    ({ executed, lags }) => !lags || missingFrom(executed, received) === null,
  );
  if (host.local().leads) {
    task.report("This node was elected, and is now the primary");
  } else {
    task.report("Caught up with the primary");
    await host.awaitFullCount(task);
  }
  await run.record.write(checkpoint, "S18");
}

/** Also ends if the node is elected, because it then has no primary to follow. */
async function until(
  run: Run,
  what: string,
  holds: (local: LocalNode) => boolean,
): Promise<void> {
  const { host, ticker } = run.options;
  const stalled = stallTimer(ticker, followMsMax);
  for (let polls = 1, position = ""; !holds(host.local()); polls++) {
    const { leads, follows, executed, readPosition = "", message } = host.local();
    if (leads) return;
    if (follows) position = `${executed} ${readPosition}`;
    if (stalled(position)) {
      const minutes = followMsMax / 60_000;
      throw new Error(
        `The rebuilt server did not ${what}, and made no progress for ${minutes} minutes: ${message}`,
      );
    }
    if (polls % pollsPerReport === 0) {
      run.task.report(`Waiting to ${what}; received up to ${readPosition}`);
    }
    await ticker.wait(growingPollMs(polls), run.task.signal);
  }
}

async function finish(run: Run, checkpoint: RebuildCheckpoint): Promise<string> {
  const { directories, ticker } = run.options;
  const { task } = run;
  if (checkpoint.keepOld) {
    const kept = await oldDirectories(directories, checkpoint);
    if (kept.length > 0) {
      const other = run.options.seeds ? "source" : "primary";
      const advice = `check it for rows that the ${other} lacks before you remove it`;
      task.report(`The old data is kept in ${kept.join(", ")}: ${advice}`);
    }
  } else {
    const removed = await removeOld(directories, checkpoint);
    if (removed.length > 0 && !checkpoint.discard) {
      task.report(`Removed the old data in ${removed.join(", ")}`, "detail");
    }
  }
  const seconds = Math.round((ticker.now() - run.startedAt) / 1_000);
  const rebuilt = `This node was rebuilt from ${checkpoint.donor.id} in ${seconds} s`;
  if (checkpoint.joining) return rebuilt;
  task.report(rebuilt);
  // Scripts written for radondb/xenon search for this line.
  return "completed OK!";
}

/** "2.1 GB in 12.0 s, 179 MB/s". */
function describeTransfer(bytes: number, ms: number): string {
  const seconds = Math.max(0.001, ms / 1_000);
  return `${formatBytes(bytes)} in ${seconds.toFixed(1)} s, ${formatBytes(bytes / seconds)}/s`;
}
