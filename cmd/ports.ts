/** The interfaces through which commands do I/O. cmd/host implements them; tests use fakes. */

import type { VipPrivileges } from "../agent/diagnosis/checks/vip_privileges.ts";
import type { StagingAccounts, StagingCopy } from "../mysql/operations/staging_copy.ts";
import type { Config } from "../agent/config/config_shape.ts";
import type { FileFindings, FoundConfig, HostPaths } from "../agent/config/config.ts";
import type { NodeReplication } from "../agent/schemas/replication.ts";
import type { HostFacts } from "../agent/diagnosis/checks/host_facts.ts";
import type { ListedAddress } from "../agent/config/ip_address.ts";
import type { Cluster, KnownMembers } from "../agent/transport/rpc/agents.ts";
import type * as authority from "../agent/transport/tls/authority.ts";
import type { FindOptions, RepositoryFlags, SetupOptions } from "./backup/repository_options.ts";
import type { Outcome } from "./exit.ts";
import type { Output, OutputFormat } from "./output/formats.ts";
import type { RestoreOptions } from "./restore/options.ts";
import type { Selection } from "../backup/undo/selection.ts";
import type { UndoFlags } from "./undo/options.ts";
import type { InviteRequest, JoinRequest } from "./join/options.ts";

export type { Cluster, FileFindings, FoundConfig, KnownMembers };

/** Options that mean the same in every command. */
export interface CommonOptions {
  /** The value of `--config`. */
  readonly config?: string | undefined;
  /** The value of `--timeout`, in milliseconds. */
  readonly timeoutMs?: number | undefined;
  /** The value of `-o`, or the command's default. */
  readonly format?: OutputFormat | undefined;
}

/** What every handler receives. */
export interface CommandContext extends CommonOptions {
  readonly env: Environment;
  readonly services: Services;
}

/** Operations with side effects that only some commands need. */
export interface Services {
  /** An authenticated client for the agents, built from the local config. */
  openCluster(found: FoundConfig): Promise<Cluster>;
  /** A client that calls the agents with a token, through one member. */
  openRemote(access: RemoteAccess): Promise<Cluster>;
  /** Runs the agent until it is stopped, and returns the exit code. */
  runAgent(found: FoundConfig, env: Environment): Promise<number>;
  /** Captures the stack traces of the local mysqld. */
  takeStacks(found: FoundConfig): Promise<Stacks>;
  /** Fences the local primary before the unit with this main process stops. Returns a message. */
  fenceWithoutAgent(found: FoundConfig, pid: number, leftMs: number): Promise<string>;
  /** Checks the files that a config refers to, as the agent does at startup. */
  checkFiles(found: FoundConfig): Promise<FileFindings>;
  /** How an agent on this host could manage the address. May run sudo. */
  readVipPrivileges(address: string): Promise<VipPrivileges>;
  /** Opens the local agent's state. The agent must be stopped. */
  openStoppedState(found: FoundConfig): Promise<StoppedAgentState>;
  /** Atomically writes a file with mode 0600. Overwrites only if `replace` is set. */
  writePrivate(path: string, text: string, how: { readonly replace: boolean }): Promise<void>;
  /** Never overwrites a file. */
  writeArchive(path: string, archive: Archive): Promise<void>;
  /** Terminal output for streaming progress. */
  openScreen(): Promise<Screen>;
  /** Terminal output that is redrawn in place. */
  openPages(): Promise<Pages>;
  /** Prompts and host inspection, mainly for `xenon init`. */
  openSetup(): Promise<Setup>;
  openAuthority(): Promise<typeof authority>;
  /** The CA that xenon created, if this host has its key. */
  readOwnCa(found: FoundConfig): Promise<authority.KeyPair | null>;
  openDoctor(): Promise<Doctor>;
  /** Runs the demo and returns the exit code. */
  runDemo(options: DemoOptions, env: Environment): Promise<number>;
  /** Loads the code that opens the backup repository, which would slow down other commands. */
  loadRepository(): Promise<RepositoryCommands>;
  loadRestore(): Promise<RestoreCommand>;
  loadUndo(): Promise<UndoCommand>;
  loadJoin(): Promise<JoinCommands>;
  loadInstall(): Promise<InstallCommands>;
}

export interface Archive {
  /** The only top-level entry. The paths of `files` are relative to it. */
  readonly directory: string;
  readonly files: readonly { readonly path: string; readonly text: string }[];
}

