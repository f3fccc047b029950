/**
 * Restarts the local server: check, stop, upgrade, start. Once the stop has begun, a cancellation
 * has no effect, and a restarted agent continues, so that neither leaves MySQL down.
 */
import { pollUntil, waitUnless } from "../../../../lib/clock.ts";
import { messageOf } from "../../../../lib/text.ts";
import { text } from "../../../../mysql/sql/rows.ts";
import { describe } from "../../../diagnosis/registry/finding.ts";
import { isRestart, type RestartPhase } from "../../../schemas/restart.ts";
import { checkOptionErrors } from "../../../diagnosis/checks/variables.ts";
import type { Cluster } from "../../../transport/rpc/agents.ts";
import { gatherCluster } from "../../../diagnosis/cluster/gather.ts";
import { gatherSettled } from "../../../operations/last_replica.ts";
import {
  describeJob,
  restartCallMs,
  runningJobs,
  writeOutage,
} from "../../../operations/restart_plan.ts";
import { type AgentContext, type Context, nodeOf } from "../../context.ts";
import type { ServerRestartTask } from "./cluster_restart.ts";
import { type PendingRestart, readGlobals } from "./pending.ts";
import { Periodic } from "../../../../lib/periodic.ts";
import { describeResult, run } from "../../../../lib/process.ts";
import { awaitFullCount } from "../../../operations/wait_count.ts";

export interface ServerRestartOptions extends AgentContext, Pick<Context, "recordEvent"> {
  readonly cluster: Cluster;
  readonly pending: PendingRestart;
  /** See `AppliedVariables`. */
  readonly appliedVariables: {
    whyUnusable(): string | null;
    rejectStart(): Promise<Rejection | null>;
  };
}

/** Values of "cluster set" with which the server cannot be a member. */
export interface Rejection {
  readonly reason: string;
  readonly names: readonly string[];
  /** It became unusable while it ran, so it may still acknowledge commits. */
  readonly mayReplicate: boolean;
}

const pollMs = 250;
const accessMs = 10_000;
/** A restart blocks "mysql stop" and "mysql start", and the refused logins may have another cause. */
const automaticStartMsMax = 60_000;

export async function restartServer(
  options: ServerRestartOptions,
  task: ServerRestartTask,
): Promise<string> {
  const { request: { upgrade, force }, report } = task;
  const { appliedVariables } = options;
  const node = nodeOf(options);
  const before = node.status().mysql.version;
  let { phase } = task;
  const enter = (next: RestartPhase) => task.save(phase = next);
  // The cluster may have changed while the agent was down.
  if (phase === "check" || (phase === "stop" && !options.store.current.memory.stopped)) {
    await refuseUnsafe(options, task);
    task.signal.throwIfAborted();
    await enter("stop");
    options.recordEvent(
      "mysql_restart",
      `Stopping MySQL for ${upgrade ? "an upgrade" : "a restart"}`,
    );
  } else if (phase === "stop") {
    await waitUntilUpOrDown(options, { report, signal: new AbortController().signal });
  }
  await node.restartServer({ force, report }, async ({ stop, start }) => {
    if (phase === "stop") {
      if (upgrade) await prepareUpgrade(options);
      await stop();
      await enter(upgrade ? "upgrade" : "start");
    }
    const failure = phase === "upgrade" ? await runUpgrade(options, report) : null;
    if (failure !== null) {
      const state = await start().then(() => "MySQL is running again", messageOf);
      throw new Error(`${failure}; ${state}`);
    }
    await enter("start");
    const isUnusable = () => appliedVariables.whyUnusable() !== null;
    await start(isUnusable);
    if (upgrade && !isUnusable() && (await options.pending.refresh()).length > 0) {
      report("The upgrade command started mysqld before its last change");
      await stop();
      await start();
    }
    const rejected = await appliedVariables.rejectStart();
    if (rejected === null) return;
    report(`${rejected.reason}: restarting it with the previous values`);
    await stop();
    await start();
    throw new Error(
      `${rejected.reason}, and runs with its previous values again. Set other values, or run ` +
        `"xenon cluster set --reset ${rejected.names.join(" ")}"`,
    );
  });
  await options.pending.refresh();
  await awaitFullCount(options, () => node.status(), task);
  const { version } = node.status().mysql;
  const change = before === version ? upgrade && "unchanged" : before && `was ${before}`;
  return `MySQL ${version} is running${change ? ` (version ${change})` : ""}`;
}

