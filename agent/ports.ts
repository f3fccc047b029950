/**
 * The interfaces through which the agent reaches the outside world. The real adapters, in `agent/`
 * and `mysql/`, and the fakes in `tests/fakes/` match them structurally.
 */
import type { Administration as MysqlAdministration } from "../mysql/accounts/administration.ts";
import type { Logins as MysqlLogins } from "../mysql/client/login_probe.ts";
import type { TemporaryAccounts } from "../mysql/accounts/temporary_accounts.ts";
import type { State } from "../raft/model/state.ts";
import type { Position } from "../raft/model/types.ts";
import type { ExitReport } from "../mysql/server/server_log.ts";
import type { ProcessUse } from "../mysql/server/process_use.ts";
import type { MysqlDatabase } from "../mysql/database.ts";
import type { ServerProcess } from "../mysql/server/server_process.ts";

export type { Clock } from "../lib/clock.ts";

/** Small durable files. `call` names the call site, so that a test can make one fail. */
export interface Files {
  /** Null if the file does not exist. */
  read(call: string, path: string): Promise<string | null>;
  writeDurably(call: string, path: string, text: string): Promise<void>;
}

/**
 * Whether the MySQL server accepts connections from this host. False after the deadline; never
 * rejects.
 */
export type TakesConnections = (
  server: { readonly host: string; readonly port: number },
  deadlineMs: number,
) => Promise<boolean>;

/** Tests the new logins that a failover needs; see `mysql/client/login_probe.ts`. Never rejects. */
export type Logins = Pick<MysqlLogins, "agent" | "replica">;

/** The local MySQL server. Every call has a deadline, and errors have messages for operators. */
export type Database = Omit<
  MysqlDatabase,
  "administration" | "cloning" | "temporaryAccounts" | "logins" | "adopting"
>;

/** The locations of mysqld and its files, and how it is started. */
export interface ServerLocation {
  readonly mysqld: string;
  readonly defaultsFile: string;
  readonly dataDirectory: string;
  /** The error log, or the file that receives standard error. */
  readonly errorLog: string;
  /** The systemd unit; null if the agent starts mysqld directly. */
  readonly service: string | null;
}

/** Checks, starts and stops the mysqld process. */
export interface Server {
  identify(): Promise<ServerProcess | null>;
  /**
   * Describes a foreign server that the last `identify` found in the data directory or at the
   * address, or null. The agent must not touch that server or start a second one.
   */
  foreignServer?(): string | null;
  /** The one exception: a temporary server for which a package script would wait forever. */
  stopStuckPackageServer?(): Promise<void>;
  /** Whether the package manager is upgrading MySQL now. */
  isPackageUpgrading?(): Promise<boolean>;
  /** Synchronous and well under a millisecond, so it can run every 20 ms. */
  checkProcess(identity: ServerProcess): "running" | "stopped" | "uninterruptible" | "dead";
  /** Zero for what cannot be read. Takes longer with many threads. */
  readUse(identity: ServerProcess): ProcessUse;
  /** Whether the process is a systemd unit's main process `pid`, or a descendant of it. */
  belongsTo?(identity: ServerProcess, pid: number): boolean;
  bootId?(): string;
  start(): Promise<unknown>;
  /** Waits until a start in progress has launched its process or failed. */
  startSettled(): Promise<void>;
  /** Sends SIGKILL. Only for a reason from `killReason`. */
  kill(identity: ServerProcess): void;
  /** Shuts the server down cleanly. Only for a fenced server, because it confirms waiting commits. */
  terminate(identity: ServerProcess): Promise<void>;
  /** Whether someone else asked systemd to stop this process, which has exited. Never rejects. */
  wasStoppedByUnit?(identity: ServerProcess): Promise<boolean>;
  /** The last lines of the error log, formatted for use in a message. */
  whyItDied(): string;
  /** How the last process ended, according to the error log. */
  readExit?(): Promise<ExitReport>;
  /** Whether the error log shows that the binary log was closed since that time. Never rejects. */
  closedBinlogSince?(date: number): Promise<boolean>;
  /** The age of a starting server, and the step that its error log last announced. */
  startProgress(identity: ServerProcess): { readonly ms: number; readonly phase: string | null };
  /** log_bin_basename according to its command line and option files. */
  configuredBinlogBase(identity: ServerProcess): Promise<string>;
  /** Whether those turn skip_name_resolve on. */
  skipsNameResolve?(identity: ServerProcess): boolean;
  /** The name and size of the newest binary log file. `base` is log_bin_basename. */
  newestBinlog(base: string): Promise<string>;
  /** Whether the disks of the data and the binary log have free space and complete writes. */
  disksWork(binlogBase: string): Promise<boolean>;
  holdsNoData(directory: string): Promise<boolean>;
  /** The data directory if it is known to be empty, otherwise null. */
  emptyDataDirectory(): Promise<string | null>;
  /** The data directory if its disk is too full to start a server, otherwise null. */
  fullDataDirectory(): Promise<string | null>;
  /** A server directory whose disk is nearly full, otherwise null. */
  scarceDataDirectory(): Promise<string | null>;
}

