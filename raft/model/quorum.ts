/**
 * Quorum arithmetic. `q + k >= n` ensures that every election sees every acknowledged write. `2q >
 * n` ensures that a term has at most one leader.
 */
import type { Durable, Member, Membership, NodeId, Reduction, Replica } from "./types.ts";

/** n voters, q votes per election (including the candidate's), k acknowledgements per commit. */
export interface Quorum {
  readonly n: number;
  readonly q: number;
  readonly k: number;
}

/** Sizes for `n` voters. n = 0 gives q = 1, so that an empty list can never elect. */
export function quorumOf(n: number): Quorum {
  const q = Math.floor(n / 2) + 1;
  return { n, q, k: Math.max(0, n - q) };
}

/** Formats a count: "1 acknowledgement", "2 acknowledgements". */
export function counted(count: number, singular: string, many = `${singular}s`): string {
  return `${count} ${count === 1 ? singular : many}`;
}

/** Sizes for a member list; a leaving member still votes. */
export function quorum(membership: Membership): Quorum {
  const sizes = quorumOf(voters(membership).length);
  return isVacant(membership) || membership.pairWaits ? { ...sizes, k: sizes.k + 1 } : sizes;
}

/** Whether the voters are two servers, and neither a witness nor a replacement belongs to them. */
export function isPair(membership: Membership | null): boolean {
  if (membership === null || membership.vacancy || membership.reduced) return false;
  const all = voters(membership);
  return all.length === 2 && all.every(({ kind }) => kind === "voter");
}

/** Sets `pairWaits` in a changed list, which has it only if its voters are a pair. */
export function withPairWaiting({ pairWaits: _, ...list }: Membership, waits: boolean): Membership {
  return waits && isPair(list) ? { ...list, pairWaits: true } : list;
}

/** The list of a pair whose operator has chosen asynchronous commits. */
export function withoutWaiting({ pairWaits: _, ...list }: Membership): Membership {
  const { override } = list;
  return override ? { ...list, override: { ...override, asynchronousByChoice: true } } : list;
}

/** Whether a voter has left, and its replacement has no vote yet. */
export function isVacant(membership: Membership): boolean {
  return membership.vacancy === true && voters(membership).length % 2 === 0;
}

/** The voters with a server, including one that is leaving, which may still acknowledge. */
export function serversOf(membership: Membership): readonly NodeId[] {
  return voters(membership).filter(({ kind }) => kind !== "witness").map(({ id }) => id);
}

/**
 * Votes needed to win an election. Under an unsettled list, the election must also see every write
 * made under the previous list. That list may be one voter smaller with a smaller k, so an
 * odd-sized list needs one more vote. After a forced failover all votes are needed, because any
 * survivor may have the only copy of a transaction.
 */
export function votesNeeded(membership: Membership): number {
  const { n, q } = quorum(membership);
  if (membership.unsettled !== true) return q;
  if (membership.override !== undefined && membership.override.term === membership.term) return n;
  return n % 2 === 1 ? Math.min(n, q + 1) : q;
}

/** Whether this node is the last leader that it knows, and has lowered its wait count. */
export function isLowered({ membership, loweredTerm, lastLeader }: Durable): boolean {
  return loweredTerm !== undefined && loweredTerm === lastLeader?.term &&
    loweredTerm === membership?.reduced?.term;
}

/** The acknowledgements that a commit needs while this node is the primary. */
export function waitCount(durable: Durable): number {
  return durable.membership === null
    ? 0
    : quorum(durable.membership).k - Number(isLowered(durable));
}

/**
 * Whether a fence releases waiting commits, instead of killing the server so that they can be
 * rewound. A rewind needs another primary, and two cases make that unlikely. In a pair, or if this
 * node has lowered its count to 0, every election needs its vote. If it suspends writes, it has no
 * replica that could take over.
 */
export function releasesCommits(durable: Durable): boolean {
  return isLowered(durable) && waitCount(durable) === 0 || isSuspended(durable) ||
    durable.membership?.pairWaits === true;
}

/** Whether writes are suspended until a replica is restored; see `suspension.ts`. */
export function isSuspended({ membership }: Pick<Durable, "membership">): boolean {
  return membership?.access?.readOnly === true && membership.access.suspended !== undefined;
}

/**
 * The wait count to which a leader with this minimum could go down, or null. Only with a witness and an
 * odd number of voters, counting a vacancy, can a quorum have too few servers.
 */
export function reducedCount({ membership }: Durable, minimum: number): number | null {
  if (membership === null || membership.unsettled) return null;
  const { members, override, vacancy = false } = membership;
  const { n, k } = quorum(membership);
  const isChanging = !vacancy && members.some(({ kind }) => kind === "leaving") ||
    override !== undefined && override.shut < override.former.length;
  const hasOneWitness = serversOf(membership).length === n - 1;
  return !isChanging && hasOneWitness && (n % 2 === 1 || vacancy) && k > minimum ? k - 1 : null;
}

/** The lowest wait count that a leader with this minimum would use. */
export function lowestCount(durable: Durable, minimum: number): number {
  const { membership } = durable;
  if (membership === null) return 0;
  const { k } = quorum(membership);
  return isPair(membership) ? Math.min(k, minimum) : reducedCount(durable, minimum) ?? k;
}

/**
 * Whether these voters have every write that was acknowledged under the record, and keep its leader from
 * completing another. Each such write is on that leader and `k` other servers.
 */
