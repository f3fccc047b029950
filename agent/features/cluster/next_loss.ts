/** Predicts, for each reachable voter, how its failure would affect writes. */
import { isHeldName } from "../../../raft/held.ts";
import { type Gathered, statusesOf, type StatusResult } from "./gather.ts";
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

export function hasWritablePrimary(gathered: Gathered): boolean {
  return gathered.view.role === "LEADER" && primaryIsWritable(gathered) === null;
}

/** Empty if writes are down already. */
export function nextLosses(gathered: Gathered): readonly Loss[] {
  if (!hasWritablePrimary(gathered)) return [];
  return statusesOf(gathered.nodes).filter(({ id }) => gathered.view.voters.includes(id))
    .map(({ id }) => ({ node: id, ...effectOfLosing(gathered, [id]) }));
}

/** What happens if these nodes fail together. */
export function effectOfLosing(gathered: Gathered, lost: readonly string[]): Omit<Loss, "node"> {
  const { nodes, view } = gathered;
  const canCommit = (primary: string) =>
    nodes.filter((node) => acknowledges(node, view.id) && ![primary, ...lost].includes(node.id))
      .length >= view.quorum.k;
  if (!lost.includes(view.id)) {
    // With an even number of voters, half of them can acknowledge but are no quorum. Two need none.
    const { n, q } = view.quorum;
    const left = statusesOf(nodes).filter(({ id }) =>
      view.voters.includes(id) && !lost.includes(id)
    );
    if (n > q && left.length < q && canCommit(view.id)) {
      return { then: "writes_down", successor: null };
    }
    return { then: canCommit(view.id) ? "writes_go_on" : "writes_wait", successor: null };
  }
  const { winner: successor } = nextLeader(gathered, lost);
  if (successor === null) return { then: "writes_down", successor };
  if (!canCommit(successor)) return { then: "writes_wait", successor };
  const warning = statusesOf(nodes).find(({ id }) => id === successor)?.troubles[0];
  return { then: "another_leads", successor, ...warning && { doubt: warning.name } };
}

/** The number of voters that cannot vote now. */
export function unavailableVoters(gathered: Gathered): number {
  return gathered.view.voters.length - nextLeader(gathered).votes;
}

/** A member that does not apply starts to acknowledge when too few others do. */
function acknowledges(node: StatusResult, leader: string): boolean {
  if ("failed" in node) return false;
  const { role, mysql, unfit, leader: followed } = node.ok;
  const spare = unfit?.reasons.some(({ name }) => isHeldName(name)) ?? false;
  return role === "FOLLOWER" && followed === leader && mysql.receiverRunning &&
    (mysql.semiSync.replica || spare);
}
