/** The failover history and the audit log, merged from all reachable members. */
import { type Change, changesOf } from "../diagnosis/cluster/changes.ts";
import {
  type Disturbance,
  type HistoryEvent,
  mergeEvents,
  mergeRecords,
} from "../schemas/history.ts";
import type { Cluster } from "../transport/rpc/agents.ts";
import type { ClusterView } from "../diagnosis/cluster/gather.ts";
import { callEach, type CallFailure, callPeer } from "../transport/rpc/calls.ts";
import { type AuditEntry, type AuditQuery, newest } from "../schemas/auth.ts";

export interface ClusterHistory {
  readonly changes: readonly Change[];
  /** Newest first. */
  readonly disturbances: readonly Disturbance[];
  /** Newest first. */
  readonly events: readonly HistoryEvent[];
  /** Members that reported their status but no history. */
  readonly unreachable: readonly string[];
}

/** Includes this host's history file, because its agent may be down. */
export async function askHistory(
  cluster: Cluster,
  { nodes, view }: ClusterView,
  deadlineMs: number,
): Promise<ClusterHistory> {
  const answered = nodes.filter((node) => "ok" in node).map(({ id }) => id);

  const replies = await callEach(cluster, answered, {
    method: "node.history",
    params: {},
    deadlineMs,
  });
  const histories = replies.flatMap((reply) => "ok" in reply ? [reply.ok] : []);
  const stored = await cluster.history?.() ?? [];
  const parts = [stored, ...histories.map(({ parts }) => parts)].reduce(mergeRecords, []);
  return {
    changes: changesOf(parts, view?.cluster ?? parts[0]?.cluster ?? ""),
    disturbances: histories.flatMap(({ disturbances }) => disturbances ?? [])
      .sort((left, right) => right.at.localeCompare(left.at)),
    events: mergeEvents(histories.flatMap(({ events }) => events ?? [])),
    unreachable: replies.filter((reply) => "failed" in reply).map(({ id }) => id),
  };
}

export interface ClusterAudit {
  /** Oldest first. */
  readonly entries: readonly AuditEntry[];
  readonly failures: readonly { readonly id: string; readonly reason: string }[];
}

/** A member with a failure is not asked. */
export async function askAudit(
  cluster: Cluster,
  nodes: readonly { readonly id: string; readonly failed?: CallFailure }[],
  { deadlineMs, ...params }: AuditQuery & { readonly deadlineMs: number },
): Promise<ClusterAudit> {
  const replies = await Promise.all(nodes.map(async (node) => {
    if (node.failed) return { id: node.id, reason: node.failed.message };
    const answer = await callPeer(cluster, node.id, { method: "audit.read", params, deadlineMs });
    return "ok" in answer ? answer.ok : { id: node.id, reason: answer.failed.message };
  }));
  const entries = replies.flatMap((reply) => "entries" in reply ? reply.entries : []);
  return {
    entries: newest(entries, params.limit),
    failures: replies.filter((reply) => "reason" in reply),
  };
}