export function coversReduction(
  reduced: Pick<Reduction, "leader" | "k" | "servers"> | null | undefined,
  ids: readonly NodeId[],
): boolean {
  if (!reduced || ids.includes(reduced.leader)) return true;
  return reduced.servers.filter((id) => !ids.includes(id)).length <= reduced.k;
}

/** Members with a vote. */
export function voters(membership: Membership): readonly Member[] {
  return membership.members.filter((member) => canVote(member));
}

/** Ids of all voting members except `id`. Empty without a list. */
export function otherVoters(membership: Membership | null, id: NodeId): readonly NodeId[] {
  if (membership === null) return [];
  return voters(membership).map((voter) => voter.id).filter((voter) => voter !== id);
}

/** Members whose acknowledgements count. A new voter acknowledges only once the list is settled. */
export function ackers({ members, newVoter }: Membership): readonly Member[] {
  return members.filter(({ id, kind }) => kind === "voter" && id !== newVoter);
}

/** The identity from which a member's replication account is derived. */
export function replicaOf({ id, since = 0 }: Pick<Member, "id" | "since">): Replica {
  return { id, since };
}

/** Members that may replicate from the primary: all except witnesses and leaving members. */
export function replicas(membership: Membership): readonly Replica[] {
  return membership.members.filter(({ kind }) => kind !== "witness" && kind !== "leaving")
    .map((member) => replicaOf(member));
}

/** A leaving member votes until the list without it is stored. */
export function canVote(member: Pick<Member, "kind">): boolean {
  return member.kind === "voter" || member.kind === "witness" || member.kind === "leaving";
}

/** Whether both lists have the same voters. */
export function sameVoters(one: Membership, other: Membership): boolean {
  const ids = (list: Membership) => voters(list).map(({ id }) => id).sort().join();
  return ids(one) === ids(other);
}

/** The node's entry, or undefined if it is not a member. */
export function memberOf(membership: Membership | null, id: NodeId): Member | undefined {
  return membership?.members.find((member) => member.id === id);
}

/** The witness that has a vote, or undefined. While one replaces another, the first in the list. */
export function witnessOf(membership: Membership | null): Member | undefined {
  return membership?.members.find(({ kind }) => kind === "witness");
}

/** Whether a forced failover has left too few voters for semi-sync. */
export function isForcedAsynchronous(membership: Membership | null): boolean {
  if (membership?.override === undefined) return false;
  return quorum(membership).k === 0 && !membership.override.asynchronousByChoice;
}

/** Whether a forced failover evicted the node and it has not been added again. */
export function wasEvicted(membership: Membership | null, id: NodeId): boolean {
  return memberOf(membership, id) === undefined &&
    membership?.override?.former.some((former) => former.id === id) === true;
}

/**
 * Whether the other voters can elect a leader without this one. With one or two voters they cannot,
 * so the leader needs no lease.
 */
export function othersCanElect(membership: Membership): boolean {
  const { n, q } = quorum(membership);
  return n - 1 >= q;
}

/**
 * How many more reachable voters can fail while an election remains possible. Negative if the
 * quorum is already lost.
 */
export function toleratedFailures(membership: Membership, answering: number): number {
  return answering - quorum(membership).q;
}

// Ordering of member lists. As with Raft log entries, the term of the leader that wrote a list is
// compared first: two leaders may have given different lists the same number, and the later leader
// was elected without knowing the other list (Raft, section 5.4.1).

/** The fields by which lists are ordered. */
export interface ListVersion {
  /** The term of the leader that wrote the list. Omitted for the bootstrap list. */
  readonly term?: number;
  readonly epoch: number;
}

/** The list as a leader writes it under a new version, which always has the field `reduced`. */
export function withVersion(list: Membership, term: number, epoch: number): Membership {
  return { reduced: null, ...list, term, epoch };
}

/** Whether the first list is newer. Any list is newer than none. */
export function isNewer(theirs: ListVersion, mine: ListVersion | null): boolean {
  if (mine === null) return true;
  const theirTerm = theirs.term ?? 0;
  const myTerm = mine.term ?? 0;
  return theirTerm > myTerm || (theirTerm === myTerm && theirs.epoch > mine.epoch);
}

/** Whether both are the same list. One may be settled and the other not. */
export function isSame(one: ListVersion, other: ListVersion): boolean {
  return !isNewer(one, other) && !isNewer(other, one);
}

/**
 * Whether `copy` may have had the record of `list`. Agents up to 0.7.0 drop the field, and nothing
 * else in their requests for votes identifies them. Electing one would lose acknowledged writes.
 */
export function lacksReduction(
  copy: ListVersion & Pick<Membership, "reduced">,
  list: Membership,
): boolean {
  return Boolean(list.reduced) && copy.reduced === undefined;
}

/** Whether `copy` is `list` without its record of unlogged writes, which 0.9.0 drops. */
export function lacksUnlogged(
  copy: ListVersion & Pick<Membership, "unlogged">,
  list: Membership,
): boolean {
  const isRequired = list.unlogged !== undefined && !list.unlogged.ended;
  return isRequired && copy.unlogged === undefined && isSame(copy, list);
}

/** Whether a list from a candidate or a voter replaces this node's own. */
export function supersedes(theirs: Membership, mine: Membership | null): boolean {
  return theirs.cluster === mine?.cluster && isNewer(theirs, mine) && !lacksReduction(theirs, mine);
}

/** The list version that a member reported as stored. */
export function storedBy(
  reply: { readonly listTerm: number; readonly epoch: number } | undefined,
): ListVersion {
  return { term: reply?.listTerm ?? 0, epoch: reply?.epoch ?? 0 };
}
