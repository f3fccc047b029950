/** The last step of `xenon join`: starts the cluster, joins it, or takes the place of a dead member. */
import { callEach } from "../../agent/base/schemas/calls.ts";
import { describe } from "../../agent/base/schemas/checks.ts";
import { unknownToBalancers } from "../../agent/shared/checks/balancers.ts";
import { oneLine } from "../../agent/shared/cluster/text.ts";
import { type Gathered, statusesOf } from "../../agent/shared/cluster/gather.ts";
import { lacksServers } from "../../agent/shared/cluster/conditions.ts";
import { changeDeadlineMs, workDeadlineMs } from "../calls/connect.ts";
import { gather } from "../calls/gather.ts";
import { callOrThrow, failuresIn } from "../calls/request.ts";
import { applyChange, becomesAsynchronous, type ChangeVerb } from "../cluster/change.ts";
import { requireConfirmation } from "../confirm.ts";
import { CommandError } from "../exit.ts";
import type { Cluster } from "../ports.ts";
import { isEmptyServer, readServers } from "./data.ts";
import { type Host, probeMs } from "./host.ts";
import type { JoinRequest } from "./options.ts";
import type { Progress } from "./progress.ts";
import { memberNamed } from "../calls/host_names.ts";

export interface Joining extends Host {
  readonly request: JoinRequest;
  readonly progress: Progress;
}

/** The cluster as its members see it. Before it has started, that is only the issuer. */
export async function gatherMembers(joining: Joining): Promise<Gathered> {
  const { cluster, progress } = joining;
  const known = [...progress.state.contacts ?? [], ...(await cluster.members?.())?.members ?? []];
  const [local = cluster.local, ...members] = new Set(known.filter((id) => id !== cluster.local));
  const list = { members: [local, ...members], voters: [] };
  return await gather(
    { ...cluster, local, members: () => Promise.resolve(list) },
    probeMs(joining),
  );
}

/** Refuses a replacement that is a mistake or could not finish, and otherwise records it. */
export async function planReplacement(joining: Joining, members: Gathered): Promise<void> {
  const { request, progress, cluster: { local } } = joining;
  const { view, nodes } = members;
  const { prepared = true, replace: begun } = progress.state;
  // This host may have the host name of the member that it replaces.
  const others = nodes.filter((node) => node.id !== local || "failed" in node);
  const replaced = (name: string) => memberNamed(name, { nodes: others });
  const dead = request.replace === undefined ? begun : replaced(request.replace);
  const listed = view.members.includes(local);
  if (listed && !prepared && dead !== local) {
    throw new CommandError(`The cluster already has a member at ${local}`, {
      next: `to take its place, run xenon join --replace ${local}`,
    });
  }
  if (dead === undefined || dead === local && prepared) return;
  if (!view.members.includes(dead)) {
    if (prepared || dead === begun) return;
    throw new CommandError(`Cannot replace ${dead}: it is not a member`, {
      next: `name a member (${view.members.join(", ") || "there is none"}), or omit --replace`,
    });
  }
  if (nodes.some((node) => node.id === dead && "ok" in node)) {
    await progress.update({ replace: undefined });
    throw new CommandError(`Cannot replace ${dead}: its agent is running`, {
      next: `run xenon join without --replace, and then xenon cluster remove ${dead}`,
    });
  }
  // Recorded first, so that the command can be repeated after a forced failover has evicted it.
  await progress.update({ replace: dead, idle: view.idle.includes(dead) });
  if (lacksServers(members)) {
    throw new CommandError(`Cannot replace ${dead}: too few of the other servers respond`, {
      details: failuresIn(nodes),
      next:
        "if they are only slow, allow more time with --timeout; otherwise follow xenon why on a member, and then repeat xenon join",
    });
  }
}

/** A dead member with this host's address must leave before the new agent starts. */
export async function vacateAddress(joining: Joining, { view }: Gathered): Promise<void> {
  const { cluster } = joining;
  if (!view.members.includes(cluster.local)) return;
  await changeAndWait(joining, { ...cluster, local: view.id }, "remove", [cluster.local]);
}

