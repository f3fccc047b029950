/** Changes the local node's role: `raft trytoleader`, `disable` and `enable`. */
import { CommandError, type Outcome } from "../exit.ts";
import type { Cluster } from "../ports.ts";
import { printReport } from "../calls/ask.ts";
import { unreachableAgent } from "../calls/gather.ts";
import { callPeer, isUnreachable } from "../../agent/base/schemas/calls.ts";

export type RoleVerb = "trytoleader" | "disable" | "enable";

interface RoleChange {
  readonly method: `raft.${"tryToLeader" | "disable" | "enable"}`;
  /** Completes "Cannot ..." in the error message. */
  readonly cannot: (node: string) => string;
}

const changes: Readonly<Record<RoleVerb, RoleChange>> = {
  trytoleader: { method: "raft.tryToLeader", cannot: (node) => `make ${node} the primary` },
  disable: { method: "raft.disable", cannot: (node) => `disable ${node}` },
  enable: { method: "raft.enable", cannot: (node) => `enable ${node}` },
};

/**
 * `trytoleader` returns once this node is writable, and `disable` on a primary once its successor
 * is. If the agent gives up, the error carries its reason.
 */
export async function changeRole(
  cluster: Cluster,
  verb: RoleVerb,
  request: { readonly deadlineMs: number; readonly forMs?: number },
): Promise<Outcome> {
  const { method, cannot } = changes[verb];
  const { deadlineMs, forMs } = request;
  const params = forMs === undefined ? {} : { forMs };
  const answer = await callPeer(cluster, cluster.local, { method, params, deadlineMs });
  if ("ok" in answer) return printReport(answer.ok);
  if ("failed" in answer && isUnreachable(answer.failed)) {
    throw unreachableAgent(cluster.local, answer.failed);
  }
  throw new CommandError(`Cannot ${cannot(`"${cluster.local}"`)}: ${answer.failed.because}`, {
    next: "check each node's message in xenon cluster status",
  });
}
