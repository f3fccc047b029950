/**
 * `xenon cluster set`: MySQL variables for all members. Every server validates them first, and one
 * tries them before any member stores the list.
 */
import { InvalidArgumentError } from "@commander-js/extra-typings";
import { type AgentCall, callEach, callPeer, isError } from "../../agent/transport/rpc/calls.ts";
import type { MemberVariables } from "../../agent/schemas/settings.ts";
import { callEachMember, failuresIn, valuesIn } from "../../procedures/calls.ts";
import { gather } from "../../procedures/gather.ts";
import { statusesOf } from "../../agent/diagnosis/cluster/gather.ts";
import { memberNamesOf } from "../../agent/diagnosis/cluster/names.ts";
import {
  mergeVariables,
  parseVariables,
  variableRefusal,
  type Variables,
} from "../../mysql/sql/cluster_variables.ts";
import { outputOption } from "../arguments.ts";
import { changeDeadlineMs, openCluster, queryDeadlineMs } from "../calls/connect.ts";
import { command } from "../command.ts";
import { CommandError } from "../exit.ts";
import type { Output } from "../output/formats.ts";
import type { CommandContext } from "../ports.ts";

export const setCommand = command({
  name: "set",
  description: "Set and persist MySQL variables on every member, or list them",
  examples: [
    "xenon cluster set max_connections=2000 innodb_buffer_pool_size=48G",
    "xenon cluster set --reset max_connections",
    "xenon cluster set",
  ],
  defaultFormat: "table",
  options: (line) =>
    line.argument("[variables...]", "Each NAME=VALUE, or NAME with --reset")
      .option("--reset", "Give each member its previous value back", false)
      .option("--dry-run", "Only validate the values", false)
      .addOption(outputOption()),
  async run(context, { reset, dryRun }, [entries]) {
    if (entries.some((entry) => entry.includes("=") === reset) || reset && entries.length === 0) {
      throw new InvalidArgumentError(
        reset ? "Expected names without values." : "Expected NAME=VALUE.",
      );
    }
    const given = parseVariables(entries);
    const change = reset ? { set: {}, reset: Object.keys(given) } : { set: given, reset: [] };
    refuse(Object.entries(change.set).flatMap((entry) => variableRefusal(...entry) ?? []));
    const current = await readClusterVariables(context, Object.keys(given));
    if (entries.length === 0) return show(current, Object.keys(current.list.variables));
    return await setVariables(context, current, { ...change, dryRun });
  },
});

type ClusterVariables = Awaited<ReturnType<typeof readClusterVariables>>;

