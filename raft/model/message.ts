/** Messages between nodes. A refusal carries a text and a reason name (see `reason.ts`). */
import type { ListVersion } from "./quorum.ts";
import type {
  Bootstrap,
  Durable,
  Membership,
  Millis,
  NodeId,
  Position,
  Source,
  UnloggedVersion,
} from "./types.ts";

/** Wraps every message. Messages from another cluster are rejected unread. */
export interface Envelope {
  readonly cluster: string | null;
  readonly from: NodeId;
  readonly member: string;
  readonly to: NodeId;
  readonly message: Message;
}

export type Message =
  | Heartbeat
  | HeartbeatReply
  | PreVote
  | PreVoteReply
  | Vote
  | VoteReply
  | Resign
  | ResignReply
  | TransferGrant
  | Takeover
  | BootstrapMessage
  | Inventory
  | InventoryReply
  | OverrideRequest
  | Verdict;

/** Sent by the leader to every member at each heartbeat interval. */
export interface Heartbeat extends Pick<Durable, "starts"> {
  readonly kind: "heartbeat";
  readonly term: number;
  readonly membership: Membership;
  readonly source: Source;
  /** The leader's clock. The reply echoes it, so that the lease runs from the send time. */
  readonly sentAt: Millis;
  /** The leader's GTID set at its election, and the server_uuid of its writes since then. */
  readonly base: { readonly position: Position; readonly origin: string };
  /** Other transactions that it has but its binary log lacks, such as loaded or cloned data. */
  readonly loaded: Position;
  /** Errant transactions in its binary log, which no replica may fetch; see errant.ts. */
  readonly skip?: Position;
  /** Its commit record, while that has commits that too few replicas acknowledged; see committed.ts. */
  readonly committed?: Position;
  /** The leader's own commits in this term, for the members' heard records; see heard.ts. */
  readonly record?: Position;
  /** The end of the primary's binary log at the last poll. Opaque to the protocol. */
  readonly logEnd: string | null;
  /** The promotion is complete: marker acknowledged, and server writable if the cluster is. */
  readonly writable: boolean;
  /** The marker is acknowledged and the server stays read-only (interim.ts). */
  readonly interim?: boolean;
  /** Nodes that should campaign first if this leader fails. Omitted if none is preferred. */
  readonly first?: readonly NodeId[];
  /**
   * For held and delayed replicas (held.ts). `spare`: enough other replicas acknowledge. `purged`:
   * transactions that the primary cannot send again.
   */
  readonly forHeld?: {
    readonly spare: boolean;
    readonly purged: Position;
    /** The members that `spare` may rely on. Omitted if that is false. */
    readonly counted?: readonly NodeId[];
  };
  /** A switchover in progress, with the nodes that should already replicate from its target. */
  readonly transfer: TransferNotice | null;
  readonly pause?: PauseNotice;
}

/** See `Pause`. It carries the remaining time, because host clocks may differ. */
export interface PauseNotice {
  readonly number: number;
  /** 0 ends the pause. */
  readonly leftMs: Millis;
  readonly reason: string;
}

export interface TransferNotice {
  readonly candidate: Source;
  readonly repointed: readonly NodeId[];
}

