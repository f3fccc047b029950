/**
 * Turns the servers of a former cluster into plain replication. Every plan starts from what the server shows,
 * so it can be repeated. No statement ends a session or makes the primary read-only.
 */
import { changeSource, type Dialect, dialectOf } from "../sql/dialect.ts";
import { semiSyncTimeoutMs } from "./primary_settings.ts";
import { type AccountRow, createAccounts, isUsable } from "../accounts/replication_account.ts";
import type { ReplicationState, SemiSyncReplicaState } from "../replication/state.ts";
import { has } from "../capabilities.ts";
import { flagOf } from "../sql/rows.ts";
import { quoteAccount } from "../sql/quote.ts";
import {
  keepAfterRestart,
  type ServerChange,
  sqlChange,
  type StartupFacts,
  startupValue,
  unpersist,
} from "./plan_startup.ts";
import { formatAddress } from "../../lib/text.ts";

export interface ReleaseFacts {
  readonly state: ReplicationState;
  readonly startup: StartupFacts;
  /** The accounts that the cluster created, and the account that remains. */
  readonly accounts: readonly AccountRow[];
  /** The applier is in a long transaction, for which turning super_read_only back on would wait. */
  readonly applierBusy?: boolean;
  /** A replica has enabled events that could not be disabled. Only super_read_only stops them. */
  readonly hasEnabledEvents?: boolean;
}

export interface ReleaseGoal {
  /** The replication account that remains. */
  readonly user: string;
  readonly password: string;
  /** The user's CA file, or "". No agent would renew the one that it has written. */
  readonly sslCa: string;
  /** False for an operator's account, which is used as it is. */
  readonly createsAccount: boolean;
  /** Does the primary keep the semi-sync of its option files? */
  readonly semiSync: boolean;
}

/** Semi-sync as the option files and persisted variables of a server set it up. */
export interface OwnSemiSync {
  /** The acknowledgements that it waits for as a source; 0 if it is off. */
  readonly waitCount: number;
  readonly acknowledges: boolean;
}

/** MySQL's default. */
const usualTimeoutMs = 10_000;
const skipNames = ["skip_replica_start", "skip_slave_start"] as const;
const pluginsKept: ServerChange = {
  kind: "manual",
  text: "The semi-sync plugins are turned off but still installed, because the replica is " +
    "applying a long transaction; uninstall them later",
};

const eventsStopped: ServerChange = {
  kind: "manual",
  text: "This replica has enabled events, so super_read_only stays on, and the semi-sync plugins " +
    "stay installed. Stop the event scheduler whenever you turn super_read_only off, or the " +
    "events write errant transactions",
};

export function ownSemiSync(facts: Omit<ReleaseFacts, "accounts">): OwnSemiSync {
  const { semiSyncSource: source, semiSyncReplica: replica } = dialectFor(facts);
  const value = (name: string) => startupValue(facts.startup, name);
  const waits = facts.state.semiSyncSource !== null && flagOf(value(source.enabled) ?? "");
  return {
    waitCount: waits ? numberOr(value(source.waitCount), 1) : 0,
    acknowledges: facts.state.semiSyncReplica !== null && flagOf(value(replica.enabled) ?? ""),
  };
}

/** First: from here on no commit waits for the receivers, which restart next. */
export function releasePrimary(facts: ReleaseFacts, goal: ReleaseGoal): readonly ServerChange[] {
  const { state, startup, accounts } = facts;
  const dialect = dialectFor(facts);
  const hasChannel = state.channels.some(({ name }) => name === "");
  const existing = { version: startup.version, rows: accounts.filter(({ host }) => host === "%") };
  const missing = goal.createsAccount && !isUsable(accounts, goal.user) ? [goal.user] : [];
  return [
    ...sourceSettings(facts, goal.semiSync),
    ...acknowledge(facts, ownSemiSync(facts).acknowledges),
    ...hasChannel ? [dialect.stopReplica, dialect.resetReplicaAll].map(sqlChange) : [],
    // It restarted during the release.
    ...state.readOnly ? [sqlChange("SET GLOBAL read_only = OFF")] : [],
    ...createAccounts(missing, goal.password, existing).map(({ sql, what, secret }) => {
      return { ...sqlChange(sql), ...secret ? { shown: what } : {} };
    }),
    ...keepAfterRestart(startup, { names: ["super_read_only"], value: "OFF", fallback: "OFF" }),
    // The line super_read_only turns read_only on before the persisted variables are applied.
    ...isStrict(startup) && startup.persisted !== null
      ? [sqlChange("SET PERSIST_ONLY read_only = OFF")]
      : keepAfterRestart(startup, { names: ["read_only"], value: "OFF", fallback: "OFF" }),
    ...unpersist(startup, skipNames),
    ...removeDeferral(startup),
  ];
}

