/**
 * Who is preferred among nodes that hold everything: data is compared before. A node that never takes writes comes
 * after all others (see interim.ts), then one that would keep clients waiting while it applies.
 */
import type { Reason } from "./reason.ts";
import type { Config, Millis, NodeId } from "./types.ts";

/** Of a node whose configuration says nothing, and of agents before it. */
export const PRIORITY_MAX = 100;

/** A few milliseconds' worth of transactions. */
const unappliedMax = 200;

/** What operators say about a node. */
export interface Policy {
  readonly priority?: number;
  readonly zone?: string;
}

export interface Preference extends Policy {
  /** Transactions that it would apply before it opens. */
  readonly unapplied: number;
}

/** Below 0: the first one is preferred. `zone` is the last leader's: its own successors come first among equals. */
export function comparePreference(one: Preference, other: Preference, zone = ""): number {
  const closed = ({ priority }: Policy) => Number(priority === 0);
  const slow = ({ unapplied }: Preference) => Number(unapplied > unappliedMax);
  return closed(one) - closed(other) || slow(one) - slow(other) ||
    comparePolicy(one, other, zone) || one.unapplied - other.unapplied;
}

function comparePolicy(one: Policy, other: Policy, zone: string): number {
  const far = (node: Policy) => Number(zone !== "" && node.zone !== zone);
  const { priority: left = PRIORITY_MAX } = one;
  const { priority: right = PRIORITY_MAX } = other;
  return right - left || far(one) - far(other);
}

/** Whom operators prefer as the next leader; empty where they tell nobody from the others. */
export function preferred(
  nodes: readonly (Policy & { readonly id: NodeId })[],
  zone: string,
): readonly NodeId[] {
  const [best] = nodes.toSorted((one, other) => comparePolicy(one, other, zone));
  if (best === undefined) return [];
  const first = nodes.filter((node) => comparePolicy(node, best, zone) === 0);
  return first.length === nodes.length ? [] : first.map(({ id }) => id);
}

/** Why no client ever writes to this server, though the node may lead for a moment; null for most. */
export function readOnlyPolicy({ priority, superIdle }: Config): Reason | null {
  if (superIdle) return { name: "super_idle" };
  return priority === 0 ? { name: "priority_zero" } : null;
}

/** Is that all that stands against a node, by what it told? */
export function isNeverWritable({ unfitName }: { readonly unfitName?: string }): boolean {
  return unfitName === "super_idle" || unfitName === "priority_zero";
}

/** What the others are told. */
export function policyField({ priority, superIdle, zone }: Config): Policy {
  const told = superIdle ? 0 : priority;
  return { ...told === PRIORITY_MAX ? {} : { priority: told }, ...zone === "" ? {} : { zone } };
}

/** How long a node leaves the first word to those that are preferred; nothing at the highest priority. */
export function priorityWaitMs({ priority, electionMs }: Config): Millis {
  return (PRIORITY_MAX - priority) / PRIORITY_MAX * electionMs / 2;
}
