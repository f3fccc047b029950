/** The facts that the host checks evaluate. agent/features/monitoring/checks/ collects them. */
import type { AgentUnit } from "../../host/agent_unit.ts";
import type { VipPrivileges } from "./vip_privileges.ts";
import type { OptionError, ServerOptions } from "../../../mysql/server/option_files.ts";
import type { ServerInventory } from "../../../mysql/facts/inventory.ts";
import type { SettingLine } from "../../../mysql/eligibility.ts";
import type { Finding } from "../registry/finding.ts";
import type { Config } from "../../config/config_shape.ts";
import type { ListedAddress } from "../../config/ip_address.ts";
import type { ConfiningProfile } from "../../../backup/files/apparmor_rule.ts";
import type { StopHookFacts } from "./stop_hook.ts";
import type { PasswordExpiry } from "../../../mysql/accounts/expiry.ts";
import type { Supervisor } from "../../../mysql/server/supervisor.ts";

export interface HostFacts {
  readonly config: Config;
  /** Null for a witness. */
  readonly login: LoginFacts | null;
  /** MySQL accepts connections at the address that other nodes use; null if not tested. */
  readonly reachable: boolean | null;
  /** Both semi-sync plugins are installed, or can be. */
  readonly semiSync: boolean;
  readonly rebuildTools: RebuildToolFacts | null;
  /** A MySQL directory whose disk is nearly full. */
  readonly fullDirectory: string | null;
  readonly addresses: readonly ListedAddress[];
  /** The configured commands and settings with which a promotion would fail. */
  readonly promotion: readonly Finding[];
  /** The fix for each missing program that the virtual IP needs. */
  readonly addressPrograms: readonly string[];
  /** Null without a virtual IP. */
  readonly vipPrivileges: VipPrivileges | null;
  /** Connections to a virtual IP that has moved away can be reset; true without a virtual IP. */
  readonly refusesClients: boolean;
  /** NTP is synchronized; null if unknown. */
  readonly clockSynchronized: boolean | null;
  /** Why the agent cannot listen; null if it can. */
  readonly port: "taken" | "silent" | "foreign" | null;
  readonly unit: UnitFacts | null;
  /** MySQL's systemd unit; null if the agent starts mysqld. */
  readonly service: string | null;
  /** Set if that unit starts MySQL without the agent. */
  readonly autoStart: { readonly reason: string; readonly remedy: string } | null;
  /** The other programs that start MySQL without the agent. */
  readonly supervisors: readonly Supervisor[];
  /** Null if systemd does not run MySQL, or the hook was not examined. */
  readonly stopHook: StopHookFacts | null;
  /** Set if the agent runs as root, and another user can replace the XENON_HOME of its unit. */
  readonly openHome: { readonly path: string; readonly through: string } | null;
  /** The LoadState of MySQL's unit, such as "masked", if systemd cannot start it. */
  readonly unusableUnit: string | null;
  /** Why the program that the next start of MySQL needs does not run. */
  readonly unusableProgram: string | null;
  /** The agent runs as this other user, and without a unit, so its rights were not tested. */
  readonly otherAgentUid: number | null;
  /** Set if systemd does not let the agent's user control that unit. */
  readonly unitRefusal: { readonly user: string } | null;
  /** Null for a witness, and without a repository. */
  readonly restore: { readonly hasTar: boolean; readonly hasWorkDirectory: boolean } | null;
  /** Null if rewinds are disabled, or MySQL does not respond. */
  readonly rewind: RewindCheck | null;
  /** Null if AppArmor lets mysqld use the directories of all jobs. */
  readonly appArmor: ConfiningProfile | null;
  /** Directories that the agent cannot write to, with their configuration keys. */
  readonly unwritableDirectories: readonly { readonly key: string; readonly path: string }[];
}

/** The result of a new login as the agent. */
export type LoginFacts =
  | {
    readonly kind: "in";
    /** Time until the server's handshake packet. */
    readonly greetingMs: number;
    readonly server: ServerSettingFacts;
    readonly options: OptionFiles;
  }
  | { readonly kind: "refused"; readonly reason: string; readonly remedy: string }
  | { readonly kind: "skipsGrantTables" }
  | { readonly kind: "silent"; readonly reason: string };

export interface ServerSettingFacts extends ServerInventory {
  /** Null if the agent cannot read mysql.user. */
  readonly expiries: readonly PasswordExpiry[] | null;
  /** The agent logs in over TCP to a localhost account, which needs name resolution. */
  readonly knownByName: boolean;
  /** The address that other hosts use; null if the node is on loopback. */
  readonly address: string | null;
  /** The option files set super_read_only. */
  readonly startsReadOnly: boolean;
  /** The variables in mysql.slave-sysvars. */
  readonly followerSets: ReadonlySet<string>;
}

/** MySQL's option files. */
export interface OptionFiles {
  /** The main file. */
  readonly file: string;
  /** xenon's file in an included directory; null if no directory is included. */
  readonly ownFile: string | null;
  readonly ownLines: readonly SettingLine[];
  /** The combined options of all files. */
  readonly written: ServerOptions;
  /** Variables set with SET PERSIST, which override every file. */
  readonly persisted: ReadonlySet<string>;
  /** The options that mysqld would refuse; absent if they were not checked. */
  readonly errors?: readonly OptionError[];
}

/** The available tools for rebuilds and backups. */
export interface RebuildToolFacts {
  readonly clone: boolean;
  /** Its version; null if it is not installed. */
  readonly xtrabackup: string | null;
  readonly ssh: boolean;
  readonly xbstream: boolean;
}

/** The agent's systemd unit. */
export type UnitFacts =
  & Pick<AgentUnit, "after" | "user" | "capabilities">
  & Partial<Pick<AgentUnit, "disabled" | "unused" | "forbidsSudo">>;

export type RewindCheck =
  | { readonly kind: "ready"; readonly binaryLog: string }
  /** The option files and the running server disagree about the binary log. */
  | { readonly kind: "elsewhere"; readonly configured: string; readonly used: string }
  | { readonly kind: "unsupported" | "inaccessible" | "refused"; readonly reason: string };