/**
 * After a crash or a reboot, MySQL starts with the pending values of "cluster set" without a job. If
 * they make it unusable, or the agent was killed during the trial of such a value, this restarts it
 * with the previous ones, unless that would stop writes.
 */
export async function restartIfUnusable(options: ServerRestartOptions): Promise<void> {
  const { cluster, self, log, clock, appliedVariables } = options;
  const rejected = await appliedVariables.rejectStart();
  if (rejected === null) return;
  const gathered = await gatherCluster(cluster, restartCallMs);
  if (gathered.view === null || gathered.view.leader === self) return;
  const jobs = await runningJobs(cluster, gathered);
  const isBusy = jobs.some(({ node, kind }) => node === self || kind === "rebuild");
  const outage = writeOutage(gathered, self, rejected.mayReplicate ? [self] : []);
  if (isBusy || outage !== null || await appliedVariables.rejectStart() === null) return;
  const report = (message: string) => log.write("warning", message, {});
  const message = `${rejected.reason}: restarting it with the previous values`;
  report(message);
  options.recordEvent("mysql_restart", message);
  await nodeOf(options).restartServer({ force: false, report }, async ({ stop, start }) => {
    await stop();
    const endsAt = clock.now() + automaticStartMsMax;
    await start(() => clock.now() >= endsAt);
  });
}

async function refuseUnsafe(
  options: ServerRestartOptions,
  task: ServerRestartTask,
): Promise<void> {
  const { request: { upgrade, force, coordinator }, number } = task;
  const { cluster, self, config } = options;
  if (config.raft.witness) throw new Error("A witness has no MySQL server");
  const problems = await hostProblems(options, upgrade);
  problems.push(...await accessProblems(options, task.signal));
  if (problems.length === 0) await waitUntilUpOrDown(options, task);
  const gathered = await gatherSettled(options, { deadlineMs: restartCallMs, signal: task.signal });
  if (gathered.view === null) throw new Error("Cannot read the cluster's status: run xenon why");
  const jobs = await runningJobs(cluster, gathered, number);
  // A rebuild may be copying from this server.
  const conflicts = jobs.filter((job) =>
    isRestart(job) ? job.node !== coordinator : job.kind === "rebuild" && !force
  );
  problems.push(...conflicts.map(describeJob));
  const isUnmanagedPrimary = gathered.view.cluster === null &&
    gathered.view.mysql.option === "READWRITE";
  const outage = isUnmanagedPrimary
    ? "It is writable, and is in no cluster that could take over"
    : writeOutage(gathered, self);
  if (outage !== null && !force) problems.push(`${outage}; --force accepts that`);
  if (problems.length > 0) throw new Error(`MySQL was not stopped: ${problems.join("; ")}`);
}

/** Only a lasting failure counts, because a login may be slow. */
async function accessProblems(context: AgentContext, signal: AbortSignal): Promise<string[]> {
  const node = nodeOf(context);
  const polling = { everyMs: pollMs, limitMs: accessMs, signal };
  if (await pollUntil(context.clock, polling, () => !node.status().mysqld.inaccessible)) return [];
  const next = 'correct that, or run "xenon mysql stop" and "xenon mysql start"';
  return [`its agent cannot connect to it (${node.status().message}): ${next}`];
}

/** Unlike a stop, this wait for a starting server can be canceled. */
async function waitUntilUpOrDown(
  context: AgentContext,
  { signal, report }: Pick<ServerRestartTask, "signal" | "report">,
): Promise<void> {
  for (let polls = 0; nodeOf(context).status().mysql.state !== "ALIVE"; polls++) {
    if (await context.mysqlServer.identify() === null) return;
    if (polls === 0) {
      report('Waiting until mysqld responds or exits; if it hangs, run "xenon mysql kill"');
    }
    await waitUnless(signal, context.clock, pollMs);
  }
}

