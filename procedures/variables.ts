/** Sets MySQL variables on all members. Every server validates them, and one tries them, before any stores them. */
import { type AgentCall, callEach, callPeer, isError } from "../agent/transport/rpc/calls.ts";
import { callEachMember, failuresIn, valuesIn } from "./calls.ts";
import { gather } from "./gather.ts";
import { statusesOf } from "../agent/diagnosis/cluster/gather.ts";
import { memberNamesOf } from "../agent/diagnosis/cluster/names.ts";
import { mergeVariables, variableRefusal, type Variables } from "../mysql/sql/cluster_variables.ts";
import { type Cluster, Refusal } from "../agent/transport/rpc/agents.ts";
import type { ProcedureClock } from "./ports.ts";

export interface VariablePorts {
  readonly cluster: Cluster;
  readonly clock: ProcedureClock;
  /** The deadline of a status call. */
  readonly queryMs: number;
  /** Of every other call. */
  readonly deadlineMs: number;
}

export type ClusterVariables = Awaited<ReturnType<typeof readClusterVariables>>;

export async function readClusterVariables(ports: VariablePorts, variables: string[]) {
  const { cluster, queryMs, deadlineMs } = ports;
  const gathered = await gather(cluster, queryMs);
  const { nodes, view } = gathered;
  const answers = await callEach(cluster, statusesOf(nodes).map(({ id }) => id), {
    method: "variables.read",
    params: { refresh: true, names: variables },
    deadlineMs,
  });
  const members = valuesIn(answers);
  const primary = members.find(({ id }) => id === view.leader);
  const [list] = [...primary ? [primary] : [], ...members].sort((one, other) =>
    other.revision - one.revision
  );
  const absent = failuresIn([...nodes, ...answers]);
  const replicating = statusesOf(nodes).filter(({ mysql }) =>
    mysql.receiverRunning && mysql.applierRunning
  )
    .map(({ id }) => id);
  const names = memberNamesOf(gathered);
  if (list !== undefined) {
    return { cluster, view, names, members, primary, replicating, list, absent };
  }
  throw new Refusal("Cannot read the cluster's variables", {
    details: absent,
    next: "run the command with the cluster secret, after correcting the problems above",
  });
}

export async function setVariables(
  { clock, deadlineMs }: VariablePorts,
  current: ClusterVariables,
  { set, reset = [], dryRun }: {
    readonly set: Variables;
    readonly reset?: readonly string[];
    readonly dryRun?: boolean;
  },
): Promise<ClusterVariables> {
  const { cluster, view, list } = current;
  const ids = current.members.map(({ id }) => id);
  if (view.cluster === null) refuse(["this host is in no cluster"]);
  if (view.voters.filter((id) => ids.includes(id)).length < view.quorum.q) {
    refuse(["a majority of the voters must be reachable", ...current.absent]);
  }
  if (reset.length === 0 && !current.primary?.running) {
    refuse(["no primary can validate the values"]);
  }
  refuse(
    reset.flatMap((name) => name in list.variables ? [] : `${name} is not set for the cluster`),
  );
  const check = { method: "variables.check", params: { variables: set }, deadlineMs } as const;
  const checked = await callEach(cluster, ids, check);
  const failed = checked.flatMap((answer) => "failed" in answer ? [answer] : []);
  refuse(
    [...Map.groupBy(failed, ({ failed }) => failed.message)].map(([message, group]) =>
      `${group.map(({ id }) => id).join(", ")}: ${message}`
    ),
  );
  const kept = Object.entries(list.variables).filter(([name]) => !reset.includes(name));
  const variables = mergeVariables(Object.fromEntries(kept), set);
  const named = [...Object.keys(set), ...reset];
  const changed = { ...current, list: { ...list, variables } };
  if (dryRun) return changed;
  // The time keeps an interrupted command and a later one from using the same revision.
  const revision = Math.max(list.revision + 1, clock.date());
  const params = { variables, revision, previous: list.revision, named };
  const call = { method: "variables.write", params, deadlineMs } as const;
  const tried = await tryOnOne(current, call);
  const others = await callEachMember(cluster, ids.filter((id) => id !== tried[0]?.id), {
    call,
    failure: "Cannot set the variables",
    retry: "the command",
  });
  const members = [...tried, ...others].sort((one, other) => one.id < other.id ? -1 : 1);
  const details = problemLines(members, named);
  if (details.length === 0) return { ...changed, members };
  const { undone = [] } = members.find(({ id }) => id === view.leader) ?? {};
  const rejected = Object.keys(set).filter((name) => undone.includes(name));
  await undoRejected(current, call, rejected, details);
  throw new Refusal("The variables are stored, but not every server has them", {
    details,
    next: "correct the cause and repeat the command, or undo it with --reset",
  });
}

function problemLines(members: ClusterVariables["members"], names: readonly string[]): string[] {
  return members.flatMap(({ id, problems }) =>
    names.flatMap((name) => name in problems ? `- ${id}: ${problems[name]}` : [])
  );
}

/** Throws after it has restored values that a failover would otherwise bring to the next primary. */
async function undoRejected(
  { cluster, members, list }: ClusterVariables,
  call: AgentCall<"variables.write">,
  rejected: readonly string[],
  details: readonly string[],
): Promise<void> {
  const { variables: written, revision } = call.params;
  if (rejected.every((name) => written[name] === list.variables[name])) return;
  const variables = Object.fromEntries([
    ...Object.entries(written).filter(([name]) => !rejected.includes(name)),
    ...Object.entries(list.variables).filter(([name]) => rejected.includes(name)),
  ]);
  const failure = `The primary did not keep ${rejected.join(", ")}`;
  const restored = await callEachMember(cluster, members.map(({ id }) => id), {
    call: { ...call, params: { variables, revision: revision + 1, previous: revision, named: [] } },
    failure: `${failure}, and the previous values cannot be restored`,
    retry: "the command with the previous values, or with --reset",
  });
  const left = problemLines(restored, rejected);
  throw new Refusal(`${failure}, so all members return to the previous values`, {
    details: [...details, ...left.length === 0 ? [] : ["Not restored yet:", ...left]],
    next: "correct the cause and repeat the command",
  });
}

/** On a replica if there is one. Returns no member if no server is running. */
async function tryOnOne(
  { cluster, members, primary, replicating }: ClusterVariables,
  call: AgentCall<"variables.write">,
) {
  const rank = ({ id }: { readonly id: string }) => {
    if (id === primary?.id) return 2;
    return replicating.includes(id) ? 0 : 1;
  };
  const [first] = members.filter(({ running }) => running !== null)
    .sort((one, other) => rank(one) - rank(other));
  if (first === undefined) return [];
  const params = { ...call.params, trial: true };
  const answer = await callPeer(cluster, first.id, { ...call, params });
  if ("ok" in answer) return [{ ...answer.ok, id: first.id }];
  const reason = `${first.id}: ${answer.failed.message}`;
  if (isError(answer.failed, "refused")) refuse([reason]);
  throw new Refusal(`Cannot set the variables on ${reason}`, {
    next: "run xenon cluster set to see whether they were set, then repeat the command",
  });
}

/** Throws for a value that xenon never sets. It needs no agent. */
export function requireSettable(variables: Variables): void {
  refuse(Object.entries(variables).flatMap((entry) => variableRefusal(...entry) ?? []));
}

function refuse(reasons: readonly string[]): void {
  if (reasons.length === 0) return;
  throw new Refusal("Cannot set the variables, and nothing was changed", {
    details: reasons.map((reason) => `- ${reason}`),
    next: "correct the reasons above, then try again",
  });
}
