/** Gives members new addresses in the state of one stopped agent. Terms, votes and promises stay. Pure. */
import type { Member, Membership } from "../raft/model/types.ts";
import type { Stored } from "../agent/state/store.ts";

/** New `host:port` by old `host:port`. */
export type Addresses = ReadonlyMap<string, string>;

/** Why these changes do not fit the member list; null if they do, also if they were made already. */
export function whyNotReaddressed(members: readonly string[], addresses: Addresses): string | null {
  const targets = [...addresses.values()];
  for (const [from, to] of addresses) {
    // A repeated command could not tell whether the change was made already.
    if (addresses.has(to)) return `${to} is both an old and a new address: change it in two steps`;
    if (targets.indexOf(to) !== targets.lastIndexOf(to)) return `two members would get ${to}`;
    if (members.includes(from) && members.includes(to)) return `${to} is another member's address`;
    if (!members.includes(from) && !members.includes(to)) {
      return `${from} is not a member; the members are ${members.join(", ")}`;
    }
  }
  return null;
}

/** Every host computes the same list from the same list, so its version does not change. */
export function applyAddresses(stored: Stored, addresses: Addresses): Stored {
  const { membership } = stored.durable;
  if (membership === null) return stored;
  const renamed = replaced(stored, addresses) as Stored;
  const { epoch, override } = membership;
  // The replication account is derived from `id` and `since`. It must not be that of a removed member
  // that once had the new address, because that account is locked.
  const members = membership.members.map((member): Member => {
    const id = addresses.get(member.id) as Member["id"] | undefined;
    return id === undefined ? member : { ...member, id, since: epoch };
  }).toSorted((one, other) => one.id < other.id ? -1 : 1);
  const list: Membership = {
    ...renamed.durable.membership ?? membership,
    members,
    // These are names of locked accounts, which do not change.
    ...override === undefined ? {} : { override },
  };
  // Only a promotion can create the new replication accounts: on a resumed primary, that commit would
  // wait for the replicas that need them.
  const { term, resigned, member, lastLeader } = stored.durable;
  const self = membership.members.find((entry) => entry.member === member)?.id;
  const ended = lastLeader?.term === term && lastLeader.id === self;
  return {
    ...renamed,
    durable: { ...renamed.durable, membership: list, resigned: ended ? term : resigned },
  };
}

/** Votes, the last leader and a scheduled switchover name members too. */
function replaced(value: unknown, addresses: Addresses): unknown {
  if (typeof value === "string") return addresses.get(value) ?? value;
  if (Array.isArray(value)) return value.map((entry) => replaced(entry, addresses));
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, entry]) => [key, replaced(entry, addresses)]),
  );
}
