/**
 * Types shared by the whole protocol. The core does not depend on MySQL: a GTID set is an opaque
 * `Position`, and the operations on it are passed in as functions.
 */

/** `host:port` of an agent's RPC endpoint; the identity of a node inside a cluster. */
export type NodeId = string & { readonly brand: "NodeId" };

/** Monotonic milliseconds of one process. Values of two processes are never compared. */
export type Millis = number;

/**
 * A set of transactions (a GTID set). Sets are only partially ordered, so never compare them with
 * `<`.
 */
export type Position = string & { readonly brand: "Position" };

/** The empty set. */
export const EMPTY_POSITION = "" as Position;

/** Pure operations on positions. */
export interface Positions {
  /** Whether every transaction in `part` is also in `whole`. */
  contains(whole: Position, part: Position): boolean;
  union(left: Position, right: Position): Position;
  /** Transactions in `whole` but not in `part`. The result is shown to operators. */
  subtract(whole: Position, part: Position): Position;
  /** The highest term marker of `cluster` in the position, or 0. */
  markerTerm(position: Position, cluster: string): number;
  /** How often `cluster follow` has replaced the data of `cluster`; see `seed.ts`. */
  seeds(position: Position, cluster: string): number;
  /** Removes the transactions of the server `origin` and the cluster's term markers. */
  withoutOrigin(position: Position, origin: string, cluster: string): Position;
  /** Keeps only the transactions of the server `origin`. */
  ofOrigin(position: Position, origin: string): Position;
}

/** The transactions that are in both positions. */
export function intersection({ subtract }: Positions, one: Position, other: Position): Position {
  return subtract(one, subtract(one, other));
}

/**
 * voter: votes, campaigns and acknowledges. witness: only votes, and has no MySQL. leaving: is
 * being removed; still votes but no longer acknowledges. learner and idle: only replicate.
 */
export type MemberKind = "voter" | "witness" | "leaving" | "learner" | "idle";

export type Role = "follower" | "candidate" | "leader" | "fencing";

export type ServerHealth = "unknown" | "alive" | "blocked" | "hung" | "dead";

export interface Member {
  readonly id: NodeId;
  /** A random id from the state file. A node that has lost the file is a different member. */
  readonly member: string;
  readonly kind: MemberKind;
  /** Number of the list that added the member. Omitted for bootstrap members. See `Replica`. */
  readonly since?: number;
}

/**
 * One membership of a node. Each membership has its own replication account, so the credentials of
 * a removed member do not work again.
 */
export interface Replica {
  readonly id: NodeId;
  /** 0 for bootstrap members. */
  readonly since: number;
}

/** The member list. It is only ever replaced by a newer one (`quorum.ts`). */
export interface Membership {
  /** UUID of the cluster; term markers are `CLUSTER:TERM`. */
  readonly cluster: string;
  /** The term of the leader that wrote the list. Omitted for the bootstrap list. */
  readonly term?: number;
  /** 1 for the bootstrap list; every change adds one. */
  readonly epoch: number;
  /** Sorted by id. */
  readonly members: readonly Member[];
  /**
   * The list changes the voters, and its leader has not yet seen enough voters store it. A leader
   * can still be elected, and commit, under the previous list. Omitted once the list is settled.
   */
  readonly unsettled?: boolean;
  /**
   * The node that gets its vote from an unsettled list. It does not acknowledge yet, because an
   * election under the previous list need not include it.
   */
  readonly newVoter?: NodeId;
  /**
   * One of an odd number of voters is leaving or has left, to be replaced. The others keep q and k until
   * a new voter takes its place.
   */
  readonly vacancy?: true;
  /** The voters are two servers, and commits wait for the replica; see `pair.ts`. */
  readonly pairWaits?: true;
  /** The last forced failover. Every later list keeps it. */
  readonly override?: Override;
  /** The node whose running primary was adopted, see `adoption.ts`. Every later list keeps it. */
  readonly adoptedPrimary?: NodeId;
  /**
   * Read only by 0.9.0, whose replicas may otherwise log in with an operator's account that has the
   * configured name. Every later list keeps it.
   */
  readonly ownAccounts?: true;
  /** Omitted until an operator first changes it. Every later list keeps it. */
  readonly access?: Access;
  /** A leader writes null if there is no record; see `lacksReduction`. */
  readonly reduced?: Reduction | null;
  /** The last such record. Every later list keeps it, unless a forced failover gives the writes up. */
  readonly unlogged?: Unlogged;
}

