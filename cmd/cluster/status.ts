/** The read-only `cluster` commands: status, gtid, mysql, raft and xenon. */
import { encodeKeys, toReleased } from "../../agent/schemas/released_keys.ts";
import { gather, waitUntil } from "../../procedures/gather.ts";
import {
  clientsReachPrimary,
  healthyAndCaughtUp,
} from "../../agent/diagnosis/cluster/conditions.ts";
import { zoneLines } from "../../agent/diagnosis/cluster/explain.ts";
import {
  type Gathered,
  statusesOf,
  type StatusResult,
  withLocalNode,
} from "../../agent/diagnosis/cluster/gather.ts";
import { statusWithConditions } from "../../agent/diagnosis/cluster/member_problems.ts";
import { memberNamesOf } from "../../agent/diagnosis/cluster/names.ts";
import { zoneLosses } from "../../agent/diagnosis/cluster/prediction.ts";
import { pendingRestartLines } from "../../agent/operations/restart_plan.ts";
import {
  joinLines,
  oneLine,
  repositoryLines,
  standbyLines,
} from "../../agent/diagnosis/cluster/text.ts";
import { pauseOf, verdictMessage } from "../../agent/diagnosis/cluster/verdict.ts";
import { rebuildLines } from "../../agent/diagnosis/cluster/rebuilds.ts";
import { coldLines } from "../../agent/operations/warm.ts";
import { verificationLines } from "../../agent/operations/verify/report.ts";
import type { MemberNames } from "../../lib/member_names.ts";
import {
  type CommandLine,
  jsonArgument,
  type OptionsOf,
  outputOption,
  watchOption,
  withOutput,
} from "../arguments.ts";
import { openCluster, readDeadlineMs, roundDeadlineMs, waitMs } from "../calls/connect.ts";
import { command } from "../command.ts";
import { type Outcome, success, withFailure } from "../exit.ts";
import type { Output } from "../output/formats.ts";
import { render, watch } from "../output/output.ts";
import type { Cluster, CommandContext } from "../ports.ts";
import { mixedVersionLines, statusBrief } from "./brief.ts";
import {
  extraKeys,
  gtidColumns,
  gtidJson,
  mysqlColumns,
  raftColumns,
  readerLines,
  statusColumns,
  statusJson,
  tableOf,
  xenonColumns,
} from "./node_tables.ts";
import { askObserved, withObserved } from "./observed.ts";
import {
  describeQuorum,
  describeReduction,
  reductionOf,
} from "../../agent/diagnosis/cluster/redundancy.ts";

const defaultWatchMs = 1_000;

export const statusCommand = command({
  name: "status",
  description: "Show the role, MySQL state and replication state of every node",
  examples: [
    "xenon cluster status",
    "xenon cluster status json",
    "xenon cluster status -o wide",
    "xenon cluster status --wait --timeout 120",
    "xenon cluster status --watch 5",
  ],
  options: statusOptions,
  run: showStatus,
});

/** `xenon status`. It differs from `cluster status` only in its default format. */
export const briefStatusCommand = command({
  name: "status",
  description: "Show the primary, the replicas and any problem",
  examples: ["xenon status", "xenon status --watch", "xenon status --wait", "xenon status -o json"],
  options: statusOptions,
  defaultFormat: "brief",
  run: showStatus,
});

export const detailCommands = [
  command({
    name: "gtid",
    description: "Show the GTID sets of every node, the primary last",
    examples: ["xenon cluster gtid", "xenon cluster gtid json", "xenon cluster gtid -o wide"],
    options: (line) => withWatch(line).addArgument(jsonArgument()),
    run: (context, { watch }) => showView(context, clusterGtid, watch),
  }),
  command({
    name: "mysql",
    description: "Show replication position, threads, lag and last error of every node",
    examples: ["xenon cluster mysql", "xenon cluster mysql -o wide"],
    options: withWatch,
    run: (context, { watch }) => showView(context, clusterMysql, watch),
  }),
  command({
    name: "raft",
    description: "Show the election counters of every agent",
    examples: ["xenon cluster raft", "xenon cluster raft -o wide"],
    options: withWatch,
    run: (context, { watch }) => showView(context, clusterRaft, watch),
  }),
  command({
    name: "xenon",
    description: "Show the settings and uptime of every agent",
    examples: ["xenon cluster xenon", "xenon cluster xenon -o wide"],
    options: withWatch,
    run: (context, { watch }) => showView(context, clusterXenon, watch),
  }),
];

