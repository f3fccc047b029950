/** The error for a request that needs a leader when there is none. */

/** A node outside a cluster will never have a leader, so it gets different advice. */
export function noLeaderError(member: boolean): string {
  return member
    ? "there is no leader: run xenon cluster status to see why"
    : 'this node is not in a cluster: run "xenon cluster add" here to bootstrap one, or on a member to add this node';
}
