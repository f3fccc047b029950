/** What the database port is made from, what it is asked and what it answers. */

import type { Endpoint } from "./client/client.ts";
import type { DatabaseErrorKind } from "./client/client_error.ts";
import type { ServerFacts } from "./facts/facts.ts";
import type { Waiting } from "./plans/plan_fence.ts";
import type { ReplicaName } from "./accounts/replication_account.ts";
import type { ReplicationThreads } from "./replication/threads.ts";
import type { SourceTransport } from "./replication/source_tls.ts";
import type { Sysvars } from "./sql/sysvars.ts";

/** Read each where it is used: the limits and the variables may change while the agent runs. */
export interface DatabaseSettings {
  /** Where the server is, and the account of the agent. */
  readonly endpoint: Endpoint;
  /** Reads the password again; true when it was written since the last time. */
  readonly renewPassword?: () => Promise<boolean>;
  /** Name and password of which the accounts of the replicas are made. */
  readonly replication: {
    readonly user: string;
    readonly password: string;
    /** TLS wherever the source offers it, unless given. */
    readonly transport?: SourceTransport;
  };
  readonly leaderSysvars: Sysvars;
  readonly followerSysvars: Sysvars;
  /** Limit for connecting and logging in. */
  readonly connectMs: number;
  /** Limit of a statement that normally takes a millisecond. */
  readonly statementMs: number;
  /** Limit of the fence that a freeze or an arrangement needs by itself. */
  readonly fenceMs: number;
  /** What a fence does with commits that wait for an acknowledgement; released unless given. */
  readonly waiting?: Waiting;
  /** Monotonic milliseconds. */
  readonly now: () => number;
  /** A connection that is kept open was closed by the server. */
  readonly lost?: () => void;
  /** Tracks which replication threads an operator stopped. */
  readonly threads?: ReplicationThreads;
  /** Hears of settings of the operator that the server refused. */
  readonly warn?: (sentence: string) => void;
  /** Hears how many milliseconds each statement took. */
  readonly timing?: (what: string, ms: number) => void;
}

/** What came of one look; see the port `Database` of the agent. */
export type PollResult =
  | {
    readonly kind: "seen";
    readonly facts: ServerFacts;
    readonly stalled: boolean;
    readonly replicasEnter: boolean;
  }
  | FailedPoll;

export interface FailedPoll {
  readonly kind: "failed";
  readonly reason: DatabaseErrorKind | "stalled" | "entering";
  readonly because: string;
}

export interface PromoteRequest {
  readonly clusterUuid: string;
  readonly term: number;
  readonly k: number;
  /** GTID set that the voters were told; must be executed before anything is opened. */
  readonly held: string;
  /** Who may replicate from here, this server itself too: it may follow one day. */
  readonly replicas: readonly ReplicaName[];
  /** Fulfilled when the server may be opened; nothing that others could see is written before. */
  readonly allowed?: Promise<void>;
  /** All but the opening: read_only stays ON. */
  readonly staysClosed?: boolean;
  /** Called when clients may write; only a last look at the server is still to come. */
  readonly admitted?: () => void;
  /** One sentence a step: "wait until 12 received transactions are applied". */
  readonly progress: (sentence: string) => void;
}

export interface Following {
  readonly source: { readonly host: string; readonly port: number } | null;
  readonly acknowledge: boolean;
  /** As whom this server logs in there. */
  readonly replica: ReplicaName;
  /** Whose accounts a promotion here would look after. */
  readonly replicas?: readonly ReplicaName[];
  /** The cluster may date from version 0.1.0, whose members shared one account. */
  readonly mayShareAccount?: boolean;
  /** See `FollowGoal`. */
  readonly mayForget?: boolean;
  readonly mayResume?: boolean;
  readonly replaceRelayLog?: "diverged" | "needed" | null;
}

/** What a round of upkeep came to. */
export interface Round {
  readonly settled: boolean;
  readonly because: string | null;
  /** What was done to an open leader that somebody had changed: one sentence for the log. */
  readonly mended?: string;
}

/** What an operation of a leader belongs to. */
export interface Leadership {
  /** Aborted when the leadership is over. */
  readonly signal: AbortSignal;
  /**
   * Asked right before each statement: does the run of the server that was elected go on? A process
   * that was frozen in between may hold a connection to the next run, which must not be opened.
   */
  readonly entitled: () => boolean;
}

/** What an open leader is kept at. */
export interface PrimaryGoal {
  readonly clusterUuid: string;
  readonly term: number;
  /** Acknowledgements that commits need; null leaves the settings as they are. */
  readonly k: number | null;
  /** Who may replicate from here. */
  readonly replicas: readonly ReplicaName[];
  /** It only keeps the data for the next leader: new members need their accounts, and no more is done. */
  readonly staysClosed?: boolean;
}

export type FenceResult =
  | { readonly kind: "closed" }
  /** SQL cannot close this server, or not in time: SIGKILL is what remains. `answers`: it was not late. */
  | { readonly kind: "mustKill"; readonly because: string; readonly answers?: true };
