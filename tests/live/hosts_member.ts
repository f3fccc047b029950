/** One host of a cluster as tests of faults see it: a server and an agent that can be asked and hit. */
import { formatEndpoint } from "../../agent/config/endpoint.ts";
import { AgentClient } from "../../lab/agent_client.ts";
import { tableName } from "../../lab/workload.ts";
import type { Connection, Endpoint } from "../../mysql/client/client.ts";
import type { ProcessResult } from "../../lib/process.ts";
import type { Host } from "./hosts.ts";

/** Every host has its own ports. */
export const mysqlPort = 3306;
export const agentPort = 8801;
const statementMs = 5_000;
/** A server whose disk was full looks once a minute whether it still is. */
const catchUpSeconds = 90;

export abstract class Member extends AgentClient {
  readonly host: Host;
  /** What its agent writes. */
  abstract readonly logPath: string;

  constructor(host: Host) {
    super(formatEndpoint({ host: host.address, port: agentPort }));
    this.host = host;
  }

  /** Starts the agent in its host; it finds its server running, or starts it. */
  abstract startAgent(): Promise<void>;

  /**
   * Starts an agent that ended by itself, as the unit of a system would; true when it was started.
   * One that was told to end, or whose host has no power, is left alone.
   */
  abstract reviveAgent(): Promise<boolean>;

  /** Sends a signal to the server's process, if there is one. */
  abstract signalServer(signal: Deno.Signal): Promise<void>;

  /** The power of the host goes: nothing runs, no packet says so, what was not synced is gone. */
  abstract losePower(): Promise<void>;

  /** The host boots, and its agent is started as a unit of the system would be. */
  abstract returnPower(): Promise<void>;

  /** Where the host's own programs reach the server, whatever the network does. */
  abstract get localServer(): Pick<Endpoint, "socketPath">;

  /** Runs one command of xenon in this host. */
  abstract xenon(words: readonly string[], deadlineMs: number): Promise<ProcessResult>;

  /** A connection as root through the socket. */
  abstract root(connectMs: number): Promise<Connection>;

  /** The end of what the agent wrote. */
  abstract lastWords(): string;

  /**
   * The integers of the workload from `first` on, once everything of `executed` is there; null: not in
   * time.
   */
  async integers(executed: string, first = 0): Promise<ReadonlySet<number> | null> {
    await using connection = await this.root(statementMs);
    const [row] = await connection.query("SELECT WAIT_FOR_EXECUTED_GTID_SET(?, ?) AS late", {
      deadlineMs: 1_000 * catchUpSeconds + statementMs,
      values: [executed, catchUpSeconds],
    });
    if (Number(row?.["late"]) !== 0) return null;
    const sql = `SELECT number FROM ${tableName} WHERE number >= ?`;
    const rows = await connection.query(sql, { deadlineMs: statementMs, values: [first] });
    return new Set(rows.map((one) => Number(one["number"])));
  }

  async executed(): Promise<string> {
    await using connection = await this.root(statementMs);
    const sql = "SELECT @@GLOBAL.gtid_executed AS executed";
    const [row] = await connection.query(sql, { deadlineMs: statementMs });
    return String(row?.["executed"] ?? "");
  }
}