/** Identifies the unlogged writes that a server has. The times are those of their detection. */
export interface UnloggedVersion {
  readonly firstAt: number;
  /** With the same `firstAt`, a later version includes every earlier one. */
  readonly changedAt: number;
}

/** Rows that a primary has written without the binary log; see `raft/data/unlogged.ts`. */
export interface Unlogged extends UnloggedVersion {
  /** The leader that has recorded them. */
  readonly node: NodeId;
  /** Some of their tables. */
  readonly tables: readonly string[];
  /** Every member has them. */
  readonly ended?: true;
}

/** Commits may have completed with one acknowledgement less than usual; see `reduction.ts`. */
export interface Reduction {
  /** Only this leader, in this term, may use the lower count. It has every acknowledged write. */
  readonly leader: NodeId;
  readonly term: number;
  /** The lower count. */
  readonly k: number;
  /** The voters of this list that have a server. */
  readonly servers: readonly NodeId[];
  /** Wall-clock time of the first record since the count was last complete. */
  readonly since: number;
}

/** Whether the cluster accepts writes; see `access.ts`. */
export interface Access {
  /** Unique for each change, including one that repeats the current state. */
  readonly version: string;
  readonly readOnly: boolean;
  /** The operator's text; may be empty. */
  readonly reason: string;
  /**
   * Set while writes are suspended until a replica is restored. `resumes` is false if an operator
   * has stopped writes too, so that the cluster stays read-only afterwards; see `suspension.ts`.
   */
  readonly suspended?: { readonly resumes: boolean };
  /** Present on a standby, which is always read-only. */
  readonly upstream?: Upstream;
  /** The upstream before a forced promotion, until it is known to be read-only. */
  readonly former?: Upstream;
  /** The cluster that has the writes: after its forced promotion, or while it is cloned again. */
  readonly replacedBy?: string;
  /** Why the data no longer matches the upstream's history. Only a new seed ends that. */
  readonly diverged?: string;
  /** The data was loaded by hand. "compared": a verification has since found all of the upstream's rows. */
  readonly dump?: "loaded" | "compared";
  /** The last result of `cluster verify --upstream` for this data. */
  readonly verified?: {
    readonly result: "equal" | "different" | "incomplete";
    readonly endedAt: number;
    /** No comparison ran: this is how a primary has left out changes. */
    readonly skip?: string;
  };
}

/** The source of a standby. */
export interface Upstream {
  /** The UUID of a xenon cluster; null for a plain MySQL server. */
  readonly cluster: string | null;
  /** `host:port` of the cluster's agents, or of the one server. */
  readonly addresses: readonly string[];
  /** The replication account. */
  readonly user: string;
  readonly transport: {
    readonly mode: "DISABLED" | "PREFERRED" | "REQUIRED" | "VERIFY_CA" | "VERIFY_IDENTITY";
    readonly caFile: string | null;
    /** The certificates that a plain server had at the first contact. Empty: its agents report them. */
    readonly pinned?: string | undefined;
  };
  /** The credentials, encrypted with the cluster secret. */
  readonly sealed: string;
  /** The UUIDs of this cluster's own transactions, which the upstream need not have. */
  readonly own?: readonly string[];
}

