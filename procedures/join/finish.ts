/** The last step of `xenon join`: MySQL's unit, the variables, and the minimum of acknowledgements. */
import { continueAloneCommand } from "../../backup/rebuild/cluster_problems.ts";
import { type Gathered, statusesOf } from "../../agent/diagnosis/cluster/gather.ts";
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { callEach } from "../../agent/transport/rpc/calls.ts";
import { callOrRefuse, valuesIn } from "../calls.ts";
import { checkConfiguration } from "../configure.ts";
import type { Joining } from "./ports.ts";

/** What this run has done to the member list. */
export interface Entry {
  readonly isNew: boolean;
  readonly replaced: string | undefined;
}

/** `units` are the hosts on which only the agent starts MySQL from now on. */
export async function finish(joining: Joining, members: Gathered, { isNew, replaced }: Entry) {
  const { cluster: { local }, progress, request, operator } = joining;
  const { witness } = joining.settings.config.raft;
  const { view } = members;
  // The load balancers already know the address of a member that was replaced in place.
  if (isNew && replaced !== local && !witness) nameBalancers(joining, members);
  const joined = [local, ...progress.state.founders ?? []];
  const units = await changeUnits(joining, members, joined);
  const changes = [progress.state.contacts !== undefined && await operator.offerVariables(joined)];
  // A server that replaces another leaves the layout as it was.
  const isPair = view.witness !== null && view.quorum.n === 3 &&
    (witness || replaced === undefined);
  if (isPair || request.minAcknowledgements !== undefined) {
    changes.push(await chooseMinimum(joining, { ids: view.members, isPair }));
  }
  await progress.remove();
  return { joined, units, changed: units.length > 0 || changes.includes(true) };
}

async function changeUnits(
  { cluster, limits }: Joining,
  { nodes }: Gathered,
  joined: readonly string[],
): Promise<readonly string[]> {
  const present = statusesOf(nodes).map(({ id }) => id).filter((id) => joined.includes(id));
  const units: string[] = [];
  for (const node of new Set([cluster.local, ...present])) {
    const { changed } = await callOrRefuse(cluster, {
      node,
      method: "join.finish",
      params: {},
      deadlineMs: limits.callMs,
      action: `change the MySQL unit of ${node}`,
      next: "this host is a member; run xenon doctor",
    });
    if (changed) units.push(node);
  }
  return units;
}

/** Names the load balancers that check the other members, but not this one. */
function nameBalancers(joining: Joining, { nodes }: Gathered): void {
  const { local } = joining.cluster;
  const statuses = statusesOf(nodes);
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

interface Layout {
  /** The hosts that get the setting. Later ones inherit it from any of them. */
  readonly ids: readonly string[];
  /** Whether the voters are two servers and a witness. */
  readonly isPair: boolean;
}

const name = "min-acknowledgements";

/** The operator decides whether one of two servers may continue alone. Returns whether that changed. */
export async function chooseMinimum(joining: Joining, { ids, isPair }: Layout): Promise<boolean> {
  const { request, progress, settings, operator, notify } = joining;
  const isNewPair = isPair && !settings.config.raft.superIdle &&
    progress.state.contacts !== undefined;
  let minimum = request.minAcknowledgements;
  if (minimum === undefined) {
    if (!isNewPair) return false;
    const waiting = await hostsWithout(joining, ids, 0);
    if (waiting.length === 0) return false;
    if (!settings.config.raft.witness || !await operator.askToContinueAlone()) {
      notify({ kind: "minimum_kept", command: continueAloneCommand });
      return false;
    }
    minimum = 0;
  }
  return await setMinimum(joining, ids, minimum);
}

async function setMinimum(joining: Joining, all: readonly string[], minimum: number) {
  const { cluster, limits, notify } = joining;
  const ids = await hostsWithout(joining, all, minimum);
  if (ids.length === 0) return false;
  const retry = `xenon join --${name} ${minimum}`;
  const write = await checkConfiguration(
    { cluster, deadlineMs: limits.callMs, confirm: () => Promise.resolve() },
    { ids, retry, settings: { [`raft.${name}`]: minimum }, files: {} },
  );
  await write();
  const left = await hostsWithout(joining, ids, minimum);
  if (left.length > 0) {
    throw new Refusal(`${name} = ${minimum} is not in effect on ${left.join(", ")}`, {
      next: `run xenon config reload there, and repeat ${retry}`,
    });
  }
  notify({ kind: "minimum_set", minimum, nodes: ids });
  return true;
}

/** The hosts whose running agent has another value, or does not respond. */
async function hostsWithout({ cluster, limits }: Joining, ids: readonly string[], minimum: number) {
  const call = { method: "node.settings", params: {}, deadlineMs: limits.probeMs } as const;
  const matching = valuesIn(await callEach(cluster, ids, call)).filter(({ settings }) =>
    settings.find(({ key }) => key === name)?.value === minimum
  );
  return ids.filter((id) => !matching.some((host) => host.id === id));
}
