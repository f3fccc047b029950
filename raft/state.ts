/** What a node knows, by role. Only a leader has a leader's fields, so a "writable follower" cannot be written down. */
import type {
  Heartbeat,
  HeartbeatReply,
  ResignReply,
  TransferNotice,
  Vote,
  VoteReply,
} from "./message.ts";
import type { Following } from "./effect.ts";
import type { Reason } from "./reason.ts";
import type {
  Durable,
  Incarnation,
  Membership,
  Millis,
  NodeId,
  Position,
  ServerView,
  Source,
} from "./types.ts";

export type State = Follower | Candidate | Leader | Fencing;

/** Fields that every role has. */
export interface Common {
  readonly durable: Durable;
  readonly server: ServerView;
  readonly seed: number;
  /** Number of the last operation or question; answers with another number are ignored. */
  readonly op: number;
  /** The server is frozen and closed, and holds this; null as soon as it may have changed. */
  readonly frozen: { readonly held: Position; readonly incarnation: Incarnation | null } | null;
  /** What the server was told to replicate from. */
  readonly following: Following | null;
  /** A resigned leader's search for its successor. */
  readonly succession: Succession | null;
  /** Peers whose process refuses connections, with the time of the last refusal. */
  readonly gone: Readonly<Record<NodeId, Millis>>;
  /** When a leader was last heard, or this node was elected; null when never. Survives changes of role. */
  readonly leaderHeardAt: Millis | null;
  /** What an operator (or a stop signal) asked for and has not been answered yet. */
  readonly wish: PendingRequest | null;
  /** The latest reason for not doing more; part of the cycle's sentence. */
  readonly why: Reason | null;
  /** What the wall clock of this host is ahead of its monotonic one. */
  readonly dateAhead: Millis;
  /** Operators paused failovers; see pause.ts. */
  readonly paused: boolean;
  /** The last leader said that others should stand before this node. */
  readonly second: boolean;
}

export interface Follower extends Common {
  readonly role: "follower";
  readonly leader: KnownLeader | null;
  /** Why this copy cannot follow the current leader; null when it can. */
  readonly invalid: Unfollowable | null;
  readonly electionAt: Millis;
  readonly ballot: Ballot | null;
}

/**
 * extra: transactions that the leader lacks. lost: transactions that only the leader has and replication
 * never brings, see lost.ts.
 */
export interface Unfollowable {
  readonly kind: "extra" | "lost";
  readonly set: Position;
}

export interface KnownLeader {
  readonly id: NodeId;
  readonly term: number;
  readonly source: Source;
  readonly base: Heartbeat["base"];
  readonly logEnd: string | null;
  readonly opened: boolean;
  /** Its promotion is complete and its server stays closed; see interim.ts. */
  readonly interim: boolean;
  readonly handover: TransferNotice | null;
  readonly forHeld?: Heartbeat["forHeld"];
}

/** A question that waits for the frozen server: a vote, or a resigned leader's "what do you hold?". */
export interface Ballot {
  readonly op: number;
  readonly request: number | null;
  readonly asked:
    | { readonly kind: "vote"; readonly from: NodeId; readonly vote: Vote }
    | { readonly kind: "resign"; readonly term: number }
    | { readonly kind: "follow"; readonly heartbeat: Heartbeat; readonly from: NodeId };
  /** A vote that came in while a resigned leader's question was being answered. */
  readonly next: { readonly request: number; readonly from: NodeId; readonly vote: Vote } | null;
}

export interface Candidate extends Common {
  readonly role: "candidate";
  /** asking: pre-vote. freezing: own server. voting: durable vote for itself, others are asked. */
  readonly phase: "asking" | "freezing" | "voting";
  /** The term asked for; equal to durable.term from the own vote on. */
  readonly term: number;
  readonly askOp: number;
  /** Transactions still to apply, as its pre-votes tell: rivals compare what both of them know. */
  readonly unapplied: number;
  readonly willing: readonly NodeId[];
  /** Who answered the pre-vote, willing or not. */
  readonly answered: readonly NodeId[];
  /** This node, or one that answered, has restarted since it heard a leader; see committed.ts. */
  readonly afterRestart: boolean;
  readonly votes: Readonly<Record<NodeId, VoteReply>>;
  readonly giveUpAt: Millis;
  /** When the votes were asked for: a new leader's lease runs from there. */
  readonly askedAt: Millis;
  /** The old leader named this node: others that still hear it need not wait. */
  readonly consented: boolean;
  /** The old leader said that its server is closed. */
  readonly released: boolean;
}

export interface Leader extends Common {
  readonly role: "leader";
  /** interim: the promotion is complete, but for the opening; see interim.ts. */
  readonly stage: "promoting" | "interim" | "leading";
  readonly since: Millis;
  /** What the voters answered that elected it, for the record. */
  readonly votes: Candidate["votes"];
  /** Number of the running promotion. */
  readonly promoteOp: number;
  /** Its server had diverged at the election, so it stays read-only; see errant.ts. */
  readonly diverged?: Reason;
  readonly base: Heartbeat["base"];
  readonly heartbeatAt: Millis;
  /** Sending time of the last round that each member answered. */
  readonly acks: Readonly<Record<NodeId, Millis>>;
  /** The last answer of each member. */
  readonly replies: Readonly<Record<NodeId, HeartbeatReply>>;
  /** Since when commits wait and a quorum of voters cannot receive from this server; null when fine. */
  readonly deafSince: Millis | null;
  readonly handover: LeaderTransfer | null;
  readonly change: LeaderChange | null;
  /** The lists before the present one, back to the last that was stored, while this leader knows them. */
  readonly previous: readonly Membership[];
}

/** A planned hand-over, before its point of no return (the sending of the consent). */
export interface LeaderTransfer {
  readonly candidate: NodeId;
  readonly stage: "pointing" | "closing";
  readonly repointed: readonly NodeId[];
  readonly giveUpAt: Millis;
  readonly closeOp: number;
  /** The candidate's takeover, answered with a verdict; null when this node itself wants to leave. */
  readonly takeover: number | null;
}

/**
 * One step of a membership change. Which step comes next is read from the member list itself, so a
 * new leader goes on where the old one stopped.
 */
export interface LeaderChange {
  readonly target: NodeId;
  /**
   * storing: a list is on its way to the voters. arranging: before a vote moves. settling: after. shutting:
   * a node that was given up with a lost majority is shut out.
   */
  readonly stage: "storing" | "arranging" | "settling" | "shutting";
  readonly arrangeOp: number;
  /** A learner that gets its vote by it holds no data. */
  readonly witness?: boolean;
  /** Operator's request, answered when the wished-for list is stored. */
  readonly request: number | null;
}

/** Closing the server. Answers nothing that could promise anything until it is done. */
export interface Fencing extends Common {
  readonly role: "fencing";
  readonly fenceOp: number;
  /** Nothing is closed before: a look at the server may show that it still leads, see resume.ts. Else null. */
  readonly lookBy: Millis | null;
  /** The virtual address is off this host. */
  readonly released: boolean;
  readonly because: Reason;
}

export interface PendingRequest {
  /** disable: hand over first, then neither vote nor acknowledge. */
  readonly kind: "stand" | "leave" | "disable";
  readonly request: number;
  readonly giveUpAt: Millis;
}

export interface Succession {
  readonly term: number;
  readonly replies: Readonly<Record<NodeId, ResignReply>>;
  readonly decideAt: Millis;
  /** Voters that had not answered for a lease when this leader gave up. */
  readonly silent: readonly NodeId[];
  /** It was open, so it had the virtual address; else the leader before it may still have it. */
  readonly opened: boolean;
}