/** Returns whether the member list changed. */
export async function enterCluster(joining: Joining, { view }: Gathered): Promise<boolean> {
  const { cluster, progress, env } = joining;
  const { local } = cluster;
  const { replace, idle = false, contacts, founders } = progress.state;
  const dead = view.members.find((id) => id === replace && id !== local);
  const change = (verb: ChangeVerb, node: string) =>
    changeAndWait(joining, { ...cluster, local: view.id }, verb, [node]);
  // With three voters, the dead one stays until its successor has been accepted.
  const addsFirst = dead !== undefined && becomesAsynchronous(view, [dead]);
  if (addsFirst) await change("add", local);
  // The leader itself removes a witness that a new one replaces.
  const leavesByItself = addsFirst && dead === view.witness && joining.settings.raft.witness;
  if (dead !== undefined && !leavesByItself) await change("remove", dead);
  if (replace !== undefined) await progress.update({ replace: undefined });
  const complete = founders === undefined ? [...view.voters, view.witness] : view.members;
  const joined = contacts === undefined || addsFirst || complete.includes(local);
  if (!joined) await change(idle ? "addidle" : "add", local);
  if (dead !== undefined) env.report(`Replaced ${dead}`);
  const changed = dead !== undefined || !joined;
  // The load balancers already know the address of a member that was replaced in place.
  if (changed && replace !== local && !joining.settings.raft.witness) await nameBalancers(joining);
  return changed;
}

/** Names the load balancers that check the other members, but not this one. */
async function nameBalancers(joining: Joining): Promise<void> {
  const { local } = joining.cluster;
  const statuses = statusesOf((await gatherMembers(joining)).nodes);
  const balancersOf = (members: typeof statuses) =>
    new Set(
      members.flatMap(({ clients }) => clients?.balancers ?? []).map(({ address }) => address),
    );
  const missing = balancersOf(statuses).difference(
    balancersOf(statuses.filter(({ id }) => id === local)),
  );
  if (missing.size === 0) return;
  joining.env.report(`Warning: ${oneLine(describe(unknownToBalancers(local, [...missing])))}`);
}

/** The issuer and the hosts that it has invited. */
export async function invitedHosts(joining: Joining, issuer: string): Promise<readonly string[]> {
  const { invited } = await callOrThrow(joining.cluster, {
    node: issuer,
    method: "join.status",
    params: {},
    deadlineMs: changeDeadlineMs(joining),
    next: "repeat xenon join",
  });
  return [...new Set([issuer, joining.cluster.local, ...invited])];
}

/** Bootstraps or adopts the hosts if all of them are ready. Otherwise returns those that are not. */
export async function formCluster(
  joining: Joining,
  nodes: readonly string[],
): Promise<readonly string[]> {
  const { cluster, request, env } = joining;
  const ping = { method: "node.ping", params: {}, deadlineMs: probeMs(joining) } as const;
  const running = (await callEach(cluster, nodes, ping)).filter((answer) => "ok" in answer);
  const servers = await readServers(joining, running.map(({ id }) => id));
  const hasData = servers.some((node) => node.server !== null && !isEmptyServer(node));
  // An empty server beside one with data is still waiting for its copy.
  const ready = servers.filter((node) =>
    node.witness || node.server && !(hasData && isEmptyServer(node))
  );
  const missing = nodes.filter((id) => !ready.some((node) => node.id === id));
  if (missing.length > 0) return missing;
  if (hasData) {
    const plan = await callOrThrow(cluster, {
      method: "cluster.planAdd",
      params: { nodes },
      deadlineMs: changeDeadlineMs(joining),
      next: "repeat xenon join",
    });
    for (const line of [...plan.report, ...plan.messages]) env.report(line);
    if (plan.obstacles.length > 0) {
      throw new CommandError("Cannot adopt the servers, for the reasons above", {
        details: plan.obstacles.map((obstacle) => `- ${obstacle}`),
        next: `correct them, or run xenon cluster add ${nodes.join()} with the option that they ` +
          "name; then repeat xenon join",
      });
    }
    if (!request.yes) {
      await requireConfirmation(joining, {
        question: "Adopt these servers?",
        withoutTerminal: "refuse",
        declined: "the agents only observe",
        next: "to adopt the servers, run xenon join --yes",
      });
    }
  }
  await changeAndWait(joining, cluster, "add", nodes);
  return [];
}

async function changeAndWait(
  joining: Joining,
  through: Cluster,
  verb: ChangeVerb,
  nodes: readonly string[],
): Promise<void> {
  // A new replica may have to apply everything that was written during its copy.
  const change = {
    verb,
    nodes,
    wait: true,
    replaced: verb === "remove",
    limitMs: workDeadlineMs(joining),
  };
  const { code, stdout, stderr } = await applyChange(through, change, joining);
  joining.env.report(stdout.trimEnd());
  if (code === 0) return;
  throw new CommandError("This host has not finished joining", {
    details: [stderr],
    next: "repeat xenon join",
  });
}
