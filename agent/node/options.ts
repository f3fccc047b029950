/** What a node is built of: its ports, and the settings that it asks for. */
import type { Config } from "../../raft/types.ts";
import type { AdoptingServer } from "../adoption/steps.ts";
import type { Part } from "../history/part.ts";
import type { ConfigTraits } from "../members/traits.ts";
import type { PurgeSettings } from "../operations/operations.ts";
import type {
  Administration,
  Clock,
  Database,
  HistoryRecorder,
  Hooks,
  JobView,
  Log,
  Logins,
  Peers,
  Server,
  TakesConnections,
  TemporaryAccountsPort,
} from "../ports.ts";
import type { RewindOptions } from "../rewind/rewind.ts";
import type { NodeStatus } from "../status/wire_status.ts";
import type { Store } from "../state/store.ts";
import type { Certificates } from "../checks/server.ts";
import type { VirtualIp } from "../vip/vip.ts";
import type { WatchOptions } from "../watch/watch_options.ts";

export interface NodeOptions extends Pick<WatchOptions, "hungMs" | "stillMs"> {
  readonly config: Config;
  readonly clock: Clock;
  /** The wall clock, by which a pause outlives the host's restart. */
  readonly date: () => number;
  readonly store: Store;
  readonly peers: Peers;
  readonly database: Database;
  readonly server: Server;
  readonly hooks: Hooks;
  readonly vip: VirtualIp;
  readonly log: Log;
  readonly jobs: () => JobView;
  readonly seed: number;
  readonly newUuid: () => string;
  readonly fenceMs: number;
  readonly requestMs: () => number;
  readonly mysqlEndpoint: string;
  /** Start the server again when it dies, unless an operator decided otherwise? */
  readonly monitored: () => boolean;
  readonly administration: Administration;
  readonly logins: Logins;
  readonly purge: () => PurgeSettings;
  readonly takesConnections: TakesConnections;
  readonly trials: TemporaryAccountsPort;
  readonly adopting: AdoptingServer;
  /** What the others compare with their own configuration. */
  readonly traits: () => ConfigTraits;
  /** What restarts of a server cost that has the settings of a follower. */
  readonly followerForgets: () => string | null;
  readonly agentVersion: string;
  /** What `cluster xenon` shows of the configuration. */
  readonly settings: () => NodeStatus["settings"];
  /** Opens the binary log of the dead server, to take back what nobody acknowledged. */
  readonly deadLog: (killed: boolean) => ReturnType<RewindOptions["open"]>;
  /** Are harmless errant transactions committed as empty ones on the primary? */
  readonly reconcilesErrant: () => boolean;
  /** Is anything taken back? */
  readonly rewinds: () => boolean;
  /** Left out, nobody writes the history down. */
  readonly chronicle?: HistoryRecorder;
  /** What is known of earlier changes of leadership. */
  readonly history: () => readonly Part[];
  readonly certificates?: Certificates;
  readonly cooldownMs: () => number;
  /** Log every event and effect of the protocol, for developers. */
  readonly trace: () => boolean;
}