/** The agent has removed the line from its own file; see `scheduler_start.ts`. */
function removeDeferral({ written, ownFile }: StartupFacts): readonly ServerChange[] {
  const found = written.get("disable_event_scheduler");
  if (found === undefined || found.file === ownFile) return [];
  const text = `Remove line ${found.line} of ${found.file} if scheduled events are to run after ` +
    "a restart of MySQL";
  return [{ kind: "manual", text }];
}

/** The applier keeps running, so the relay log is kept. */
export function releaseReplica(
  facts: ReleaseFacts,
  goal: ReleaseGoal & { readonly source: { readonly host: string; readonly port: number } },
): readonly ServerChange[] {
  const { state, startup } = facts;
  const dialect = dialectFor(facts);
  const channel = state.channels.find(({ name }) => name === "");
  const { acknowledges } = ownSemiSync(facts);
  const isDone = channel?.user === goal.user && channel.receiver === "running" &&
    (state.semiSyncReplica?.active ?? false) === acknowledges;
  const { user, password, source, sslCa } = goal;
  const autoPosition = channel === undefined;
  const reconnect = [
    ...channel === undefined ? [] : [sqlChange(dialect.stopReceiver)],
    {
      ...sqlChange(changeSource(dialect, { ...source, user, password, sslCa, autoPosition })),
      shown: `replicate from ${formatAddress(source.host, source.port)} with the account ${user}`,
    },
    sqlChange(dialect.startReplica),
  ];
  const skip = dialect.variables.skipReplicaStart;
  return [
    ...sourceSettings(facts, false),
    ...acknowledge(facts, acknowledges),
    ...isDone ? [] : reconnect,
    ...facts.hasEnabledEvents ? keepSuperReadOnly(facts) : restoreReadOnly(facts),
    ...keepAfterRestart(startup, {
      names: skip === "skip_replica_start" ? skipNames : ["skip_slave_start"],
      value: "OFF",
      fallback: "OFF",
      persistable: skip !== undefined,
    }),
  ];
}

/** Returns a replica to the protection that its option files give it, and at least to read_only. */
function restoreReadOnly(facts: ReleaseFacts): readonly ServerChange[] {
  const { state, startup } = facts;
  const strict = isStrict(startup);
  const plugins = uninstallPlugins(facts);
  const keepsPlugins = strict && facts.applierBusy === true && plugins.length > 0;
  const uninstall = keepsPlugins ? [] : plugins;
  return [
    ...state.readOnly ? [] : [sqlChange("SET GLOBAL read_only = ON")],
    // UNINSTALL PLUGIN is refused under super_read_only.
    ...state.superReadOnly && (!strict || uninstall.length > 0)
      ? [sqlChange("SET GLOBAL super_read_only = OFF")]
      : [],
    ...keepsPlugins ? [pluginsKept] : uninstall,
    ...strict && (!state.superReadOnly || uninstall.length > 0)
      ? [sqlChange("SET GLOBAL super_read_only = ON")]
      : [],
    ...strict
      ? unpersist(startup, ["read_only"])
      : keepAfterRestart(startup, { names: ["read_only"], value: "ON", fallback: "OFF" }),
    ...unpersist(startup, ["super_read_only"]),
    ...removeDeferral(startup),
  ];
}

function keepSuperReadOnly({ state, startup }: ReleaseFacts): readonly ServerChange[] {
  return [
    ...state.superReadOnly ? [] : [sqlChange("SET GLOBAL super_read_only = ON")],
    ...unpersist(startup, ["read_only"]),
    ...keepAfterRestart(startup, { names: ["super_read_only"], value: "ON", fallback: "OFF" }),
    // A persisted OFF would come too late: mysqld starts the scheduler before it applies either.
    ...unpersist(startup, ["event_scheduler"]),
    ...keepAfterRestart({ ...startup, persisted: null }, {
      names: ["event_scheduler"],
      value: "OFF",
      fallback: has(startup.version, "event_scheduler is ON by default") ? "ON" : "OFF",
    }),
    eventsStopped,
  ];
}

