/** Predicts, for each zone with a reachable voter, how its loss would affect writes and data. */
import type { Advice } from "./advice.ts";
import { type ClusterView, type Gathered, statusesOf } from "./gather.ts";
import { effectOfLosing, hasWritablePrimary, type Loss } from "./next_loss.ts";

/** The keys appear in JSON output and must not change. */
export interface ZoneLoss extends Omit<Loss, "node"> {
  readonly zone: string;
  readonly nodes: readonly string[];
  /** Every acknowledged write also exists outside the zone. */
  readonly lossless: boolean;
}

/** The reasons for which a commit may be confirmed before a member has received it. */
const unprotected = new Set(["semi_sync_loose", "outsider_acknowledges"]);

/** Empty without zones, and if writes are down already. */
export function zoneLosses(seen: ClusterView): readonly ZoneLoss[] {
  if (seen.view === null || !hasWritablePrimary(seen)) return [];
  const { view } = seen;
  const voters = statusesOf(seen.nodes).filter(({ id, zone }) =>
    view.voters.includes(id) && zone !== ""
  );
  return [...Map.groupBy(voters, ({ zone }) => zone)].map(([zone, members]) => {
    const nodes = members.map(({ id }) => id);
    return { zone, nodes, ...effectOfLosing(seen, nodes), lossless: isLossless(seen, nodes) };
  });
}

/** MySQL counts the first acknowledgements, wherever they come from. */
function isLossless({ view, nodes }: Gathered, lost: readonly string[]): boolean {
  if (!lost.includes(view.id)) return true;
  if (view.margin.reasons.some(({ name }) => unprotected.has(name))) return false;
  // An unreachable voter may be in that zone too.
  const outside = statusesOf(nodes).map(({ id }) => id).filter((id) => !lost.includes(id));
  const inside = view.voters.filter((id) => ![view.id, view.witness, ...outside].includes(id));
  return inside.length < view.quorum.k;
}

/** One line for each zone. */
export function zoneLines(seen: ClusterView): readonly string[] {
  return zoneLosses(seen).map(({ zone, then, successor, doubt, lossless }) => {
    const writes = {
      writes_go_on: "writes continue",
      another_leads: `${successor} ${
        doubt === undefined ? "takes over" : `may take over (${doubt})`
      }`,
      writes_wait: "writes are blocked",
      writes_down: "writes are down",
    };
    const data = lossless ? "no data is lost" : "ACKNOWLEDGED WRITES MAY BE LOST";
    return `If zone ${zone} is lost: ${writes[then]}, and ${data}`;
  });
}

/** A warning for a layout over several zones that protects less than it appears to. */
export function zoneAdvice(seen: ClusterView): readonly Advice[] {
  const { view } = seen;
  const losses = zoneLosses(seen);
  // A reduced failure tolerance has its own advice.
  if (view === null || losses.length < 2 || view.margin.reasons.length > 0) return [];
  return losses.filter(({ lossless }) => !lossless).map(({ zone }) => ({
    node: view.id,
    name: "zone_loses_writes",
    sentence: `acknowledged writes may exist only in zone ${zone}: spread the voters so that ` +
      `the primary's zone has at most ${view.quorum.k} of them`,
  }));
}
