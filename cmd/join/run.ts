/** Runs `xenon join` and `xenon init --invite`. Each step does only what is left, so both can be repeated. */
import { type Gathered, statusesOf } from "../../agent/shared/cluster/gather.ts";
import { displayName } from "../../agent/base/config/config_schema.ts";
import { inheritedCommands } from "../../agent/shared/join/grant.ts";
import { readNodeReplication } from "../../agent/features/adoption/replication.ts";
import { changeDeadlineMs, waitMs } from "../calls/connect.ts";
import { waitUntil } from "../calls/gather.ts";
import { callOrThrow } from "../calls/request.ts";
import { warnOfObjects } from "../cluster/objects.ts";
import { requireConfirmation } from "../confirm.ts";
import { CommandError } from "../exit.ts";
import { newConfigPath, readDetailedConfig } from "../lookup.ts";
import type { Output } from "../output/formats.ts";
import type { CommandContext } from "../ports.ts";
import { configureHost, useClusterLogin } from "./configure.ts";
import { copyData, isEmptyServer, needsCopy, readServers } from "./data.ts";
import {
  agentResponds,
  enableAgent,
  openHost,
  prepareFirstHost,
  prepareHost,
  probeMs,
  requireUpgraded,
} from "./host.ts";
import { invite } from "./invite.ts";
import {
  enterCluster,
  formCluster,
  gatherMembers,
  invitedHosts,
  type Joining,
  planReplacement,
  vacateAddress,
} from "./membership.ts";
import { type JoinRequest, loginOptions } from "./options.ts";
import { Progress, startOver } from "./progress.ts";
import { offerVariables } from "./variables.ts";

export { invite };

export async function startFirstHost(
  context: CommandContext,
  nodes: readonly string[],
): Promise<Output> {
  const host = await openHost(context);
  const isNew = !await host.cluster.members?.() && !await agentResponds(host);
  if (isNew) await prepareFirstHost(host);
  return await invite(context, { nodes }, { changed: await enableAgent(host) });
}

export async function join(context: CommandContext, request: JoinRequest): Promise<Output> {
  const joining = await open(context, request);
  const { progress, cluster: { local } } = joining;
  let members = await gatherMembers(joining);
  await planReplacement(joining, members);
  const isNew = await needsPreparation(joining, members);
  if (isNew) {
    await prepare(joining, members);
    // That may have removed a dead member with this host's address.
    members = await gatherMembers(joining);
  }
  const changes = [isNew, await enableAgent(joining), await copy(joining, members)];
  // The cluster may have changed during those steps.
  if (changes.includes(true)) members = await gatherMembers(joining);
  await planReplacement(joining, members);
  if (members.view.cluster === null || members.view.term === 0) {
    const founders = await invitedHosts(joining, progress.state.contacts?.[0] ?? local);
    await progress.update({ founders: [...founders] });
    const missing = await formCluster(joining, founders);
    if (missing.length > 0) return result(local, changes, missing);
    changes.push(true);
    members = await gatherMembers(joining);
  } else changes.push(await enterCluster(joining, members));
  changes.push(await finish(joining, members));
  const joined = [local, ...progress.state.founders ?? []];
  const isFirstRun = progress.state.contacts !== undefined;
  changes.push(isFirstRun && await offerVariables(joining, { joined, yes: request.yes === true }));
  await progress.remove();
  await warnOfObjects(joining.cluster, joined, joining.env);
  return result(local, changes, []);
}

/** Writes the configuration first if the host has none. */
async function open(context: CommandContext, request: JoinRequest): Promise<Joining> {
  const path = newConfigPath(context);
  const setup = await context.services.openSetup();
  await setup.requireAccess?.(path);
  const configured = await context.env.readText(path) !== undefined;
  const progress = await Progress.open(path);
  if (!configured) {
    await configureHost({ ...context, path, request, progress, setup });
  }
  const ignored = loginOptions(request);
  if (ignored !== "" && (configured || request.witness)) {
    const reason = configured
      ? `${path} exists, and its [mysql] section applies`
      : "a witness has no MySQL";
    context.env.report(`Warning: ignoring ${ignored}, because ${reason}`);
  }
  const host = await openHost({ ...context, config: path });
  const isMember = (await host.cluster.members?.())?.members.includes(host.cluster.local);
  if (isMember || progress.state.contacts !== undefined) return { ...host, request, progress };
  throw new CommandError(`This host already has a configuration, ${path}`, {
    next: `to keep it, run xenon cluster add MEMBER; otherwise ${startOver(path)}`,
  });
}

/** A prepared host may need a copy after all: on request, or because the others have data by now. */
async function needsPreparation(joining: Joining, { view }: Gathered): Promise<boolean> {
  const { prepared, copyAfter, copied } = joining.progress.state;
  if (!prepared) return prepared === false;
  if (copied || copyAfter !== undefined || view.members.includes(joining.cluster.local)) {
    return false;
  }
  if (joining.request.discardData) return true;
  return isEmptyServer(await readNodeReplication(joining.settings)) &&
    !(await readServers(joining, [view.id])).every(isEmptyServer);
}

