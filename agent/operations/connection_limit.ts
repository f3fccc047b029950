/** Checks that a member would accept as many clients as the primary does. */
import { callPeer } from "../transport/rpc/calls.ts";
import type { MemberVariables } from "../schemas/settings.ts";
import type { Cluster } from "../transport/rpc/agents.ts";

export const limitVariable = "max_connections";
const readMs = 5_000;

type Values = Pick<MemberVariables, "running"> | undefined;

/** The message for a member with a lower limit. Null otherwise, or if a value is unknown. */
export function connectionLimitWarning(primary: Values, member: Values): string | null {
  const needed = Number(primary?.running?.[limitVariable]);
  const own = Number(member?.running?.[limitVariable]);
  if (!(own < needed)) return null;
  return `its ${limitVariable} is ${own} and the primary's is ${needed}, so it may refuse clients ` +
    `as the primary: run "xenon cluster set ${limitVariable}=${needed}"`;
}

/** Reads the limits of both servers for `connectionLimitWarning`. */
export async function checkConnectionLimit(
  cluster: Cluster,
  { primary, member }: { readonly primary: string; readonly member: string },
): Promise<string | null> {
  const params = { refresh: true, names: [limitVariable] };
  const call = { method: "variables.read", params, deadlineMs: readMs } as const;
  const read = async (id: string) => {
    const answer = await callPeer(cluster, id, call);
    return "ok" in answer ? answer.ok : undefined;
  };
  return connectionLimitWarning(...await Promise.all([read(primary), read(member)]));
}