export interface RepositoryCommands {
  setup(context: CommandContext, options: SetupOptions, url: string): Promise<Outcome>;
  list(context: CommandContext, flags: RepositoryFlags): Promise<Output>;
  find(context: CommandContext, options: FindOptions): Promise<Output>;
  verify(context: CommandContext, flags: RepositoryFlags): Promise<Outcome>;
  differential(
    context: CommandContext,
    flags: RepositoryFlags,
    state: "on" | "off",
  ): Promise<Outcome>;
  claim(context: CommandContext, flags: RepositoryFlags, cluster: string): Promise<Outcome>;
  /** The cluster that is archiving into the repository of this configuration now, or null. */
  findRunningOwner(context: CommandContext, config: Config): Promise<string | null>;
}

export interface RestoreCommand {
  restore(context: CommandContext, options: RestoreOptions): Promise<Outcome>;
}

export interface UndoCommand {
  undo(context: CommandContext, flags: UndoFlags, selection: Selection): Promise<Output>;
}

export interface JoinCommands {
  /** Prepares this host, starts its agent, and invites the other hosts of a new cluster. */
  startFirstHost(context: CommandContext, nodes: readonly string[]): Promise<Output>;
  invite(context: CommandContext, request: InviteRequest): Promise<Output>;
  join(context: CommandContext, request: JoinRequest): Promise<Output>;
}

export interface InstallCommands {
  install(context: CommandContext): Promise<Outcome>;
  uninstall(context: CommandContext, options: { readonly yes: boolean }): Promise<Outcome>;
}

export interface RemoteAccess {
  /** Addresses of members; the first one that responds relays all calls. */
  readonly agents: readonly string[];
  /** A token is never taken from the command line, which other users can see. */
  readonly token: { readonly text: string } | { readonly file: string };
  readonly caFile: string | undefined;
}

/** Stack traces and the program that captured them. */
export interface Stacks {
  readonly program: string;
  readonly pid: number;
  readonly text: string;
}

/** The state of a stopped agent. The agent cannot start until this is disposed of. */
export interface StoppedAgentState extends Disposable {
  readonly cluster: string | null;
  readonly members: readonly string[];
  /** Moves the state aside, so that the agent starts as a new node. Returns the saved path. */
  forget(): Promise<string>;
  /** Stores the members' new addresses (keyed by old address) and the new config text. */
  readdress(addresses: ReadonlyMap<string, string>, configText: string): Promise<void>;
}

/** Streaming output. Disposing of it clears the progress line. */
export interface Screen extends Disposable {
  line(text: string): void;
  /** Replaces the progress line. Null clears it. */
  progress(text: string | null): void;
  /** True after Ctrl-C. The job keeps running. */
  readonly detached: boolean;
  /** Sleeps, but returns early on Ctrl-C. */
  wait(ms: number): Promise<void>;
}

/** Inspects this host and applies the fixes that the operator confirmed. */
export interface Doctor {
  readHost(config: Config): Promise<HostFacts>;
  /** The replication that the server takes part in. */
  replication?(config: Config): Promise<NodeReplication>;
  /** Writes xenon's own MySQL option file. */
  writeOptions(path: string, text: string): Promise<void>;
  /** The stop hook for `hookUnit`, and the agent's unit if it is missing. Null if neither is due. */
  planFix(configPath: string, hookUnit: string | null): Promise<Installation | null>;
  /** All that starting the agent needs. Null if this user cannot start it with systemd. */
  planSetup?(configPath: string): Promise<Installation | null>;
  /** Adds xenon's rule to mysqld's AppArmor profile, and reloads that. Only root has it. */
  installAppArmorRule?(profile: { file: string; localFile: string }): Promise<void>;
  /** Executes statements with the agent's MySQL account. */
  execute(config: Config, statements: readonly string[]): Promise<void>;
}

/** Files of xenon that the host lacks, or has in another version. */
export interface Installation {
  readonly paths: readonly string[];
  /** About the files that are left as they are. */
  readonly warnings: readonly string[];
  /** Writes the files and reloads systemd. Returns further warnings. */
  apply(): Promise<readonly string[]>;
}

/** Full-screen output. Disposing of it restores the terminal. */
export interface Pages extends Disposable {
  show(page: Outcome): void;
  /** The result of `work`, or null as soon as the user quits. */
  until<Result>(work: Promise<Result>): Promise<Result | null>;
}

