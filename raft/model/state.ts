/**
 * The state of a node, by role. Each role has its own fields, so a writable follower cannot be
 * represented.
 */
import type {
  Heartbeat,
  HeartbeatReply,
  Resign,
  ResignReply,
  TransferNotice,
  Vote,
  VoteReply,
} from "./message.ts";
import type { Following } from "./effect.ts";
import type { Reason } from "./reason.ts";
import type {
  Access,
  Durable,
  Incarnation,
  Membership,
  Millis,
  NodeId,
  Position,
  Source,
} from "./types.ts";
import type { ServerView } from "./server_view.ts";
import { waitCount } from "./quorum.ts";

export type State = Follower | Candidate | Leader | Fencing;

/** Fields that every role has. */
export interface Common {
  readonly durable: Durable;
  readonly server: ServerView;
  readonly seed: number;
  /** Number of the last operation. Results with another number are ignored. */
  readonly op: number;
  /**
   * The GTID set of the read-only server with its receiver stopped. Null once it may have changed.
   */
  readonly receiverStopped: {
    readonly position: Position;
    readonly incarnation: Incarnation | null;
  } | null;
  /** The requested replication source. */
  readonly following: Following | null;
  /** A resigned leader's search for its successor. */
  readonly succession: Succession | null;
  /** Peers that refuse connections, with the time of the last refusal. */
  readonly gone: Readonly<Record<NodeId, Millis>>;
  /**
   * When a leader was last heard or this node was elected; null if never. Kept across role changes.
   */
  readonly leaderHeardAt: Millis | null;
  /** When a leader that had completed its promotion was last heard. */
  readonly primaryHeardAt: Millis;
  /** The unanswered request from an operator or a stop signal. */
  readonly pendingRequest: PendingRequest | null;
  /** The latest reason that blocks the node; part of its status message. */
  readonly why: Reason | null;
  /** Wall-clock time minus monotonic time on this host. */
  readonly wallClockOffset: Millis;
  /** Automatic failover is paused; see pause.ts. */
  readonly paused: boolean;
  /** The last leader asked other nodes to campaign before this one. */
  readonly campaignsLater: boolean;
  /** This node got conditional votes, which may count fully for the last leader. That one has voted too. */
  readonly defersToLastLeader: boolean;
  /** When this suspect node became an interim leader; null once another node is the primary. */
  readonly suspectInterimAt: Millis | null;
  /** When this node last gave up a promotion for a member that could be writable sooner. */
  readonly yieldedAt: Millis;
  /**
   * Until this time a pre-vote quorum starts no election, because the leader may only now have become
   * reachable. Infinity while the node is out of contact. See `awaitLeader` in candidate.ts.
   */
  readonly awaitsLeaderUntil: Millis;
  /**
   * Transactions of this server that another member has and it seems to lack, the polls that have confirmed
   * that, and when the next one may begin. See reverted.ts.
   */
  readonly evidence:
    | { readonly set: Position; readonly polls: number; readonly since: Millis }
    | null;
  /** The latest resignation that another node has announced; see resigned.ts. */
  readonly resignation:
    | Pick<Resign, "term" | "executed"> & {
      readonly cluster: string | null;
      readonly from: NodeId;
    }
    | null;
}

export interface Follower extends Common {
  readonly role: "follower";
  readonly leader: KnownLeader | null;
  /** Why this server cannot replicate from the current primary, or null. */
  readonly invalid: Unfollowable | null;
  readonly electionAt: Millis;
  readonly ballot: Ballot | null;
  /** Until this time, the candidate that has this node's vote may still win and announce it. */
  readonly awaitsWinnerUntil?: Millis;
}

/**
 * `extra`: transactions that the primary lacks. `lost`: transactions that the primary has but
 * replication never delivers (see lost.ts). `reused`: transactions that the primary wrote and
 * then lost (see reverted.ts).
 */
export interface Unfollowable {
  readonly kind: "extra" | "lost" | "reused";
  readonly set: Position;
}

export interface KnownLeader {
  readonly id: NodeId;
  readonly term: number;
  readonly source: Source;
  readonly base: Heartbeat["base"];
  readonly logEnd: string | null;
  readonly writable: boolean;
  /** The leader's promotion is complete and its server stays read-only; see interim.ts. */
  readonly interim: boolean;
  readonly transfer: TransferNotice | null;
  readonly forHeld?: Heartbeat["forHeld"];
}

/**
 * A request that waits until the receiver has stopped: a vote, a resignation or a new leader's
 * heartbeat.
 */
export interface Ballot {
  readonly op: number;
  readonly request: number | null;
  readonly asked:
    | { readonly kind: "vote"; readonly from: NodeId; readonly vote: Vote }
    | { readonly kind: "resign"; readonly term: number }
    | { readonly kind: "follow"; readonly heartbeat: Heartbeat; readonly from: NodeId };
  /** A vote request that arrived while a resignation was being answered. */
  readonly next: { readonly request: number; readonly from: NodeId; readonly vote: Vote } | null;
}