export interface HeartbeatReply {
  readonly kind: "heartbeatReply";
  readonly term: number;
  readonly sentAt: Millis;
  /** Term and number of the stored member list. */
  readonly listTerm: number;
  readonly epoch: number;
  /** True if the stored list is unsettled. */
  readonly unsettled?: boolean;
  /** The stored list has a `Reduction`. */
  readonly reduced?: true;
  /** The stored list is that of a pair, in which this member acknowledges. 0.9.0 omits it. */
  readonly inPair?: true;
  /** See `Config`. */
  readonly minAcknowledgements: number;
  /** The server_uuid, by which the leader recognizes this member's session. Omitted if unknown. */
  readonly origin?: string;
  /**
   * The member's heard record, if that has commits of the leader that the heartbeat lacked; see
   * evidence.ts.
   */
  readonly heard?: Position;
  /** The leader's own transactions beyond its record, if the member has them and receives no more. */
  readonly evidence?: Position;
  /** The sender of the heartbeat has announced its resignation from that term; see resigned.ts. */
  readonly resigned?: Pick<Resign, "term" | "executed">;
  /** Why the heartbeat was refused, or null. */
  readonly refused: string | null;
  readonly refusedName?: string;
  readonly position: Position;
  /**
   * The server has transactions that `position` excludes, so no replica is pointed at it before it
   * leads.
   */
  readonly errant: boolean;
  /** See `Errants`. Omitted if there are none. */
  readonly errantSet?: Position;
  readonly emptied?: boolean;
  /** See `ServerView`. */
  readonly unlogged?: UnloggedVersion;
  /** Why this node cannot become the primary, or null. */
  readonly ineligible: string | null;
  readonly ineligibleName?: string;
  /** The MySQL that the running receiver reads from, as `host:port`. */
  readonly receivingFrom: string | null;
  readonly caughtUp: boolean;
  /** Number of transactions received but not yet applied. */
  readonly unapplied: number;
  /** Estimated time to apply them. Omitted if there is no estimate. */
  readonly unappliedMs?: Millis;
  /** Time spent so far on the next of them; 0 if there is none. */
  readonly applyingMs: Millis;
  /** The age of these facts, while a running server is slow to answer a poll, or refuses the agent. */
  readonly pollAgeMs?: Millis;
  /** Its server is dead or hung, so it cannot vote. */
  readonly serverDown?: boolean;
  /** Its receiver has not tried to connect to the leader's server yet. */
  readonly repointing?: boolean;
  /** A network fault keeps the member's receiver from connecting to the leader's server. */
  readonly sourceUnreachable?: boolean;
  /** During a promotion: it has executed everything that the leader was elected with. */
  readonly canTakeOver?: boolean;
  /** See `ServerView`. */
  readonly healthWarning: string | null;
  /** Transactions that its binary log cannot send to a replica. */
  readonly purged: Position;
  /** Its receiver is configured to acknowledge. */
  readonly acknowledges: boolean;
  /** The replication address of this node's MySQL. */
  readonly source: Source;
  /** In all messages, omitted for the highest priority. */
  readonly priority?: number;
  readonly suspect?: boolean;
  readonly reachable?: boolean;
  readonly unrouted?: boolean;
  readonly objectsDiffer?: boolean;
  readonly zone?: string;
  readonly pause?: PauseNotice;
}

/**
 * Asks whether the node would vote for the sender. It stops no receiver and commits the voter to
 * nothing.
 */
export interface PreVote extends Pick<Durable, "checked"> {
  readonly kind: "preVote";
  /** The server_uuid. Without it, the voter gives no evidence; see evidence.ts. */
  readonly origin?: string;
  readonly term: number;
  readonly membership: Membership;
  readonly position: Position;
  readonly errantSet?: Position;
  /**
   * See `HeartbeatReply`. Among candidates with equal data, the one with less to apply continues.
   */
  readonly unapplied: number;
  readonly priority?: number;
  readonly suspect?: boolean;
  readonly reachable?: boolean;
  readonly unrouted?: boolean;
  readonly objectsDiffer?: boolean;
  readonly zone?: string;
  readonly pause?: PauseNotice;
}

export interface PreVoteReply {
  readonly kind: "preVoteReply";
  readonly term: number;
  readonly refused: string | null;
  readonly refusedName?: string;
  /** The voter's current term. */
  readonly termOfVoter: number;
  /** The voter's member list, if it is newer than the candidate's. */
  readonly membership: Membership | null;
  /** See committed.ts for both. */
  readonly committed?: Position;
  readonly restarted?: boolean;
  /** The voter's heard record; see heard.ts. */
  readonly heard?: Position;
  /** The candidate's own transactions that it seems to have lost; see evidence.ts. */
  readonly evidence?: Position;
  readonly pause?: PauseNotice;
}

export interface Vote extends Pick<Durable, "checked"> {
  readonly kind: "vote";
  /** Also set if clients cannot reach the candidate. */
  readonly suspect?: boolean;
  readonly unrouted?: boolean;
  readonly objectsDiffer?: boolean;
  readonly term: number;
  /** The previous leader demoted its server in favor of this candidate. */
  readonly transferGranted: boolean;
  readonly membership: Membership;
  /** Read after the receiver was stopped, from the current mysqld process. */
  readonly position: Position;
  /** See `HeartbeatReply`. */
  readonly errant: boolean;
  readonly errantSet?: Position;
  readonly lastLeader: Durable["lastLeader"];
  readonly source: Source;
}

export interface VoteReply {
  readonly kind: "voteReply";
  readonly term: number;
  /** A conditional vote, from an uncertain voter, counts only if all voters grant their votes. */
  readonly granted: "yes" | "conditional" | "no";
  /** Why the vote was refused, or null. */
  readonly refused: string | null;
  readonly refusedName?: string;
  readonly termOfVoter: number;
  readonly position: Position;
  /** The voter's member list, if it is newer than the candidate's. */
  readonly membership: Membership | null;
  /** Time since this voter heard the old leader; null if it never heard one. */
  readonly leaderSilentMs: Millis | null;
  /** For a suspect or unrouted candidate: this voter is eligible, and a better primary. */
  readonly canTakeOver?: boolean;
}

