/**
 * The interfaces through which the agent reaches the outside world. The real adapters, in `agent/`
 * and `mysql/`, and the fakes in `tests/fakes/` match them structurally.
 */
import type { Acknowledger } from "../../mysql/replication/acknowledgers.ts";
import type { AccountRequest } from "../../mysql/accounts/users.ts";
import type { ConnectedReader } from "../../mysql/accounts/administration.ts";
import type { WaitCountChange } from "../../mysql/operations/wait_count.ts";
import type { Drain, FenceResult, PromoteRequest } from "../../mysql/database_types.ts";
import type { ErrantServer } from "../../mysql/errant/errant_server.ts";
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import type { ReplicaLogin } from "../../mysql/client/logins.ts";
import type { Statement } from "../../mysql/plans/plan.ts";
import type { BinaryLog } from "../../mysql/plans/plan_purge.ts";
import type { DiskSpace } from "../../mysql/plans/plan_retention.ts";
import type { ReplicaName } from "../../mysql/accounts/replication_account.ts";
import type { ListenAddress } from "../../mysql/client/listen_address.ts";
import type { ProbedServer } from "../../mysql/accounts/temporary_accounts.ts";
import type { State } from "../../raft/state.ts";
import type { Position } from "../../raft/types.ts";
import type { LoginProbeResult } from "../../mysql/client/login_probe.ts";
import type { CallFailure } from "../transport/rpc/peers.ts";
import type { ReadLock } from "../../mysql/facts/read_lock.ts";

export type { Clock } from "../../lib/clock.ts";

/** Small durable files. `call` names the call site, so that a test can make one fail. */
export interface Files {
  /** Null if the file does not exist. */
  read(call: string, path: string): Promise<string | null>;
  writeDurably(call: string, path: string, text: string): Promise<void>;
}

/**
 * The result of a call to another agent. The kind `refused` means that no process listens on its
 * port.
 */
export type PeerAnswer =
  | { readonly ok: unknown }
  | {
    readonly failed: {
      readonly kind: CallFailure["kind"];
      readonly because: string;
      /** The error name of an error response; see `RPC_ERROR_CODES`. */
      readonly name?: string;
      /** The individual reasons, if there are several. */
      readonly reasons?: readonly string[];
    };
  };

/** Calls to other agents. A call resolves within its deadline and never rejects. */
export interface Peers {
  call(
    endpoint: string,
    question: {
      readonly method: string;
      readonly params: unknown;
      /** The params contain a password and must be encrypted. */
      readonly confidential?: boolean;
    },
    options: { readonly deadlineMs: number; readonly signal?: AbortSignal },
  ): Promise<PeerAnswer>;
}

/**
 * Whether the MySQL server accepts connections from this host. False after the deadline; never
 * rejects.
 */
export type TakesConnections = (
  server: { readonly host: string; readonly port: number },
  deadlineMs: number,
) => Promise<boolean>;

/** The result of one poll of the server. */
export type ServerSnapshot =
  /**
   * `stalled`: one of the agent's own statements delayed the response. `replicasEnter`: commits are
   * waiting while replicas wait for the server's greeting. `deadlocked`: they can never log in,
   * because one of those commits is an account change.
   */
  | {
    readonly kind: "seen";
    readonly facts: ServerFacts;
    readonly stalled?: boolean;
    readonly replicasEnter?: boolean;
    readonly deadlocked?: boolean;
  }
  /**
   * refused: nothing is listening. unreachable: no route, so the server's state is unknown. denied:
   * the login was rejected. entering: a login is waiting for the greeting. timeout and stalled: no
   * response in time.
   */
  | {
    readonly kind: "failed";
    readonly reason:
      | "refused"
      | "unreachable"
      | "denied"
      | "entering"
      | "timeout"
      | "stalled"
      | "lost"
      | "sql";
    readonly because: string;
  };

/** Aborts an operation when its leadership ends or the agent stops. */
export interface Scope {
  readonly signal: AbortSignal;
  /** Whether the elected mysqld process is still running. Checked right before each statement. */
  readonly entitled: () => boolean;
}

/** Tests the new logins that a failover needs; see `mysql/client/logins.ts`. Never rejects. */
export interface Logins {
  agent(): Promise<LoginProbeResult>;
  replica(login: ReplicaLogin): Promise<LoginProbeResult>;
}