/** Last, after every replica has reconnected. `inUse` are accounts of readers outside the cluster. */
export function cleanUpPrimary(
  facts: ReleaseFacts,
  { user, inUse }: { readonly user: string; readonly inUse: readonly string[] },
): readonly ServerChange[] {
  const others = facts.accounts.filter((account) => account.user !== user);
  const dropped = others.filter((account) => !inUse.includes(account.user));
  const names = dropped.map((account) => quoteAccount(account.user, account.host)).join(", ");
  return [
    ...dropped.length === 0 ? [] : [sqlChange(`DROP USER IF EXISTS ${names}`)],
    ...others.filter((account) => !dropped.includes(account)).map((account): ServerChange => ({
      kind: "manual",
      text: `A replica outside the cluster uses the account ${account.user}: ` +
        `point it at ${user}, then drop ${account.user}`,
    })),
    ...uninstallPlugins(facts),
  ];
}

/** The source plugin's variables as the next start would set them. A finite timeout comes first. */
function sourceSettings(facts: ReleaseFacts, enabled: boolean): readonly ServerChange[] {
  const current = facts.state.semiSyncSource;
  if (current === null) return [];
  const names = dialectFor(facts).semiSyncSource;
  const value = (name: string) => startupValue(facts.startup, name);
  const set = (name: string, wanted: string | number, present: string | number) =>
    wanted === present ? [] : [sqlChange(`SET GLOBAL ${name} = ${wanted}`)];
  if (!enabled) {
    return [
      ...set(names.timeout, usualTimeoutMs, current.timeoutMs),
      ...set(names.enabled, "OFF", current.enabled ? "ON" : "OFF"),
    ];
  }
  const timeoutMs = Math.min(numberOr(value(names.timeout), usualTimeoutMs), semiSyncTimeoutMs);
  const point = value(names.waitPoint)?.toUpperCase() === "AFTER_COMMIT" ? "COMMIT" : "SYNC";
  return [
    ...set(names.timeout, timeoutMs, current.timeoutMs),
    ...set(names.waitCount, numberOr(value(names.waitCount), 1), current.waitCount),
    ...set(names.waitPoint, `'AFTER_${point}'`, `'${current.waitPoint}'`),
    ...set(names.enabled, "ON", current.enabled ? "ON" : "OFF"),
  ];
}

function acknowledge(facts: ReleaseFacts, wanted: boolean): readonly ServerChange[] {
  const current = facts.state.semiSyncReplica;
  if (current === null || current.enabled === wanted) return [];
  const { enabled } = dialectFor(facts).semiSyncReplica;
  return [sqlChange(`SET GLOBAL ${enabled} = ${wanted ? "ON" : "OFF"}`)];
}

/** Plugins stay if the operator's settings name them: mysqld does not start with an unknown variable. */
function uninstallPlugins({ state, startup }: ReleaseFacts): readonly ServerChange[] {
  const names = [...startup.written.keys(), ...startup.persisted?.keys() ?? []];
  const libraries = ["plugin_load", "plugin_load_add"].map((name) => startupValue(startup, name));
  if ([...names, ...libraries].some((text) => /rpl_semi_sync|semisync/.test(text ?? ""))) return [];
  const loaded: (SemiSyncReplicaState | null)[] = [state.semiSyncReplica, state.semiSyncSource];
  return loaded.filter((entry) => entry !== null).map(({ plugin }) => ({
    ...sqlChange(`UNINSTALL PLUGIN ${plugin}`),
    local: true,
    ifRefused: `The plugin ${plugin} is turned off but still installed; uninstall it later`,
  }));
}

function dialectFor({ state, startup }: Omit<ReleaseFacts, "accounts">): Dialect {
  const namesOf = (pluginState: SemiSyncReplicaState | null) => {
    if (pluginState === null) return undefined;
    return /_(master|slave)$/.test(pluginState.plugin) ? "master" : "source";
  };
  return dialectOf(startup.version, namesOf(state.semiSyncSource), namesOf(state.semiSyncReplica));
}

/** Do the option files set super_read_only? */
function isStrict({ written }: StartupFacts): boolean {
  return flagOf(written.get("super_read_only")?.value ?? "");
}

function numberOr(text: string | undefined, fallback: number): number {
  return /^\d+$/.test(text ?? "") ? Number(text) : fallback;
}
