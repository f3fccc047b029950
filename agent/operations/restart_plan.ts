/** Decides which members a cluster restart includes, in which order, and whether it is safe. */
import { agentControl } from "../config/agent_control.ts";
import { isNeverWritable } from "../../raft/election/priority.ts";
import { callEach } from "../transport/rpc/calls.ts";
import type {
  ClusterRestartRequest,
  RestartInspection,
  RestartProgress,
} from "../schemas/restart.ts";
import type { NodeStatus } from "../schemas/status.ts";
import { type Cluster, Refusal } from "../transport/rpc/agents.ts";
import { hasWarning, primaryServesClients, unhealthy } from "../diagnosis/cluster/conditions.ts";
import { gatherCluster, type Gathered, statusesOf } from "../diagnosis/cluster/gather.ts";
import { type MemberJob, routineKinds } from "./routine_jobs.ts";
import { listed, oneLine } from "../diagnosis/cluster/text.ts";
import { readRemovals } from "./upgrade_checks.ts";
import { assessCluster } from "../diagnosis/cluster/verdict.ts";
import { commands } from "../diagnosis/registry/commands.ts";
import { requireSameVersion } from "./versions.ts";
import { committingServers, shortageWithout } from "./last_replica.ts";

/** The keys appear in JSON output. */
export interface RestartPlan {
  readonly primary: string;
  /** In order. */
  readonly restart: readonly string[];
  /** By the unfinished run that this one continues. */
  readonly alreadyRestarted: readonly string[];
  readonly warnings: readonly string[];
}

/** Generous, because a host is busy while its MySQL starts. */
export const restartCallMs = 10_000;
/** The checks run mysqld twice. */
const inspectMs = 25_000;
/** After this time, a repeated command restarts all members again. */
const continueMs = 86_400_000;

/** Changes nothing. @throws {Refusal} with every problem. */
export async function planRestart(
  cluster: Cluster,
  request: ClusterRestartRequest,
  { date, ownJob }: {
    readonly date: number;
    /** The job on `cluster.local` that makes the plan. */
    readonly ownJob?: number;
  },
): Promise<RestartPlan> {
  const gathered = await gatherCluster(cluster, restartCallMs);
  if (gathered.view === null || primaryServesClients(gathered) !== null) {
    const verdict = assessCluster(gathered).message;
    const message = `Cannot restart the cluster without a primary. ${verdict}`;
    throw new Refusal(message, { next: "run xenon why, or xenon mysql restart for one server" });
  }
  requireSameVersion(statusesOf(gathered.nodes));
  const { members, witness, id: primary } = gathered.view;
  const unknown = request.skip.find((id) => !members.includes(id));
  if (unknown !== undefined) {
    throw new Refusal(`${unknown} is not a member`, { next: `name ${listed(members, "or")}` });
  }
  const jobs = await runningJobs(cluster, gathered, ownJob);
  refuseIf(jobs.filter(({ kind }) => !routineKinds.includes(kind)).map(describeJob));
  const included = members.filter((id) => !request.skip.includes(id));
  const inspections = await inspect(cluster, included, request);
  const down = statusesOf(gathered.nodes).filter(isServerDown).map(({ id }) => id);
  const needsRestart = (id: string) => down.includes(id) || !!inspections.get(id)?.pending.length;
  const unfinished = unfinishedRun([...inspections.values()], request, date);
  const alreadyRestarted = (unfinished?.restarted ?? [])
    .filter((id) => included.includes(id) && !needsRestart(id));
  const selected = included.filter((id) =>
    id !== witness && !alreadyRestarted.includes(id) && (!request.pending || needsRestart(id))
  );
  const ordered = restartOrder(gathered, selected);
  const warnings = ordered.flatMap(({ id }) => writeOutage(gathered, id, selected) ?? []);
  const nodes = gathered.nodes.filter(({ id }) => included.includes(id));
  refuseIf([
    ...statusesOf(nodes).filter((one) => one.mayHaveDiverged).map((one) =>
      describeDivergence(one, unfinished)
    ),
    ...selected.flatMap((id) =>
      inspections.get(id)?.problems.map((problem) => `${id}: ${problem}`) ?? []
    ),
    ...nodes.flatMap((node) =>
      ("ok" in node ? operatorHold(node.ok) : unhealthy(node, gathered.view)) ?? []
    ),
    ...request.force ? [] : warnings.map((warning) => `${warning}; --force accepts that`),
  ]);
  const waits = (ordered.length === 0 ? [] : jobs).map(({ node, number, kind }) =>
    `The restart will wait for job ${number} (${kind}) on ${node}`
  );
  const restart = ordered.map(({ id }) => id);
  const removals = request.upgrade && restart.length > 0
    ? await readRemovals(cluster, primary)
    : [];
  const notes = [...removals.map(({ message }) => message), ...waits];
  return { primary, restart, alreadyRestarted, warnings: [...warnings, ...notes] };
}