/** What would keep this host from starting or upgrading its server. */
export async function hostProblems(context: AgentContext, upgrade: boolean): Promise<string[]> {
  const missing = 'upgrade-command is not set: add it to [mysql] and run "xenon config reload"';
  return [
    ...upgrade && context.config.mysql.upgradeCommand === null ? [missing] : [],
    ...await optionProblems(context),
  ];
}

async function optionProblems(context: AgentContext): Promise<readonly string[]> {
  const { mysqlServer, query, location: { mysqld, defaultsFile } } = context;
  const names = await Promise.all([readGlobals(context), query("SHOW PLUGINS")]).then(
    ([globals, plugins]) => [...globals.keys(), ...plugins.map((row) => text(row, "Name"))],
    () => [],
  );
  // Only a running server knows the options of its plugins.
  const errors = (await mysqlServer.optionErrors(mysqld, names))
    .filter(({ kind }) => kind !== "unknown" || names.length > 0);
  if (errors.length > 0) return checkOptionErrors(errors, defaultsFile, names).map(describe);
  // This fails for a syntax error, or if mysqld cannot run.
  return await mysqlServer.variables(mysqld).then(() => [], (error) => [messageOf(error)]);
}

// Runs `[mysql] upgrade-command`. An interrupted package manager leaves a broken installation, so
// the command has no timeout and outlives the agent. The next agent process waits for the same run.

type UpgradeContext = Pick<AgentContext, "config" | "clock" | "files">;

const reportEveryMs = 15_000;
/** The longest delay that a timer accepts. */
const unlimitedMs = 2 ** 31 - 1;

/** Only the wrapper holds the lock, so a mysqld that the command starts does not inherit it. */
const wrapper = `
directory=\${0%/*}
exec 9<"$directory" </dev/null >>"$directory/output" 2>&1
flock 9 || exit
[ -s "$directory/exit-code" ] && exit
DEBIAN_FRONTEND=noninteractive bash -e "$directory/command" 9<&-
echo $? >"$directory/exit-code"
`;

function directoryOf({ config }: UpgradeContext): string {
  return `${config.raft.stateDirectory}/upgrade`;
}

/** The command may contain a secret, so it is passed in a private file. */
async function prepareUpgrade(context: UpgradeContext): Promise<void> {
  const directory = directoryOf(context);
  const command = context.config.mysql.upgradeCommand;
  if (command === null) throw new Error("[mysql] upgrade-command is no longer set");
  await Deno.mkdir(directory, { recursive: true, mode: 0o700 });
  for (const [name, text] of Object.entries({ wrapper, command, output: "", "exit-code": "" })) {
    await context.files.writeDurably("prepareUpgrade", `${directory}/${name}`, text);
  }
}

/** Runs the prepared command unless it has run already. Returns why it failed, or null. */
async function runUpgrade(
  context: UpgradeContext,
  report: (line: string) => void,
): Promise<string | null> {
  const { clock, files } = context;
  const directory = directoryOf(context);
  const begunAt = clock.now();
  report(`Running the upgrade command; its output is in ${directory}/output`);
  const seconds = () => Math.round((clock.now() - begunAt) / 1_000);
  using _progress = new Periodic({
    clock,
    intervalMs: reportEveryMs,
    run: () => report(`The upgrade command has been running for ${seconds()} s`),
  }).start();
  const command = [...launcher(), "/bin/bash", `${directory}/wrapper`];
  const result = await run(command, { deadlineMs: unlimitedMs, ownSession: true });
  try {
    const code = (await files.read("readUpgrade", `${directory}/exit-code`) ?? "").trim();
    if (code === "") return `The upgrade command did not finish: ${describeResult(result)}`;
    if (code === "0") return null;
    return `The upgrade command failed with exit code ${code}: see ${directory}/output`;
  } catch (error) {
    return `The result of the upgrade command is unknown: ${messageOf(error)}`;
  }
}

/** A transient unit is free of the restrictions of xenon.service, which break package scripts. */
function launcher(): readonly string[] {
  const isService = Deno.env.has("INVOCATION_ID") && Deno.ppid === 1 && Deno.uid() === 0;
  return isService
    ? [
      "systemd-run",
      "--quiet",
      "--collect",
      "--property=Type=oneshot",
      "--property=KillMode=process",
    ]
    : ["setsid", "--fork", "--wait"];
}
