/**
 * Bugs that can be injected into the model's servers and procedures. The simulator must find each.
 */
import type { Outsiders } from "../../raft/data/outsiders.ts";
import type { State } from "../../raft/model/state.ts";
import type { Config } from "../../raft/model/types.ts";

interface RuleInput {
  readonly config: Config;
  readonly state: State;
}

export interface Flaws {
  /** A restarted server is writable at once. */
  readonly bootsOpen?: boolean;
  /** A restarted server keeps replicating from its old source. */
  readonly bootsReplicating?: boolean;
  /** Changes what decides the switchover from a primary that clients cannot reach. */
  readonly switchoverRuleSees?: (given: RuleInput) => RuleInput;
  /** Changes what the leader remembers of the semi-sync sessions. */
  readonly outsiders?: (memory: Outsiders) => Outsiders;
  /** The vote does not stop the receiver. */
  readonly freezeLeavesReceiver?: boolean;
  /** The reported GTID set omits received but unapplied transactions. */
  readonly heldIsExecuted?: boolean;
  /** The GTID set is read before the receiver is stopped. */
  readonly freezeReadsFirst?: boolean;
  /** A relay log that was purged since the last poll counts as complete. */
  readonly freezeTrustsEmptied?: boolean;
  /** An unreadable relay log is discarded although others may depend on it. */
  readonly emptiesFreely?: boolean;
  /** A replica's fence waits for the end of its applier's statement. */
  readonly fenceAwaitsApplier?: boolean;
  /** Semi-sync is disabled while clients wait, which reports their commits as successful. */
  readonly fenceReleasesFirst?: boolean;
  /** A slow fence ends in a clean shutdown, which reports waiting commits as successful. */
  readonly fenceStopsCleanly?: boolean;
  /** The fence does not wait for a running statement. */
  readonly fenceForgetsLate?: boolean;
  /** The fence does not abort the leadership's operations. */
  readonly fenceKeepsScope?: boolean;
  /** A working primary gets only fence-timeout. */
  readonly killsAtFenceTimeout?: boolean;
  /** A stopping agent does not let the replicas acknowledge the last commits. */
  readonly killsLastCommits?: boolean;
  /** A server that continued alone is killed for its waiting commits, although it is never rewound. */
  readonly killsServerAlone?: boolean;
  /** A fence times out although it only waits for a rollback. */
  readonly killsInRollback?: boolean;
  /** A server that is too busy to answer counts as frozen. */
  readonly overloadIsFrozen?: boolean;
  /** A server counts as writable from the start of its promotion. */
  readonly candidateIsPrimary?: boolean;
  /** A starting server counts as a primary that is shutting down. */
  readonly startIsShutdown?: boolean;
  /** A server is promoted without semi-sync. */
  readonly opensWithoutSemiSync?: boolean;
  /** A server is promoted before its relay log is applied. */
  readonly opensBeforeApplied?: boolean;
  /** A demotion reports its GTID set while commits wait. */
  readonly closeReadsEarly?: boolean;
  /** A fence reports success before it starts. */
  readonly fenceLies?: boolean;
  /** A promotion turns off super_read_only but ignores read_only. */
  readonly opensHalf?: boolean;
  /** The source is changed while the applier is stopped. */
  readonly changesBesideStopped?: boolean;
  /** A membership change neither sets nor verifies the wait count. */
  readonly arrangesNothing?: boolean;
  /** A removal kills the replica's connection but does not lock its account. */
  readonly removesWithoutLock?: boolean;
  /** No no-op commit releases commits whose acknowledgement was lost. */
  readonly neverNudges?: boolean;
  /** A promotion continues on a restarted server, as with a reconnecting pool. */
  readonly reconnects?: boolean;
  /**
   * sync_binlog is not 1, so a power loss removes the primary's last commits from its binary log.
   */
  readonly binlogUnsynced?: boolean;
  /** A replica's errant transactions count as part of its GTID set. */
  readonly errantCounts?: boolean;
  /** A replica connects to a leader without first committing its errant transactions as empty ones. */
  readonly skipsNothing?: boolean;
  /** An errant transaction is forgotten as soon as the primary has its GTID. */
  readonly forgetsAccepted?: boolean;
  /** A rewound server reuses the rewound GTIDs. */
  readonly rewindKeepsUuid?: boolean;
  /** A former leader rewinds before a later leader shows which writes were acknowledged. */
  readonly rewindsEarly?: boolean;
  /** A resigning leader keeps the virtual IP until its lease expires. */
  readonly addressKept?: boolean;
  /** With mixed timings, the leader's lease or the virtual IP lasts as long as its own file says. */
  readonly leaseIgnoresVoters?: boolean;
  readonly addressIgnoresVoters?: boolean;
  /** Removing the virtual IP fails in a switchover. The unmodified core tolerates this. */
  readonly addressRemovalFails?: boolean;
  /** The virtual IP is renewed without a fresh quorum confirmation. */
  readonly addressUnverified?: boolean;
  /** A new leader does not wait for the old leader's virtual IP lease. */
  readonly addressTakenAtOnce?: boolean;
  /** An address that a late command brought back is not removed again. */
  readonly addressBroughtBack?: boolean;
  /** An address that was removed while the leader's lease had expired is not renewed afterwards. */
  readonly addressNotRestored?: boolean;
  /** Writes of the state file do not wait for each other, so an older state can replace a newer one. */
  readonly writesUnordered?: boolean;
  /** An adopted primary leads before its asynchronous commits are replicated. */
  readonly adoptsUnprotected?: boolean;
  /** A primary with too few replicas opens no guard sessions. */
  readonly shutdownUnguarded?: boolean;
  /** No watcher outlives an agent. */
  readonly agentUnwatched?: boolean;
  /** A watcher opens the guard sessions only after it has seen the replicas leave. */
  readonly watcherAwaitsLoss?: boolean;
  /** A watcher does not wait for the agent's restart. */
  readonly watcherFencesAtOnce?: boolean;
  /** super_read_only is turned off for the term marker in a read-only cluster too. */
  readonly markerAdmitsSuper?: boolean;
  /** A standby keeps its relay log when the upstream's term changes. */
  readonly upstreamRelayLogKept?: boolean;
  /** A clone keeps the GTIDs of the data that it replaces. */
  readonly seedKeepsGtids?: boolean;
  /** A standby compares only GTID sets with its upstream. */
  readonly reuseUnnoticed?: boolean;
  /** A standby is promoted without waiting for the upstream's final GTID set. */
  readonly promotesEarly?: boolean;
  /** After a forced promotion, the old site counts as read-only before it has confirmed that. */
  readonly oldSiteCalledOnce?: boolean;
}
