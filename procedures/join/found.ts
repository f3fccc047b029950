/** Starts a cluster once `xenon join` has prepared every invited host. */
import { callEach } from "../../agent/transport/rpc/calls.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { callOrRefuse } from "../calls.ts";
import { changeMembers } from "../change_members.ts";
import { isEmptyServer, readServers } from "./data.ts";
import { chooseMinimum } from "./finish.ts";
import type { Joining } from "./ports.ts";

/** Bootstraps or adopts the hosts if all of them are ready. Otherwise returns those that are not. */
export async function formCluster(joining: Joining) {
  const { cluster, progress, limits, clock, notify } = joining;
  const nodes = await invitedHosts(joining, progress.state.contacts?.[0] ?? cluster.local);
  await progress.update({ founders: [...nodes] });
  const ping = { method: "node.ping", params: {}, deadlineMs: limits.probeMs } as const;
  const ids = (await callEach(cluster, nodes, ping)).filter((one) => "ok" in one).map(({ id }) =>
    id
  );
  const servers = await readServers(joining, ids);
  const hasData = servers.some((node) => node.server !== null && !isEmptyServer(node));
  // An empty server beside one with data is still waiting for its copy.
  const ready = servers.filter((node) =>
    node.witness || node.server && !(hasData && isEmptyServer(node))
  );
  const missing = nodes.filter((id) => !ready.some((node) => node.id === id));
  if (missing.length > 0) {
    const isPair = joining.settings.config.raft.witness && nodes.length === 3;
    return { missing, changed: await chooseMinimum(joining, { ids, isPair }) };
  }
  if (hasData) await confirmAdoption(joining, nodes);
  const report = (message: string) => notify({ kind: "report", message });
  const change = { nodes, deadlineMs: limits.callMs, limitMs: limits.workMs };
  const { messages } = await changeMembers(cluster, "add", change, { ...clock, report });
  // The other messages of a bootstrap are the steps on each empty server.
  messages.slice(0, hasData ? Infinity : 1).forEach(report);
  return { missing, changed: true };
}

/** The issuer and the hosts that it has invited. */
async function invitedHosts(joining: Joining, issuer: string): Promise<readonly string[]> {
  const { invited } = await callOrRefuse(joining.cluster, {
    node: issuer,
    method: "join.status",
    params: {},
    deadlineMs: joining.limits.callMs,
    next: "repeat xenon join",
  });
  return [...new Set([issuer, joining.cluster.local, ...invited])];
}

async function confirmAdoption(joining: Joining, nodes: readonly string[]): Promise<void> {
  const { cluster, notify } = joining;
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
  await joining.operator.confirm({ kind: "adopt" });
}
