/** Calls the `errant.*` RPC methods. */
import type { Report } from "../../agent/base/schemas/errant.ts";
import { CommandError } from "../exit.ts";
import type { Cluster } from "../ports.ts";
import type { MethodCall, MethodName, Result } from "../../agent/base/schemas/methods.ts";
import { callPeer } from "../../agent/base/schemas/calls.ts";

/** An agent answers every call within 30 s. */
const deadlineMs = 35_000;

export interface Call<M extends MethodName> extends MethodCall<M> {
  /** Completes "Cannot ..." in the error message. */
  readonly what: string;
}

/** Throws if the agent is unreachable, rejects the call, or is too old to know the method. */
export async function ask<M extends MethodName>(
  cluster: Cluster,
  node: string,
  { what, ...call }: Call<M>,
): Promise<Result<M>> {
  const answer = await callPeer(cluster, node, { ...call, deadlineMs });
  if ("ok" in answer) return answer.ok;
  throw new CommandError(`Cannot ${what} on ${node}: ${answer.failed.because}`, {
    next: "check with xenon cluster status that it is healthy and runs this version, then retry",
  });
}

/** A node's report of its errant transactions, or the details of `gtids` from its binary log. */
export function askReport(cluster: Cluster, node: string, gtids?: string): Promise<Report> {
  const params = gtids === undefined ? {} : { gtids };
  const what = "read the errant transactions";
  return ask(cluster, node, { method: "errant.report", params, what });
}
