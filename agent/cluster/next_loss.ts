/** Predicts, for each reachable voter, how its failure would affect writes. */
import type { Gathered, NodeAnswer } from "./gather.ts";
import { primaryIsWritable } from "./conditions.ts";
import { nextLeader } from "./next_leader.ts";

export interface Loss {
  readonly node: string;
  /** The keys and these values appear in JSON output and must not change. */
  readonly then: "writes_go_on" | "another_leads" | "writes_wait" | "writes_down";
  readonly successor: string | null;
  /** The successor's first health warning, which might keep it from taking over. */
  readonly doubt?: string;
}

/** Empty if writes are down already. */
export function nextLosses(gathered: Gathered): readonly Loss[] {
  const { nodes, view } = gathered;
  if (view.role !== "LEADER" || primaryIsWritable(gathered) !== null) return [];
  const acknowledging = nodes.filter((node) => acknowledges(node, view.id)).map(({ id }) => id);
  return nodes.filter((node) => node.kind === "answered" && view.voters.includes(node.id))
    .map(({ id }): Loss => {
      if (id === view.id) {
        const { winner: successor } = nextLeader(gathered, [id]);
        if (successor === null) return { node: id, then: "writes_down", successor };
        const [doubt] = nodes.flatMap((node) =>
          node.kind === "answered" && node.id === successor ? node.status.troubles : []
        );
        const loss = { node: id, then: "another_leads", successor } as const;
        return doubt === undefined ? loss : { ...loss, doubt: doubt.name };
      }
      const left = acknowledging.filter((other) => other !== id).length;
      const then = left >= view.quorum.k ? "writes_go_on" : "writes_wait";
      return { node: id, then, successor: null };
    });
}

/** The number of voters that cannot vote now. */
export function unavailableVoters(gathered: Gathered): number {
  return gathered.view.voters.length - nextLeader(gathered).votes;
}

function acknowledges(node: NodeAnswer, leader: string): boolean {
  if (node.kind === "missing") return false;
  const { role, mysql, leader: followed } = node.status;
  return role === "FOLLOWER" && followed === leader && mysql.receiverRunning &&
    mysql.semiSync.replica;
}
