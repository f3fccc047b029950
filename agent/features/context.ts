/**
 * What the parts of an agent share. A part declares the subset that it uses, as in
 * `Pick<Context, "config" | "log">`, and is given the whole context, so a new use needs no wiring.
 */
import type { Endpoint } from "../../mysql/client/client.ts";
import type { ServerFacts } from "../../mysql/facts/facts.ts";
import type { MysqlServer } from "../../mysql/server/server.ts";
import type { MemberTransports } from "../../mysql/replication/source_tls.ts";
import type { Row } from "../../mysql/sql/rows.ts";
import type { Event } from "../../raft/model/event.ts";
import type { State } from "../../raft/model/state.ts";
import type {
  Config as ProtocolConfig,
  Durable,
  NodeId,
  Position,
} from "../../raft/model/types.ts";
import type { Config } from "../config/config_shape.ts";
import type { LoadedSecrets } from "../credentials/secrets.ts";
import type {
  Administration,
  Clock,
  Database,
  Files,
  Hooks,
  JobView,
  Log,
  Logins,
  Server,
  ServerLocation,
  TakesConnections,
} from "../ports.ts";
import type { Peers } from "../transport/rpc/calls.ts";
import type { Findings } from "../diagnosis/registry/finding.ts";
import type { UnloggedCopy } from "../schemas/verify.ts";
import type { NodeStatus } from "../schemas/status.ts";
import type { Store } from "../state/store.ts";
import type { ServerProcess } from "../../mysql/server/server_process.ts";

/** The part of the context that exists before the node does. */
export interface AgentContext {
  /**
   * The running configuration. Read a key at each use: a reload changes those that are declared
   * with `reload()`, and no others.
   */
  readonly config: Config;
  /** The settings of the Raft core, derived from `config`. */
  readonly protocol: ProtocolConfig;
  readonly secrets: LoadedSecrets;
  readonly self: NodeId;
  /** The xenon version. */
  readonly version: string;

  readonly clock: Clock;
  /** Wall-clock time, for deadlines that must survive a reboot. */
  readonly date: () => number;
  /** Seeds the election timers, and spreads the probes of different agents over time. */
  readonly seed: number;
  readonly newUuid: () => string;
  readonly log: Log;
  readonly files: Files;
  readonly store: Store;
  readonly peers: Peers;
  readonly hooks: Hooks;

  readonly database: Database;
  readonly administration: Administration;
  readonly logins: Logins;
  readonly memberTransports: MemberTransports;
  readonly takesConnections: TakesConnections;
  /** Runs one query in an agent session. */
  readonly query: (sql: string, deadlineMs?: number) => Promise<readonly Row[]>;
  /** The agent's account on the local server, for a connection outside its sessions. */
  readonly endpoint: Endpoint;
  /** Full control of the mysqld process, for jobs. The node uses `server`. */
  readonly mysqlServer: MysqlServer;
  readonly location: ServerLocation;

  /** Null until the node has been built. */
  readonly node: () => RunningNode | null;
}

/** The context of the node's own parts. */
export interface Context extends AgentContext {
  readonly server: Server;
  /** The state of the Raft core. */
  readonly state: () => State;
  /** Queues an event for the Raft core. */
  readonly post: (event: Event) => void;
  /** The latest poll of the local server; null while it is not responding. */
  readonly facts: () => ServerFacts | null;
  readonly jobs: () => JobView;
  /** Adds an entry to `xenon history`. `kind` is a stable name. */
  readonly recordEvent: (kind: string, message: string) => void;
  readonly pollNow: RunningNode["pollNow"];
  readonly reportFindings: RunningNode["reportFindings"];
}

/** The node as jobs and services see it. */
export interface RunningNode {
  readonly state: State;
  /** The latest poll of the local server; null while it is not responding. */
  readonly facts: ServerFacts | null;
  /** The member that last asked about this node, as "cluster add" does. */
  readonly introducedTo?: string | null;
  /** The status behind `node.status` and the health check endpoints. */
  status(): NodeStatus;
  /** The known leader, with the `host:port` of its agent and of its MySQL server. */
  leader(): { readonly leader: string; readonly mysql: string; readonly term: number } | null;
  /** Whether this node is the writable primary. */
  isWritable(): boolean;
  /** The same, but also true in a read-only cluster. */
  isPrimary(): boolean;
  /** `prepareStop` moves the read address away before MySQL is stopped. */
  readonly reads: { prepareStop(): Promise<void> };
  /** The running mysqld, or null. */
  readonly serverProcess: ServerProcess | null;
  /** The value of an option that the next start of mysqld would read; undefined if there is none. */
  writtenOption?(name: string): string | null | undefined;
  /** Runs `steps`, and refuses "mysql start" and "mysql stop" meanwhile. */
  restartServer(options: StopOptions, steps: RestartSteps): Promise<void>;
  /** Polls MySQL without waiting for the next interval. */
  pollNow(): void;
  /** Replaces the health warnings of one source. */
  reportFindings(source: string, findings: Findings): void;
  /** Records that the rebuilt server is a copy of a suspect donor. */
  markSuspect(serverUuid: string, donor: string): Promise<void>;
  /** See `UnloggedWrites`. */
  readonly unlogged: {
    readNow(): Promise<void>;
    copied(serverUuid: string, copy: UnloggedCopy | null, isRebuilt: boolean): Promise<void>;
    report(): void;
  };
  /** Records what a server that a rebuild has stopped can have acknowledged; see `raft/data/rebuild.ts`. */
  recordBound(bound: Position): void;
  /** Records the file with a wrong page checksum, or that there is none. */
  recordPages(damaged: string | null): Promise<void>;
  /** Leaves the cluster without a fence, if `decide` returns a state that has no member list. */
  detach(decide: (state: State) => Promise<Durable | null>): Promise<void>;
}

export interface StopOptions {
  /** Stops a primary even if no replica can take over. */
  readonly force: boolean;
  readonly report: (message: string) => void;
}

/** Receives the operations of "mysql stop" and "mysql start". */
export type RestartSteps = (server: {
  readonly stop: () => Promise<unknown>;
  /** Waits until the server responds, or `givesUp` returns true. */
  readonly start: (givesUp?: () => boolean) => Promise<unknown>;
}) => Promise<void>;

export function nodeOf({ node }: AgentContext): RunningNode {
  const built = node();
  if (built === null) throw new Error("Cannot run a job before the node is built");
  return built;
}
