/** `xenon cluster set`: MySQL variables for all members. */
import { InvalidArgumentError } from "@commander-js/extra-typings";
import type { MemberVariables } from "../../agent/schemas/settings.ts";
import { parseVariables } from "../../mysql/sql/cluster_variables.ts";
import { outputOption } from "../arguments.ts";
import { command } from "../command.ts";
import type { Output } from "../output/formats.ts";
import {
  type ClusterVariables,
  readClusterVariables,
  requireSettable,
  setVariables,
  type VariablePorts,
} from "../../procedures/variables.ts";
import { changeDeadlineMs, openCluster, queryDeadlineMs } from "../calls/connect.ts";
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
    requireSettable(change.set);
    const ports = await variablePorts(context);
    const names = Object.keys(given);
    const current = await readClusterVariables(ports, names);
    if (entries.length === 0) return show(current, Object.keys(current.list.variables));
    const changed = await setVariables(ports, current, { ...change, dryRun });
    return show(changed, names, dryRun ? () => "valid; not changed" : stateOf);
  },
});

export async function variablePorts(context: CommandContext): Promise<VariablePorts> {
  const { env } = context;
  return {
    cluster: await openCluster(context),
    clock: env,
    queryMs: queryDeadlineMs(context),
    deadlineMs: changeDeadlineMs(context),
  };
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
    below: absent.map((reason) => `Follows once its agent is running: ${reason}\n`).join(
      "",
    ) +
      (restart ? "To apply the pending values, run xenon cluster restart --pending\n" : ""),
  };
}
