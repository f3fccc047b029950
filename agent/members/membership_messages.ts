/** The member list in sentences for operators: where it is stored, and what a removal costs. */
import type { MemberChange } from "../../raft/event.ts";
import { memberOf, quorumOf, voters } from "../../raft/quorum.ts";
import type { Config, Membership, NodeId } from "../../raft/types.ts";
import { hasStored } from "../../raft/peer_status.ts";
import type { State } from "../../raft/state.ts";

export function isWitness(membership: Membership | null, id: string): boolean {
  return memberOf(membership, id as NodeId)?.kind === "witness";
}

/** A change, and of a node that is added what it says of itself. */
export type KnownChange = MemberChange & { readonly witness?: boolean };

/** What a change is going to cost, by the list before it; mostly nothing. */
export function describeChangeImpact(
  membership: Membership | null,
  change: KnownChange,
): readonly string[] {
  if (membership === null) return [];
  return change.kind === "remove"
    ? removalMeans(membership, change)
    : change.witness === true
    ? witnessMeans(membership)
    : [];
}

/** One sentence where another witness goes for it, or where it helps nobody. */
function witnessMeans(membership: Membership): readonly string[] {
  const before = membership.members.find(({ kind }) => kind === "witness");
  if (before !== undefined) {
    return [`${before.id} was the witness until now, and leaves: a cluster has one`];
  }
  const { n, q } = quorumOf(voters(membership).length);
  const grown = quorumOf(n + 1);
  if (n < 2 || grown.n - grown.q > n - q) return [];
  return [
    `${grown.n} voters survive no more losses than ${n}: a witness helps an even number of servers`,
  ];
}

/** One sentence where few voters stay, none elsewhere. */
function removalMeans(
  membership: Membership,
  change: MemberChange & { readonly kind: "remove" },
): readonly string[] {
  const votes = voters(membership).filter(({ kind }) => kind !== "leaving");
  const stay = votes.filter(({ id }) => id !== change.id);
  if (memberOf(membership, change.id) === undefined || stay.length === votes.length) return [];
  const { n, k } = quorumOf(stay.length);
  if (k > 0 || n === 0) return [];
  if (n === 1) return ["One voter is left (n=1): nothing survives its loss, and nobody takes over"];
  return [
    "Two voters are left (n=2, k=0): writes no longer wait for acknowledgements, so a loss of the " +
    "leader may lose writes, and neither can take over without the other",
  ];
}

/** One sentence for those that stored the list, one for those that have not yet; none elsewhere. */
export function describeListPropagation(config: Config, state: State): readonly string[] {
  const { membership } = state.durable;
  if (state.role !== "leader" || membership === null) return [];
  const ids = (stored: boolean) =>
    membership.members.map(({ id }) => id)
      .filter((id) => hasStored(config, state, { id, list: membership }) === stored).join(", ");
  const missing = ids(false);
  const stored = `Member list ${membership.epoch} is stored on ${ids(true)}`;
  return missing === ""
    ? [stored]
    : [stored, `Not yet on ${missing}: it comes with the leader's next heartbeat that arrives`];
}
