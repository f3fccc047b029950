/**
 * One node of a lab cluster: a sandbox MySQL server and its agent, with methods to start, signal
 * and kill both. Processes are identified by pid and start time.
 */
import { Connection } from "../mysql/client/client.ts";
import { connectAsRoot, createSandbox, type Sandbox, startSandbox } from "./sandbox.ts";
import type { ServerProcess } from "../mysql/server/server_process.ts";
import { AgentProcess } from "./agent_process.ts";
import { AgentClient } from "./agent_client.ts";
import { nodeConfigText, type Timing } from "./node_config.ts";

export interface LabNodeOptions {
  readonly number: number;
  /** The lab's root directory. */
  readonly directory: string;
  readonly agentPort: number;
  readonly mysqlPort: number;
  readonly mysqld: string;
  readonly cacheDirectory: string;
  readonly timing: Timing;
  readonly rootPassword: string;
  /** The command line that starts xenon, without arguments. */
  readonly program: readonly string[];
  /** Edits the config text. */
  readonly edit?: (config: string) => string;
  /** Extra [mysqld] lines. */
  readonly serverLines?: readonly string[];
  /** Edits the text of my.cnf. */
  readonly editServer?: (optionFile: string, node: number) => string;
}

const serverIdStep = 10;
const startMs = 60_000;
const statementMs = 5_000;
const goneMs = 60_000;

export class LabNode extends AgentClient {
  readonly mysql: string;
  readonly name: string;
  readonly configPath: string;
  readonly logPath: string;
  readonly #options: LabNodeOptions;
  #sandbox: Sandbox | null = null;
  #agent: AgentProcess | null = null;
  #copies = 0;

  constructor(options: LabNodeOptions) {
    super(`127.0.0.1:${options.agentPort}`);
    this.#options = options;
    this.mysql = `127.0.0.1:${options.mysqlPort}`;
    this.name = `node ${options.number}`;
    this.configPath = `${options.directory}/node${options.number}.toml`;
    this.logPath = `${options.directory}/node${options.number}.log`;
  }

  protected override secretFile(): string {
    return `${this.#options.directory}/secret`;
  }

  /** The server's files; throws before `createServer`. */
  get sandbox(): Sandbox {
    if (this.#sandbox === null) throw new Error(`${this.name} has no server yet`);
    return this.#sandbox;
  }

  /** Null before the first start. */
  get agentPid(): number | null {
    return this.#agent?.pid ?? null;
  }

  get agentAlive(): boolean {
    return this.#agent?.alive ?? false;
  }

  /** Creates an empty data directory and the option file. */
  async createServer(): Promise<void> {
    const { number, directory, mysqld, cacheDirectory, mysqlPort, serverLines = [] } =
      this.#options;
    const copy = this.#copies++;
    const made = await createSandbox({
      mysqld,
      directory: `${directory}/mysql${number}${copy === 0 ? "" : `-${copy}`}`,
      cacheDirectory,
      // A replica skips events with its own server_id, but a rebuilt node needs its old writes too.
      serverId: number + serverIdStep * copy,
      port: mysqlPort,
      extraLines: serverLines,
    });
    const edited = this.#options.editServer?.(Deno.readTextFileSync(made.myCnfPath), number);
    if (edited !== undefined) Deno.writeTextFileSync(made.myCnfPath, edited);
    this.#sandbox = made;
    this.#writeConfig();
  }

  /** Starts the new server read-only and sets the lab's root password. */
  async startServer(): Promise<void> {
    const made = this.sandbox;
    const { rootPassword } = this.#options;
    await startSandbox(made, { deadlineMs: startMs });
    await setRootPassword(made, rootPassword);
    this.#sandbox = { ...made, rootPassword };
  }

  /** Starts the agent, optionally from another xenon version. It starts MySQL if necessary. */
  async startAgent(program = this.#options.program): Promise<void> {
    if (this.agentAlive) return;
    const command = [...program, "agent", "--config", this.configPath];
    const outputFile = `${this.#options.directory}/node${this.#options.number}.out`;
    this.#agent = await AgentProcess.start(command, { outputFile });
  }

  /** SIGKILL kills, SIGSTOP freezes, SIGCONT resumes; SIGTERM makes it switch over and exit. */
  signalAgent(signal: Deno.Signal): void {
    this.#agent?.signal(signal);
  }

  /** Waits until a killed agent has released its port and lock file. */
  async agentGone(): Promise<void> {
    await this.#agent?.waitGone(goneMs);
  }

  /** The running mysqld process, or null. */
  serverProcess(): Promise<ServerProcess | null> {
    return this.sandbox.server.identify();
  }

  /** Sends a signal to the server's process, if there is one. */
  async signalServer(signal: Deno.Signal): Promise<void> {
    const process = await this.serverProcess();
    if (process !== null) Deno.kill(process.pid, signal);
  }

  /** Starts mysqld once the old process is gone, as a service manager would. */
  async restartServer(former: ServerProcess): Promise<void> {
    await this.sandbox.server.waitGone(former, goneMs);
    await this.sandbox.server.start();
  }

  /** A connection as root through the socket. */
  root(connectMs: number): Promise<Connection> {
    return connectAsRoot(this.sandbox, connectMs);
  }

  /** Replaces the data directory with an empty one. The server then replicates from the start. */
  async resetDataDirectory(): Promise<void> {
    await this.end();
    await this.createServer();
    await this.startServer();
    await this.startAgent();
  }

  /** Kills the agent and the server, whatever their state. */
  async end(): Promise<void> {
    this.signalAgent("SIGKILL");
    await this.#agent?.waitGone(goneMs);
    await this.#sandbox?.server.shutdown({ termMs: 0 });
  }

  #writeConfig(): void {
    const { directory, number, mysqlPort, mysqld, timing, edit } = this.#options;
    const stateDirectory = `${directory}/meta${number}`;
    Deno.mkdirSync(stateDirectory, { recursive: true, mode: 0o700 });
    const text = nodeConfigText({
      id: this.id,
      stateDirectory,
      mysqlPort,
      mysqld,
      defaultsFile: this.sandbox.myCnfPath,
      mysqlPasswordFile: `${directory}/root.password`,
      replicationPasswordFile: `${directory}/replication.password`,
      secretFile: `${directory}/secret`,
      logFile: this.logPath,
      timing,
    });
    Deno.writeTextFileSync(this.configPath, edit?.(text) ?? text, { mode: 0o600 });
  }
}

/** Not written to the binary log: it runs on each server before any agent starts. */
async function setRootPassword(sandbox: Sandbox, password: string): Promise<void> {
  await using connection = await connectAsRoot(sandbox, statementMs);
  const statements = [
    "SET GLOBAL super_read_only=OFF",
    "SET sql_log_bin=0",
    `ALTER USER root@localhost IDENTIFIED BY '${password}'`,
    "SET GLOBAL super_read_only=ON",
  ];
  for (const sql of statements) await connection.query(sql, { deadlineMs: statementMs });
}
