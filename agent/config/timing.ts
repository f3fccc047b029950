/** The two documented timings, and the limits that follow from a configuration's timeouts. */

/** What `xenon init` writes. It causes no failover for a disturbance of up to 2 s. */
export const standardTiming = { heartbeatMs: 200, electionMs: 3000, vipLeaseMs: 2000 } as const;

/** The fast timing is the built-in default. With a virtual IP, its election must outlast the lease. */
export const fastElectionMsWithVip = 1200;

/** With the fast timing, a server that a signal has stopped for this long counts as hung. */
const fastStoppedMs = 260;

/** The default fence timeout and lease, which together end 50 ms before an election can start. */
export function defaultTiming(electionMs: number, givenFenceMs: number | null = null) {
  const fenceMs = givenFenceMs ?? Math.min(500, Math.floor(electionMs / 4));
  return { fenceMs, leaseMs: electionMs - fenceMs - 50 };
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
