/** The interfaces through which rebuild, backup and restore reach the job runner and the node. */
import type { ServerVariables } from "../../mysql/server/server_variables.ts";
import type { CopyControl, CopyProgress, LineKind } from "../physical/copy_method.ts";
import type { DonorCandidate } from "../physical/donor.ts";
import type { FixedSettings } from "../physical/fixed_settings.ts";
import type { Inspection, Inventory } from "../physical/inventory.ts";
import type { TableList } from "../physical/table_list.ts";
import { type Json } from "../../lib/json.ts";

/** The context of a running job. */
export interface JobTask {
  readonly number: number;
  /** The request, as returned by the kind's `accept`. */
  readonly request: unknown;
  /** The last checkpoint, possibly from an earlier agent process; null at first. */
  readonly checkpoint: unknown;
  /** An earlier agent process started this job. */
  readonly resumed: boolean;
  /** Aborted when an operator cancels the job, which then rolls back, or when the agent stops. */
  readonly signal: AbortSignal;
  /**
   * Whether the agent is stopping, in which case the job leaves everything for the next process.
   */
  agentIsStopping(): boolean;
  /** Adds a line to the job's output. It must not contain a secret. */
  report(line: string, kind?: LineKind): void;
  progress(progress: CopyProgress): void;
  /** Persists the step, the checkpoint and all output. Call it before and after each step. */
  save(step: JobStep): Promise<void>;
}

/** A job's position, for its journal and the node's status. */
export interface JobStep {
  /** The step's id, as stored in the journal. */
  readonly step: string;
  readonly checkpoint: Json;
  /** The value of the Backup column, as in radondb/xenon. Defaults to NONE. */
  readonly backupState?: "NONE" | "BACKUPING" | "APPLYLOGGING";
  /**
   * A status message while this job controls the server. The agent neither starts nor polls the
   * server meanwhile, even after a restart. Null or omitted returns control to the agent.
   */
  readonly controlReason?: string | null;
}

/** The current state of the cluster, as its members report it. */
export interface ClusterState {
  /** Null if there is no leader. */
  readonly leader: { readonly id: string; readonly executed: string } | null;
  /** Whether this node is a member. A new host is not until "cluster add". */
  readonly member: boolean;
  /** All known nodes, including this one and unreachable ones. */
  readonly members: readonly DonorCandidate[];
  /** The voters and the votes that an election needs; 0 outside a cluster. */
  readonly voters: readonly string[];
  readonly quorum: number;
  /** The lowest wait count with which the primary continues. Absent without a primary. */
  readonly lowestCount?: number | undefined;
  /** The agents that respond run different versions. */
  readonly hasMixedVersions?: boolean;
  /** Commits wait for this node, and `Host.suspendWrites` would end that. */
  readonly suspendable?: boolean;
}

/** This node and its server, as the agent sees them now. */
export interface LocalNode {
  readonly role: string;
  /** The server responds to queries. */
  readonly alive: boolean;
  /** A mysqld process exists, responsive or not. */
  readonly running: boolean;
  /** Both replication threads are running against the primary. */
  readonly follows: boolean;
  /** It has a new state file, and so neither votes nor acknowledges until it has joined again. */
  readonly hasLostState?: boolean;
  /** It was elected, and its promotion is complete. */
  readonly leads?: boolean;
  /** Its receiver acknowledges commits, or will when it is needed, even with a stopped applier. */
  readonly acknowledges?: boolean;
  /** It has everything that the primary had when the receiver connected. */
  readonly caughtUp: boolean;
  /** Its applier is stopped or more than a moment behind, without an operator's delay. */
  readonly lags?: boolean;
  /** The executed plus retrieved GTID set; null while the server does not respond. */
  readonly position: string | null;
  readonly executed: string;
  /** The receiver's position in the binary log of its source. */
  readonly readPosition?: string;
  /** A message if this node has the only copy of data that its binary log cannot restore. */
  readonly onlyCopy: string | null;
  /** A message if only this node has changes that no GTID names. */
  readonly unloggedWrites?: string | undefined;
  /** As the primary it may have made such changes, and no comparison has ruled that out. */
  readonly uncompared?: boolean;
  /** A verification found rows that no other member has. */
  readonly extraRows?: boolean;
  /** After a reset of its GTID history, the primary may lack any of its transactions. */
  readonly reusedGtids?: boolean;
  /** As the primary it committed without a binary log, so no GTID names what the primary lacks. */
  readonly binlogClosed?: boolean;
  readonly message: string;
}

