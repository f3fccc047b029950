/** Generates the config file of a lab agent. */

export interface NodeConfig {
  /** `host:port` of the agent. */
  readonly id: string;
  readonly stateDirectory: string;
  readonly mysqlPort: number;
  readonly mysqld: string;
  readonly defaultsFile: string;
  readonly mysqlPasswordFile: string;
  readonly replicationPasswordFile: string;
  readonly secretFile: string;
  readonly logFile: string;
  readonly timing: Timing;
}

export const timings = {
  default: { raft: [], mysql: [] },
  /** Tolerates pauses of an overloaded machine. The default max-missed values allow only 2 s. */
  patient: {
    raft: ["election-timeout = 3000", "max-missed-heartbeats = 15"],
    mysql: ["max-missed-pings = 3"],
  },
  /** Recommended by radondb/xenon, for comparison. */
  guide: { raft: ["heartbeat-timeout = 1000", "election-timeout = 3000"], mysql: [] },
} as const;

export type Timing = keyof typeof timings;

/** Values are generated paths and numbers, so they need no escaping. */
export function nodeConfigText(config: NodeConfig): string {
  const text = (value: string) => JSON.stringify(value);
  return [
    "[server]",
    `endpoint = ${text(config.id)}`,
    "[raft]",
    `meta-datadir = ${text(config.stateDirectory)}`,
    ...timings[config.timing].raft,
    // A lab node is rebuilt by replicating from the start, which needs every binary log.
    "purge-binlog-disabled = true",
    "[mysql]",
    ...timings[config.timing].mysql,
    'admin = "root"',
    `passwd-file = ${text(config.mysqlPasswordFile)}`,
    'host = "localhost"',
    `port = ${config.mysqlPort}`,
    // Both are explicit because several servers share this machine. The rest is read from MySQL.
    `mysqld = ${text(config.mysqld)}`,
    `defaults-file = ${text(config.defaultsFile)}`,
    "[replication]",
    'user = "repl"',
    `passwd-file = ${text(config.replicationPasswordFile)}`,
    "[rpc]",
    `secret-file = ${text(config.secretFile)}`,
    "[log]",
    `file = ${text(config.logFile)}`,
    'format = "json"',
    "",
  ].join("\n");
}
