/** The commands of `xenon mysql` that start, stop and adjust the local server. */
import { callPeer, isError, isUnreachable } from "../../agent/transport/rpc/calls.ts";
import { callSlow } from "../../agent/transport/rpc/slow_calls.ts";
import type { Input } from "../../agent/schemas/methods.ts";
import { restartKinds } from "../../agent/schemas/restart.ts";
import { callError } from "../../procedures/calls.ts";
import { type CommandLine, integerBetween, parseReason, spanUpTo } from "../arguments.ts";
import { openCluster } from "../calls/connect.ts";
import { printReport, requestChange, setSwitch } from "../calls/request.ts";
import { command } from "../command.ts";
import { CommandError, type Outcome, success } from "../exit.ts";
import { submitJob } from "../jobs.ts";
import { findConfig } from "../lookup.ts";
import type { CommandContext } from "../ports.ts";

const pingMs = 3_000;
/** A host is busy while its MySQL starts. */
const callMs = 20_000;
const next = "check xenon cluster status";

const parseHoldMs = spanUpTo(7 * 86_400_000, "A hold lasts 7 days at most.");

const replicaNext = "run it on a replica; xenon cluster status lists them";

export const serverCommands = [
  command({
    name: "start",
    description: "Start mysqld and wait until it accepts connections",
    examples: ["xenon mysql start"],
    run: (context) => startOrStopServer(context, "start", {}),
  }),
  // SIGKILL is safe on a primary too, because a killed server acknowledges no more commits.
  command({
    name: "kill",
    description: "Kill mysqld with SIGKILL; the agent restarts it",
    examples: ["xenon mysql kill"],
    options: (line) => line.option("--force", "Kill a replica even if that stops all writes"),
    run: (context, params) =>
      requestChange(context, { method: "mysql.kill", params, action: "kill mysqld", next }),
  }),
  command({
    name: "startmonitor",
    description: "Enable the automatic restart of mysqld",
    examples: ["xenon mysql startmonitor"],
    run: (context) => setSwitch(context, { name: "monitor", on: true }),
  }),
  command({
    name: "stopmonitor",
    description: "Disable the automatic restart of mysqld",
    examples: ["xenon mysql stopmonitor"],
    run: (context) => setSwitch(context, { name: "monitor", on: false }),
  }),
  command({
    name: "stop",
    alias: "shutdown",
    description: "Stop mysqld until the next mysql start; a primary switches over first",
    examples: ["xenon mysql stop", "xenon mysql stop --force"],
    options: (line) =>
      line.option("--force", "Stop the server even if that stops all writes", false),
    run: (context, { force }) => startOrStopServer(context, "shutdown", { force }),
  }),
  command({
    name: "restart",
    description: "Check the option files and restart mysqld; a primary switches over first",
    examples: ["xenon mysql restart", "xenon mysql restart --upgrade"],
    options: withRestartOptions,
    run: async (context, request) =>
      await submitJob(await openCluster(context), { kind: restartKinds.server, request }, context),
  }),
  command({
    name: "prestop",
    description: "Switch over before systemd stops mysqld (for the unit's ExecStop)",
    examples: ["xenon mysql prestop 1234"],
    options: (line) =>
      line.argument("<pid>", "The unit's main process ID", integerBetween(1, 2 ** 22)),
    run: (context, _options, [pid]) => prepareStop(context, pid),
  }),
  // The agent parses the statement and builds its own SQL. The text is never executed as given.
  command({
    name: "sysvar",
    description: "Set global variables on the local server until it restarts",
    examples: ['xenon mysql sysvar "SET GLOBAL long_query_time=0.5"'],
    options: (line) =>
      line.argument(
        "<statement>",
        '"SET GLOBAL name=value"; separate several assignments with commas',
      ),
    run: (context, _options, [statement]) =>
      requestChange(context, {
        method: "mysql.setGlobal",
        params: { statement },
        action: "set global variables",
        next:
          'correct the statement, for example: xenon mysql sysvar "SET GLOBAL long_query_time=0.5"',
      }),
  }),
  command({
    name: "hold",
    description: "Stop this replica's applier for a limited time",
    examples: ['xenon mysql hold --for 2h --reason "nightly dump"'],
    options: (line) =>
      line.requiredOption(
        "--for <duration>",
        "How long, such as 30m, 2h or 1d (at most 7d)",
        parseHoldMs,
      )
        .option("--reason <text>", "Reason to show in the cluster status", parseReason),
    run: (context, { for: forMs, reason = "" }) =>
      requestChange(context, {
        method: "mysql.hold",
        params: { forMs, reason },
        action: "hold replication",
        next: replicaNext,
      }),
  }),
  command({
    name: "release",
    description: "Resume replication after a hold, a manual stop or an UNTIL",
    examples: ["xenon mysql release", "xenon mysql release --clear-delay"],
    options: (line) =>
      line.option("--clear-delay", "Also remove the delay of a delayed replica", false),
    run: (context, { clearDelay }) =>
      requestChange(context, {
        method: "mysql.release",
        params: { clearDelay },
        action: "release replication",
        next: replicaNext,
      }),
  }),
];

