/**
 * Rows that a primary has written without the binary log have no GTID, so votes cannot compare them.
 * The leader names them in the member list instead. Every election sees that list once k + 1 voters
 * have stored it, and only a server that has the rows may then campaign or take over.
 *
 * Each agent reports what its own server has, so a replica is eligible as soon as it is rebuilt.
 */
import type { Reason } from "../model/reason.ts";
import type { Leader } from "../model/state.ts";
import type { Config, Membership, Unlogged, UnloggedVersion } from "../model/types.ts";

/** A server, or its agent's reply. */
interface Holder {
  readonly unlogged?: UnloggedVersion | undefined;
}

type List = Pick<Membership, "unlogged"> | null;

/** The unlogged writes that a primary must have, or null. */
export function requiredUnlogged(list: List): Unlogged | null {
  return list?.unlogged === undefined || list.unlogged.ended ? null : list.unlogged;
}

export function includesUnlogged(whole: UnloggedVersion | undefined, part: UnloggedVersion) {
  return whole?.firstAt === part.firstAt && whole.changedAt >= part.changedAt;
}

/** The required writes, if this server lacks them. */
export function lackedUnlogged(list: List, { unlogged }: Holder): Unlogged | null {
  const required = requiredUnlogged(list);
  return required === null || includesUnlogged(unlogged, required) ? null : required;
}

/** Why this server must not become the primary under the list, or null. */
export function unloggedRefusal(list: List, server: Holder): Reason | null {
  const lacked = lackedUnlogged(list, server);
  return lacked && { name: "unlogged_missing", node: lacked.node, tables: lacked.tables };
}

/** The field of a reply. */
export function unloggedField({ unlogged }: Holder): { readonly unlogged?: UnloggedVersion } {
  if (unlogged === undefined) return {};
  return { unlogged: { firstAt: unlogged.firstAt, changedAt: unlogged.changedAt } };
}

/** What the leader must store in its list; null if that is up to date. */
export function dueUnlogged({ id }: Config, state: Leader): Unlogged | null {
  const { durable: { membership }, server: { unlogged, health }, replies } = state;
  // One list is stored at a time, and a switchover's target keeps its own after the demotion.
  const isBusy = state.change?.stage === "storing" || state.transfer?.stage === "demoting";
  if (membership === null || membership.unsettled || isBusy) return null;
  if (unlogged !== undefined && !includesUnlogged(membership.unlogged, unlogged)) {
    const { firstAt, changedAt, tables } = unlogged;
    return { firstAt, changedAt, tables, node: id };
  }
  const required = requiredUnlogged(membership);
  if (required === null) return null;
  const servers = membership.members.filter((member) =>
    member.id !== id && member.kind !== "witness" &&
    replies[member.id]?.ineligibleName !== "witness"
  );
  // The agent forgets them after a verification that found all members equal.
  const hasEnded = unlogged === undefined && health === "alive" ||
    servers.every((member) => includesUnlogged(replies[member.id]?.unlogged, required));
  return hasEnded ? { ...required, tables: [], ended: true } : null;
}
