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

const timings = {
  default: [],
  /** Tolerates the pauses of an overloaded machine. */
  patient: ["election-timeout = 3000"],
  /** Recommended by radondb/xenon, for comparison. */
  guide: ["heartbeat-timeout = 1000", "election-timeout = 3000"],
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
    ...timings[config.timing],
    // A lab node is rebuilt by replicating from the start, which needs every binary log.
    "purge-binlog-disabled = true",
    "[mysql]",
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
