/**
 * Predicts how the failure of each reachable voter, or of each zone, would affect writes and data.
 */
import { type ClusterView, type Gathered, statusesOf, type StatusResult } from "./gather.ts";
import { canAcknowledge, hasServingPrimary, isIntended } from "./conditions.ts";
import { nextLeader } from "./next_leader.ts";
import { listed } from "./text.ts";
import type { Advice } from "./advice.ts";

export interface Loss {
  readonly node: string;
  /** The keys and these values appear in JSON output and must not change. */
  readonly then: "writes_go_on" | "another_leads" | "writes_wait" | "writes_down";
  readonly successor: string | null;
  /** The successor's first health warning, which might keep it from taking over. */
  readonly warning?: string;
  /** Writes would need these members, which the failure tolerance counts as failed. */
  readonly dependsOn?: readonly string[];
}

/** Empty if writes are down already. */
export function nextLosses(gathered: Gathered): readonly Loss[] {
  if (!hasServingPrimary(gathered)) return [];
  return statusesOf(gathered.nodes).filter(({ id }) => gathered.view.voters.includes(id))
    .map(({ id }) => ({ node: id, ...effectOfLosing(gathered, [id]) }));
}

/** What happens if these nodes fail together. */
function effectOfLosing(gathered: Gathered, lost: readonly string[]): Omit<Loss, "node"> {
  const { nodes, view: { margin } } = gathered;
  const effect = outcomeOf(gathered, lost);
  const dependsOn = statusesOf(nodes).map(({ id }) => id).filter((id) =>
    !lost.includes(id) && margin.reasons.some(({ node, name }) => node === id && !isIntended(name))
  );
  const writes = ({ then }: typeof effect) => then === "writes_go_on" || then === "another_leads";
  const depends = margin.losses < lost.length && writes(effect) &&
    !writes(outcomeOf(gathered, [...lost, ...dependsOn]));
  return depends ? { ...effect, dependsOn } : effect;
}

export function describeDependency({ dependsOn }: Pick<Loss, "dependsOn">): string {
  return dependsOn ? `, but only with the unhealthy ${listed(dependsOn, "or")}` : "";
}

/** Whether commits would wait while this replica's server is stopped, and do not wait now. */
export function isLastAcknowledger({ nodes, view }: Gathered, id: string): boolean {
  const able = nodes.filter((node) => acknowledges(node, view.id));
  return able.length === view.quorum.k && able.some((node) => node.id === id);
}

function outcomeOf(gathered: Gathered, lost: readonly string[]): Omit<Loss, "node"> {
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
  return { then: "another_leads", successor, ...warning && { warning: warning.name } };
}

/** The number of voters that cannot vote now. */
export function unavailableVoters(gathered: Gathered): number {
  return gathered.view.voters.length - nextLeader(gathered).votes;
}

function acknowledges(node: StatusResult, leader: string): boolean {
  return "ok" in node && node.ok.leader === leader && canAcknowledge(node.ok);
}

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
export function zoneLosses(gathered: ClusterView): readonly ZoneLoss[] {
  if (!hasServingPrimary(gathered)) return [];
  const { view } = gathered;
  const voters = statusesOf(gathered.nodes).filter(({ id, zone }) =>
    view.voters.includes(id) && zone !== ""
  );
  return [...Map.groupBy(voters, ({ zone }) => zone)].map(([zone, members]) => {
    const nodes = members.map(({ id }) => id);
    return {
      zone,
      nodes,
      ...effectOfLosing(gathered, nodes),
      lossless: isLossless(gathered, nodes),
    };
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

/** A standby has no writes of clients; a failure affects its replication instead. */
export function lossImpacts({ view }: ClusterView) {
  return view?.upstream
    ? {
      writes_go_on: "replication continues",
      writes_wait: "replication is blocked",
      writes_down: "replication is down",
    }
    : {
      writes_go_on: "writes continue",
      writes_wait: "writes are blocked",
      writes_down: "writes are down",
    };
}

/** One line for each zone. */
export function zoneLines(gathered: ClusterView): readonly string[] {
  return zoneLosses(gathered).map(({ zone, then, successor, warning, lossless, ...loss }) => {
    const writes = {
      ...lossImpacts(gathered),
      another_leads: `${successor} ${
        warning === undefined ? "takes over" : `may take over (${warning})`
      }`,
    };
    const data = lossless ? "no data is lost" : "ACKNOWLEDGED WRITES MAY BE LOST";
    return `If zone ${zone} is lost: ${writes[then]}${describeDependency(loss)}, and ${data}`;
  });
}

/** A warning for a layout over several zones that protects less than it appears to. */
export function zoneAdvice(gathered: ClusterView): readonly Advice[] {
  const { view } = gathered;
  const losses = zoneLosses(gathered);
  // A reduced failure tolerance has its own advice.
  if (view === null || losses.length < 2 || view.margin.reasons.length > 0) return [];
  return losses.filter(({ lossless }) => !lossless).map(({ zone }) => ({
    node: view.id,
    name: "zone_loses_writes",
    message: `acknowledged writes may exist only in zone ${zone}: spread the voters so that ` +
      `the primary's zone has at most ${view.quorum.k} of them`,
  }));
}
