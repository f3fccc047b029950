/** Calls to another agent, for callers that do not need to know the kind of a failure. */
import { type AgentCall, callPeer, type Peers } from "../transport/rpc/calls.ts";
import { createCluster } from "../transport/rpc/agents.ts";
import { gatherCluster, roundDeadlineMs, statusesOf } from "../diagnosis/cluster/gather.ts";
import { haveSameVersion } from "../operations/versions.ts";
import type { MethodName, Result } from "../schemas/methods.ts";

/** Null after any failure. */
export async function callOrNull<M extends MethodName>(
  peers: Peers,
  id: string,
  call: AgentCall<M>,
): Promise<Result<M> | null> {
  const answer = await callPeer(peers, id, call);
  return "ok" in answer ? answer.ok : null;
}

/** Rejects with the message of the failure, after `errorPrefix`. */
export async function callOrThrow<M extends MethodName>(
  peers: Peers,
  id: string,
  call: AgentCall<M> & { readonly errorPrefix?: string },
): Promise<Result<M>> {
  const answer = await callPeer(peers, id, call);
  if ("ok" in answer) return answer.ok;
  throw new Error(`${call.errorPrefix ?? ""}${answer.failed.message}`);
}

export function statusOrNull(peers: Peers, id: string, deadlineMs: number) {
  return callOrNull(peers, id, { method: "node.status", params: {}, deadlineMs });
}

/** Whether the members that respond run different versions, so that automatic jobs must wait. */
export async function hasMixedVersions({ peers, self }: { peers: Peers; self: string }) {
  const { nodes } = await gatherCluster(createCluster(peers, self), roundDeadlineMs);
  return !haveSameVersion(statusesOf(nodes));
}

/** Starts a switchover to `id`. Returns why it failed, or null once that node leads. */
export async function askToLead(peers: Peers, id: string, deadlineMs: number) {
  const answer = await callPeer(peers, id, { method: "raft.tryToLeader", params: {}, deadlineMs });
  return "ok" in answer ? null : answer.failed.message;
}