/** A forced failover; see `forced_quorum.ts`. */
export interface Override {
  /**
   * The term of the forced list. Clients may have seen transactions of earlier terms that the
   * cluster lacks.
   */
  readonly term: number;
  /** The evicted memberships. */
  readonly former: readonly Replica[];
  /** How many entries of `former`, from the start, have had their access to the primary revoked. */
  readonly shut: number;
  /** If replication is asynchronous, this failover is not the cause. Only monitoring reads it. */
  readonly asynchronousByChoice?: true;
}

/** The replication address of a node's MySQL. */
export interface Source {
  readonly id: NodeId;
  readonly host: string;
  readonly port: number;
}

/** `host:port` of a server, in the format of `ServerView.receivingFrom`. */
export function addressOf(source: { readonly host: string; readonly port: number }): string {
  return `${source.host}:${source.port}`;
}

/** Settings of one node. Their constraints are checked when the configuration is loaded. */
export interface Config {
  readonly id: NodeId;
  /** The replication address of this node's MySQL. */
  readonly source: Source;
  readonly heartbeatMs: Millis;
  /** The base election timeout; `timing.ts` adds a random spread and any deliberate delay. */
  readonly electionMs: Millis;
  /** A leader's lease ends if no quorum has answered for this long. leaseMs < electionMs - fenceMs. */
  readonly leaseMs: Millis;
  /** How long after the end of the lease the fence may be postponed; see `fenceDeadline`. */
  readonly graceMs: Millis;
  /** Added to the election timeout while only the leader's agent is down; see `onLeaderGone`. */
  readonly restartMs: Millis;
  /** The timeout of a heartbeat or a pre-vote. */
  readonly requestMs: Millis;
  /** A switchover that takes longer is aborted, and the old leader continues. */
  readonly transferMs: Millis;
  /** A switchover is refused if the target needs longer than this to apply its backlog. */
  readonly lagMsMax: Millis;
  /** The lowest wait count with which this node continues as the primary; see reduction.ts and pair.ts. */
  readonly minAcknowledgements: number;
  readonly witness: boolean;
  /** From 0 to 100; see priority.ts. */
  readonly priority: number;
  /** As a voter the node stays read-only, as with priority 0. */
  readonly superIdle: boolean;
  /** A virtual IP is configured here. A read-only node may lack it although the others have one. */
  readonly hasVip: boolean;
  /** The node's site or availability zone; empty for none. */
  readonly zone: string;
  readonly positions: Positions;
}

/** Identifies one mysqld process. The GTID set of a stopped receiver is valid only within one process. */
export interface Incarnation {
  /** Boot id of the host. */
  readonly boot: string;
  /** Process id and start time. */
  readonly process: string;
}

/**
 * The position of the relay log. A log that does not continue from it may have lost transactions.
 */
export interface RelayLog {
  /** A different name means a different log. */
  readonly name: string;
  /** Number of the file being applied. It only grows unless the log is purged. */
  readonly file: number;
}

/**
 * Why a restart of mysqld, or of its host, would lose received transactions; null if it would not.
 */
export interface Forgets {
  readonly process: string | null;
  readonly host: string | null;
}

/**
 * State that must survive a crash. It is persisted before any message that depends on it is sent.
 */