export interface Candidate extends Common {
  readonly role: "candidate";
  /**
   * preVoting: requesting pre-votes. stoppingReceiver: stopping the receiver. voting: own vote persisted,
   * requesting votes.
   */
  readonly phase: "preVoting" | "stoppingReceiver" | "voting";
  /** The term of this election. Equals `durable.term` once the node has voted for itself. */
  readonly term: number;
  readonly stopOp: number;
  /**
   * The apply backlog as sent in the pre-votes, so that rival candidates compare the same numbers.
   */
  readonly unapplied: number;
  readonly willing: readonly NodeId[];
  /** Nodes that answered the pre-vote, whether or not they granted it. */
  readonly answered: readonly NodeId[];
  /** Nodes that refused the pre-vote because they have no member list, and so no records either. */
  readonly withoutState: readonly NodeId[];
  /** This node or a responder has restarted since it last heard a leader; see committed.ts. */
  readonly afterRestart: boolean;
  /** The heard records in the replies; see heard.ts. */
  readonly records: readonly Pick<Durable, "heard">[];
  readonly votes: Readonly<Record<NodeId, VoteReply>>;
  readonly giveUpAt: Millis;
  /** When the votes were requested. A new leader's lease runs from this time. */
  readonly askedAt: Millis;
  /** The old leader named this node, so voters need not wait for their election timeout. */
  readonly transferGranted: boolean;
  /** The old leader confirmed that its host has released the virtual IP. */
  readonly vipReleased: boolean;
}

export interface Leader extends Common {
  readonly role: "leader";
  /** interim: the promotion is complete, but the server stays read-only; see interim.ts. */
  readonly stage: "promoting" | "interim" | "leading";
  readonly since: Millis;
  /** The server is kept read-only because the cluster is, or is about to be; see access.ts. */
  readonly readOnly: boolean;
  /** An earlier agent process was elected, and this one continues its term; see resume.ts. */
  readonly resumed?: true;
  /** The votes that elected this leader, for the history. */
  readonly votes: Candidate["votes"];
  /** Number of the running promotion. */
  readonly promoteOp: number;
  /** Its server had diverged or was suspect at the election, so it stays read-only. */
  readonly diverged?: Reason;
  readonly base: Heartbeat["base"];
  readonly heartbeatAt: Millis;
  /** Send time of the last heartbeat that each member answered. */
  readonly acks: Readonly<Record<NodeId, Millis>>;
  /** The recent polls that showed new transactions, each with the set before it; see resigned.ts. */
  readonly advances: readonly { readonly at: Millis; readonly before: Position }[];
  /** The last reply of each member. */
  readonly replies: Readonly<Record<NodeId, HeartbeatReply>>;
  /**
   * Since when commits have been blocked while a quorum cannot replicate from this server, or null.
   */
  readonly noReplicasSince: Millis | null;
  /** Since when the server has been reported as stalled, or null; see downtime.ts. */
  readonly stalledSince: Millis | null;
  /** See `Candidate`. */
  readonly vipReleased?: boolean;
  readonly transfer: LeaderTransfer | null;
  readonly change: LeaderChange | null;
  /** Earlier member lists known to this leader, back to the last one that enough voters stored. */
  readonly previous: readonly Membership[];
  readonly redundancy: Redundancy;
}

/** What a leader with a witness remembers of its replicas; see shortage.ts. */
export interface Redundancy {
  /** When k replicas were last known to acknowledge, and since when they have without a break. */
  readonly sufficedAt: Millis;
  readonly sufficesSince: Millis | null;
  /** When commits were last seen not to be blocked. */
  readonly unblockedAt: Millis;
  /** The replica whose server is about to be stopped. */
  readonly stopping: { readonly id: NodeId; readonly until: Millis } | null;
  /** When the wait count was raised; null if it has been lowered since, or never was. */
  readonly raisedAt: Millis | null;
  /** How often in a row it had to be lowered again soon afterwards. */
  readonly relapses: number;
}

/** A switchover before its point of no return, which is the sending of the transfer grant. */
export interface LeaderTransfer {
  readonly candidate: NodeId;
  readonly stage: "repointing" | "demoting";
  readonly repointed: readonly NodeId[];
  readonly giveUpAt: Millis;
  readonly demoteOp: number;
  /**
   * The target's takeover request, answered with a verdict. Null if this node started the
   * switchover.
   */
  readonly takeover: number | null;
}

/**
 * One step of a membership change. The next step is derived from the member list, so a new leader
 * can continue the change.
 */
