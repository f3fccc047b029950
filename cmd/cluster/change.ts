/** Membership changes: `cluster add`, `addidle`, `remove` and `removeidle`. */
import { type AgentCall, callPeer } from "../../agent/transport/rpc/calls.ts";
import { callOrRefuse } from "../../procedures/calls.ts";
import {
  changeMembers,
  type ChangeRequest,
  type ChangeVerb,
  checkStatus,
  paramsOf,
} from "../../procedures/change_members.ts";
import { gatherForChange, waitUntil } from "../../procedures/gather.ts";
import {
  type Condition,
  hasLostState,
  leavesTooFewVoters,
  nodesAreGone,
  nodesAreIdle,
  nodesVote,
} from "../../agent/diagnosis/cluster/conditions.ts";
import { memberNamesOf } from "../../agent/diagnosis/cluster/names.ts";
import { joinLines, withoutControls } from "../../agent/diagnosis/cluster/text.ts";
import {
  type CommandLine,
  type OptionsOf,
  parseAddresses,
  parseNode,
  parseNodes,
} from "../arguments.ts";
import { changeDeadlineMs, openCluster, roundDeadlineMs, waitMs } from "../calls/connect.ts";
import { readMemberNames } from "../calls/host_names.ts";
import { printReport } from "../calls/request.ts";
import { command, type Declaration } from "../command.ts";
import { requireConfirmation } from "../confirm.ts";
import { CommandError, type Outcome, success, withFailure } from "../exit.ts";
import { askStatus, statusesOf } from "../../agent/diagnosis/cluster/gather.ts";
import { hasStarted } from "../../agent/diagnosis/cluster/join_facts.ts";
import { joinProgressPath, newConfigPath } from "../lookup.ts";
import type { Cluster, CommandContext, Environment } from "../ports.ts";
import { enableGtids } from "./enable_gtid.ts";
import { warnOfObjects } from "./objects.ts";

/** The other membership commands have none of these. */
type AddOptions = OptionsOf<typeof addOptions>;

const completions: Readonly<Record<ChangeVerb, (nodes: readonly string[]) => Condition>> = {
  add: nodesVote,
  addidle: nodesAreIdle,
  remove: nodesAreGone,
  removeidle: nodesAreGone,
};

const waitHelp: Readonly<Record<ChangeVerb, string>> = {
  add: "Wait until the nodes vote and replicate (up to --timeout, default 60 s)",
  addidle: "Wait until the nodes replicate (up to --timeout, default 60 s)",
  remove: "Wait until the nodes are removed (up to --timeout, default 60 s)",
  removeidle: "Wait until the nodes are removed (up to --timeout, default 60 s)",
};

/** `xenon cluster` has all four commands, and `xenon raft` has two of them. */
export function membershipCommand(
  parent: string,
  name: ChangeVerb,
  description: string,
): Declaration {
  return command({
    name,
    description,
    examples: [`xenon ${parent} ${name} 10.0.0.2:8801,10.0.0.3:8801 --wait`],
    options(line) {
      const shared = line.argument(
        "<nodes>",
        "Comma-separated agents, each HOST or HOST:PORT",
        name.startsWith("add") ? parseAddresses : parseNodes,
      )
        .option("--wait", waitHelp[name], false);
      if (name === "add") addOptions(line);
      if (name === "remove") {
        line.option("--yes", "Do not ask before leaving fewer than three voters");
      }
      return shared;
    },
    run: (context, options, [nodes]) => runChange(context, name, { ...options, nodes }),
  });
}

function addOptions(line: CommandLine) {
  return line.option("--alone", "Bootstrap a single-node cluster")
    .option("--dry-run", "Show the existing replication and the planned changes; change nothing")
    .option("--primary <node>", "The server with the correct data, if that is ambiguous", parseNode)
    .option("--enable-gtid", "Enable GTIDs online first; requires two runs")
    .option("--yes", "Confirm the second run of --enable-gtid")
    .option("--ignore-managers", "Continue even if keepalived or another manager is running");
}

async function runChange(
  context: CommandContext,
  kind: ChangeVerb,
  options: AddOptions & { readonly nodes: readonly string[]; readonly wait: boolean },
): Promise<Outcome> {
  const { nodes, dryRun = false } = options;
  const cluster = await openCluster(context);
  if (options.enableGtid) {
    const stopped = await enableGtids(cluster, options, context);
    if (stopped !== null) return stopped;
  }
  const request = { ...options, deadlineMs: changeDeadlineMs(context), limitMs: waitMs(context) };
  if (dryRun) return await showAddPlan(cluster, { ...request, params: paramsOf(request) });
  if (kind === "remove" && !options.yes) await confirmRemoval(cluster, nodes, context);
  const wasMember = kind === "add" && await isInStartedCluster(cluster);
  const outcome = await applyChange(cluster, kind, request, context.env);
  if (kind === "add") await remindOfJoin(cluster, { nodes, wasMember }, context);
  if (kind.startsWith("add")) await warnOfObjects(cluster, [cluster.local, ...nodes], context.env);
  return outcome;
}

