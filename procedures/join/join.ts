/** Makes a configured host a member. Each step does only what is left, so a join can be repeated. */
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { hasLostState } from "../../agent/diagnosis/cluster/conditions.ts";
import { type Gathered, statusesOf, withLocalNode } from "../../agent/diagnosis/cluster/gather.ts";
import { inheritedCommands } from "../../agent/operations/join/grant.ts";
import { callOrRefuse } from "../calls.ts";
import { waitUntil } from "../gather.ts";
import { memberNamed } from "../members.ts";
import { useClusterLogin } from "./configure.ts";
import { copyData, isEmptyServer, needsCopy, readServers } from "./data.ts";
import { callEach } from "../../agent/transport/rpc/calls.ts";
import { refuseOtherVersions } from "../calls.ts";
import { enableAgent, prepareHost } from "./host.ts";
import {
  enterCluster,
  formCluster,
  gatherMembers,
  invitedHosts,
  runningAgents,
  unblockPrimary,
  vacateAddress,
} from "./membership.ts";
import type { Joining } from "./ports.ts";
import { planReplacement } from "./replacement.ts";
import { chooseMinimum } from "./acknowledgements.ts";
import { hasStarted } from "./role.ts";

export interface JoinResult {
  readonly node: string;
  readonly changed: boolean;
  /** This host and those that started the cluster with it. Empty while it is waiting. */
  readonly joined: readonly string[];
  /** The hosts that must be ready before the cluster starts. */
  readonly waitingFor: readonly string[];
}

export async function joinCluster(joining: Joining): Promise<JoinResult> {
  const { progress, cluster: { local } } = joining;
  const { witness } = joining.settings.config.raft;
  await beginInPlace(joining);
  let members = await gatherMembers(joining);
  await planReplacement(joining, members);
  const isNew = await needsPreparation(joining, members);
  if (isNew) {
    await prepare(joining, members);
    // That may have removed a dead member with this host's address.
    members = await gatherMembers(joining);
  }
  const changes = [isNew, await enableAgent(joining)];
  if (await unblockPrimary(joining, members)) members = await gatherMembers(joining);
  changes.push(await copy(joining, members));
  // The cluster may have changed during those steps.
  if (changes.includes(true)) members = await gatherMembers(joining);
  await planReplacement(joining, members);
  if (!hasStarted(members.view)) {
    const founders = await invitedHosts(joining, progress.state.contacts?.[0] ?? local);
    await progress.update({ founders: [...founders] });
    const missing = await formCluster(joining, founders);
    if (missing.length > 0) {
      const ids = await runningAgents(joining, founders);
      const isPair = witness && founders.length === 3;
      changes.push(await chooseMinimum(joining, { ids, isPair }));
      return { node: local, changed: changes.includes(true), joined: [], waitingFor: missing };
    }
    changes.push(true);
    members = await gatherMembers(joining);
  } else changes.push(await enterCluster(joining, members));
  changes.push(await finish(joining, members));
  const joined = [local, ...progress.state.founders ?? []];
  const isFirstRun = progress.state.contacts !== undefined;
  changes.push(isFirstRun && await joining.steps.offerVariables(joined));
  if (
    witness || members.view.witness !== null || joining.request.minAcknowledgements !== undefined
  ) {
    const { view } = await gatherMembers(joining);
    const isPair = view.witness !== null && view.quorum.n === 3;
    changes.push(await chooseMinimum(joining, { ids: view.members, isPair }));
  }
  await progress.remove();
  return { node: local, changed: changes.includes(true), joined, waitingFor: [] };
}

/**
 * A reinstalled member that has kept its configuration needs no token. Its agent learns the members from
 * the primary.
 */
async function beginInPlace(joining: Joining): Promise<void> {
  const { request, progress, cluster, limits, clock } = joining;
  const { contacts, prepared } = progress.state;
  if (request.replace === undefined || prepared === false) return;
  // A founder keeps the progress of its first join.
  if (contacts && !(await gatherMembers(joining)).view.members.includes(cluster.local)) return;
  await enableAgent(joining);
  const { gathered, failed } = await waitUntil(cluster, {
    condition: ({ view }) =>
      view.cluster === null
        ? "none lists this host; if it has been removed, run xenon cluster add MEMBER"
        : null,
    wanted: "a heartbeat from a primary",
    limitMs: limits.startMs,
    deadlineMs: limits.probeMs,
  }, clock);
  if (failed !== null || gathered === null) throw failed;
  const own = statusesOf(withLocalNode(gathered).nodes).find(({ id }) => id === cluster.local);
  if (!own || !hasLostState(own) || memberNamed(request.replace, gathered) !== own.id) return;
  const earlier = { copied: undefined, founders: undefined };
  const { members } = gathered.view;
  await progress.update({ ...earlier, contacts: [...members], prepared: false, replace: own.id });
}