export interface LeaderChange {
  readonly target: NodeId;
  /**
   * storing: voters are storing a new list. verifying: setting the wait count before a vote
   * changes. settling: setting it afterwards. revoking: revoking the access of an evicted node.
   * stoppingWrites and startingWrites: see access.ts. lowering and raising: see reduction.ts.
   */
  readonly stage:
    | "storing"
    | "verifying"
    | "settling"
    | "revoking"
    | "stoppingWrites"
    | "startingWrites"
    | "lowering"
    | "raising";
  /** Number of the running operation. */
  readonly op: number;
  /** The requested access, if that is what changes. */
  readonly access?: Omit<Access, "version">;
  /** The learner that gets its vote is a witness. */
  readonly witness?: boolean;
  /** The operator's request, answered when the new list is stored. */
  readonly request: number | null;
}

/**
 * The server is being fenced. Until that is done, the node grants no vote and follows no leader.
 */
export interface Fencing extends Common {
  readonly role: "fencing";
  readonly fenceOp: number;
  /**
   * If set, the fence waits until this time for a poll that lets the leadership resume; see
   * resume.ts.
   */
  readonly pollDeadline: Millis | null;
  /** The virtual IP has been removed from this host. */
  readonly vipReleased: boolean;
  readonly reason: Reason;
}

export interface PendingRequest {
  /** disable: switch over first, then stop voting and acknowledging. */
  readonly kind: "campaign" | "leave" | "disable";
  readonly request: number;
  readonly giveUpAt: Millis;
}

export interface Succession {
  readonly term: number;
  readonly replies: Readonly<Record<NodeId, ResignReply>>;
  readonly decideAt: Millis;
  /** Voters that had been unreachable for a lease period at the resignation. */
  readonly unreachable: readonly NodeId[];
  /** The promotion had completed. Otherwise the previous leader may still have the virtual IP. */
  readonly writable: boolean;
  /** The member for which a promotion was given up, and whether the virtual IP was free at its start. */
  readonly yielded?: { readonly to: NodeId; readonly vipReleased: boolean };
}

/** Whether the stored member list makes the cluster read-only. */
export function isReadOnly({ membership }: Pick<Durable, "membership">): boolean {
  return membership?.access?.readOnly === true;
}

/** Whether this node is the leader and serves clients, who can write unless the cluster is read-only. */
export function isLeading(state: State): state is Leader & { readonly stage: "leading" } {
  return state.role === "leader" && state.stage === "leading";
}

/** Whether the primary rejects writes because the cluster is read-only, or an operator set that in a pause. */
export function isReadOnlyPrimary(state: State): boolean {
  if (!isLeading(state)) return false;
  const { readOnly, paused, server, transfer } = state;
  return readOnly || paused && transfer === null && !server.writable && server.health !== "hung";
}

/**
 * Whether the term marker, and so everything before it, is acknowledged. The server may still be
 * read-only.
 */
export function hasMarker({ stage }: Pick<Leader, "stage">): boolean {
  return stage !== "promoting";
}

/** Whether the running step ends with a commit, which may be waiting for a missing replica. */
export function awaitsCommit({ change }: Leader): boolean {
  return ["verifying", "settling", "raising"].includes(change?.stage ?? "");
}

/** The acknowledgements that commits wait for now. That is more than they need while the count is raised. */
export function awaitedCount({ durable, change }: Leader): number {
  return waitCount(durable) + Number(change?.stage === "raising");
}

/**
 * An agent changes its server only after its cluster has started: the bootstrap is complete, or a
 * member has begun an election. A former member that lost its state file only observes until a
 * heartbeat lists it. Its server cannot complete a commit after another leader's election, because
 * the voters have stopped their receivers.
 */
export function isManaged({ membership, bootstrap, term }: Durable): boolean {
  return membership !== null && (bootstrap === null || term > 0);
}

/** Why the server's GTID set does not describe its data, or null; see gtid_reset.ts. */
export function gtidFault(durable: Durable): Reason | null {
  const { resetOrigin, origin, binlogClosed, reverted, reused } = durable;
  if (resetOrigin === undefined || resetOrigin !== origin) return null;
  if (reverted) return { name: "server_reverted", transactions: reverted.transactions };
  if (reused) return { name: "gtids_reused", transactions: reused };
  return { name: binlogClosed ? "binlog_closed" : "gtids_reset" };
}

/** Whether the fault is one of `reverted.ts`. The GTID set still describes a consistent copy then. */
export function isRevertName(name: string | undefined): boolean {
  return name === "server_reverted" || name === "gtids_reused";
}

/** Drops the record of a fault, which may be that of an earlier server. */
export function withoutFault(durable: Durable): Durable {
  const { resetOrigin: _, binlogClosed: __, reverted: ___, reused: ____, ...rest } = durable;
  return rest;
}
