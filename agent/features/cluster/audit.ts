/** The audit logs of all reachable members, merged by time. */
import { type AuditEntry, type AuditQuery, newest } from "../../base/schemas/auth.ts";
import type { Cluster } from "./agents.ts";
import type { ClusterView } from "./gather.ts";
import { callPeer } from "../../base/schemas/calls.ts";

export interface ClusterAudit {
  /** Oldest first. */
  readonly entries: readonly AuditEntry[];
  readonly failures: readonly { readonly id: string; readonly because: string }[];
}

export async function askAudit(
  cluster: Cluster,
  { nodes }: ClusterView,
  { deadlineMs, ...params }: AuditQuery & { readonly deadlineMs: number },
): Promise<ClusterAudit> {
  const replies = await Promise.all(nodes.map(async (node) => {
    if ("failed" in node) return { id: node.id, because: node.failed.because };
    const answer = await callPeer(cluster, node.id, { method: "audit.read", params, deadlineMs });
    return "ok" in answer ? answer.ok : { id: node.id, because: answer.failed.because };
  }));
  return {
    entries: newest(
      replies.flatMap((reply) => "entries" in reply ? reply.entries : []),
      params.limit,
    ),
    failures: replies.flatMap((reply) =>
      "because" in reply ? [{ id: reply.id, because: reply.because }] : []
    ),
  };
}
