/** Generates the config file of a lab agent. */

export interface NodeConfig {
  /** `host:port` of the agent. */
  readonly id: string;
  readonly stateDirectory: string;
  readonly mysqlPort: number;
  /** Without it, the agent logs in over TCP, which needs name resolution for root@localhost. */
  readonly socket?: string | undefined;
  readonly mysqld: string;
  readonly defaultsFile: string;
  readonly mysqlPasswordFile: string;
  readonly replicationPasswordFile: string;
  readonly secretFile: string;
  readonly logFile: string;
  readonly timing: Timing;
  readonly vip?: { readonly address: string; readonly device: string } | undefined;
}

export const timings = {
  /** The default, written out as `xenon init` does. */
  standard: { raft: ["election-timeout = 3000"], vip: ["lease = 2000"] },
  /** Its election timeout depends on the virtual IP. */
  fast: { raft: [], vip: [] },
  /** Recommended by radondb/xenon, for comparisons. */
  guide: { raft: ["heartbeat-timeout = 1000", "election-timeout = 3000"], vip: [] },
} as const;

export type Timing = keyof typeof timings;

/** Values are generated paths and numbers, so they need no escaping. */
export function nodeConfigText(config: NodeConfig): string {
  const text = (value: string) => JSON.stringify(value);
  const { vip, timing } = config;
  return [
    "[server]",
    `endpoint = ${text(config.id)}`,
    "[raft]",
    `meta-datadir = ${text(config.stateDirectory)}`,
    ...timings[timing].raft,
    ...timing === "fast" ? [`election-timeout = ${vip ? 1200 : 1000}`] : [],
    // A lab node is rebuilt by replicating from the start, which needs every binary log.
    "purge-binlog-disabled = true",
    "[mysql]",
    'admin = "root"',
    `passwd-file = ${text(config.mysqlPasswordFile)}`,
    'host = "localhost"',
    `port = ${config.mysqlPort}`,
    ...config.socket === undefined ? [] : [`socket = ${text(config.socket)}`],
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
    ...vip ? ["[vip]", `address = "${vip.address}"`, `interface = "${vip.device}"`] : [],
    ...vip ? timings[timing].vip : [],
    "",
  ].join("\n");
}

/** Parses the value of a `--timing` option. */
export function timingNamed(name: string): Timing {
  if (Object.hasOwn(timings, name)) return name as Timing;
  throw new RangeError(`Unknown timing "${name}": use one of ${Object.keys(timings).join(", ")}`);
}
