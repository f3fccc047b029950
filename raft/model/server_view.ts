/** What the core knows of the local server, from the agent's polls. */
import type { Cause } from "./reason.ts";
import {
  EMPTY_POSITION,
  type Incarnation,
  type Millis,
  type Position,
  type RelayLog,
  type ServerHealth,
  type Unlogged,
} from "./types.ts";

/** The last poll of the local MySQL, reduced to what the protocol needs. */
export interface ServerView {
  /** blocked: commits wait for acknowledgements. hung: the process exists but does not respond. */
  readonly health: ServerHealth;
  /** The server counts as hung because of a timeout, not because it was stopped. */
  readonly slow?: boolean;
  /** It counts as hung because it has begun a shutdown. */
  readonly shuttingDown?: boolean;
  /** The process that the state file names is working, but has not answered this agent yet. */
  readonly busy?: boolean;
  readonly incarnation: Incarnation | null;
  /**
   * Executed and received transactions, without known errant ones. Exact only while nothing commits
   * here.
   */
  readonly position: Position;
  /**
   * Upper bound of what a held replica has acknowledged or applied. Omitted otherwise. See held.ts.
   */
  readonly acknowledged?: Position;
  /**
   * There are errant transactions. `position` excludes them, but a replica of this server would get
   * them.
   */
  readonly errant: boolean;
  /** Omitted if there never were any. */
  readonly errants?: Errants;
  /** GTIDs of running transactions, including commits that wait for acknowledgements. */
  readonly owned?: Position;
  /** The server_uuid. */
  readonly origin: string;
  /** Executed transactions that are not in the binary log, so no replica can get them from here. */
  readonly purged: Position;
  /** super_read_only is off, so at least privileged users can commit. */
  readonly superWritable: boolean;
  /** read_only and offline_mode are off too, so every client can commit. */
  readonly writable: boolean;
  /** Acknowledgements that every commit waits for, according to the verified semi-sync settings. */
  readonly waitsFor?: number;
  /** The connected semi-sync replicas. A lost host counts until its connection times out. */
  readonly semiSyncClients?: number;
  /**
   * Commits that completed without the acknowledgements that they need, and that too few replicas
   * are known to have. `continues`: restoring the settings has not ended that.
   */
  readonly unacknowledged?: { readonly set: Position; readonly continues: boolean };
  /** This process or the previous one has closed its binary log after an error. */
  readonly binlogClosed?: boolean;
  /** A replica outside the cluster acknowledges commits, and an election would not stop it. */
  readonly unmanagedAcknowledger?: boolean;
  /** Why this server cannot become the primary now, or null. */
  readonly ineligible: Cause | null;
  /** `host:port` of the running receiver's source, or null. */
  readonly receivingFrom: string | null;
  /** The same, but also while the receiver connects or after it has failed. */
  readonly triedSource?: string | null;
  /** The receiver is started, but the network keeps it from its source. */
  readonly sourceUnreachable?: boolean;
  /**
   * End of the server's binary log, opaque; null if unknown. Replicas compare their position with
   * it.
   */
  readonly logEnd: string | null;
  /** A time at or before the reading of `logEnd`. */
  readonly logEndAt: Millis;
  /**
   * The receiver has reached an end of the primary's binary log that was read after it connected.
   */
  readonly caughtUp: boolean;
  /** Number of transactions received but not yet applied. A new leader applies them first. */
  readonly unapplied: number;
  /** Estimated time to apply them at the recent rate. */
  readonly unappliedMs?: Millis;
  /** The next of them, and when the applier started it; null if there is none. */
  readonly applying: { readonly transaction: string; readonly since: Millis } | null;
  /** A replicated transaction is open. That includes a partly received one until its rollback. */
  readonly inTransaction?: boolean;
  /**
   * The name of a health warning that could soon stop this server from acknowledging or leading, or
   * null. Such a node ranks last among equals, but may still vote and lead.
   */
  readonly healthWarning: string | null;
  /** Its data may differ although its GTID set does not; see interim.ts. */
  readonly suspect?: boolean;
  /** It got all its data from binary logs, and has not been compared with a complete copy since. */
  readonly startedEmpty?: boolean;
  /** The unlogged writes that it has, and that some member lacks; see unlogged.ts. */
  readonly unlogged?: Omit<Unlogged, "node" | "ended">;
  /** A session, or a dump, has set sql_log_bin, and the first comparison after that has not ended. */
  readonly comparing?: "hint" | "dump";
  /** Whether clients of the virtual IP would reach it as the primary; absent if that is unknown. */
  readonly reachable?: boolean;
  /** Since when the virtual IP has had no link, or could not be renewed. */
  readonly vipDownSince?: Millis;
  /** A load balancer checks other members, but not this one. */
  readonly unrouted?: boolean;
  /** It lacks objects of the last primary, such as a trigger, or has other definitions. */
  readonly objectsDiffer?: boolean;
  /** mysqld has exited repeatedly. Such a server is also suspect. */
  readonly crashing?: boolean;
  /**
   * Transactions received by this mysqld process. The set only grows unless the relay log is
   * purged.
   */
  readonly received: Position;
  /** The current relay log; null if no source is configured. */
  readonly relayLog: RelayLog | null;
  /** Why the server cannot read its relay log, or null. */
  readonly relayLogLost: string | null;
  /** Why the start of this process discarded received transactions, or null. */
  readonly relayLogDiscarded: string | null;
  /**
   * Why a restart of mysqld with the current settings would lose received transactions, or null.
   */
  readonly processRestartForgets: string | null;
  /** The same for a host crash. */
  readonly hostRestartForgets: string | null;
}

/** A heartbeat omits the end of the binary log if it was read longer ago than this. */
export const LOG_END_MS = 1_000;

/** The view before the first poll. */
export const UNSEEN_SERVER: ServerView = {
  health: "unknown",
  incarnation: null,
  position: EMPTY_POSITION,
  errant: false,
  origin: "",
  purged: EMPTY_POSITION,
  superWritable: false,
  writable: false,
  ineligible: { name: "server_unseen" },
  receivingFrom: null,
  logEnd: null,
  logEndAt: -Infinity,
  caughtUp: false,
  unapplied: 0,
  applying: null,
  healthWarning: null,
  received: EMPTY_POSITION,
  relayLog: null,
  relayLogLost: null,
  relayLogDiscarded: null,
  processRestartForgets: null,
  hostRestartForgets: null,
};

/** What the agent knows about the errant transactions of its server. */
export interface Errants {
  /** Executed here and not known to be on the primary. `ServerView.position` excludes them. */
  readonly set: Position;
  /** What a replica must have executed before it connects here: `set`, and former errant transactions. */
  readonly skip: Position;
  /** Errant transactions that may have changed data, until an operator has verified the data. */
  readonly diverged: Position;
  /** A restart emptied a MEMORY table here, and no operator has verified it since. */
  readonly emptied: boolean;
}
