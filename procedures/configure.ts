/** Writes settings and secret files on several members. */
import { callEach, type NodeResult } from "../agent/transport/rpc/calls.ts";
import type { Input } from "../agent/schemas/methods.ts";
import { callEachMember, failuresIn, valuesIn } from "./calls.ts";
import { type Cluster, Refusal } from "../agent/transport/rpc/agents.ts";

export interface Configuration extends Omit<Input<"node.configure">, "write"> {
  /** In the order in which they are written. */
  readonly ids: readonly string[];
  /** The command to repeat. */
  readonly retry: string;
  /** What other tests have found, which is reported together with the members' refusals. */
  readonly obstacles?: readonly string[];
}

export interface ConfigurationPorts {
  readonly cluster: Cluster;
  /** Of each call. */
  readonly deadlineMs: number;
  /** Throws unless the operator agrees to replace these existing values. */
  readonly confirm: (replaced: string) => Promise<void>;
}

/** Throws unless every member would accept it. Returns the function that writes it. */
export async function checkConfiguration(
  { cluster, deadlineMs, confirm }: ConfigurationPorts,
  { ids, retry, obstacles = [], ...params }: Configuration,
): Promise<() => Promise<void>> {
  const call = (write: boolean) =>
    ({ method: "node.configure", params: { ...params, write }, deadlineMs }) as const;
  const replaced = requireAll(await callEach(cluster, ids, call(false)), retry, obstacles)
    .flatMap(({ id, replaced }) => replaced.length > 0 ? [`${replaced.join(", ")} on ${id}`] : [])
    .join("; ");
  if (replaced !== "") await confirm(replaced);
  return async () => {
    const step = { call: call(true), failure: "Cannot write the configuration", retry };
    for (const id of ids) await callEachMember(cluster, [id], step);
  };
}

export function requireAll<T>(
  results: readonly NodeResult<T>[],
  retry: string,
  obstacles: readonly string[] = [],
) {
  const details = [...new Set([...obstacles, ...failuresIn(results)])].map((failure) =>
    `- ${failure}`
  );
  if (details.length === 0) return valuesIn(results);
  throw new Refusal("No configuration was changed, for the reasons above", {
    details,
    next: `correct them, and repeat ${retry}; every agent must be running`,
  });
}