/** Prompts the user and inspects this host. */
export interface Setup {
  /** True if standard input is a terminal. */
  readonly interactive: boolean;
  /** Prompts for one line and returns it trimmed. */
  ask(question: string): Promise<string>;
  /** Every address of every interface. */
  addresses(): Promise<readonly ListedAddress[]>;
  /** Writes a file in place, as /proc needs. */
  writeSystemFile(path: string, text: string): Promise<void>;
  /** Throws if only root could write this configuration. */
  requireAccess?(configPath: string): Promise<void>;
  /** Generates a random cluster secret. */
  newSecret(): string;
  /** The local mysqld that listens on this socket or port, or null. */
  findServer(location: MysqlLocation): Promise<FoundServer | null>;
  /** The socket that a stopped server will use, according to its option files. */
  configuredSocket?(defaultsFile?: string, mysqld?: string): Promise<string | null>;
  /** Tests a login without changing anything. */
  tryLogin(location: MysqlLocation, account: MysqlLogin): Promise<LoginResult>;
  /** Disables the scheduled events of the server of this configuration, and replaces the original's passwords. */
  prepareStaging(config: Config, accounts: StagingAccounts): Promise<StagingCopy>;
  removeFile(path: string): Promise<void>;
}

/** The socket takes precedence over the port. */
export interface MysqlLocation {
  readonly socket: string | null;
  readonly port: number;
}

export interface MysqlLogin {
  readonly user: string;
  readonly password: string;
}

export type LoginResult =
  /** `lacks` has one message per setting that must change before the server can join. */
  | { readonly kind: "in"; readonly lacks: readonly string[] }
  /** MySQL's error text, which names the account that it matched. */
  | { readonly kind: "refused"; readonly reason: string }
  | { readonly kind: "unreachable"; readonly reason: string }
  /** The login succeeded, but xenon does not support this server. */
  | { readonly kind: "unsupported"; readonly reason: string };

/** What was detected about the running server. Null means that the config default applies. */
export interface FoundServer {
  readonly pid: number;
  readonly socket: string | null;
  readonly service: string | null;
  readonly defaultsFile: string | null;
  readonly mysqld: string | null;
}

/** The options of `xenon demo`. */
export interface DemoOptions {
  readonly keep: boolean;
  /** If undefined, mysqld is searched for on this machine. */
  readonly mysqld?: string;
  readonly writers: number;
}

/** Where a password comes from. */
export type SecretSource =
  /** Given on the command line. */
  | { readonly kind: "given"; readonly text: string }
  | { readonly kind: "file"; readonly path: string }
  | { readonly kind: "stdin" }
  /** Prompted for on the terminal, without echo: twice, or once with a `label`. */
  | { readonly kind: "prompt"; readonly label?: string };

/** The process a command runs in. */
export interface Environment {
  readonly workingDirectory: string;
  /** Absolute path of the xenon executable, empty when started from source. */
  readonly executable: string;
  readonly version: string;
  /** True if standard output is a terminal and colors are enabled. */
  readonly color: boolean;
  /** Terminal width, or null if standard output is not a terminal. */
  readonly columns: number | null;
  /** Monotonic milliseconds. */
  now(): number;
  sleep(ms: number): Promise<void>;
  /** Wall-clock Unix time in milliseconds. Never use it for timeouts. */
  date(): number;
  /** Prints a progress line to standard error immediately. */
  report(line: string): void;
  /** Reads a password; rejects when there is none. */
  readSecret(source: SecretSource, fileOption: string): Promise<string>;
  variable(name: string): string | undefined;
  /** Returns undefined if the file does not exist. Rejects if it cannot be read. */
  readText(path: string): Promise<string | undefined>;
  /** Resolves the relative and default paths of a config, for an agent that starts in this way. */
  locatePaths?(found: FoundConfig, start: ProcessStart): HostPaths;
  runningAgents?(): Promise<readonly RunningAgent[]>;
}

export type ProcessStart = Pick<Environment, "workingDirectory" | "executable" | "variable">;

/** An agent process of this host. What the kernel hides from this user is empty. */
export interface RunningAgent extends ProcessStart {
  readonly pid: number;
  readonly uid: number;
  /** It runs as root or as this user. */
  readonly isTrusted: boolean;
  /** The value of its `--config`. */
  readonly config: string | undefined;
}
