/** Makes a configured host a member: reads the facts, runs the plan's next step, and repeats that. */
import {
  askStatus,
  gatherCluster,
  type Gathered,
  refuseTooOld,
  roundDeadlineMs,
  statusesOf,
} from "../../agent/diagnosis/cluster/gather.ts";
import { hasLostState } from "../../agent/diagnosis/cluster/conditions.ts";
import {
  hasStarted,
  type JoinFacts,
  type JoinObstacle,
  type JoinStep,
} from "../../agent/diagnosis/cluster/join_facts.ts";
import { nextStep, remainingSteps } from "../../agent/diagnosis/cluster/join_plan.ts";
import { inheritedCommands } from "../../agent/operations/join/grant.ts";
import { awaitFullCount, suspendWrites } from "../../agent/operations/wait_count.ts";
import { type Cluster, Refusal } from "../../agent/transport/rpc/agents.ts";
import { callEach, isUnreachable } from "../../agent/transport/rpc/calls.ts";
import { callError, callOrRefuse, refuseOtherVersions } from "../calls.ts";
import { changeMembers, type ChangeVerb } from "../change_members.ts";
import { pauseMs, silentMs, timedOut } from "../gather.ts";
import { memberNamed } from "../members.ts";
import { useClusterLogin } from "./configure.ts";
import { checkCopy, compareData, copyData, isEmptyServer, readServers } from "./data.ts";
import { finish } from "./finish.ts";
import { formCluster } from "./found.ts";
import { checkAgent, enableAgent, prepareHost } from "./host.ts";
import { checkMembers, refuseAddition, settledByCopy, settledBySetup } from "./members.ts";
import type { Joining } from "./ports.ts";

export interface JoinResult {
  readonly node: string;
  readonly changed: boolean;
  /** This host and those that started the cluster with it. Empty while it is waiting. */
  readonly joined: readonly string[];
  /** The hosts that must be ready before the cluster starts. */
  readonly waitingFor: readonly string[];
  readonly replaced?: string | undefined;
  /** The hosts on which only the agent starts MySQL from now on. */
  readonly units: readonly string[];
}

/** What one run of the command remembers. */
interface Run extends Joining {
  readonly done: Map<JoinStep["kind"], number>;
  /** The agents that missed their last deadline. They get a short one, so that they delay no step. */
  readonly late: Set<string>;
  /** The waits that have been reported. */
  readonly said: Set<string>;
}

/** After a change or a failover, members report problems that end by themselves within this time. */
const recoveryMs = 15_000;
const clusterSteps = ["suspend", "remove", "copy", "add", "form"] as const;

export async function joinCluster(joining: Joining): Promise<JoinResult> {
  const run: Run = { ...joining, done: new Map(), late: new Set(), said: new Set() };
  const { cluster: { local: node }, progress, clock, done } = run;
  let facts = await readFacts(run);
  let changed = false;
  let dead = progress.state.replace;
  let waiting: { readonly what: string; readonly since: number } | null = null;
  while (true) {
    const step = nextStep(facts);
    const { cluster: members } = facts;
    if (step.kind === "refuse" || step.kind === "wait") {
      const what = step.kind === "wait" ? step.what : "the cluster to recover";
      const since: number = waiting?.what === what ? waiting.since : clock.now();
      waiting = { what, since };
      await wait(run, step, { what, waitedMs: clock.now() - since });
    } else if (step.kind === "finish") {
      const isGone = dead === node || !members!.view.members.includes(dead ?? "");
      const replaced = changed && isGone ? dead : undefined;
      const result = await finish(run, members!, { isNew: done.has("add"), replaced });
      return { ...result, node, replaced, changed: changed || result.changed, waitingFor: [] };
    } else {
      waiting = null;
      const { changed: isChange = false, missing = [] } = await execute(run, step, members!) ?? {};
      changed ||= isChange;
      if (missing.length > 0) return { node, changed, joined: [], waitingFor: missing, units: [] };
      if (step.records) await progress.update(step.records);
      done.set(step.kind, members?.view.term ?? 0);
      dead = progress.state.replace ?? dead;
    }
    facts = step.kind === "record" ? { ...facts, progress: progress.state } : await readFacts(run);
  }
}

