/** The ports and settings from which a node is built. `parts.ts` gives each part the ones it needs. */
import type { ApplierSizingOptions } from "../features/failover/applier_sizing.ts";
import type { Config } from "../../raft/types.ts";
import type { AdoptingServer } from "../features/adoption/steps.ts";
import type { Part } from "../base/schemas/history.ts";
import type { ConfigTraits } from "../base/schemas/traits.ts";
import type { RepositorySummary } from "../base/schemas/backup.ts";
import type { PurgeSettings } from "../features/operations/operations.ts";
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
} from "../base/ports.ts";
import type { PublisherOptions } from "../features/publish/publisher.ts";
import type { RewindOptions } from "../features/rewind/rewind.ts";
import type { NodeStatus } from "../base/schemas/status.ts";
import type { Store } from "../base/state/store.ts";
import type { Certificates } from "../features/checks/server.ts";
import type { VirtualIp } from "../features/vip/vip.ts";
import type { WatchOptions } from "../features/watch/watch_options.ts";

export interface NodeOptions {
  readonly config: Config;
  readonly settings: NodeSettings;
  readonly mysql: MysqlPorts;
  readonly clock: Clock;
  /** Wall-clock time, for deadlines that must survive a reboot. */
  readonly date: () => number;
  /** Seeds the election timers. */
  readonly seed: number;
  readonly newUuid: () => string;
  readonly store: Store;
  readonly peers: Peers;
  readonly hooks: Hooks;
  readonly runPublishCommand: PublisherOptions["run"];
  readonly vip: VirtualIp;
  readonly log: Log;
  readonly jobs: () => JobView;
  /** The state of the backup repository; null if none is configured. */
  readonly repository?: () => RepositorySummary | null;
  readonly history: {
    readonly historyRecorder: HistoryRecorder;
    /** The recorded leadership changes. */
    readonly parts: () => readonly Part[];
  };
}

/** Access to the local MySQL server, and connections from this host to the others. */
export interface MysqlPorts {
  readonly database: Database;
  readonly server: Server;
  readonly administration: Administration;
  readonly logins: Logins;
  readonly takesConnections: TakesConnections;
  readonly temporaryAccounts: TemporaryAccountsPort;
  readonly adopting: AdoptingServer;
  readonly certificates: Certificates;
  readonly readApplierSettings: ApplierSizingOptions["readSettings"];
  /** Opens the binary log of the stopped server for a rewind. */
  readonly openOfflineBinlog: (killed: boolean) => ReturnType<RewindOptions["open"]>;
}

/** Settings outside the Raft core. Those that a reload can change are functions. */
export interface NodeSettings extends Pick<WatchOptions, "hungMs" | "stoppedMs" | "stillMs"> {
  readonly agentVersion: string;
  readonly mysqlEndpoint: string;
  readonly fenceMs: number;
  readonly requestMs: () => number;
  readonly drainMs: () => number;
  readonly cooldownMs: () => number;
  readonly downtimeBudgetMs: () => number;
  readonly applierWorkers: number;
  readonly publish: PublisherOptions["settings"];
  /** Whether a crashed server is restarted, unless an operator has overridden that. */
  readonly monitored: () => boolean;
  readonly purge: () => PurgeSettings;
  /** The configuration fingerprint that other members compare with their own. */
  readonly traits: () => ConfigTraits;
  /** Why a restart with the replica settings would lose received transactions, or null. */
  readonly followerForgets: () => string | null;
  /** The settings that `xenon cluster xenon` shows. */
  readonly shown: () => NodeStatus["settings"];
  /** Whether harmless errant transactions are committed as empty transactions on the primary. */
  readonly reconcilesErrant: () => boolean;
  /** Whether a former primary is rewound automatically. */
  readonly rewinds: () => boolean;
  /** Whether every Raft event and effect is logged. */
  readonly trace: () => boolean;
}