/** A prepared host may need a copy after all: on request, or because the others have data by now. */
async function needsPreparation(joining: Joining, { view }: Gathered): Promise<boolean> {
  const { prepared, copyAfter, copied } = joining.progress.state;
  if (!prepared) return prepared === false;
  if (copied || copyAfter !== undefined || view.members.includes(joining.cluster.local)) {
    return false;
  }
  if (joining.request.discardData) return true;
  return isEmptyServer(await joining.system.readReplication()) &&
    !(await readServers(joining, [view.id])).every(isEmptyServer);
}

/** Everything that must be settled before the agent starts. */
async function prepare(joining: Joining, { nodes, view }: Gathered): Promise<void> {
  const { request: { discardData }, progress, settings: { values }, clock } = joining;
  const probe = { method: "join.status", params: {}, deadlineMs: joining.limits.probeMs } as const;
  const responding = statusesOf(nodes).map(({ id }) => id);
  refuseOtherVersions(await callEach(joining.cluster, responding, probe));
  const own = await joining.system.readReplication();
  const ids = view.cluster === null ? [view.id] : statusesOf(nodes).map(({ id }) => id);
  const others = await readServers(joining, ids.filter((id) => id !== own.id));
  const source = others.find(({ id }) => id === (view.cluster === null ? view.id : view.leader));
  if (!source?.server) {
    throw new Refusal(`Cannot join: ${source?.error ?? "the cluster has no primary"}`, {
      next: `run xenon why on ${view.id}, and then repeat xenon join`,
    });
  }
  // An agent that is already running can copy the data into a server that does not start.
  const isDown = statusesOf(nodes).some(({ id, mysqld }) =>
    id === own.id && mysqld.running !== "RUNNING"
  );
  if (own.server === null && !own.witness && isDown) {
    await vacateAddress(joining, { nodes, view });
    return await progress.update({ prepared: true, copyAfter: clock.date(), serverless: true });
  }
  if (own.server === null && !own.witness) {
    throw new Refusal(`Cannot read MySQL on this host: ${own.error}`, {
      next: "run xenon doctor, and then repeat xenon join",
    });
  }
  const copies = needsCopy(own, source, discardData);
  const commands = inheritedCommands.filter((key) =>
    !["", "nop"].includes(`${values.get(key) ?? ""}`)
  );
  if (commands.length > 0) await joining.confirm({ kind: "run_commands", keys: commands });
  const takenIds = others.flatMap(({ server }) => server?.serverId ?? []);
  const replacesLogin = progress.state.login !== undefined && (copies || isEmptyServer(own));
  await prepareHost(joining, { discardData, takenIds, replacesLogin });
  if (replacesLogin) await useClusterLogin(joining);
  await vacateAddress(joining, { nodes, view });
  await progress.update({ prepared: true, copyAfter: copies ? clock.date() : undefined });
}

/** Returns whether a copy was due. */
async function copy(joining: Joining, members: Gathered): Promise<boolean> {
  const { progress, request, cluster, clock, limits } = joining;
  const { copyAfter: after, serverless } = progress.state;
  // The operator may have provisioned and added the host in another way.
  if (after === undefined || members.view.members.includes(cluster.local)) return false;
  // A rebuild checks the old data, for which a new agent must have polled its server.
  const { failed } = await waitUntil(cluster, {
    condition: (gathered) => {
      const own = statusesOf(withLocalNode(gathered).nodes).find(({ id }) => id === cluster.local);
      const ready = own &&
        (serverless || own.mysql.state === "ALIVE" || own.backup.state !== "NONE");
      return ready ? null : own?.message ?? "the agent does not respond";
    },
    wanted: "MySQL on this host",
    limitMs: limits.startMs,
    deadlineMs: limits.probeMs,
  }, clock);
  if (failed !== null) throw failed;
  await copyData(joining, members, { after, force: request.discardData === true });
  await progress.update({ copyAfter: undefined, copied: true });
  return true;
}

/** Lets only the agents start MySQL, here and on the hosts that started the cluster with this one. */
async function finish(joining: Joining, { nodes }: Gathered): Promise<boolean> {
  const { cluster, progress, limits, notify } = joining;
  const { founders = [] } = progress.state;
  const present = statusesOf(nodes).map(({ id }) => id).filter((id) => founders.includes(id));
  let changed = false;
  for (const node of new Set([cluster.local, ...present])) {
    const unit = await callOrRefuse(cluster, {
      node,
      method: "join.finish",
      params: {},
      deadlineMs: limits.callMs,
      action: `change the MySQL unit of ${node}`,
      next: "this host is a member; run xenon doctor",
    });
    if (unit.changed) notify({ kind: "unit_changed", node });
    changed ||= unit.changed;
  }
  return changed;
}