/** The dry run. Throws the refusal that the command would meet before its first change. */
export async function planJoin(joining: Joining): Promise<readonly JoinStep[]> {
  const run: Run = { ...joining, done: new Map(), late: new Set(), said: new Set() };
  const facts = await readFacts(run);
  const { cluster: members, own } = facts;
  const steps = [...remainingSteps(facts)];
  const last = steps.at(-1);
  if (last?.kind === "refuse") throw refusal(last.obstacle);
  if (last?.kind === "wait" || members === null) {
    const what = last?.kind === "wait" ? last.what : "the cluster";
    throw new Refusal(`The plan cannot be made without ${what}`, {
      next: "start the agent if it is stopped, see xenon why, and repeat the command",
    });
  }
  const has = (kind: JoinStep["kind"]) => steps.some((step) => step.kind === kind);
  if (has("prepare")) await prepare(run, members, { copies: has("copy"), dryRun: true });
  if (has("checkAgent")) await checkAgent(run);
  // Only an agent can run the other checks.
  const check = steps.find((step) => step.kind === "checkAdd");
  if (own?.backup.state === "NONE" && has("copy")) await checkCopy(run, members);
  else if (own !== null && check) await checkAdd(run, members, check.leaving);
  if (own !== null && has("checkMembers")) {
    const isSetUp = has("prepare") && (facts.data.kind === "empty" || run.request.discardData);
    const ignored = [...has("copy") ? settledByCopy : [], ...isSetUp ? settledBySetup : []];
    await checkMembers(run, members, ignored);
  }
  return steps;
}

async function readFacts(run: Run): Promise<JoinFacts> {
  const { cluster: { local }, settings, progress, system, limits, late } = run;
  const agents = withShortDeadlines(run);
  const [cluster, answer] = await Promise.all([
    gatherMembers(run, agents),
    askStatus(agents, local, limits.probeMs),
  ]);
  for (const node of cluster?.nodes ?? []) {
    if ("failed" in node && node.failed.kind === "timeout") late.add(node.id);
    else late.delete(node.id);
  }
  // The member list must not be newer than this status, or a new member would seem reinstalled.
  const listed = cluster?.nodes.find(({ id }) => id === local) ?? answer;
  const own = "ok" in listed ? listed.ok : null;
  const { witness, superIdle } = settings.config.raft;
  const facts = {
    local,
    configured: { path: system.configPath, witness, superIdle },
    request: { ...run.request, replace: addressOf(run, cluster) },
    progress: progress.state,
    cluster,
    own,
    done: run.done,
    date: run.clock.date(),
  };
  const isListed = cluster?.view.members.includes(local) === true;
  const isSettled = own !== null && !hasLostState(own) && isListed;
  if (cluster === null || isSettled) return { ...facts, data: { kind: "usable" } };
  const server = await system.readReplication();
  const [source] = await readServers(run, [cluster.view.id]);
  const hasCluster = hasStarted(cluster.view);
  return { ...facts, data: compareData(server, source, { status: own, hasCluster, isListed }) };
}

function withShortDeadlines({ cluster, late }: Run): Cluster {
  return {
    ...cluster,
    call: (id, request, deadline) =>
      cluster.call(id, request, late.has(id) ? { deadlineMs: roundDeadlineMs } : deadline),
  };
}

/** Null if no agent responds. This host's own agent is asked only if it knows of no other. */
async function gatherMembers({ progress, limits }: Run, agents: Cluster): Promise<Gathered | null> {
  const known = [...progress.state.contacts ?? [], ...(await agents.members?.())?.members ?? []];
  const [local = agents.local, ...others] = new Set(known.filter((id) => id !== agents.local));
  const members = () => Promise.resolve({ members: [local, ...others], voters: [] });
  const gathered = await gatherCluster({ ...agents, local, members }, limits.probeMs);
  refuseTooOld(gathered);
  if (gathered.view !== null) return gathered;
  const denied = gathered.nodes.find(({ failed }) => !isUnreachable(failed));
  if (denied !== undefined) throw callError(denied.id, denied.failed);
  return null;
}

/** This host may have the host name of the member that it replaces. */
function addressOf({ request: { replace }, cluster: { local } }: Run, members: Gathered | null) {
  if (replace === undefined || members === null) return replace;
  const nodes = members.nodes.filter((node) =>
    node.id !== local || "failed" in node || hasLostState(node.ok)
  );
  return memberNamed(replace, { nodes });
}

function refusal({ message, next, details = [] }: JoinObstacle): Refusal {
  return new Refusal(message, { next, details });
}

