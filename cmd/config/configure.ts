/** Writes settings and secret files on several members. */
import { callEach, type NodeResult } from "../../agent/transport/rpc/calls.ts";
import type { Input } from "../../agent/schemas/methods.ts";
import { callEachMember, failuresIn, valuesIn } from "../../procedures/calls.ts";
import { changeDeadlineMs } from "../calls/connect.ts";
import { requireConfirmation } from "../confirm.ts";
import { CommandError } from "../exit.ts";
import type { Cluster, CommandContext } from "../ports.ts";

export interface Configuration extends Omit<Input<"node.configure">, "write"> {
  /** In the order in which they are written. */
  readonly ids: readonly string[];
  /** The command to repeat. */
  readonly retry: string;
  /** Replaces existing values without asking. */
  readonly yes: boolean;
}

/** Throws unless every member would accept it. Returns the function that writes it. */
export async function checkConfiguration(
  context: CommandContext,
  cluster: Cluster,
  { ids, retry, yes, ...params }: Configuration,
): Promise<() => Promise<void>> {
  const deadlineMs = changeDeadlineMs(context);
  const call = (write: boolean) =>
    ({ method: "node.configure", params: { ...params, write }, deadlineMs }) as const;
  const replaced = requireAll(await callEach(cluster, ids, call(false)), retry)
    .flatMap(({ id, replaced }) => replaced.length > 0 ? [`${replaced.join(", ")} on ${id}`] : [])
    .join("; ");
  if (replaced !== "" && !yes) {
    await requireConfirmation(context, {
      question: `Replace ${replaced}?`,
      declined: `this would replace ${replaced}`,
      withoutTerminal: "refuse",
      next: "confirm with --yes",
    });
  }
  return async () => {
    const step = { call: call(true), failure: "Cannot write the configuration", retry };
    for (const id of ids) await callEachMember(cluster, [id], step);
  };
}

export function requireAll<T>(results: readonly NodeResult<T>[], retry: string) {
  const details = failuresIn(results).map((failure) => `- ${failure}`);
  if (details.length === 0) return valuesIn(results);
  throw new CommandError("No configuration was changed, for the reasons above", {
    details,
    next: `correct them, and repeat ${retry}; every agent must be running and up to date`,
  });
}
