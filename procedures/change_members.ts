/** Requests a membership change, for `cluster add`, `addidle`, `remove`, `removeidle` and `join`. */
import type { Report } from "../agent/schemas/methods.ts";
import { type Cluster, Refusal } from "../agent/transport/rpc/agents.ts";
import { callPeer, isError, isUnreachable, reasonsOf } from "../agent/transport/rpc/calls.ts";
import { callSlow } from "../agent/transport/rpc/slow_calls.ts";
import { callError } from "./calls.ts";
import type { ProcedureClock } from "./ports.ts";

export interface ChangeRequest {
  /** The agents to add or to remove, as `host:port`. */
  readonly nodes: readonly string[];
  /** Of one call. */
  readonly deadlineMs: number;
  /** How long a replica may take to catch up. */
  readonly limitMs: number;
  /** Another node will take the place of the removed one. */
  readonly replaced?: boolean;
  readonly alone?: boolean | undefined;
  readonly primary?: string | undefined;
  readonly ignoreManagers?: boolean | undefined;
}

export type ChangeVerb = "add" | "addidle" | "remove" | "removeidle";

interface Change {
  readonly method: `cluster.${"add" | "addIdle" | "remove" | "removeIdle"}`;
  /** Completes "Cannot ..." in the error message. */
  readonly cannot: (nodes: string) => string;
  readonly next: string;
}

const addAgain =
  "fix the reported problem (config changes need xenon config reload or a restart), " +
  "then retry; the command is safe to repeat";
export const checkStatus = "check each node's message in xenon cluster status";

const changes: Readonly<Record<ChangeVerb, Change>> = {
  add: {
    method: "cluster.add",
    cannot: (nodes) => `add ${nodes} to the cluster`,
    next: addAgain,
  },
  addidle: {
    method: "cluster.addIdle",
    cannot: (nodes) => `add ${nodes} to the cluster as idle`,
    next: addAgain,
  },
  remove: {
    method: "cluster.remove",
    cannot: (nodes) => `remove ${nodes} from the cluster`,
    next: checkStatus,
  },
  removeidle: {
    method: "cluster.removeIdle",
    cannot: (nodes) => `remove the idle member ${nodes} from the cluster`,
    next: checkStatus,
  },
};

/** Only the options that were given are sent to the agent. */
export function paramsOf({ nodes, alone, primary, ignoreManagers, replaced }: ChangeRequest) {
  return {
    nodes,
    ...replaced && { replaced },
    ...alone && { alone },
    ...primary !== undefined && { primary },
    ...ignoreManagers && { ignoreManagers },
  };
}

/** `cluster.local` bootstraps the cluster or forwards the request to the leader. */
export async function changeMembers(
  cluster: Cluster,
  verb: ChangeVerb,
  request: ChangeRequest,
  env: Pick<ProcedureClock, "now" | "sleep"> & { readonly report: (line: string) => void },
): Promise<Report> {
  const { nodes, deadlineMs, limitMs } = request;
  const { method, cannot, next } = changes[verb];
  const call = { params: paramsOf(request), deadlineMs };
  const following = { limitMs, clock: env, report: (line: string) => env.report(line) };
  const answer = method === "cluster.add"
    ? await callSlow(cluster, cluster.local, { method, ...call, ...following })
    : await callPeer(cluster, cluster.local, { method, ...call });
  if ("ok" in answer) return answer.ok;
  const { failed } = answer;
  if (isUnreachable(failed)) throw callError(cluster.local, failed);
  const action = `Cannot ${cannot(nodes.map((node) => `"${node}"`).join(", "))}`;
  if (isError(failed, "busy") || isError(failed, "timeout")) {
    throw new Refusal(`${action} yet`, {
      next: "retry later, or wait longer with --timeout SECONDS",
      details: [failed.message],
    });
  }
  const reasons = reasonsOf(failed);
  if (reasons.length < 2) throw new Refusal(`${action}: ${failed.message}`, { next });
  throw new Refusal(`${action}: Nothing was changed: see the ${reasons.length} reasons above`, {
    next,
    details: reasons.map((reason) => `- ${reason}`),
  });
}
