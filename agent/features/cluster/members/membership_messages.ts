/** Warnings about the impact of a membership change. */
import type { MemberChange } from "../../../../raft/model/event.ts";
import { memberOf, quorumOf, voters, witnessOf } from "../../../../raft/model/quorum.ts";
import type { Membership } from "../../../../raft/model/types.ts";

export type KnownChange = MemberChange & { readonly witness?: boolean };

/** `membership` is the list before the change. Most changes need no warning. */
export function describeChangeImpact(
  membership: Membership | null,
  change: KnownChange,
  minimum: number,
): readonly string[] {
  if (membership === null) return [];
  if (change.kind === "remove") return removalImpact(membership, change, minimum);
  return change.witness === true ? witnessImpact(membership) : [];
}

/** Warns if the witness replaces another one, or adds no failure tolerance. */
function witnessImpact(membership: Membership): readonly string[] {
  const before = witnessOf(membership);
  if (before !== undefined) {
    return [`${before.id} is no longer the witness, and leaves: a cluster can have only one`];
  }
  const { n, q } = quorumOf(voters(membership).length);
  const grown = quorumOf(n + 1);
  if (n < 2 || grown.n - grown.q > n - q) return [];
  return [
    `${grown.n} voters tolerate no more failures than ${n}: a witness helps with an even number of servers`,
  ];
}

/** Warns if fewer than three voters remain. */
function removalImpact(
  membership: Membership,
  change: MemberChange & { readonly kind: "remove" },
  minimum: number,
): readonly string[] {
  const votes = voters(membership).filter(({ kind }) => kind !== "leaving");
  const stay = votes.filter(({ id }) => id !== change.id);
  if (memberOf(membership, change.id) === undefined || stay.length === votes.length) return [];
  const { n, k } = quorumOf(stay.length);
  if (k > 0 || n === 0) return [];
  if (n === 1) {
    return ["One voter is left: commits wait for no replica, and there is no failover"];
  }
  if (membership.reduced) return [];
  if (change.replaced) return ["Until a third voter joins, commits need both remaining voters"];
  const commits = minimum > 0
    ? "writes stop while either is down"
    : "commits no longer wait for acknowledgements, so a failure of the primary can lose writes";
  return [`Two voters are left: ${commits}, and an election needs both nodes`];
}
