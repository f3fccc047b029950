/** Makes the cluster read-only or writable, through its leader. */
import { callPeer } from "../agent/transport/rpc/calls.ts";
import type { Params } from "../agent/schemas/methods.ts";
import { type Cluster, Refusal } from "../agent/transport/rpc/agents.ts";
import type { ClusterView } from "../agent/diagnosis/cluster/gather.ts";
import { assessCluster } from "../agent/diagnosis/cluster/verdict.ts";

/** The keys appear in JSON output and must not change. */
export interface AccessResult {
  readonly readOnly: boolean;
  readonly reason: string;
  readonly primary: string;
  /** The primary's GTID set after the change. */
  readonly executed: string;
  /** The members that have not learned of the change. */
  readonly unreachable: readonly string[];
}

export async function setAccess(
  cluster: Cluster,
  gathered: ClusterView,
  { deadlineMs, force, ...params }: Params<"cluster.setAccess"> & { readonly deadlineMs: number },
): Promise<AccessResult> {
  const { view, nodes } = gathered;
  const cannot = `Cannot make the cluster ${params.readOnly ? "read-only" : "writable"}`;
  if (view?.role !== "LEADER") {
    throw new Refusal(`${cannot}. ${assessCluster(gathered).message}`, {
      next: "run xenon why, and repeat the command once there is a primary",
    });
  }
  const answer = await callPeer(cluster, view.id, {
    method: "cluster.setAccess",
    params: { ...params, ...force && { force } },
    deadlineMs,
  });
  if ("failed" in answer) {
    throw new Refusal(`${cannot}: ${answer.failed.message}`, {
      next: "check xenon cluster status",
    });
  }
  const unreachable = nodes.filter((node) => "failed" in node).map(({ id }) => id);
  return { ...params, primary: view.id, ...answer.ok, unreachable };
}
