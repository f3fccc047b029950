/** Where the copies of acknowledged writes are: under a lowered wait count, and across zones. */
import { plural } from "../../../lib/text.ts";
import { quorumOf } from "../../../raft/model/quorum.ts";
import type { Reduction } from "../../../raft/model/types.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import { type ClusterView, type Gathered, statusesOf } from "./gather.ts";
import { timeOf } from "./text.ts";

/** The wait count with full redundancy. A leader's `quorum.k` may be lower. */
export function fullCount({ reduced, quorum }: NodeStatus): number {
  return reduced ? reduced.k + 1 : quorum.k;
}

/** The numbers that the core calls n, q and k, in words. */
export function describeQuorum({ n, q, k }: Pick<NodeStatus["quorum"], "n" | "q" | "k">): string {
  return `${plural(n, "voter")}; an election needs ${plural(q, "vote")}; ` +
    `a commit waits for ${k === 0 ? "no replica" : plural(k, "replica")}`;
}

/** Whether a voter has been removed for a replacement, which has no vote yet. */
export function hasVacancy(view: NodeStatus): boolean {
  return !view.pair && fullCount(view) > quorumOf(view.quorum.n).k;
}

/** The record in the newest member list. A member that was cut off has an older list. */
export function reductionOf(statuses: readonly NodeStatus[]): Reduction | null {
  // A witness has no last leader, and neither has a server between its vote and the next heartbeat.
  const termOf = ({ election, term, reduced }: NodeStatus) =>
    Math.max(election?.lastLeader?.term ?? term, reduced?.term ?? 0);
  const [newest] = statuses.toSorted((one, other) =>
    termOf(other) - termOf(one) || other.epoch - one.epoch
  );
  // The brands of ids exist only in the types.
  return (newest?.reduced ?? null) as Reduction | null;
}

export function startOf({ since }: Pick<Reduction, "since">): string {
  return timeOf(new Date(since).toISOString());
}

/** Such as "only on db1". */
export function describeCopies({ leader, k }: { leader: string; k: number }): string {
  if (k === 0) return `only on ${leader}`;
  return `only on ${leader} and ${k === 1 ? "one other server" : `${k} other servers`}`;
}

/** Since when the primary writes fewer copies, and the cost of a failure. Empty if it does not. */
export function describeReduction(view: NodeStatus | null): string {
  if (view?.role !== "LEADER" || !view.reduced || view.readOnly?.suspended) return "";
  const { reduced } = view;
  const cost = reduced.k === 0
    ? "If it fails, no member can be promoted, and the loss of its disk loses them"
    : "Another failure can stop writes, and the loss of those servers loses them";
  return `Writes since ${startOf(reduced)} may exist ${describeCopies(reduced)}. ${cost}`;
}

/** The zones of the other voters. The leader also knows that of one that has become unreachable. */
function zonesBeside({ nodes, view }: Gathered, id: string): ReadonlyMap<string, string> {
  const reported = statusesOf(nodes).map((status) => [status.id, status.zone] as const);
  return new Map(
    [...Object.entries(view.zones ?? {}), ...reported]
      .filter(([other, zone]) => other !== id && view.voters.includes(other) && zone !== ""),
  );
}

/** The number of servers that could acknowledge this primary's commits from within its zone. */
export function neighborCount(gathered: Gathered, primary: NodeStatus): number {
  return [...zonesBeside(gathered, primary.id)]
    .filter(([id, zone]) => id !== gathered.view.witness && zone === primary.zone).length;
}

/** Whether the voters span several zones, and this primary's commits would need only its own. */
export function commitsWithinZone(gathered: Gathered, primary: NodeStatus): boolean {
  const zones = [...zonesBeside(gathered, primary.id).values()];
  const k = fullCount(gathered.view);
  return k > 0 && zones.some((zone) => zone !== primary.zone) &&
    neighborCount(gathered, primary) >= k;
}

/** For a switchover: a risk that the present primary does not have. */
export function zoneWarnings(
  gathered: ClusterView,
  to: string,
): readonly { name: string; message: string }[] {
  const target = statusesOf(gathered.nodes).find(({ id }) => id === to);
  if (gathered.view === null || target === undefined) return [];
  if (commitsWithinZone(gathered, gathered.view) || !commitsWithinZone(gathered, target)) return [];
  const message = `as the primary, it can get its acknowledgements within zone ${target.zone}, ` +
    "so the loss of that zone could lose acknowledged writes";
  return [{ name: "zone_loses_writes", message }];
}