function refuseIf(details: readonly string[]): void {
  if (details.length === 0) return;
  throw new Refusal("Nothing was restarted", { details, next: "fix that and repeat the command" });
}

async function inspect(
  cluster: Cluster,
  ids: readonly string[],
  { upgrade }: ClusterRestartRequest,
): Promise<ReadonlyMap<string, RestartInspection>> {
  const call = { method: "restart.inspect", params: { upgrade }, deadlineMs: inspectMs } as const;
  const answers = await callEach(cluster, ids, call);
  refuseIf(answers.flatMap(({ id, ...answer }) => {
    if ("ok" in answer) return [];
    return `${id}: ${oneLine(answer.failed.message)}; to continue without it, pass --skip ${id}`;
  }));
  return new Map(answers.flatMap((answer) => "ok" in answer ? [[answer.id, answer.ok]] : []));
}

/** The newest run, if this request continues it. */
function unfinishedRun(
  inspections: readonly RestartInspection[],
  { upgrade }: ClusterRestartRequest,
  date: number,
): RestartProgress | null {
  const [last] = inspections.flatMap(({ last }) => last ?? [])
    .sort((one, other) => other.savedAt - one.savedAt);
  if (last === undefined || last.finished || last.upgrade !== upgrade) return null;
  return date - last.savedAt < continueMs ? last : null;
}

/** `run` is the restart that has found it. */
export function describeDivergence({ id }: NodeStatus, run: RestartProgress | null): string {
  const show = `see "xenon errant show ${id}"`;
  const found = run?.restarted.includes(id)
    ? ` since its restart: ${show}, and check init_file and the scheduled events on all members`
    : `, so it cannot replace the primary: ${show}`;
  return `${id} has errant transactions${found}. Then run ` +
    `"${commands.rebuildErrant(id).line}", or pass --skip ${id}`;
}

const holds = [
  { reason: "server_stopped", state: "an operator stopped MySQL", fix: "xenon mysql start" },
  { reason: "replication_held", state: "replication is held", fix: "xenon mysql release" },
  { reason: "disabled", state: "the node is disabled", fix: "xenon raft enable" },
];

/** A restart would undo an operator's stop, or interrupt the work that a replica is held for. */
export function operatorHold(status: NodeStatus): string | null {
  const { id } = status;
  const hold = holds.find(({ reason }) => hasReason(status, reason));
  return hold ? `${id}: ${hold.state}: run "${hold.fix}" there, or pass --skip ${id}` : null;
}

export function hasReason({ reasons, ineligible }: NodeStatus, ...names: string[]): boolean {
  return [...reasons, ...ineligible?.reasons ?? []].some(({ name }) => names.includes(name));
}

export function isServerDown({ mysqld, role }: NodeStatus): boolean {
  return role !== "WITNESS" && mysqld.running === "NOTRUNNING";
}

function lacksTls(status: NodeStatus): boolean {
  return hasWarning(status, "tls_unavailable");
}

/**
 * The members whose restart costs the least failure tolerance come first, and the primary last. A
 * primary without TLS comes first, because a restarted replica could not reconnect to it.
 */