export interface Durable {
  readonly term: number;
  readonly votedFor: NodeId | null;
  readonly membership: Membership | null;
  /** A random id, created with the state file. */
  readonly member: string;
  /**
   * Every transaction that this server may have acknowledged. Shrinks only after a rebuild or
   * rewind.
   */
  readonly promised: Position;
  /**
   * The commit record of this node's last leadership, or a record that it lacks; see committed.ts.
   */
  readonly committed?: Position;
  /** What heartbeats have reported of the last leader's commits; see heard.ts. */
  readonly heard?: Position;
  /** The leader that the receiver last followed; null while that is ambiguous. */
  readonly lastLeader: { readonly term: number; readonly id: NodeId } | null;
  /**
   * Recent leaders that were verified to have all of this server's transactions, newest last; see
   * `diverged.ts`.
   */
  readonly checked: readonly Leadership[];
  /** The last promotions in the history that this server follows, oldest first; see term_starts.ts. */
  readonly starts?: readonly TermStart[];
  /** The last term from which this node resigned. */
  readonly resigned: number;
  /**
   * The term whose promotion this node completed, until a fence begins. `attempts` counts the agent
   * processes in a row that resumed it and then failed. See resume.ts.
   */
  readonly resumable?: { readonly term: number; readonly attempts: number };
  /**
   * The last term that this node won, until it becomes the primary. An earlier leader may still have
   * the virtual IP meanwhile.
   */
  readonly promotingTerm?: number;
  /** Disabled by an operator: the node neither votes nor acknowledges. */
  readonly disabled: boolean;
  /** The latest pause or resume command; null before the first. */
  readonly pause: Pause | null;
  /** Why received transactions may be missing here; null if the node is certain. */
  readonly uncertain: string | null;
  /** Covers every acknowledged transaction that this uncertain node has lost; see rebuild.ts. */
  readonly bound?: Position;
  /** No server has answered a poll since `bound` was stored, and none may acknowledge. */
  readonly rebuilding?: true;
  readonly incarnation: Incarnation | null;
  /** The risks of the next restart, from the least safe settings seen in this process or boot. */
  readonly forgets: Forgets;
  /** The last seen relay log position. Null while everything received is in `promised`. */
  readonly relayLog: RelayLog | null;
  /**
   * The server_uuid that `promised` refers to. A different one means that the data was replaced.
   */
  readonly origin: string;
  /** The server_uuid of a server whose GTID set does not describe its data; see gtid_reset.ts. */
  readonly resetOrigin?: string;
  /** The cause of `resetOrigin` was a closed binary log instead of a reset. */
  readonly binlogClosed?: true;
  /**
   * Set if the cause of `resetOrigin` is that the server went back in time and lost these
   * transactions; see reverted.ts. If it was writable afterwards, it may have commits that no other
   * server has.
   */
  readonly reverted?: { readonly transactions: Position; readonly wasWritable: boolean };
  /**
   * Set if the cause of `resetOrigin` is that a primary has reused these GTIDs for other
   * transactions.
   */
  readonly reused?: Position;
  /** The term in which this node's commits may not have waited for acknowledgements; see committed.ts. */
  readonly asynchronousTerm?: number;
  /** The term in which this node has lowered its wait count, until a commit verifies the full one. */
  readonly loweredTerm?: number;
  /** The bootstrap for which this new node is reserved. */
  readonly bootstrap: Bootstrap | null;
}

/** The leader of a term, and the server_uuid of its transactions. */
export interface Leadership {
  readonly term: number;
  readonly id: NodeId;
  readonly origin: string;
}

/** The transactions with its own server_uuid that a leader had before its term marker. */
export interface TermStart {
  readonly term: number;
  readonly origin: string;
  readonly own: Position;
}

/** A period without automatic failover. */
export interface Pause {
  /** Increases with each pause or resume command. */
  readonly number: number;
  /**
   * Wall-clock time on this host, so that it survives a restart. A past time means that the pause
   * has ended.
   */
  readonly until: Millis;
  readonly reason: string;
}

/** A bootstrap in progress: its cluster UUID, its coordinator and its members. */
export interface Bootstrap {
  readonly cluster: string;
  readonly coordinator: NodeId;
  readonly members: readonly NodeId[];
}

/** The state of a node that has never run. `member` must be globally unique. */
export function freshDurable(member: string): Durable {
  return {
    term: 0,
    votedFor: null,
    membership: null,
    member,
    promised: EMPTY_POSITION,
    lastLeader: null,
    checked: [],
    resigned: 0,
    disabled: false,
    pause: null,
    uncertain: null,
    incarnation: null,
    forgets: { process: null, host: null },
    relayLog: null,
    origin: "",
    bootstrap: null,
  };
}
