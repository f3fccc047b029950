/** The settings, requests and results of `MysqlDatabase`. */

import type { Version } from "./version.ts";
import type { PendingLogins } from "./client/slow_logins.ts";
import type { Endpoint } from "./client/client.ts";
import type { DatabaseErrorKind } from "./client/client_error.ts";
import type { ServerFacts } from "./facts/facts.ts";
import type { FenceStage, Waiting } from "./plans/plan_fence.ts";
import type { OutsiderRules } from "./replication/acknowledgers.ts";
import type { ReplicaName } from "./accounts/replication_account.ts";
import type { ChannelTls } from "./sql/dialect.ts";
import type { MemberTransports } from "./replication/source_tls.ts";
import type { Sysvars } from "./sql/sysvars.ts";
import type { SessionSettings } from "./client/sessions.ts";

/** Read each field at the point of use: a config reload can change timeouts and variables. */
export interface DatabaseSettings extends SessionSettings {
  /** The base name and the password of the replication accounts. */
  readonly replication: {
    readonly user: string;
    readonly password: string;
    readonly passwords?: Endpoint["passwords"];
    readonly members: MemberTransports;
  };
  readonly leaderSysvars: Sysvars;
  readonly followerSysvars: Sysvars;
  /** Timeout for a statement that normally takes a millisecond. */
  readonly statementMs: number;
  /** Timeout for a fence that `stopReceiver` or `reconcilePrimary` starts. */
  readonly fenceMs: number;
  /** What a fence does with commits that wait for an acknowledgement; "released" by default. */
  readonly waiting?: Waiting;
  /** The users whose sessions stay open on a demoted server. */
  readonly keepUsers?: readonly string[];
  /** A replica rotates a longer binary log file; 0 or absent for never. */
  readonly replicaBinlogBytes?: number;
  /** Monotonic milliseconds. */
  readonly now: () => number;
  /** Whether this node leads a read-only cluster, whose primary keeps super_read_only on. */
  readonly leadsReadOnly?: () => boolean;
  /** Which semi-sync sessions raise the wait count. Without it, none do. */
  readonly outsiders?: OutsiderRules;
  /** The value of an option in the option files as they are now; undefined if they lack it. */
  readonly writtenOption?: (name: string) => string | null | undefined;
  /** Without it, an event scheduler that is off at the start stays off. */
  readonly schedulerStart?: SchedulerStart;
  /** Called with the duration of each statement. */
  readonly timing?: (what: string, ms: number) => void;
}

/** See `DeferredScheduler`. A run is the start time of a mysqld process. */
export interface SchedulerStart {
  /** Whether only xenon's option keeps the running server from having started the scheduler. */
  isDeferred(version: Version): Promise<boolean>;
  readonly recordedRun: number | null;
  recordRun(run: number | null): void;
}

/** How a demotion treats the clients before it makes the server read-only. */
export interface Drain {
  /** The time for `holdConnections` and for open transactions together. */
  readonly timeoutMs: number;
  /** Resolves when no new connections arrive. */
  readonly holdConnections: () => Promise<void>;
  /** Called when writes stop. */
  readonly onReadOnly: () => void;
  /**
   * Resolves when the sockets of a removed address have been destroyed. Idle sessions stay open until
   * then, because closing such a socket would not reach its client, and would leave it on this host.
   */
  readonly socketsCleared?: Promise<void>;
}

/** What decides when the idle sessions are closed that a demotion has left open. */
export type AfterDrain = Pick<Drain, "socketsCleared">;

export type PollResult = SuccessfulPoll | FailedPoll;

export interface SuccessfulPoll extends Partial<PendingLogins> {
  readonly kind: "seen";
  readonly facts: ServerFacts;
  /** One of the agent's own statements delayed the response. */
  readonly stalled?: boolean;
}

export interface FailedPoll {
  readonly kind: "failed";
  /** The last two are timeouts: behind a statement of the agent, or in a login without a greeting. */
  readonly reason: DatabaseErrorKind | "stalled" | "loggingIn";
  readonly message: string;
  /** The poll may be waiting for a free thread of the server's thread pool. */
  readonly pooled?: boolean;
  /** With "loggingIn": the server's options turn skip_name_resolve on. */
  readonly skipsNames?: boolean;
}

