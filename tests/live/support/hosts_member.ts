/** A cluster host for fault tests: a server and an agent that can be queried and made to fail. */
import { formatEndpoint } from "../../../agent/config/endpoint.ts";
import { AgentClient } from "../../../lab/agent_client.ts";
import { tableName } from "../../../lab/workload.ts";
import type { Connection, Endpoint } from "../../../mysql/client/client.ts";
import type { ProcessResult } from "../../../lib/process.ts";
import type { Host } from "./hosts.ts";

/** Every host has its own ports. */
export const mysqlPort = 3306;
export const agentPort = 8801;
const statementMs = 5_000;
/** After a full disk, a server checks for free space only once a minute. */
const catchUpSeconds = 90;

export abstract class Member extends AgentClient {
  readonly host: Host;
  /** The agent's log. */
  abstract readonly logPath: string;

  constructor(host: Host) {
    super(formatEndpoint({ host: host.address, port: agentPort }));
    this.host = host;
  }

  /** Starts the agent, which adopts the running server or starts it. */
  abstract startAgent(): Promise<void>;

  /**
   * Restarts an agent that exited, as systemd would, and returns true if it did. Does nothing if
   * the agent was stopped on purpose or the host has no power.
   */
  abstract reviveAgent(): Promise<boolean>;

  /** Sends a signal to the server's process, if there is one. */
  abstract signalServer(signal: Deno.Signal): Promise<void>;

  /**
   * Simulates a power loss: all processes die without sending a packet, and unsynced data is lost.
   */
  abstract losePower(): Promise<void>;

  /** Boots the host and starts its agent, as systemd would. */
  abstract returnPower(): Promise<void>;

  /** The server's socket, which network faults do not affect. */
  abstract get localServer(): Pick<Endpoint, "socketPath">;

  /** Runs a xenon command on this host. */
  abstract xenon(words: readonly string[], deadlineMs: number): Promise<ProcessResult>;

  /** A connection as root through the socket. */
  abstract root(connectMs: number): Promise<Connection>;

  /** The end of the agent's output. */
  abstract lastWords(): string;

  /**
   * The workload's values from `first` on, once the server has executed `executed`; null on a
   * timeout.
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