export function withRestartOptions(line: CommandLine) {
  return line.option(
    "--upgrade",
    "Run the host's [mysql] upgrade-command while MySQL is stopped",
    false,
  )
    .option("--force", "Restart even if writes stop meanwhile", false);
}

/** Starts or stops the server and prints each step. */
export async function startOrStopServer(
  context: CommandContext,
  verb: "start" | "shutdown",
  params: Input<"mysql.shutdown">,
): Promise<Outcome> {
  const { env } = context;
  const cluster = await openCluster(context);
  const answer = await callSlow(cluster, cluster.local, {
    method: `mysql.${verb}`,
    params,
    deadlineMs: callMs,
    limitMs: context.timeoutMs,
    clock: env,
    report: (message) => env.report(message),
  });
  if ("ok" in answer) return success(`${answer.ok.message}\n`);
  const { failed } = answer;
  if (isError(failed, "timeout")) {
    const message =
      `Timed out waiting for the ${verb} of mysqld, which continues in the background`;
    throw new CommandError(message, { next });
  }
  if (failed.kind !== "rpc") {
    throw callError(cluster.local, failed, { action: `${verb} mysqld`, next });
  }
  // Lines quoted from the error log are printed above the message, so its end is reworded.
  const [message = "", ...lines] = failed.message.split("\n");
  const reason = message.replace(/ are:$/, " are shown above");
  throw new CommandError(`Cannot ${verb} mysqld: ${reason}`, { next, details: lines });
}

/** Below the 90 s that systemd allows a stop command by default. */
const fencedByMs = 87_000;
/** Leaves time for a fence without the agent. */
const prestopMs = 75_000;

/** The stop cannot be refused, so the command fences the server itself if the agent fails. */
async function prepareStop(context: CommandContext, pid: number): Promise<Outcome> {
  const { env, services, config } = context;
  const endsAt = env.now() + fencedByMs;
  const cluster = await openCluster(context);
  const fence = async () =>
    await services.fenceWithoutAgent(await findConfig(env, config), pid, endsAt - env.now());
  const ping = await callPeer(cluster, cluster.local, {
    method: "node.ping",
    params: {},
    deadlineMs: pingMs,
  });
  if ("failed" in ping && isUnreachable(ping.failed)) return success(`${await fence()}\n`);
  const call = { method: "mysql.prestop", params: { pid }, deadlineMs: prestopMs } as const;
  const result = await callPeer(cluster, cluster.local, call);
  if ("ok" in result) return printReport(result.ok);
  env.report(await fence());
  throw callError(cluster.local, result.failed, { action: "prepare the stop of mysqld", next });
}