/**
 * Announces a persisted resignation, and asks each voter to stop its receiver and report its GTID
 * set.
 */
export interface Resign {
  readonly kind: "resign";
  readonly term: number;
  /** The sender's server went back in time, so a pause must not wait for it; see reverted.ts. */
  readonly reverted?: true;
  /** The leader's transactions since its election; see resigned.ts. */
  readonly executed?: Position;
}

export interface ResignReply {
  readonly kind: "resignReply";
  readonly term: number;
  readonly position: Position;
  /** See `HeartbeatReply`. Among nodes with equal data, the one with less to apply is chosen. */
  readonly unapplied: number;
  readonly unappliedMs?: Millis;
  readonly priority?: number;
  readonly suspect?: boolean;
  readonly reachable?: boolean;
  readonly unrouted?: boolean;
  readonly objectsDiffer?: boolean;
  readonly zone?: string;
  /** See `ServerView`. */
  readonly healthWarning: string | null;
  readonly ineligible: string | null;
  readonly ineligibleName?: string;
}

/**
 * From a resigned leader to its successor: campaign for `term` + 1 without timer or pre-vote. In a
 * switchover the old primary's GTID set was read after its demotion, so its persisted vote is
 * included. That vote counts once the candidate has `until`.
 */
export interface TransferGrant {
  readonly kind: "transferGrant";
  readonly term: number;
  /** In a switchover, the transactions that the candidate must receive first. Otherwise empty. */
  readonly until: Position;
  /** Null if the old leader's server is down, because it then cannot vote. */
  readonly vote: VoteReply | null;
  /** The old leader's host has released the virtual IP. */
  readonly vipReleased: boolean;
}

/** An operator's switchover request, sent by the target to the leader. */
export interface Takeover {
  readonly kind: "takeover";
  readonly term: number;
}

/**
 * The three bootstrap steps, sent to every node: reserve, store the list, start. No node campaigns
 * until all have stored the same list. If a node cannot be reserved, the coordinator releases the
 * others.
 */
export type BootstrapMessage =
  | { readonly kind: "bootstrapReserve"; readonly bootstrap: Bootstrap }
  | { readonly kind: "bootstrapCancel"; readonly cluster: string }
  /** `begun`: another node has already stored the list, so no other bootstrap can complete. */
  | { readonly kind: "bootstrapStore"; readonly membership: Membership; readonly begun: boolean }
  | { readonly kind: "bootstrapStart"; readonly cluster: string; readonly first: NodeId };

/** Asks for a node's GTID set and leader before a forced failover. Changes nothing on a member. */
export interface Inventory {
  readonly kind: "inventory";
  /** The sender's list, for a node that may have lost its own; see readmission.ts. */
  readonly invitation?: Membership;
}

export interface InventoryReply extends Pick<Durable, "checked" | "committed" | "heard" | "bound"> {
  readonly kind: "inventoryReply";
  readonly term: number;
  readonly membership: Membership | null;
  /** The node itself if it leads, or the leader that it heard recently. */
  readonly leader: NodeId | null;
  /** Time since it last heard a leader; null if its agent never did. */
  readonly leaderSilentMs: Millis | null;
  readonly lastLeader: Durable["lastLeader"];
  readonly position: Position;
  readonly errantSet?: Position;
  /** The part of `position` that a candidate needs, if that is less; see held.ts. */
  readonly required?: Position;
  readonly promised: Position;
  readonly uncertain: boolean;
  readonly unlogged?: UnloggedVersion;
  /** Its server responds, so `position` is current. A voter must also be able to vote. */
  readonly ready: boolean;
  /** Its server has exited repeatedly. */
  readonly crashing?: boolean;
  /** Its commits wait for acknowledgements. */
  readonly blocked?: boolean;
  /** As the leader, it could continue with one acknowledgement less. */
  readonly reducible?: true;
  /** It could grant a vote now. */
  readonly votes: boolean;
  /** What would prevent its campaign if it were a voter, or null. */
  readonly ineligible: string | null;
  readonly ineligibleName?: string;
}

/** Forces a new member list that evicts the nodes which an operator declared lost. */
export interface OverrideRequest {
  readonly kind: "override";
  readonly membership: Membership;
  /** The list on which the decision was based. */
  readonly before: ListVersion;
}

/** The reply to a takeover, a bootstrap step or a forced member list. */
export interface Verdict {
  readonly kind: "verdict";
  readonly refused: string | null;
  readonly refusedName?: string;
  /** The node's GTID set and identity, from which a bootstrap chooses the first leader. */
  readonly position: Position;
  readonly member: string;
  readonly membership: Membership | null;
  readonly bootstrap: Bootstrap | null;
}