export async function readClusterVariables(context: CommandContext, variables: string[]) {
  const cluster = await openCluster(context);
  const gathered = await gather(cluster, queryDeadlineMs(context));
  const { nodes, view } = gathered;
  const answers = await callEach(cluster, statusesOf(nodes).map(({ id }) => id), {
    method: "variables.read",
    params: { refresh: true, names: variables },
    deadlineMs: changeDeadlineMs(context),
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
  throw new CommandError("Cannot read the cluster's variables", {
    details: absent,
    next: "run the command with the cluster secret, and upgrade older agents",
  });
}

export async function setVariables(
  context: CommandContext,
  current: ClusterVariables,
  { set, reset = [], dryRun }: {
    readonly set: Variables;
    readonly reset?: readonly string[];
    readonly dryRun?: boolean;
  },
): Promise<Output> {
  const { cluster, view, list } = current;
  const ids = current.members.map(({ id }) => id);
  const deadlineMs = changeDeadlineMs(context);
  if (view.cluster === null) refuse(["this host is in no cluster"]);
  if (view.voters.filter((id) => ids.includes(id)).length < view.quorum.q) {
    refuse(["a majority of the voters must be reachable and up to date", ...current.absent]);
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
  if (dryRun) return show(changed, named, () => "valid; not changed");
  // The time keeps an interrupted command and a later one from using the same revision.
  const revision = Math.max(list.revision + 1, context.env.date());
  const params = { variables, revision, previous: list.revision, named };
  const call = { method: "variables.write", params, deadlineMs } as const;
  const tried = await tryOnOne(current, call);
  if (current.members.some(({ hasTrial }) => !hasTrial)) {
    context.env.report(
      "Warning: agents up to 0.5.0 neither test nor undo a value that breaks logins",
    );
  }
  const others = await callEachMember(cluster, ids.filter((id) => id !== tried[0]?.id), {
    call,
    failure: "Cannot set the variables",
    retry: "the command",
  });
  const members = [...tried, ...others].sort((one, other) => one.id < other.id ? -1 : 1);
  const details = problemLines(members, named);
  if (details.length === 0) return show({ ...changed, members }, named);
  const { undone = [] } = members.find(({ id }) => id === view.leader) ?? {};
  const rejected = Object.keys(set).filter((name) => undone.includes(name));
  await undoRejected(current, call, rejected, details);
  throw new CommandError("The variables are stored, but not every server has them", {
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
  throw new CommandError(`${failure}, so all members return to the previous values`, {
    details: [...details, ...left.length === 0 ? [] : ["Not restored yet:", ...left]],
    next: "correct the cause and repeat the command",
  });
}

/** On a replica if there is one. Returns no member if no running server has an agent that can. */
async function tryOnOne(
  { cluster, members, primary, replicating }: ClusterVariables,
  call: AgentCall<"variables.write">,
) {
  const rank = ({ id }: { readonly id: string }) => {
    if (id === primary?.id) return 2;
    return replicating.includes(id) ? 0 : 1;
  };
  const [first] = members.filter(({ running, hasTrial }) => running !== null && hasTrial)
    .sort((one, other) => rank(one) - rank(other));
  if (first === undefined) return [];
  const params = { ...call.params, trial: true };
  const answer = await callPeer(cluster, first.id, { ...call, params });
  if ("ok" in answer) return [{ ...answer.ok, id: first.id }];
  const reason = `${first.id}: ${answer.failed.message}`;
  if (isError(answer.failed, "refused")) refuse([reason]);
  throw new CommandError(`Cannot set the variables on ${reason}`, {
    next: "run xenon cluster set to see whether they were set, then repeat the command",
  });
}

function refuse(reasons: readonly string[]): void {
  if (reasons.length === 0) return;
  throw new CommandError("Cannot set the variables, and nothing was changed", {
    details: reasons.map((reason) => `- ${reason}`),
    next: "correct the reasons above, then try again",
  });
}

function stateOf(member: MemberVariables, name: string, value: string | undefined): string {
  if (member.running === null || member.variables[name] !== value) return "not applied yet";
  if (member.pending.includes(name)) return "restart pending";
  return member.problems[name] ?? (value === undefined ? "reset" : "applied");
}

function show(
  { members, list, view, absent }: ClusterVariables,
  names: readonly string[],
  state = stateOf,
): Output {
  const variables = names.flatMap((name) =>
    members.filter(({ id }) => id !== view.witness).map((member) => ({
      name,
      value: list.variables[name] ?? null,
      node: member.id,
      running: member.running?.[name] ?? null,
      state: state(member, name, list.variables[name]),
    }))
  );
  const servers = members.filter(({ id }) => id !== view.witness).length;
  const alike = Map.groupBy(variables, ({ name, running, state }) => `${name} ${running} ${state}`);
  const grouped = [...alike.values()].map((group) => ({
    ...group[0],
    node: group.length === servers && servers > 1 && absent.length === 0
      ? "all"
      : group.map(({ node }) => node).join(", "),
  }));
  const tableOf = (entries: typeof grouped) => ({
    header: ["Variable", "Value", "Node", "Running", "State"],
    rows: entries.map((entry) =>
      Object.values(entry).map((cell) => (cell ?? "").replace(/^(\S{57})\S{4,}$/, "$1..."))
    ),
  });
  const restart = members.some(({ pending }) => pending.length > 0);
  return {
    table: tableOf(grouped),
    wide: tableOf(variables),
    value: { variables, absent },
    below:
      absent.map((reason) => `Follows once its agent is running and up to date: ${reason}\n`).join(
        "",
      ) +
      (restart ? "To apply the pending values, run xenon cluster restart --pending\n" : ""),
  };
}