/** Everything that must be settled before the agent starts. */
async function prepare(joining: Joining, { nodes, view }: Gathered): Promise<void> {
  const { request: { discardData, yes }, progress, settings, found, env } = joining;
  requireUpgraded({ nodes, view });
  const own = await readNodeReplication(settings);
  const ids = view.cluster === null ? [view.id] : statusesOf(nodes).map(({ id }) => id);
  const others = await readServers(joining, ids.filter((id) => id !== own.id));
  const source = others.find(({ id }) => id === (view.cluster === null ? view.id : view.leader));
  if (!source?.server) {
    throw new CommandError(`Cannot join: ${source?.error ?? "the cluster has no primary"}`, {
      next: `run xenon why on ${view.id}, and then repeat xenon join`,
    });
  }
  if (own.server === null && !own.witness) {
    throw new CommandError(`Cannot read MySQL on this host: ${own.error}`, {
      next: "run xenon doctor, and then repeat xenon join",
    });
  }
  const copies = needsCopy(own, source, discardData);
  const { values } = readDetailedConfig(found);
  const commands = inheritedCommands.filter((key) =>
    !["", "nop"].includes(`${values.get(key) ?? ""}`)
  );
  if (commands.length > 0 && !yes) {
    const names = commands.map(displayName).join(", ");
    await requireConfirmation(joining, {
      question: `${found.path} has the cluster's ${names}. May the agent run that on this host?`,
      withoutTerminal: "refuse",
      declined: `the agent would run the cluster's ${names}`,
      next: `review ${found.path}, install the programs that it names, and run xenon join --yes`,
    });
  }
  const takenIds = others.flatMap(({ server }) => server?.serverId ?? []);
  const replacesLogin = progress.state.login !== undefined && (copies || isEmptyServer(own));
  await prepareHost(joining, { discardData, takenIds, replacesLogin });
  if (replacesLogin) await useClusterLogin(joining, progress);
  await vacateAddress(joining, { nodes, view });
  await progress.update({ prepared: true, copyAfter: copies ? env.date() : undefined });
}

/** Returns whether a copy was due. */
async function copy(joining: Joining, members: Gathered): Promise<boolean> {
  const { progress, request, cluster, env } = joining;
  const { copyAfter: after } = progress.state;
  // The operator may have provisioned and added the host in another way.
  if (after === undefined || members.view.members.includes(cluster.local)) return false;
  // A rebuild checks the old data, for which a new agent must have polled its server.
  const { failed } = await waitUntil(cluster, {
    condition: ({ nodes }) => {
      const own = statusesOf(nodes).find(({ id }) => id === cluster.local);
      const ready = own && (own.mysql.state === "ALIVE" || own.backup.state !== "NONE");
      return ready ? null : own?.message ?? "the agent does not respond";
    },
    wanted: "MySQL on this host",
    limitMs: waitMs(joining),
    deadlineMs: probeMs(joining),
  }, env);
  if (failed !== null) throw failed;
  await copyData(joining, members, { after, force: request.discardData === true });
  await progress.update({ copyAfter: undefined, copied: true });
  return true;
}

/** Lets only the agents start MySQL, here and on the hosts that started the cluster with this one. */
async function finish(joining: Joining, { nodes }: Gathered): Promise<boolean> {
  const { cluster, progress, env } = joining;
  const { founders = [] } = progress.state;
  const present = statusesOf(nodes).map(({ id }) => id).filter((id) => founders.includes(id));
  let changed = false;
  for (const node of new Set([cluster.local, ...present])) {
    const unit = await callOrThrow(cluster, {
      node,
      method: "join.finish",
      params: {},
      deadlineMs: changeDeadlineMs(joining),
      action: `change the MySQL unit of ${node}`,
      next: "this host is a member; run xenon doctor",
    });
    if (unit.changed) env.report(`On ${node}, only the agent starts MySQL from now on`);
    changed ||= unit.changed;
  }
  return changed;
}

function result(node: string, changes: readonly boolean[], waitingFor: readonly string[]): Output {
  const changed = changes.includes(true);
  const state = waitingFor.length > 0 ? "waiting" : "member";
  const text = state === "waiting"
    ? `${node} is ready. The cluster starts when xenon join has run on ${waitingFor.join(", ")}\n` +
      "To change that list, repeat xenon init --invite on the first host, and then xenon join"
    : `${node} is a member${changed ? "" : " already; nothing was changed"}`;
  return {
    text: `${text}\n`,
    table: { header: ["Node", "State", "Changed"], rows: [[node, state, String(changed)]] },
    value: { changed, node, state, waitingFor },
  };
}
