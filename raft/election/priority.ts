/**
 * Preference among nodes with equal data; data is always compared first. A node that must stay
 * read-only ranks last (see interim.ts), preceded by nodes whose promotion would fail or not reach the
 * clients, by suspect nodes (see interim.ts), by nodes that a load balancer does not know, and by nodes
 * whose apply backlog would prolong the write downtime. Then come nodes whose objects differ.
 */
import type { Reason } from "../model/reason.ts";
import type { Config, Millis, NodeId } from "../model/types.ts";
import type { ServerView } from "../model/server_view.ts";

/** The default, which messages omit. */
export const PRIORITY_MAX = 100;

/** The limits of a small apply backlog. The count also works while the apply rate is unknown. */
const unappliedMax = 200;
const unappliedMsMax = 500;
/** So many transactions can be in transit on a replica that keeps up. */
export const inTransitMax = 16;

/** A node's configured priority and zone, and what `ServerView` has against its promotion. */
export interface Policy {
  readonly suspect?: boolean;
  readonly reachable?: boolean;
  readonly unrouted?: boolean;
  readonly objectsDiffer?: boolean;
  readonly healthWarning?: string | null;
  readonly priority?: number;
  readonly zone?: string;
}

export interface ApplyLag {
  /** Number of transactions that a node must apply before it can be promoted. */
  readonly unapplied: number;
  /** How long that takes; 0 or absent if unknown. */
  readonly unappliedMs?: Millis;
}

export type Preference = Policy & ApplyLag;

/** The message fields for the apply backlog. */
export function lagField({ unapplied, unappliedMs }: ApplyLag): ApplyLag {
  return unappliedMs ? { unapplied, unappliedMs } : { unapplied };
}

/** How long the applier has been on its current transaction. */
export function applyingMsOf({ applying }: ServerView, at: Millis): Millis {
  return applying === null ? 0 : Math.max(0, at - applying.since);
}

/** 0 for a small backlog, and one more for each doubling. Priority decides only within a class. */
export function lagClass({ unapplied, unappliedMs = 0 }: ApplyLag): number {
  if (unapplied <= inTransitMax) return 0;
  return Math.ceil(Math.log2(Math.max(1, unapplied / unappliedMax, unappliedMs / unappliedMsMax)));
}

/**
 * Negative if the first node is preferred. At equal priority, nodes in `zone` (the last leader's)
 * come first.
 */
export function comparePreference(one: Preference, other: Preference, zone = ""): number {
  const readOnly = ({ priority }: Policy) => Number(priority === 0);
  return readOnly(one) - readOnly(other) || compareSuspicion(one, other) ||
    lagClass(one) - lagClass(other) ||
    comparePolicy(one, other, zone) || one.unapplied - other.unapplied;
}

/** The order in which a resigned leader considers successors that have all the data. */
export function compareSuccessors(one: Preference, other: Preference, zone: string): number {
  const hasWarning = ({ healthWarning = null }: Policy) => Number(healthWarning !== null);
  return compareSuspicion(one, other) || hasWarning(one) - hasWarning(other) ||
    comparePreference(one, other, zone);
}

export function compareSuspicion(one: Policy, other: Policy): number {
  return suspicionRank(one) - suspicionRank(other);
}

function suspicionRank(node: Policy): number {
  if (failsPromotion(node)) return 4;
  if (node.reachable === false) return 3;
  return node.suspect ? 2 : Number(node.unrouted ?? false);
}

/** The checks that the agent declares as "blocked". A test compares the two. */
export const promotionBlockers = [
  "command_missing",
  "sysvars_unsafe",
  "virtual_address",
  "binlog_missing",
  "agent_login_failed",
  "server_unreachable",
  "tls_unavailable",
];

/** Whether a promotion would fail, or not reach the clients. The node may still campaign. */
export function failsPromotion({ healthWarning }: Policy): boolean {
  return promotionBlockers.includes(healthWarning ?? "");
}

function comparePolicy(one: Policy, other: Policy, zone: string): number {
  const otherZone = (node: Policy) => Number(zone !== "" && node.zone !== zone);
  const { priority: left = PRIORITY_MAX } = one;
  const { priority: right = PRIORITY_MAX } = other;
  const differs = ({ objectsDiffer = false }: Policy) => Number(objectsDiffer);
  return compareSuspicion(one, other) || differs(one) - differs(other) || right - left ||
    otherZone(one) - otherZone(other);
}

/** The nodes preferred as the next leader. Empty if all rank equally. */
export function preferred(
  nodes: readonly (Policy & { readonly id: NodeId })[],
  zone: string,
): readonly NodeId[] {
  const [best] = nodes.toSorted((one, other) => comparePolicy(one, other, zone));
  if (best === undefined) return [];
  const first = nodes.filter((node) => comparePolicy(node, best, zone) === 0);
  return first.length === nodes.length ? [] : first.map(({ id }) => id);
}

/** Why this server is configured to stay read-only, even as an interim leader; usually null. */
export function readOnlyPolicy(
  { priority, superIdle }: Pick<Config, "priority" | "superIdle">,
): Reason | null {
  if (superIdle) return { name: "super_idle" };
  return priority === 0 ? { name: "priority_zero" } : null;
}

/** Whether the node's only reported blocker is that it is configured to stay read-only. */
export function isNeverWritable({ ineligibleName }: { readonly ineligibleName?: string }): boolean {
  return ineligibleName === "super_idle" || ineligibleName === "priority_zero";
}

/** The message fields that rank this node. */
export function policyField(
  { priority, superIdle, zone }: Config,
  { suspect, reachable, unrouted, objectsDiffer }: ServerView,
): Policy {
  const reported = superIdle ? 0 : priority;
  return {
    ...reported === PRIORITY_MAX ? {} : { priority: reported },
    ...zone === "" ? {} : { zone },
    ...suspect && { suspect },
    ...reachable !== undefined && { reachable },
    ...unrouted && { unrouted },
    ...objectsDiffer && { objectsDiffer },
  };
}

/** How long a node delays its campaign in favor of higher priorities. 0 at the highest priority. */
export function priorityWaitMs({ priority }: Config, longestMs: Millis): Millis {
  return (PRIORITY_MAX - priority) / PRIORITY_MAX * longestMs;
}