/** Server administration that is independent of the Raft role. */
export type Administration = Omit<MysqlAdministration, "certificateExpiry">;

/** Temporary accounts with which nodes test their logins to each other's MySQL. */
export type TemporaryAccountsPort = Omit<TemporaryAccounts, "sweep" | "repeatSweep">;

/** How the agent's jobs affect the node. */
export interface JobView {
  /** The value of the Backup column, as in radondb/xenon. */
  readonly backupState: string;
  /** The error of the latest job; empty if it succeeded. */
  readonly lastError: string;
  /** The latest successful backup taken by this host, or null. */
  readonly lastBackup: { readonly endedAt: string; readonly message: string } | null;
  /** Why a job controls the server instead of the agent, or null. */
  readonly controlReason: string | null;
  /** Why the server must not be started or stopped while a job replaces its data, or null. */
  readonly lockReason: string | null;
  /** A rebuild has provided the server's data. */
  readonly rebuilt?: boolean;
  /** A job other than a background job is running. */
  readonly isRunning?: boolean;
}

/** A structured log. `facts` are appended to the message as key=value. */
export interface Log {
  write(
    level: "debug" | "info" | "warning" | "error",
    message: string,
    facts: Readonly<Record<string, string | number>>,
  ): void;
}

export interface HookAddress {
  readonly address: string;
  readonly prefix: number;
  readonly interface: string;
}

/** The operator's hook commands for leadership changes. */
export interface Hooks {
  /**
   * Runs a check command. Returns null if it succeeds, otherwise its last output. A timeout is a
   * failure.
   */
  check(
    about: "leader" | "switchover",
    environment: Readonly<Record<string, string>>,
    scope?: { readonly signal: AbortSignal },
  ): Promise<string | null>;
  leaderStart(
    environment: Readonly<Record<string, string>>,
    scope: { readonly signal: AbortSignal },
  ): Promise<void>;
  /** Whether leader-start-command adds an IP address that this host does not have. */
  lacksAddress?(): boolean;
  /** The IP addresses of leader-start-command that this host has. */
  heldAddresses?(): readonly HookAddress[];
  leaderStop(environment: Readonly<Record<string, string>>): Promise<void>;
}

/** Records leadership changes. */
export interface HistoryRecorder {
  /** Called after every Raft event. */
  changed(state: State, at: number): void;
  /** New connections wait from now on, for a switchover. */
  draining(at: number): void;
  /** Reports the progress of a promotion. */
  promotionStep(message: string, at: number): void;
  /** The virtual IP was first announced at this time, which may be a second ago. */
  announced(term: number, at: number): void;
  /** The server was rewound. */
  rewound(before: Position, position: Position): void;
}