function statusOptions(line: CommandLine) {
  return line.addArgument(jsonArgument())
    .addOption(outputOption())
    .option("--wait", "Wait until the cluster is healthy (up to --timeout, default 60 s)")
    .option(
      "--wait-primary",
      "Wait until a primary serves clients (up to --timeout, default 60 s)",
    )
    .addOption(watchOption().conflicts(["wait", "waitPrimary"]));
}

async function showStatus(
  context: CommandContext,
  { wait, waitPrimary, watch }: OptionsOf<typeof statusOptions>,
): Promise<Outcome> {
  if (!wait && !waitPrimary) return await showView(context, clusterStatus, watch);
  const { gathered, failed } = await waitUntil(await openCluster(context), {
    condition: wait ? healthyAndCaughtUp() : clientsReachPrimary,
    wanted: wait ? "a healthy cluster" : "a writable primary",
    limitMs: waitMs(context),
    deadlineMs: roundDeadlineMs,
    report: context.env.report,
  }, context.env);
  const outcome = gathered === null ? success("") : render(statusOutput(gathered), context);
  return withFailure(outcome, failed);
}

function withWatch(line: CommandLine) {
  return withOutput(line).addOption(watchOption());
}

/** `watchMs` is true for `--watch` without a value. */
async function showView(
  context: CommandContext,
  view: (cluster: Cluster, deadlineMs: number) => Promise<Output>,
  watchMs: number | true | undefined,
): Promise<Outcome> {
  const cluster = await openCluster(context);
  const read = async () => render(await view(cluster, readDeadlineMs(context)), context);
  if (watchMs === undefined) return await read();
  return await watch(read, watchMs === true ? defaultWatchMs : watchMs, context);
}

/** `cluster status`: the table, the quorum, and one status message per node. */
export async function clusterStatus(cluster: Cluster, deadlineMs: number): Promise<Output> {
  const gathered = await gather(cluster, deadlineMs);
  const output = statusOutput(gathered);
  if (gathered.view.cluster !== null) return output;
  return withObserved(output, await askObserved(cluster, gathered.view, deadlineMs));
}

/** Builds the output of `cluster status` from responses already collected. */
function statusOutput(gathered: Gathered): Output {
  const { nodes, view: { cluster, quorum, tolerance, downtime } } = gathered;
  const pause = pauseOf(nodes);
  const zones = zoneLosses(gathered);
  const reduced = reductionOf(statusesOf(gathered.nodes));
  const names = memberNamesOf(gathered);
  return {
    ...tables(statusColumns, nodes),
    above: isRestricted(gathered) ? `${names.inText(verdictMessage(gathered))}\n` : "",
    below: summary(gathered, names),
    brief: (columns) => statusBrief(gathered, columns),
    exact: { status: nodes.map(statusJson) },
    value: {
      status: nodes.map(withExtra(statusJson)),
      cluster,
      quorum,
      ...reduced && { reduced },
      ...encodeKeys({ tolerance }),
      ...zones.length > 0 && { zones: toReleased(zones) },
      ...encodeKeys({ downtime }),
      pause,
      cooldown: encodeKeys(gathered.view.cooldown),
      switchover: gathered.view.switchover,
      ...gathered.view.repository && { repository: gathered.view.repository },
      ...gathered.view.upstream && { upstream: gathered.view.upstream },
      ...gathered.view.standbys && { standbys: gathered.view.standbys },
      verdict: verdictMessage(gathered),
    },
  };
}

/** `cluster gtid`. The primary comes last, as in radondb/xenon. */
export async function clusterGtid(cluster: Cluster, deadlineMs: number): Promise<Output> {
  const gathered = await gather(cluster, deadlineMs);
  const nodes = [...gathered.nodes].sort((left, right) => rank(left) - rank(right));
  return {
    ...tables(gtidColumns, nodes),
    exact: { gtid: nodes.map(gtidJson) },
    value: { gtid: nodes.map(withExtra(gtidJson)) },
  };
}

