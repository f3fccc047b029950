/**
 * Ordering of member lists. As with Raft log entries, the term of the leader that wrote a list is
 * compared first: two leaders may have given different lists the same number, and the later leader
 * was elected without knowing the other list (Raft, section 5.4.1).
 */

/** The fields by which lists are ordered. */
export interface ListVersion {
  /** The term of the leader that wrote the list. Omitted for the bootstrap list. */
  readonly term?: number;
  readonly epoch: number;
}

/** Whether the first list is newer. Any list is newer than none. */
export function isNewer(theirs: ListVersion, mine: ListVersion | null): boolean {
  if (mine === null) return true;
  const [theirTerm, myTerm] = [theirs.term ?? 0, mine.term ?? 0];
  return theirTerm > myTerm || (theirTerm === myTerm && theirs.epoch > mine.epoch);
}

/** Whether both are the same list. One may be settled and the other not. */
export function isSame(one: ListVersion, other: ListVersion): boolean {
  return !isNewer(one, other) && !isNewer(other, one);
}

/** The list version that a member reported as stored. */
export function storedBy(
  reply: { readonly listTerm: number | null; readonly epoch: number } | undefined,
): ListVersion {
  return { term: reply?.listTerm ?? 0, epoch: reply?.epoch ?? 0 };
}
