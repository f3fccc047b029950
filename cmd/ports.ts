/** What commands need from the world, owned by them. The real ones are in cmd/real. */

import type { NodeReplication } from "../agent/adoption/wire_replication.ts";
import type { FileFindings, FoundConfig } from "../agent/config/config.ts";
import type { Config } from "../agent/config/config_shape.ts";
import type { HostFacts } from "../agent/checks/host_facts.ts";
import type { ListedAddress } from "../agent/vip/vip_commands.ts";
import type { Answer, Cluster, KnownMembers, Question } from "../agent/cluster/agents.ts";
import type { Outcome } from "./exit.ts";
import type { Stacks } from "./mysql/stacks.ts";

export type { Answer, Cluster, FileFindings, FoundConfig, KnownMembers, Question };

/** What a command runs in. */
export interface Surroundings {
  readonly world: World;
  readonly programs: Programs;
}

/** The parts of xenon that are loaded only by the commands that need them. */
export interface Programs {
  /** A signed client of the agents, built from the config of this host. */
  openCluster(found: FoundConfig): Promise<Cluster>;
  /** Runs the agent of this host until it is told to stop; the number is the exit code. */
  runAgent(found: FoundConfig, world: World): Promise<number>;
  /** Takes the stacks of the server of this host. */
  takeStacks(found: FoundConfig): Promise<Stacks>;
  /** Reads the files that a config names, as an agent does when it starts. */
  checkFiles(found: FoundConfig): Promise<FileFindings>;
  /** The state of the agent of this host, which must not run. */
  openIdleState(found: FoundConfig): Promise<IdleState>;
  /** Writes a file of mode 0600, whole or not at all; refuses to replace one unless told so. */
  writePrivate(path: string, text: string, how: { readonly replace: boolean }): Promise<void>;
  /** The terminal, for a command that shows something as it happens. */
  openScreen(): Promise<Screen>;
  /** The terminal, for a command that shows the same again and again. */
  openPages(): Promise<Pages>;
  /** This host, for writing its first configuration. */
  openSetup(): Promise<Setup>;
  openDoctor(): Promise<Doctor>;
  /** Runs the demonstration; the number is the exit code. */
  runDemo(options: DemoOptions, world: World): Promise<number>;
}

/** What an agent that does not run remembers; it cannot start before this is disposed of. */
export interface IdleState extends Disposable {
  readonly cluster: string | null;
  readonly members: readonly string[];
  /** The agent starts as a new node. Gives where the former state is kept. */
  forget(): Promise<string>;
  /** Stores new addresses of members, by their old ones, and the new text of the configuration. */
  readdress(addresses: ReadonlyMap<string, string>, configText: string): Promise<void>;
}

/** Output while a command still runs. Disposing of it leaves a clean line. */
export interface Screen extends Disposable {
  line(text: string): void;
  /** A line that the next one replaces; null takes it away. */
  progress(text: string | null): void;
  /** Ctrl-C was pressed: what is shown goes on without us. */
  readonly detached: boolean;
  /** Ends after so long, or at Ctrl-C. */
  wait(ms: number): Promise<void>;
}

/** Looks at a host, and writes what an operator agreed to. */
export interface Doctor {
  see(config: Config): Promise<HostFacts>;
  /** The replication that the server takes part in. */
  replication?(config: Config): Promise<NodeReplication>;
  /** An option file of our own for the server. */
  writeOptions(path: string, text: string): Promise<void>;
  /** Writes the drop-in of `stop_hook.ts` for this unit and reloads systemd. */
  installStopHook(unit: string, configPath: string): Promise<void>;
  /** Says these statements to the server as the agent would. */
  tell(config: Config, statements: readonly string[]): Promise<void>;
}

/** One page in place of the one before. Disposing of it leaves the terminal as it was. */
export interface Pages extends Disposable {
  show(page: Outcome): void;
  /** What the work gives, or null as soon as somebody wants to leave. */
  until<Result>(work: Promise<Result>): Promise<Result | null>;
}

/** A host that is being set up. */
export interface Setup {
  /** True when somebody at a terminal can be asked. */
  readonly interactive: boolean;
  /** One line of an answer, without blanks around it. */
  ask(question: string): Promise<string>;
  /** Every address of every interface. */
  addresses(): Promise<readonly ListedAddress[]>;
  /** A secret that nobody can guess. */
  newSecret(): string;
  /** The MySQL server that runs here and listens there; null where none is found. */
  findServer(place: MysqlPlace): Promise<FoundServer | null>;
  /** One login; nothing is changed there. */
  visit(place: MysqlPlace, account: MysqlLogin): Promise<Welcome>;
}

/** A socket goes before a port. */
export interface MysqlPlace {
  readonly socket: string | null;
  readonly port: number;
}

export interface MysqlLogin {
  readonly user: string;
  readonly password: string;
}

export type Welcome =
  /** `lacks`: what its settings need before it can be a member, a sentence each. */
  | { readonly kind: "in"; readonly lacks: readonly string[] }
  /** In MySQL's words, which name the account that it takes the visitor for. */
  | { readonly kind: "refused"; readonly because: string }
  | { readonly kind: "silent"; readonly because: string }
  /** It let the visitor in, and is no server that an agent can manage. */
  | { readonly kind: "foreign"; readonly because: string };

/** What the running server shows of itself; null for what the defaults of a configuration hold. */
export interface FoundServer {
  readonly pid: number;
  readonly socket: string | null;
  readonly service: string | null;
  readonly defaultsFile: string | null;
  readonly mysqld: string | null;
}

/** What `xenon demo` was told. */
export interface DemoOptions {
  readonly keep: boolean;
  /** The server program to start, undefined to look for one on this machine. */
  readonly mysqld: string | undefined;
  readonly writers: number;
}

/** Where a password comes from. */
export type SecretSource =
  /** The operator typed it as a word of the command. */
  | { readonly kind: "given"; readonly text: string }
  | { readonly kind: "file"; readonly path: string }
  | { readonly kind: "stdin" }
  /** Asked for on the terminal, without showing it. */
  | { readonly kind: "prompt" };

/** The process a command runs in. */
export interface World {
  readonly workingFolder: string;
  /** Absolute path of the xenon executable, empty when started from source. */
  readonly executable: string;
  readonly version: string;
  /** True where standard output is a terminal that shows colours. */
  readonly colour: boolean;
  /** Width of the terminal on standard output; null where it is none. */
  readonly columns: number | null;
  /** Milliseconds since an arbitrary start; never goes back. */
  now(): number;
  sleep(ms: number): Promise<void>;
  /** Milliseconds since 1970 by the clock of this host, for people; nothing is decided by it. */
  date(): number;
  /** Shows one line of progress at once, on standard error. */
  say(line: string): void;
  /** Reads a password; rejects when there is none. */
  readSecret(source: SecretSource, fileOption: string): Promise<string>;
  env(name: string): string | undefined;
  /** The text of a file, undefined where there is none; rejects when it cannot be read. */
  readText(path: string): Promise<string | undefined>;
}