async function isInStartedCluster(cluster: Cluster): Promise<boolean> {
  const answer = await askStatus(cluster, cluster.local, roundDeadlineMs);
  return "ok" in answer && hasStarted(answer.ok);
}

/**
 * Until `xenon join` has finished, systemd may start MySQL before the agent can rewind it. A member
 * keeps its progress file if the join of the last founder has finished its setup.
 */
async function remindOfJoin(
  cluster: Cluster,
  { nodes, wasMember }: { readonly nodes: readonly string[]; readonly wasMember: boolean },
  context: CommandContext,
): Promise<void> {
  const { env } = context;
  const call = { method: "join.status", params: {}, deadlineMs: roundDeadlineMs } as const;
  const answer = await callPeer(cluster, cluster.local, call);
  const hosts = nodes.filter((id) => "ok" in answer && answer.ok.invited.includes(id));
  const progress = await env.readText(joinProgressPath(newConfigPath(context))).catch(() => "");
  if (progress && !wasMember) hosts.push(cluster.local);
  if (hosts.length > 0) env.report(`To finish the setup, repeat xenon join on ${hosts.join(", ")}`);
}

/** Scripts are not asked, and get the agent's warning afterwards. */
async function confirmRemoval(
  cluster: Cluster,
  nodes: readonly string[],
  context: CommandContext,
): Promise<void> {
  if (!(await context.services.openSetup()).interactive) return;
  const { view, nodes: members } = await gatherForChange(cluster, changeDeadlineMs(context));
  // The removal of a reinstalled member leaves a vacancy, except in a pair.
  const kept = view?.pair ? [] : statusesOf(members).filter(hasLostState).map(({ id }) => id);
  if (view === null || !leavesTooFewVoters(view, nodes.filter((id) => !kept.includes(id)))) return;
  const cost = view.voters.filter((id) => !nodes.includes(id)).length > 1
    ? "there is no automatic failover, and writes stop while either server is down, unless " +
      "min-acknowledgements is 0"
    : "commits no longer wait for a replica, so a failure of the primary can lose writes";
  await requireConfirmation(context, {
    question: `Without ${nodes.join(", ")}, ${cost}. Remove anyway?`,
    withoutTerminal: "continue",
    next: "replace a dead host without that risk with xenon invite and xenon join --replace",
  });
}

/** Makes the change and, with `wait`, waits until it has taken effect. */
async function applyChange(
  cluster: Cluster,
  verb: ChangeVerb,
  request: ChangeRequest & { readonly wait: boolean },
  env: Environment,
): Promise<Outcome> {
  const { nodes, wait, limitMs } = request;
  const { stdout } = printReport(await changeMembers(cluster, verb, request, env));
  if (!wait) return success((await readMemberNames(cluster)).inText(stdout));
  const { gathered, failed, tookMs } = await waitUntil(cluster, {
    condition: completions[verb](nodes),
    wanted: `the membership change of ${nodes.join(", ")}`,
    limitMs,
    deadlineMs: roundDeadlineMs,
    report: env.report,
  }, env);
  const outcome = success(gathered === null ? stdout : memberNamesOf(gathered).inText(stdout));
  if (failed !== null) return withFailure(outcome, failed);
  return success(`${outcome.stdout}Complete after ${(tookMs / 1000).toFixed(1)} s\n`);
}

/** `--dry-run`: the existing replication and the planned changes. Ends with exit code 1 if the command would be refused. */
async function showAddPlan(
  cluster: Cluster,
  { params, deadlineMs }: Omit<AgentCall<"cluster.planAdd">, "method">,
): Promise<Outcome> {
  const answer = await callOrRefuse(cluster, {
    method: "cluster.planAdd",
    params,
    deadlineMs,
    action: "plan the change",
    next: checkStatus,
  });
  const { report, obstacles } = answer;
  const printed = joinLines(report.map(withoutControls)) +
    printReport(answer).stdout;
  if (obstacles.length === 0) return success(`${printed}Dry run: nothing was changed\n`);
  const refusal = new CommandError("Adding the nodes would fail for the reasons above", {
    next: "fix them and repeat the dry run",
    details: obstacles.map((obstacle) => `- ${obstacle}`),
  });
  return withFailure(success(printed), refusal);
}