/** Pauses for a moment, or throws if the time is up. */
async function wait(
  run: Run,
  step: JoinStep & { readonly kind: "wait" | "refuse" },
  { what, waitedMs }: { readonly what: string; readonly waitedMs: number },
): Promise<void> {
  const { limits, done, said, notify, clock } = run;
  if (step.kind === "refuse") {
    const mayEnd = step.obstacle.until !== undefined && clusterSteps.some((one) => done.has(one));
    if (!mayEnd || waitedMs >= recoveryMs) throw refusal(step.obstacle);
  } else {
    const limitMs = step.isLong ? limits.workMs : limits.startMs;
    if (waitedMs >= limitMs) throw timedOut(limitMs, `${what}: ${step.missing}`);
  }
  if (waitedMs >= silentMs && !said.has(what)) {
    said.add(what);
    notify({ kind: "report", message: `Waiting for ${what}` });
  }
  await clock.sleep(pauseMs);
}

async function execute(
  run: Run,
  step: Exclude<JoinStep, { readonly kind: "wait" | "refuse" }>,
  members: Gathered,
): Promise<{ readonly changed: boolean; readonly missing?: readonly string[] } | void> {
  const report = (message: string) => run.notify({ kind: "report", message });
  switch (step.kind) {
    case "record":
    case "finish":
      return;
    case "checkCopy":
      return await checkCopy(run, members);
    case "checkAdd":
      return await checkAdd(run, members, step.leaving);
    case "checkMembers":
      return await checkMembers(run, members, step.copies ? settledByCopy : []);
    case "checkAgent":
      return await checkAgent(run);
    case "awaitCount":
      return await awaitFullCount(run, () => members.view, { report });
    case "startAgent":
      return { changed: await enableAgent(run) };
    case "form":
      return await formCluster(run);
    case "prepare":
      await prepare(run, members, { copies: step.copies, dryRun: false });
      break;
    case "suspend":
      await suspendWrites(run, members.view.id, report);
      break;
    case "copy":
      await copyData(run, members, run.progress.state.copyAfter ?? run.clock.date());
      break;
    case "remove":
      await change(run, members, "remove", step.node);
      break;
    case "add": {
      const warnings = await change(run, members, step.idle ? "addidle" : "add", run.cluster.local);
      warnings.forEach(report);
    }
  }
  return { changed: true };
}

/** Returns the leader's messages after the first, which only confirms the change. */
async function change(run: Run, { view }: Gathered, verb: ChangeVerb, node: string) {
  const { cluster, clock, limits: { callMs: deadlineMs, workMs: limitMs } } = run;
  const request = { nodes: [node], replaced: verb === "remove", deadlineMs, limitMs };
  const report = (message: string) => run.notify({ kind: "report", message });
  try {
    const leader = { ...cluster, local: view.id };
    return (await changeMembers(leader, verb, request, { ...clock, report })).messages.slice(1);
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    // The join as a whole may have changed something.
    const reason = error.message.replace("Nothing was changed: ", "");
    const next = "correct that, or see xenon why on a member, and repeat xenon join";
    throw new Refusal(`This host has not finished joining. ${reason}`, { ...error, next });
  }
}

async function checkAdd({ cluster, limits }: Run, { view }: Gathered, leaving: readonly string[]) {
  const { obstacles } = await callOrRefuse(cluster, {
    node: view.id,
    method: "cluster.planAdd",
    params: { nodes: [cluster.local], leaving: [...leaving] },
    deadlineMs: limits.callMs,
    next: "correct that, and repeat xenon join",
  });
  refuseAddition(obstacles);
}

/** Everything on this host that must be settled before the agent starts. */
async function prepare(
  run: Run,
  { nodes, view }: Gathered,
  { copies, dryRun }: { readonly copies: boolean; readonly dryRun: boolean },
): Promise<void> {
  const { request: { discardData }, progress, settings: { values }, cluster, limits } = run;
  const ids = view.cluster === null ? [view.id] : statusesOf(nodes).map(({ id }) => id);
  const probe = { method: "join.status", params: {}, deadlineMs: limits.probeMs } as const;
  refuseOtherVersions(await callEach(cluster, ids, probe));
  const own = await run.system.readReplication();
  // The agent copies the data into a server that does not start.
  if (own.server === null && !own.witness) return;
  const keys = inheritedCommands.filter((key) => !["", "nop"].includes(`${values.get(key) ?? ""}`));
  if (keys.length > 0 && !dryRun) await run.operator.confirm({ kind: "run_commands", keys });
  const others = await readServers(run, ids.filter((id) => id !== own.id));
  const takenIds = others.flatMap(({ server }) => server?.serverId ?? []);
  const replacesLogin = progress.state.login !== undefined && (copies || isEmptyServer(own));
  await prepareHost(run, { discardData, takenIds, replacesLogin, dryRun });
  if (replacesLogin && !dryRun) await useClusterLogin(run);
}