/** The local node. Every call has its own timeout and rejects with a message for the operator. */
export interface Host {
  /** `host:port` of this agent. */
  readonly self: string;
  local(): LocalNode;
  cluster(from: string | null): Promise<ClusterState>;
  /** Size of a donor's data files; null if it does not report it. */
  dataBytes(donor: string, control: CopyControl): Promise<number | null>;
  /** Null for the empty donor of `cluster follow --erase`, like `inventory`. */
  fixedSettings(donor: string): Promise<FixedSettings | null>;
  inventory(donor: string, control: CopyControl): Promise<Inventory | null>;
  /** The donor's packed `TableList`. */
  donorTables(donor: string, control: CopyControl): Promise<string>;
  /** Throws `DamagedPages` if a page checksum is wrong. Tells the result to the member that it is about. */
  checkPages(files: CheckedFiles, control: CopyControl): Promise<void>;
  /** Inspects the local server after it has started on the new data. */
  inspect(): Promise<Inspection>;
  tables(): Promise<TableList>;
  /**
   * The variables of the running server, or else those that mysqld reads from the option files.
   * Settings that matter for a start on other data have the values that the next start will use.
   */
  variables(): Promise<ServerVariables>;
  /** Lets the primary lower its wait count before this replica stops. Returns a message if it has. */
  announceStop(): Promise<string | null>;
  /** Waits for the primary to raise that count again, and reports if it does not. */
  awaitFullCount(task: Pick<JobTask, "signal" | "report">): Promise<void>;
  /** If commits wait for this node, which blocks any copy, makes the primary reject writes until it is back. */
  suspendWrites(task: Pick<JobTask, "report">): Promise<void>;
  /** Stops the server and waits for it to exit. */
  stopServer(): Promise<void>;
  /** Starts the server read-only and without replication. */
  startServer(): Promise<void>;
  serverRuns(): Promise<boolean>;
  /** Records what the stopped server can have acknowledged, so that its vote counts after the rebuild. */
  recordBound(): Promise<void>;
  /** Makes the agent poll the server now, even if the old data refused its login. */
  pollNow(): void;
  /** Ends the effect of "mysql shutdown", because a job has started the server on new data. */
  forgetShutdown(): Promise<void>;
  /** Queries `gtid_executed`; rejects if the server does not respond. */
  executed(): Promise<string>;
  /** Stops replication and resets the source settings copied from the donor. */
  forgetSource(): Promise<void>;
  /** Empties the binary logs and makes `gtids` the purged set. */
  setPurged(gtids: string): Promise<void>;
  /** The tail of the error log, for a server that fails to start. */
  whyItDied(): string;
  /** A message if the error log shows that commits may have been acknowledged without a replica. */
  forcedShutdown(): Promise<string | null>;
  /** Writes transactions of the running server to files. */
  saveTransactions(gtids: string, job: number): Promise<SavedTransactions>;
}

export interface CheckedFiles {
  readonly directories: readonly string[];
  /** The member that they come from, if any. */
  readonly member: string | null;
  /** Its server is running on them. */
  readonly running?: boolean;
}

export interface SavedTransactions {
  readonly directory: string;
  /** A description of the content. */
  readonly what: string;
  /** False when some of the transactions are only in the old data. */
  readonly complete: boolean;
}

/** A clock with abortable waits. */
export interface Ticker {
  now(): number;
  /** Resolves after `ms`, or rejects as soon as the signal is aborted. */
  wait(ms: number, signal: AbortSignal): Promise<void>;
}