export function restartOrder({ nodes, view }: Gathered, ids: readonly string[]): NodeStatus[] {
  const rank = (status: NodeStatus) => {
    const { id } = status;
    if (id === view.leader) return lacksTls(status) ? -1 : 4;
    if (isServerDown(status)) return 0;
    if (unhealthy({ id, ok: status }, view) !== null || hasReason(status, "server_unfit")) return 1;
    return view.voters.includes(id) ? 3 : 2;
  };
  return statusesOf(nodes).filter(({ id }) => ids.includes(id))
    .sort((one, other) => rank(one) - rank(other));
}

/** Why writes or replication would stop with a restart of this server, or null. The `expected` ones count as running. */
export function writeOutage(
  gathered: Gathered,
  id: string,
  expected: readonly string[] = [],
): string | null {
  const { role, leader } = gathered.view;
  const running = committingServers(gathered, id, expected);
  if (role !== "LEADER" || !running.some((status) => status.id === id)) return null;
  if (id !== leader && lacksTls(gathered.view) && !expected.includes(leader)) {
    return `MySQL on ${id} could not reconnect after a restart, because the primary offers no ` +
      `TLS: run "xenon mysql restart" on ${leader} first`;
  }
  const outage = `Writes stop while MySQL on ${id} restarts, because`;
  if (id === leader && !hasSuccessor(gathered)) return `${outage} no replica can take over`;
  const shortage = shortageWithout(gathered, id, running);
  return shortage === null ? null : `${outage} ${shortage}`;
}

/** Whether the configuration of any reachable replica allows it to become the primary. */
export function hasSuccessor({ nodes, view }: Gathered): boolean {
  const { voters, leader, witness } = view;
  return statusesOf(nodes).some((status) =>
    voters.includes(status.id) && status.id !== leader && status.id !== witness &&
    !status.lacksUnlogged && !hasReason(status, "replica_delayed") &&
    operatorHold(status) === null && !(lacksTls(view) && lacksTls(status)) &&
    !status.ineligible?.reasons.some(({ name }) => isNeverWritable({ ineligibleName: name }))
  );
}

/**
 * The jobs on all reachable members, except `ownJob` on the local one. A job is listed before it
 * makes this call, so of two that start at once, at least one sees the other.
 */
export async function runningJobs(
  cluster: Cluster,
  { nodes }: Gathered,
  ownJob?: number,
): Promise<readonly MemberJob[]> {
  const call = { method: "jobs.list", params: {}, deadlineMs: restartCallMs } as const;
  const answers = await callEach(cluster, statusesOf(nodes).map(({ id }) => id), call);
  return answers.flatMap(({ id: node, ...answer }) =>
    "ok" in answer ? answer.ok.jobs.map((job) => ({ ...job, node })) : []
  ).filter(({ node, number, state, background }) =>
    state === "running" && !background && !(node === cluster.local && number === ownJob)
  );
}

export function describeJob({ node, number, kind }: MemberJob): string {
  return `${node} is running job ${number} (${kind}): see "xenon jobs follow" there`;
}

const pendingLabels: Readonly<Record<string, string>> = {
  options: "option files changed",
  variables: "variables changed",
  binary: "mysqld was replaced",
  certificate: "TLS certificate renewed",
};

/** A line for the status if any member needs a restart. */
export function pendingRestartLines({ nodes }: Gathered): readonly string[] {
  const labelOf = (cause: string) => pendingLabels[cause] ?? cause;
  const members = statusesOf(nodes).flatMap(({ id, mysqld: { pendingRestart } }) =>
    pendingRestart ? `${id} (${pendingRestart.map(labelOf).join(", ")})` : []
  );
  const agents = statusesOf(nodes).flatMap(({ id, pendingSettings }) =>
    pendingSettings ? `${id} (${pendingSettings.join(", ")})` : []
  );
  const restarts = new Set(
    statusesOf(nodes).flatMap(({ id, pendingSettings }) =>
      pendingSettings ? agentControl(id).restart : []
    ),
  );
  const line = (what: string, where: readonly string[], fix: string) =>
    where.length === 0 ? [] : [`${what} needs a restart on ${listed(where, "and")}: run ${fix}`];
  return [
    ...line("MySQL", members, "xenon cluster restart --pending"),
    ...line("The agent", agents, `${listed([...restarts], "and")} on one host at a time`),
  ];
}