/** The local MySQL server. Every call has a deadline, and errors have messages for operators. */
export interface Database {
  /** Polls over dedicated connections, so a busy work queue does not delay it. */
  poll(deadlineMs: number): Promise<ServerSnapshot>;
  /**
   * Waits up to `untilMs` to receive the GTID set `until`, stops the receiver, and fences the
   * server if it is writable. Returns the executed and received GTID set, read afterwards.
   */
  freeze(wish: { readonly until: string; readonly untilMs: number }): Promise<string>;
  /** Runs the whole promotion and verifies that the server is writable. */
  promote(wish: PromoteRequest, scope: Scope): Promise<void>;
  /**
   * Stops all commits over connections opened in advance, and aborts all queued operations. The
   * result "mustKill" means that SQL cannot do this in time, so mysqld must be killed.
   */
  fence(deadlineMs: number): Promise<FenceResult>;
  /**
   * Demotes gracefully and returns the executed GTID set. On failure it makes the server writable
   * again, or reports that it could not.
   */
  demote(deadlineMs: number, scope: Scope, drain: Drain): Promise<string>;
  /** Closes the sessions that have tried to write on the read-only server, and returns them. */
  closeRejectedWriters(): Promise<readonly { readonly user: string; readonly host: string }[]>;
  /** Delays commits so that replicas can catch up; 0 removes the delay. */
  throttleCommits(micros: number, facts: ServerFacts): Promise<void>;
  /** After a demotion, disables semi-sync while the candidate is still connected. Never rejects. */
  release(): Promise<void>;
  /**
   * Runs one round of the follow plan; a null source stops replication. `settled` means that
   * nothing was left to do. Called at every poll, so it must be cheap when nothing has changed.
   */
  follow(
    wish: {
      readonly source: { readonly host: string; readonly port: number } | null;
      readonly acknowledge: boolean;
      /** The membership whose replication account this server uses. */
      readonly replica: ReplicaName;
      /** The members whose accounts a promotion of this server would maintain. */
      readonly replicas: readonly ReplicaName[];
      /** The cluster may date from version 0.1.0, whose members shared one account. */
      readonly mayShareAccount: boolean;
      /** This node is an uncertain voter, so an unreadable relay log may be discarded. */
      readonly mayForget: boolean;
      /** Restart an applier that stopped on a full disk, a lack of memory or a lock timeout. */
      readonly mayResume: boolean;
    },
    facts: ServerFacts,
  ): Promise<{ readonly settled: boolean; readonly because: string | null }>;
  /**
   * Reconciles the primary: wait count, durability settings, accounts, earlier term markers and its
   * old source. `settled` means that nothing was left to do, and `corrected` describes repaired
   * settings. A server that commits without acknowledgements and cannot be repaired is made
   * read-only.
   */
  reconcilePrimary(
    wish: {
      readonly clusterUuid: string;
      readonly term: number;
      /** Null leaves the semi-sync settings unchanged. */
      readonly k: number | null;
      /** The members whose accounts must exist. */
      readonly replicas: readonly ReplicaName[];
    },
    facts: ServerFacts,
  ): Promise<{
    readonly settled: boolean;
    readonly because: string | null;
    readonly corrected?: string;
  }>;
  /** Sets the semi-sync wait count for a membership change, and verifies it with a commit. */
  setWaitCount(wish: WaitCountChange, scope: Scope): Promise<void>;
  /**
   * Runs once per mysqld process: kills the sessions of earlier agents. On a replica it also
   * installs the plugins and sets the server to start read-only.
   */
  prepare(leads?: boolean): Promise<void>;
  /**
   * Commits an empty transaction on a new connection, which releases commits whose acknowledgement
   * was lost. Does nothing if enough such transactions are already waiting.
   */
  commitNoop(deadlineMs: number): Promise<void>;
  /**
   * If all connections are in use, raises max_connections by `more` until the next restart and
   * returns the new limit. Otherwise returns null.
   */
  raiseConnectionLimit(more: number): Promise<number | null>;
  /** Waits a few seconds for running operations to finish. */
  finish(): Promise<void>;
  /**
   * Calls `stop` between two operations, and closes the connections that would delay the shutdown.
   */
  stopBetweenOperations(stop: () => Promise<void>): Promise<void>;
  /** Closes all connections. */
  [Symbol.asyncDispose](): Promise<void>;
}

/** Identifies a mysqld process. */
export interface ServerIdentity {
  readonly pid: number;
  /**
   * Clock ticks since boot, field 22 of /proc/PID/stat. With the pid it is unique within a boot.
   */
  readonly startTime: string;
  readonly bootId: string;
  /** The other three fields in one string. */
  readonly incarnation: string;
}

