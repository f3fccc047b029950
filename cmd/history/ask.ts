/** The history as all members that answer remember it together. */
import { type Change, changesOf } from "../../agent/history/changes.ts";
import { joinParts, type Part } from "../../agent/history/part.ts";
import type { Gathered, Unanswered } from "../calls/gather.ts";
import type { Cluster } from "../ports.ts";
import { callAgent } from "../../agent/cluster/agents.ts";

export interface ClusterHistory {
  readonly changes: readonly Change[];
  /** Who answered and told none. */
  readonly silent: readonly string[];
}

/** Asks everybody who answered before; the file of this host tells too, as its agent may be dead. */
export async function askHistory(
  cluster: Cluster,
  { nodes, view }: Gathered | Unanswered,
  deadlineMs: number,
): Promise<ClusterHistory> {
  const answered = nodes.filter(({ kind }) => kind === "answered").map(({ id }) => id);

  const told = await Promise.all(answered.map(async (id) => {
    const answer = await callAgent(cluster, id, { method: "node.history", params: {}, deadlineMs });
    return { id, parts: answer.kind === "answered" ? answer.result.parts : null };
  }));
  const kept = await cluster.history?.() ?? [];
  const parts = [kept, ...told.map((one) => one.parts ?? [])].reduce<readonly Part[]>(
    joinParts,
    [],
  );
  return {
    changes: changesOf(parts, view?.cluster ?? parts[0]?.cluster ?? ""),
    silent: told.filter((one) => one.parts === null).map(({ id }) => id),
  };
}
