/** Checks that a member would accept as many clients as the primary does. */
import { callPeer } from "../../base/schemas/calls.ts";
import type { Cluster } from "./agents.ts";

const name = "max_connections";
const readMs = 5_000;

/** The message for a member with a lower limit. Null otherwise, or if a value cannot be read. */
export async function connectionLimitWarning(
  cluster: Cluster,
  { primary, member }: { readonly primary: string; readonly member: string },
): Promise<string | null> {
  const params = { refresh: true, names: [name] };
  const call = { method: "variables.read", params, deadlineMs: readMs } as const;
  const limitOf = async (id: string) => {
    const answer = await callPeer(cluster, id, call);
    return Number("ok" in answer ? answer.ok.running?.[name] : undefined);
  };
  const [needed, own] = await Promise.all([limitOf(primary), limitOf(member)]);
  if (!(own < needed)) return null;
  return `its ${name} is ${own} and the primary's is ${needed}, so it may refuse clients as the ` +
    `primary: run "xenon cluster set ${name}=${needed}"`;
}