/** Checks, starts and stops the mysqld process. */
export interface Server {
  identify(): Promise<ServerIdentity | null>;
  /**
   * Describes a foreign server that the last `identify` found in the data directory or at the
   * address, or null. The agent must not touch that server or start a second one.
   */
  stranger?(): string | null;
  /** Synchronous and well under a millisecond, so it can run every 20 ms. */
  checkProcess(identity: ServerIdentity): "running" | "stopped" | "uninterruptible" | "dead";
  /** Whether the process is a systemd unit's main process `pid`, or a descendant of it. */
  belongsTo?(identity: ServerIdentity, pid: number): boolean;
  bootId?(): string;
  start(): Promise<unknown>;
  /** Sends SIGKILL, the only safe way to stop a primary that may not be fenced. */
  kill(identity: ServerIdentity): void;
  /** Shuts the server down cleanly. Only for a fenced server; see `kill`. */
  terminate(identity: ServerIdentity): Promise<void>;
  /** The last lines of the error log, formatted for use in a message. */
  whyItDied(): string;
  /** The data directory if it is known to be empty, otherwise null. */
  emptyDataDirectory(): Promise<string | null>;
  /** The data directory if its disk is too full to start a server, otherwise null. */
  fullDataDirectory(): Promise<string | null>;
  /** A server directory whose disk is nearly full, otherwise null. */
  scarceDataDirectory(): Promise<string | null>;
}

/** Server administration that is independent of the Raft role. */
export interface Administration {
  readonly errant: ErrantServer;
  accounts(): Promise<
    readonly { readonly user: string; readonly host: string; readonly superior: boolean }[]
  >;
  changeAccount(wish: AccountRequest): Promise<void>;
  /** The replicas whose acknowledgements currently count, including non-members. */
  acknowledgers(): Promise<readonly Acknowledger[]>;
  /** Raises max_connections, within a bound, if it is nearly reached. Never rejects. */
  makeRoom(): Promise<boolean>;
  /** The global read lock; null if there is none. */
  readLock(): Promise<ReadLock | null>;
  /**
   * Describes a large transaction that would prolong a switchover, with advice; null if there is
   * none.
   */
  largeTransaction(): Promise<string | null>;
  /** Runs the statements that `plan` derives from a new poll, in the server's work queue. */
  changeReplication(plan: (facts: ServerFacts) => readonly Statement[]): Promise<void>;
  setGlobals(settings: Statement): Promise<void>;
  binaryLogs(): Promise<readonly BinaryLog[]>;
  binaryLogDisk(): Promise<DiskSpace | null>;
  /** Every session that reads the binary log, including those of members. */
  readers(): Promise<readonly ConnectedReader[]>;
  /** Removes all binary logs before this one. */
  purge(to: string): Promise<void>;
}

/** Temporary accounts with which nodes test their logins to each other's MySQL. */
export interface TemporaryAccountsPort {
  /**
   * Returns an account name to log in with; null if a member has none and none is to be created.
   */
  admit(wish: { readonly member: boolean; readonly existing: boolean }): Promise<string | null>;
  dismiss(user: string): Promise<void>;
  listenAddress(): Promise<ListenAddress>;
  probeLogin(server: ProbedServer, deadlineMs: number): Promise<LoginProbeResult>;
}

/** How the agent's jobs affect the node. */
export interface JobView {
  /** The value of the Backup column, as in radondb/xenon. */
  readonly word: string;
  /** The error of the latest job; empty if it succeeded. */
  readonly lastError: string;
  /** The latest successful backup taken by this host, or null. */
  readonly lastBackup: { readonly endedAt: string; readonly sentence: string } | null;
  /** Why a job controls the server instead of the agent, or null. */
  readonly apart: string | null;
  /** Why the server must not be started or stopped while a job replaces its data, or null. */
  readonly holds: string | null;
}

/** A structured log. `facts` are appended to the message as key=value. */
export interface Log {
  write(
    level: "debug" | "info" | "warning" | "error",
    sentence: string,
    facts: Readonly<Record<string, string | number>>,
  ): void;
}

/** The operator's hook commands for leadership changes. */
export interface Hooks {
  /**
   * Runs a check command. Returns null if it succeeds, otherwise its last output. A timeout is a
   * failure.
   */
  check(
    about: "leader" | "handover",
    environment: Readonly<Record<string, string>>,
    scope?: { readonly signal: AbortSignal },
  ): Promise<string | null>;
  leaderStart(
    environment: Readonly<Record<string, string>>,
    scope: { readonly signal: AbortSignal },
  ): Promise<void>;
  leaderStop(environment: Readonly<Record<string, string>>): Promise<void>;
}

/** Records leadership changes. */
export interface HistoryRecorder {
  /** Called after every Raft event. */
  changed(state: State, at: number): void;
  /** Reports the progress of a promotion. */
  promotes(sentence: string, at: number): void;
  /** The server was rewound. */
  tookBack(before: Position, held: Position): void;
}
