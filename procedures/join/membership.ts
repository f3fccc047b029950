/** The last step of `xenon join`: starts the cluster, joins it, or takes the place of a dead member. */
import { callEach } from "../../agent/transport/rpc/calls.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { lacksServers, primaryServesClients } from "../../agent/diagnosis/cluster/conditions.ts";
import { type Gathered, statusesOf } from "../../agent/diagnosis/cluster/gather.ts";
import { hasVacancy } from "../../agent/diagnosis/cluster/redundancy.ts";
import {
  awaitFullCount,
  maySuspendWrites,
  suspendWrites,
} from "../../agent/operations/wait_count.ts";
import { callOrRefuse } from "../calls.ts";
import { gather, waitUntil } from "../gather.ts";
import { leavesTooFewVoters, withoutReinstalled } from "../members.ts";
import { isEmptyServer, readServers } from "./data.ts";
import type { Joining, MemberChange } from "./ports.ts";

/** The cluster as its members see it. Before it has started, that is only the issuer. */
export async function gatherMembers(joining: Joining): Promise<Gathered> {
  const { cluster, progress } = joining;
  const known = [...progress.state.contacts ?? [], ...(await cluster.members?.())?.members ?? []];
  const [local = cluster.local, ...members] = new Set(known.filter((id) => id !== cluster.local));
  const list = { members: [local, ...members], voters: [] };
  return await gather(
    { ...cluster, local, members: () => Promise.resolve(list) },
    joining.limits.probeMs,
  );
}

/** A dead member with this host's address must leave before the new agent starts. */
export async function vacateAddress(joining: Joining, members: Gathered): Promise<void> {
  const { cluster } = joining;
  const { view } = members;
  if (!view.members.includes(cluster.local)) return;
  await unblockPrimary(joining, members);
  await joining.steps.changeMembers(view.id, "remove", [cluster.local]);
}

/**
 * Asks the primary to suspend writes if its minimum forbids a lower wait count. Commits that wait
 * for the dead member would otherwise block the replacement of that member. Returns whether the
 * primary was asked.
 */
export async function unblockPrimary(joining: Joining, members: Gathered): Promise<boolean> {
  const { progress: { state }, cluster: { local }, settings, notify } = joining;
  const { view } = members;
  const { replace = "", prepared } = state;
  const isReplacing = hasVacancy(view)
    ? !view.voters.includes(local)
    : view.voters.includes(replace) && (replace !== local || !prepared);
  const isShort = lacksServers(withoutReinstalled(members)) && !settings.config.raft.superIdle;
  if (!isReplacing || !isShort || !maySuspendWrites(view)) return false;
  await suspendWrites(joining, view.id, (message) => notify({ kind: "wait_count", message }));
  return true;
}

/** Returns whether the member list changed. */
export async function enterCluster(joining: Joining, members: Gathered): Promise<boolean> {
  const { view } = members;
  const { cluster, progress, notify } = joining;
  const { local } = cluster;
  const { witness, superIdle } = joining.settings.config.raft;
  const { replace, idle = false, contacts, founders } = progress.state;
  const dead = view.members.find((id) => id === replace && id !== local);
  const change = (verb: MemberChange, node: string) =>
    joining.steps.changeMembers(view.id, verb, [node]);
  // With three voters, the dead one stays until its successor has been accepted. During a shortage of
  // servers, only a vacancy lets the successor vote.
  const addsFirst = dead !== undefined && leavesTooFewVoters(view, [dead]) && !view.reduced &&
    !lacksServers(members);
  if (addsFirst) await change("add", local);
  // The leader itself removes a witness that a new one replaces.
  const leavesByItself = addsFirst && dead === view.witness && witness;
  if (dead !== undefined && !leavesByItself) await change("remove", dead);
  if (replace !== undefined) await progress.update({ replace: undefined });
  const complete = founders === undefined ? [...view.voters, view.witness] : view.members;
  const joined = contacts === undefined || addsFirst || complete.includes(local);
  if (!joined) await change(!witness && (idle || superIdle) ? "addidle" : "add", local);
  if (founders !== undefined) await awaitPrimary(joining, view.id);
  if (!joined && !idle && !superIdle) await awaitRedundancy(joining);
  if (dead !== undefined) notify({ kind: "replaced", node: dead });
  const changed = dead !== undefined || !joined;
  // The load balancers already know the address of a member that was replaced in place.
  if (changed && replace !== local && !witness) await nameBalancers(joining);
  return changed;
}

