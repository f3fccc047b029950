/** The two documented timings, and the limits that follow from a configuration's timeouts. */

/** The default. It causes no failover for a disturbance of up to 2 s. */
export const standardTiming = { heartbeatMs: 200, electionMs: 3000, vipLeaseMs: 2000 } as const;

/** With a virtual IP, the election timeout must outlast its lease. */
export const fastTiming = { electionMs: 1000, electionMsWithVip: 1200, vipLeaseMs: 1000 } as const;

/** With the fast timing, a server that a signal has stopped for this long counts as hung. */
const fastStoppedMs = 260;

/** The default fence timeout and lease, which together end 50 ms before an election can start. */
export function defaultTiming(electionMs: number, givenFenceMs: number | null = null) {
  const fenceMs = givenFenceMs ?? Math.min(500, Math.floor(electionMs / 4));
  return { fenceMs, leaseMs: electionMs - fenceMs - 50 };
}

/** Each heartbeat renews the virtual IP, so it must outlast two. The kernel counts whole seconds. */
function shortestVipLeaseMs(heartbeatMs: number): number {
  return Math.ceil(2 * heartbeatMs / 1000) * 1000;
}

function longestVipLeaseMs({ electionMs }: MemberTiming): number {
  return Math.floor((electionMs - 101) / 1000) * 1000;
}

export function defaultVipLeaseMs({ heartbeatMs, electionMs }: MemberTiming): number {
  const timing = electionMs >= standardTiming.electionMs ? standardTiming : fastTiming;
  return Math.max(timing.vipLeaseMs, shortestVipLeaseMs(heartbeatMs));
}

/** What a member's configuration says. `vipLeaseMs` is absent without a virtual IP. */
export interface MemberTiming {
  readonly heartbeatMs: number;
  readonly electionMs: number;
  readonly vipLeaseMs?: number | undefined;
}

interface OwnTiming extends MemberTiming {
  readonly leaseMs: number;
  readonly fenceMs: number;
}

/**
 * The timing that suits all voters. The leader's lease and its fence end before the first of them
 * can campaign, and the virtual IP lasts no longer than any successor waits for it. Heartbeats have
 * the longest interval that fits, so that those of a slower leader do not count as late.
 *
 * No lease gets too short for this member's own heartbeats, which would end it in a healthy cluster.
 */
export function commonTiming(own: OwnTiming, voters: readonly MemberTiming[]): OwnTiming {
  const all = [own, ...voters];
  const electionMs = Math.min(...all.map((voter) => voter.electionMs));
  const isShorter = electionMs < own.electionMs;
  const fenceMs = Math.min(own.fenceMs, isShorter ? defaultTiming(electionMs).fenceMs : Infinity);
  const limitMs = Math.max(defaultTiming(electionMs, fenceMs).leaseMs, 2.5 * own.heartbeatMs);
  const leaseMs = Math.min(own.leaseMs, isShorter ? limitMs : Infinity);
  // A witness has no lease, but the address must expire before its election timeout too.
  const vipLeaseMs = own.vipLeaseMs && Math.min(
    own.vipLeaseMs,
    ...voters.map((voter) =>
      Math.max(voter.vipLeaseMs ?? longestVipLeaseMs(voter), shortestVipLeaseMs(own.heartbeatMs))
    ),
  );
  const fitting = voters.map((voter) => voter.heartbeatMs)
    .filter((ms) => 2 * ms < leaseMs && 2 * ms <= (vipLeaseMs ?? Infinity));
  const heartbeatMs = Math.max(own.heartbeatMs, ...fitting);
  return { heartbeatMs, electionMs, leaseMs, fenceMs, vipLeaseMs };
}

interface TimingKeys {
  readonly raft: {
    readonly heartbeatMs: number;
    readonly electionMs: number;
    readonly leaseMs: number | null;
    readonly fenceMs: number | null;
    readonly missedHeartbeatsMax: number | null;
  };
  readonly mysql: { readonly pingMs: number; readonly missedPingsMax: number | null };
}

export function deriveTiming({ raft, mysql }: TimingKeys) {
  const isStandard = raft.electionMs >= standardTiming.electionMs;
  // The lower counts amount to 2 s, which the standard timing must tolerate.
  const missedHeartbeatsMax = raft.missedHeartbeatsMax ?? (isStandard ? 15 : 10);
  const missedPingsMax = mysql.missedPingsMax ?? (isStandard ? 3 : 2);
  const { fenceMs, leaseMs } = defaultTiming(raft.electionMs, raft.fenceMs);
  const missedMs = raft.heartbeatMs * missedHeartbeatsMax;
  const hungMs = isStandard && mysql.missedPingsMax === null
    ? raft.electionMs
    : Math.min(raft.electionMs, mysql.pingMs * missedPingsMax);
  return {
    raft: { missedHeartbeatsMax, fenceMs, leaseMs: Math.min(raft.leaseMs ?? leaseMs, missedMs) },
    mysql: {
      missedPingsMax,
      /** A server that is unresponsive for this long counts as hung, unless it was slow before. */
      hungMs,
      /** The same for a server that a signal has stopped. */
      stoppedMs: Math.max(fastStoppedMs, isStandard ? hungMs : 0),
    },
  };
}
