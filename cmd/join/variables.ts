/** The last step of `xenon join`: compares the variables that matter to clients with the primary's. */
import { Refusal } from "../../agent/transport/rpc/agents.ts";
import { connectionLimitWarning, limitVariable } from "../../agent/operations/connection_limit.ts";
import { formatVariables, resultVariables } from "../../mysql/sql/cluster_variables.ts";
import { requireConfirmation } from "../confirm.ts";
import type { CommandContext } from "../ports.ts";
import { readClusterVariables, setVariables } from "../../procedures/variables.ts";
import { variablePorts } from "../cluster/set.ts";

/**
 * Offers the primary's values of the variables that change results, and returns whether it changed
 * anything. `yes` covers only the hosts that have just joined.
 */
export async function offerVariables(
  context: CommandContext,
  { joined, yes }: { readonly joined: readonly string[]; readonly yes: boolean },
): Promise<boolean> {
  let warning = "Cannot compare the MySQL variables with the primary's: run xenon doctor";
  try {
    const ports = await variablePorts(context);
    const current = await readClusterVariables(ports, [limitVariable]);
    const { names } = current;
    for (const member of current.members.filter(({ id }) => joined.includes(id))) {
      const limit = connectionLimitWarning(current.primary, member);
      if (limit !== null) context.env.report(`Warning: ${names.of(member.id)}: ${limit}`);
    }
    const differing = ([name, value]: [string, string]) =>
      current.members.filter(({ running }) => (running?.[name] ?? value) !== value);
    const offered = Object.entries(current.primary?.running ?? {}).filter((entry) =>
      resultVariables.includes(entry[0]) && !(entry[0] in current.list.variables) &&
      differing(entry).some(({ id }) => joined.includes(id))
    );
    if (offered.length === 0) return false;
    for (const [name, value] of offered) {
      const others = differing([name, value]).map(({ id, running }) =>
        `"${running?.[name]}" on ${names.of(id)}`
      );
      context.env.report(`${name} is "${value}" on the primary, but ${others.join(" and ")}`);
    }
    const set = Object.fromEntries(offered);
    const assignments = formatVariables(set).join(" ");
    warning =
      `Reads on the replicas would give other results: run xenon cluster set ${assignments}`;
    if (!yes || offered.flatMap(differing).some(({ id }) => !joined.includes(id))) {
      const question = "Set the primary's values on all members?";
      await requireConfirmation(context, { question, withoutTerminal: "refuse", next: "" });
    }
    await setVariables(ports, current, { set });
    context.env.report("Set the primary's values for the cluster: xenon cluster set lists them");
    return true;
  } catch (error) {
    // The host is a member in any case, and its status keeps warning.
    if (!(error instanceof Refusal)) throw error;
    context.env.report(`Warning: ${warning}`);
    return false;
  }
}