async function awaitRedundancy(joining: Joining): Promise<void> {
  const { view } = await gatherMembers(joining);
  const report = (message: string) => joining.notify({ kind: "wait_count", message });
  await awaitFullCount(joining, () => view, { report });
}

/** A repeated join may find the cluster that it has started still in its first promotion. */
async function awaitPrimary({ cluster, limits, clock }: Joining, through: string): Promise<void> {
  const { failed } = await waitUntil({ ...cluster, local: through }, {
    condition: primaryServesClients,
    wanted: "a writable primary",
    limitMs: limits.startMs,
    deadlineMs: limits.probeMs,
  }, clock);
  if (failed !== null) throw failed;
}

/** Names the load balancers that check the other members, but not this one. */
async function nameBalancers(joining: Joining): Promise<void> {
  const { local } = joining.cluster;
  const statuses = statusesOf((await gatherMembers(joining)).nodes);
  const balancersOf = (members: typeof statuses) =>
    new Set(
      members.flatMap(({ clients }) => clients.balancers).map(({ address }) => address),
    );
  const missing = balancersOf(statuses).difference(
    balancersOf(statuses.filter(({ id }) => id === local)),
  );
  if (missing.size === 0) return;
  joining.notify({ kind: "unknown_to_balancers", node: local, balancers: [...missing] });
}

/** The issuer and the hosts that it has invited. */
export async function invitedHosts(joining: Joining, issuer: string): Promise<readonly string[]> {
  const { invited } = await callOrRefuse(joining.cluster, {
    node: issuer,
    method: "join.status",
    params: {},
    deadlineMs: joining.limits.callMs,
    next: "repeat xenon join",
  });
  return [...new Set([issuer, joining.cluster.local, ...invited])];
}

export async function runningAgents({ cluster, limits }: Joining, nodes: readonly string[]) {
  const ping = { method: "node.ping", params: {}, deadlineMs: limits.probeMs } as const;
  return (await callEach(cluster, nodes, ping)).filter((one) => "ok" in one).map(({ id }) => id);
}

/** Bootstraps or adopts the hosts if all of them are ready. Otherwise returns those that are not. */
export async function formCluster(
  joining: Joining,
  nodes: readonly string[],
): Promise<readonly string[]> {
  const { cluster, notify } = joining;
  const servers = await readServers(joining, await runningAgents(joining, nodes));
  const hasData = servers.some((node) => node.server !== null && !isEmptyServer(node));
  // An empty server beside one with data is still waiting for its copy.
  const ready = servers.filter((node) =>
    node.witness || node.server && !(hasData && isEmptyServer(node))
  );
  const missing = nodes.filter((id) => !ready.some((node) => node.id === id));
  if (missing.length > 0) return missing;
  if (hasData) {
    const plan = await callOrRefuse(cluster, {
      method: "cluster.planAdd",
      params: { nodes },
      deadlineMs: joining.limits.callMs,
      next: "repeat xenon join",
    });
    notify({ kind: "adoption_planned", report: [...plan.report, ...plan.messages] });
    if (plan.obstacles.length > 0) {
      throw new Refusal("Cannot adopt the servers, for the reasons above", {
        details: plan.obstacles.map((obstacle) => `- ${obstacle}`),
        next: `correct them, or run xenon cluster add ${nodes.join()} with the option that they ` +
          "name; then repeat xenon join",
      });
    }
    await joining.confirm({ kind: "adopt" });
  }
  await joining.steps.changeMembers(cluster.local, "add", nodes);
  return [];
}
