/** The settings in use, with the origin of each value, for `config show` and `cluster xenon`. */
import type { Value } from "./config_key.ts";
import type { DetailedConfig } from "./config.ts";
import { settings } from "./config_schema.ts";
import type { Config } from "./config_shape.ts";
import type { NodeStatus } from "../schemas/status.ts";

/** "derived" means computed from other settings. */
export type Origin = "file" | "derived" | "default";

export interface EffectiveSetting {
  readonly section: string;
  readonly key: string;
  /** Null if unset. Never a secret. */
  readonly value: string | number | boolean | null;
  readonly origin: Origin;
}

/** All settings in file order. */
export function effectiveSettings(
  { config, values, given }: DetailedConfig,
): readonly EffectiveSetting[] {
  const fields = config as Readonly<Record<string, Readonly<Record<string, unknown>> | null>>;
  return settings.map(({ section, name, alias, field, path, derived, secret }) => {
    const written = values.get(path) ?? null;
    const inUse = (derived ? fields[section]?.[field] as Value | undefined : null) ?? written;
    const value = secret && inUse !== "" ? "(hidden)" : inUse;
    const writtenOrigin = given.has(path) ? "file" : "default";
    const origin: Origin = inUse === written ? writtenOrigin : "derived";
    return { section, key: alias ?? name, value, origin };
  });
}

/** The settings that `cluster xenon` lists for one agent. */
export function shownSettings({ log, backup, mysql, replication, raft, rpc }: Config) {
  const values: Readonly<Record<string, string | number>> = {
    LogLevel: log.level,
    BackupDir: backup.dataDirectory,
    BackupIOPSLimits: backup.iopsMax,
    XtrabackupBinDir: backup.xtrabackupDirectory,
    MysqldBaseDir: mysql.basedir,
    MysqldDefaultsFile: mysql.defaultsFile,
    Mysql: mysql.socket ?? `${mysql.host}:${mysql.port}`,
    MysqlReplUser: replication.user,
    MysqlPingTimeout: mysql.pingMs,
    RaftDataDir: raft.stateDirectory,
    RaftHeartbeatTimeout: raft.heartbeatMs,
    RaftElectionTimeout: raft.electionMs,
    RaftRPCRequestTimeout: rpc.requestMs,
  };
  return Object.entries(values).map(([name, value]): NodeStatus["settings"][number] => ({
    name,
    value: String(value),
  }));
}