/** `cluster mysql`: each server's replication state. */
async function clusterMysql(cluster: Cluster, deadlineMs: number): Promise<Output> {
  const { nodes } = await gather(cluster, deadlineMs);
  return { ...tables(mysqlColumns, nodes), value: { mysql: nodes.map(withExtra(idOf)) } };
}

/** `cluster raft`: each agent's counters since it started. */
async function clusterRaft(cluster: Cluster, deadlineMs: number): Promise<Output> {
  const { nodes } = await gather(cluster, deadlineMs);
  const raft = nodes.map((node) => ({
    ...withExtra(idOf)(node),
    ...("failed" in node ? {} : {
      leader: node.ok.leader,
      voters: node.ok.voters,
      idle: node.ok.idle,
      witness: node.ok.witness,
      promotion: node.ok.promotion,
      counters: node.ok.counters,
    }),
  }));
  return { ...tables(raftColumns, nodes), value: { raft } };
}

/** `cluster xenon`: each agent's settings. */
async function clusterXenon(cluster: Cluster, deadlineMs: number): Promise<Output> {
  const { nodes } = await gather(cluster, deadlineMs);
  const xenon = nodes.map((node) => ({
    ...withExtra(idOf)(node),
    ...("failed" in node ? {} : {
      settings: Object.fromEntries(node.ok.settings.map(({ name, value }) => [name, value])),
    }),
  }));
  return { ...tables(xenonColumns, nodes), value: { xenon } };
}

function tables(
  columns: Parameters<typeof tableOf>[0],
  nodes: readonly StatusResult[],
): Pick<Output, "table" | "wide" | "complete"> {
  return {
    table: tableOf(columns, nodes, { wide: false }),
    wide: tableOf(columns, nodes, { wide: true }),
    complete: nodes.every((node) => "ok" in node),
  };
}

/** The table shows neither a pause nor why the primary is read-only, so the verdict comes first. */
function isRestricted({ nodes, view }: Gathered): boolean {
  return pauseOf(nodes) !== null || view.readOnlyPrimary;
}

/** The lines below the status table: quorum, failure tolerance, and each node's message. */
function summary(gathered: Gathered, names: MemberNames): string {
  const { nodes, view } = gathered;
  const tolerance = oneLine(view.tolerance.message);
  // Only the leader's view of the quorum is current.
  const attribution = view.role === "LEADER" || nodes.length === 1
    ? ""
    : `According to ${view.id}: `;
  const overview = [
    ...(view.role === "LEADER" || view.cluster === null || isRestricted({ nodes, view })
      ? []
      : [verdictMessage({ nodes, view })]),
    ...tolerance === "" ? [] : [attribution + tolerance],
    ...view.quorum.n === 0 ? [] : [describeQuorum(view.quorum)],
    ...view.role === "LEADER" && view.reduced ? [describeReduction(view)] : [],
    ...standbyLines(view),
    ...zoneLines({ nodes, view }),
    ...(view.downtime === null || view.upstream
      ? []
      : [`Expected write downtime if ${view.id} fails now: ${oneLine(view.downtime.message)}`]),
    ...view.cooldown ? [oneLine(view.cooldown.message)] : [],
  ];
  // The table has only addresses, so these lines show which name belongs to each.
  const members = withLocalNode(gathered).nodes.map((node) => {
    const name = names.of(node.id);
    const label = name === node.id ? name : `${name} (${node.id})`;
    return `${label}: ${names.inText(statusWithConditions(node, gathered))}`;
  });
  const notes = [
    ...rebuildLines(gathered),
    ...readerLines(nodes),
    ...repositoryLines(view),
    ...verificationLines({ nodes, view }),
    ...coldLines({ nodes }),
    ...pendingRestartLines({ nodes, view }),
    ...mixedVersionLines(gathered),
  ];
  return names.inText(joinLines(overview)) + joinLines(members) + names.inText(joinLines(notes));
}

function withExtra(json: (node: StatusResult) => Readonly<Record<string, unknown>>) {
  return (node: StatusResult) => ({ ...json(node), ...extraKeys(node) });
}

function idOf({ id }: StatusResult): Readonly<Record<string, unknown>> {
  return { id };
}

function rank(node: StatusResult): number {
  return "ok" in node && node.ok.role === "LEADER" ? 1 : 0;
}