/** A statement timeout that starts again while the server is working. */
export interface Patience {
  readonly ms: number;
  /** Whether the server has worked since the previous call. */
  readonly hasWorked: () => boolean;
}

export interface PromoteRequest {
  readonly clusterUuid: string;
  readonly term: number;
  readonly k: number;
  /** Replaces `k` before each step, because `lowerWaitCount` may be called meanwhile. */
  readonly currentCount?: () => number;
  /**
   * The GTID set reported to the voters. It must be executed before the server becomes writable.
   */
  readonly promised: string;
  /** The nodes that need a replication account, including this one. */
  readonly replicas: readonly ReplicaName[];
  /** Resolves when the server may become writable. No replicated write happens before that. */
  readonly allowed?: Promise<void>;
  /** Performs every step except the last: read_only stays ON. */
  readonly staysReadOnly?: boolean;
  /** The cluster is read-only: super_read_only stays ON too. */
  readonly readOnly?: boolean;
  /** Called before the first step after which a client could commit. */
  readonly beforeWrites?: () => void;
  /** Replaces the usual statement timeouts. */
  readonly patience?: Patience;
  /** Receives the executed set just before the term marker is written. */
  readonly beforeMarker?: (executed: string) => void;
  /** Called once clients can write, before the final verification. */
  readonly onWritable?: () => void;
  /** Receives one message per step. */
  readonly progress: (message: string) => void;
}

export interface Following {
  /** Null stops replication. */
  readonly source: { readonly host: string; readonly port: number } | null;
  /** From `prepareTls`. Without them, the channel keeps its options. */
  readonly tls?: ChannelTls | undefined;
  readonly acknowledge: boolean;
  /** Determines this server's replication account. */
  readonly replica: ReplicaName;
  /** The nodes whose accounts a promotion of this server would need. */
  readonly replicas?: readonly ReplicaName[];
  /** See `FollowGoal`. */
  readonly mayForget?: boolean;
  readonly mayResume?: boolean;
  readonly replaceRelayLog?: "diverged" | "needed" | null;
}

/** The result of one reconciliation. */
export interface Round {
  /** Nothing was left to do. */
  readonly settled: boolean;
  readonly reason: string | null;
  /** A log message if an external change was reverted. */
  readonly corrected?: string;
}

/** Ties an operation to one leadership term. */
export interface LeaderScope {
  /** Aborted when the leadership ends. */
  readonly signal: AbortSignal;
  /**
   * Checked before each statement: whether the elected mysqld process is still running. After a
   * pause, the agent may be connected to a restarted server, which must not be made writable.
   */
  readonly isElectedProcess: () => boolean;
}

/** The desired state of the primary. */
export interface PrimaryGoal {
  readonly clusterUuid: string;
  readonly term: number;
  /** The semi-sync wait count; null leaves the settings unchanged. */
  readonly k: number | null;
  /** The nodes that need a replication account. */
  readonly replicas: readonly ReplicaName[];
  /** A read-only leader that only holds the data for a successor. Only accounts are maintained. */
  readonly staysReadOnly?: boolean;
  /** The cluster is read-only, so super_read_only is kept on. */
  readonly readOnly?: boolean;
  /** Commits depend on a replica that may restart its receiver, and log in again. */
  readonly expectsLogin?: boolean;
  /** During a pause, an operator's offline_mode is left on. */
  readonly paused?: boolean;
  /** The default channel predates this leadership, and is removed even if no agent configured it. */
  readonly hasOldChannel?: boolean;
}

export type FenceResult = { readonly kind: "closed" } | UnfinishedFence;

export type UnfinishedFence =
  /** SQL cannot fence this server without confirming or exposing an unacknowledged commit. */
  | { readonly kind: "unsafe"; readonly reason: string }
  /** The fence is still running, and the next call continues it. */
  | {
    readonly kind: "pending";
    readonly stage: FenceStage;
    readonly reason: string;
    /** Since the server answered one of its statements. */
    readonly unresponsiveMs?: number;
  }
  | {
    readonly kind: "failed";
    readonly stage: FenceStage;
    readonly error: DatabaseErrorKind;
    readonly reason: string;
  };
