/** Calls to the agents about errant transactions. */
import type { Report as ErrantReport } from "../../agent/schemas/errant.ts";
import type { MethodCall, MethodName, Result } from "../../agent/schemas/methods.ts";
import { callOrRefuse } from "../calls.ts";
import type { Cluster } from "../../agent/transport/rpc/agents.ts";

/** An agent answers every call within 30 s. */
const deadlineMs = 35_000;

/** Throws if the agent is unreachable or rejects the call. */
export async function ask<M extends MethodName>(
  cluster: Cluster,
  node: string,
  { action, ...call }: MethodCall<M> & { readonly action: string },
): Promise<Result<M>> {
  const next = "check with xenon cluster status that it is healthy, then retry";
  return await callOrRefuse(cluster, {
    ...call,
    node,
    deadlineMs,
    action: `${action} on ${node}`,
    next,
  });
}

/** A node's report of its errant transactions, or the details of `gtids` from its binary log. */
export function askReport(cluster: Cluster, node: string, gtids?: string): Promise<ErrantReport> {
  const params = gtids === undefined ? {} : { gtids };
  const action = "read the errant transactions";
  return ask(cluster, node, { method: "errant.report", params, action });
}
