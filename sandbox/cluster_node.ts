/**
 * One node of a cluster: a MySQL server and its agent, with methods to start, query and kill both.
 * This class runs them directly on the machine; its subclasses in hosts/ give them their own host.
 */
import { existsSync } from "node:fs";
import { formatEndpoint } from "../agent/config/endpoint.ts";
import { readSecretFile } from "../agent/credentials/secrets.ts";
import { endWatchers } from "../agent/features/cluster/watcher/shell.ts";
import { createPeers } from "../agent/transport/rpc/peers.ts";
import type { ReleasedStatus } from "../agent/schemas/status.ts";
import {
  describeResult,
  type ProcessResult,
  run,
  type RunOptions,
  succeeded,
} from "../lib/process.ts";
import { Connection, type Row } from "../mysql/client/client.ts";
import { DatabaseError } from "../mysql/client/client_error.ts";
import type { ServerProcess } from "../mysql/server/server_process.ts";
import { setLogBin } from "../mysql/sql/binary_logging.ts";
import { AgentClient } from "./agent_client.ts";
import { AgentProcess } from "./agent_process.ts";
import { keepCommand, keepLogs } from "./kept_logs.ts";
import { type NodeConfig, nodeConfigText, type Timing } from "./node_config.ts";
import {
  connectAsRoot,
  createSandbox,
  killSandbox,
  runStatements,
  type Sandbox,
  startSandbox,
} from "./sandbox.ts";
import { memberLines } from "./sandbox_options.ts";
import { defaultDeadlineMs, waitFor } from "./wait.ts";
import type { Account } from "./workload.ts";

export interface NodeOptions {
  readonly mysqld: string;
  /** Cache of initialized data directories, shared between clusters. */
  readonly cacheDirectory: string;
  /** A data directory to copy; see tests/lab/profile/data_sets.ts. Default: an empty one. */
  readonly template?: string | undefined;
  /** The command line that starts xenon, without arguments. */
  readonly program: readonly string[];
  /** Default: standard. */
  readonly timing?: Timing | undefined;
  /** A witness has no server. */
  readonly witness?: boolean;
  /** Edits the agent's config text. */
  readonly edit?: (config: string, node: ClusterNode) => string;
  /** Extra [mysqld] lines, which override the others. */
  readonly serverLines?: readonly string[];
  /** The fixture's root sessions and writers ignore the server's session defaults. */
  readonly plainSessions?: boolean;
  /** Edits my.cnf before the server's first start. */
  readonly editServer?: (optionFile: string, node: ClusterNode) => string;
}

export interface NodeSetup extends NodeOptions {
  /** Counted from 1. */
  readonly number: number;
  /** The cluster's directory, for the secrets, configs and logs. */
  readonly directory: string;
  /** For the server's data and the agent's state. Default: `directory`. */
  readonly storage?: string | undefined;
  readonly rootPassword: string;
}

export interface NodeAddress {
  readonly host: string;
  readonly agentPort: number;
  readonly mysqlPort: number;
}

const limit = { deadlineMs: defaultDeadlineMs } as const;
/** A command may follow a rebuild or a backup. */
const commandMs = 300_000;
const callMs = 10_000;
/** After a full disk, a server checks for free space only once a minute. */
const catchUpSeconds = 90;
const serverIdStep = 100;
const logTailMax = 3_000;

export class ClusterNode extends AgentClient implements AsyncDisposable {
  readonly setup: NodeSetup;
  readonly address: NodeAddress;
  /** `host:port` of the server. */
  readonly mysql: string;
  readonly name: string;
  readonly configPath: string;
  readonly logPath: string;
  readonly stateDirectory: string;
  /** The command line of the agent's next start, without arguments. */
  agentProgram: readonly string[];
  /** The agent's stdout and stderr. */
  protected readonly outputPath: string;
  /** False after the agent was stopped on purpose. */
  protected supervised = false;
  #sandbox: Sandbox | null = null;
  #agent: AgentProcess | null = null;
  #installations = 0;

  constructor(setup: NodeSetup, address: NodeAddress) {
    super(formatEndpoint({ host: address.host, port: address.agentPort }));
    const { directory, storage = directory, number } = setup;
    this.setup = setup;
    this.address = address;
    this.mysql = formatEndpoint({ host: address.host, port: address.mysqlPort });
    this.name = `node ${number}`;
    this.configPath = `${directory}/node${number}.toml`;
    this.logPath = `${directory}/node${number}.log`;
    this.outputPath = `${directory}/node${number}.out`;
    this.stateDirectory = `${storage}/meta${number}`;
    this.agentProgram = setup.program;
  }

  /** The server's files. Throws before `install`, for a witness and on a packaged host. */
  get sandbox(): Sandbox {
    if (this.#sandbox === null) throw new Error(`${this.name} has no sandbox server`);
    return this.#sandbox;
  }

  /** The server's socket, which network faults do not affect. */
  get socket(): string {
    return this.sandbox.socket;
  }

  /** Null unless the agent runs. */
  get agentPid(): number | null {
    return this.#agent?.alive ? this.#agent.pid : null;
  }

  get agentAlive(): boolean {
    return this.agentPid !== null;
  }

  /** Creates a new data directory, the option file and the agent's config. */
  async install(): Promise<void> {
    const { directory, witness, timing = "standard", edit } = this.setup;
    if (!witness) await this.#createServer();
    Deno.mkdirSync(this.stateDirectory, { recursive: true, mode: 0o700 });
    const text = nodeConfigText({
      id: this.id,
      stateDirectory: this.stateDirectory,
      mysqlPort: this.address.mysqlPort,
      socket: this.#sandbox?.socket,
      mysqld: (this.#sandbox ?? this.setup).mysqld,
      defaultsFile: this.#sandbox?.myCnfPath ?? `${directory}/none.cnf`,
      mysqlPasswordFile: `${directory}/root.password`,
      replicationPasswordFile: `${directory}/replication.password`,
      secretFile: this.secretFile(),
      logFile: this.logPath,
      timing,
      vip: this.vipConfig(),
    }).replace("[raft]\n", witness ? "$&witness = true\n" : "$&");
    Deno.writeTextFileSync(this.configPath, edit?.(text, this) ?? text, { mode: 0o600 });
  }

  /** Starts a newly installed server read-only, and sets the cluster's root password. */
  async startServer(): Promise<void> {
    if (this.setup.witness) return;
    const initial = { ...this.sandbox, rootPassword: "" };
    await startSandbox(initial, limit);
    await runStatements(
      connectAsRoot(initial),
      "SET GLOBAL super_read_only=OFF",
      setLogBin(false),
      `ALTER USER root@localhost IDENTIFIED BY '${this.setup.rootPassword}'`,
      "SET GLOBAL super_read_only=ON",
    );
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

  /** Runs SHUTDOWN. The agent may kill a primary before that has replied. */
  async sendShutdown(): Promise<void> {
    await using connection = await this.root();
    await connection.query("SHUTDOWN", limit).catch((error) => {
      if (!(error instanceof DatabaseError && error.kind === "lost")) throw error;
    });
  }

  /** True if the server exits in time. */
  async serverGone(deadlineMs = defaultDeadlineMs): Promise<boolean> {
    const process = await this.serverProcess();
    return process === null || await this.sandbox.server.waitGone(process, deadlineMs);
  }

  /** Starts mysqld once the old process is gone, as a service manager would. */
  async restartServer(former: ServerProcess): Promise<void> {
    await this.sandbox.server.waitGone(former, defaultDeadlineMs);
    await this.sandbox.server.start();
  }

  /** Waits until a server that something else has started accepts connections. */
  async waitForServer(): Promise<void> {
    await waitFor(() => this.sql("SELECT 1").catch(() => null), () => this.logTail());
  }

  /** Adds a line to the option file for the server's next start. The result removes it again. */
  configureServer(line: string): () => void {
    const { myCnfPath } = this.sandbox;
    const before = Deno.readTextFileSync(myCnfPath);
    Deno.writeTextFileSync(myCnfPath, `${before}${line}\n`);
    return () => Deno.writeTextFileSync(myCnfPath, before);
  }

  /** A connection as root through the socket. */
  root(connectMs = defaultDeadlineMs): Promise<Connection> {
    return connectAsRoot(this.sandbox, connectMs);
  }

  /** A client's connection over TCP. */
  connect(account: Account): Promise<Connection> {
    const { host, mysqlPort: port } = this.address;
    const limits = { connectMs: defaultDeadlineMs, asApplication: true };
    return Connection.connect({ ...account, host, port, ...limits });
  }

  /** Runs statements as root on one connection, and returns the rows of the last one. */
  sql(...statements: readonly string[]): Promise<readonly Row[]> {
    return runStatements(this.root(), ...statements);
  }

  async executed(): Promise<string> {
    const [row] = await this.sql("SELECT @@GLOBAL.gtid_executed AS executed");
    return String(row?.["executed"] ?? "");
  }

  /** True if the server executes this GTID set in time. */
  async catchUp(gtids: string): Promise<boolean> {
    await using connection = await this.root();
    const sql = "SELECT WAIT_FOR_EXECUTED_GTID_SET(?, ?) AS late";
    const [row] = await connection.query(sql, { ...limit, values: [gtids, catchUpSeconds] });
    return Number(row?.["late"]) === 0;
  }

  /** Starts the agent unless it runs, and does not wait for it. It starts MySQL if necessary. */
  async startAgent(program = this.agentProgram): Promise<void> {
    if (this.agentAlive) return;
    const outputFile = this.outputPath;
    this.#agent = await AgentProcess.start(this.agentCommand(program), { outputFile });
    this.supervised = true;
  }

  /** Restarts an agent that exited by itself, as systemd would, and returns true if it did. */
  async reviveAgent(): Promise<boolean> {
    if (!this.supervised || this.agentAlive) return false;
    await this.startAgent();
    return true;
  }

  /** SIGKILL kills, SIGSTOP freezes, SIGCONT resumes; SIGTERM makes it switch over and exit. */
  signalAgent(signal: Deno.Signal): void {
    if (signal === "SIGKILL" || signal === "SIGTERM") this.supervised = false;
    this.#agent?.signal(signal);
  }

  /** True if the agent exits in time, and so releases its port and lock file. */
  async agentGone(deadlineMs = defaultDeadlineMs): Promise<boolean> {
    return await this.#agent?.waitGone(deadlineMs) ?? true;
  }

  async stopAgent(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    this.signalAgent(signal);
    if (!await this.agentGone()) throw new Error(`The agent ignores ${signal}: ${this.logTail()}`);
  }

  /** Waits until the agent responds. */
  async waitForAgent(): Promise<void> {
    await this.waitForStatus(() => true);
  }

  /** Waits until the agent has polled its server. It refuses `cluster add` before that. */
  async waitUntilReady(): Promise<void> {
    await this.waitForStatus(({ mysql }) => this.setup.witness || mysql.state === "ALIVE");
  }

  /** Returns the first status that matches. Throws at once if the agent has exited. */
  waitForStatus(matches: (status: ReleasedStatus) => unknown): Promise<ReleasedStatus> {
    let status: ReleasedStatus | null = null;
    return waitFor(async () => {
      if (!this.agentAlive) throw new Error(`The agent is not running: ${this.logTail()}`);
      status = await this.status();
      return status !== null && matches(status) ? status : null;
    }, () => `${matches} is false for ${JSON.stringify(status)}\n${this.logTail()}`);
  }

  /** Runs a xenon command on this node. */
  async xenon(args: readonly string[], options: Partial<RunOptions> = {}): Promise<ProcessResult> {
    const result = await run(this.command(args), { deadlineMs: commandMs, ...options });
    keepCommand(this.id, args, result);
    return result;
  }

  /** Runs a xenon command that must succeed, and returns its output. */
  async xenonOk(...args: readonly string[]): Promise<string> {
    return outputOf(await this.xenon(args));
  }

  /** Runs a xenon command that must exit with 3, and returns its output. */
  async xenonIncomplete(...args: readonly string[]): Promise<string> {
    return incompleteOutputOf(await this.xenon(args));
  }

  /** One RPC call to the agent. Rejects with the agent's error. */
  async call(method: string, params: unknown = {}): Promise<unknown> {
    const secret = await readSecretFile(this.secretFile(), "rpc.secret-file");
    const peers = createPeers({ self: null, secret });
    try {
      const answer = await peers.call(this.id, { method, params }, { deadlineMs: callMs });
      if ("ok" in answer) return answer.ok;
      throw new Error(answer.failed.message);
    } finally {
      peers.close();
    }
  }

  get statePath(): string {
    return `${this.stateDirectory}/state.json`;
  }

  /** The text of the agent's state file. */
  state(): string {
    return Deno.readTextFileSync(this.statePath);
  }

  log(): string {
    return Deno.readTextFileSync(this.logPath);
  }

  /** The agent writes its log in the background, so a line can appear after its effect. */
  async waitForLog(pattern: RegExp): Promise<void> {
    await waitFor(() => pattern.test(this.log()), () => `${pattern} is not in ${this.logTail()}`);
  }

  /** How often the agent has sent SIGKILL to its server. */
  serverKills(): number {
    return this.log().match(/Killing the server/g)?.length ?? 0;
  }

  /** The end of the agent's and the server's logs, for an error message. */
  logTail(): string {
    const tails = this.logFiles().filter(existsSync).map((path) => {
      try {
        return Deno.readTextFileSync(path).slice(-logTailMax);
      } catch (error) {
        // The disk may have lost power, which must not hide the failure that is being reported.
        return String(error);
      }
    });
    return `${this.id}: ${tails.join("\n")}`;
  }

  keepLogs(): void {
    keepLogs(this.setup.directory, this.logFiles(), `${this.setup.number}-`);
  }

  /** Replaces the data directory with a new one. The server then replicates from the start. */
  async resetDataDirectory(): Promise<void> {
    await this.kill();
    await this.install();
    await this.startServer();
    await this.startAgent();
  }

  /** Kills both processes, and leaves an empty data directory and no agent state, as on a new host. */
  async erase(): Promise<void> {
    await this.kill();
    for (const directory of [this.sandbox.dataDirectory, this.stateDirectory]) {
      Deno.removeSync(directory, { recursive: true });
      Deno.mkdirSync(directory, { mode: 0o700 });
    }
  }

  /** Kills the agent's watcher. A running agent starts another after some seconds. */
  killWatcher(): void {
    // Without the directory, a watcher exits by itself.
    if (existsSync(this.stateDirectory)) endWatchers(this.stateDirectory);
  }

  /** Kills the agent and the server, whatever their state, and waits until both have exited. */
  async kill(): Promise<void> {
    this.killWatcher();
    await this.stopAgent("SIGKILL");
    if (this.#sandbox) await killSandbox(this.#sandbox);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }

  /** A socket whose path would be too long is outside the cluster's directory. */
  removeSocketDirectory(): void {
    if (this.#sandbox?.socketDirectory === this.#sandbox?.directory) return;
    Deno.removeSync(this.sandbox.socketDirectory, { recursive: true });
  }

  protected override secretFile(): string {
    return `${this.setup.directory}/secret`;
  }

  protected command(args: readonly string[]): readonly string[] {
    return [...this.setup.program, "--config", this.configPath, ...args];
  }

  protected agentCommand(program: readonly string[]): readonly string[] {
    return [...program, "agent", "--config", this.configPath];
  }

  protected vipConfig(): NodeConfig["vip"] {
    return undefined;
  }

  /** Makes the server start on this node's host. */
  protected onHost(sandbox: Sandbox): Sandbox {
    return sandbox;
  }

  protected logFiles(): readonly string[] {
    return [this.logPath, this.outputPath, ...this.#sandbox ? [this.#sandbox.errorLog] : []];
  }

  async #createServer(): Promise<void> {
    const { number, directory, storage = directory, mysqld, cacheDirectory } = this.setup;
    const { rootPassword, serverLines = [], editServer, plainSessions = false } = this.setup;
    const earlier = this.#installations++;
    const sandbox = await createSandbox({
      mysqld,
      directory: `${storage}/mysql${number}${earlier === 0 ? "" : `-${earlier}`}`,
      cacheDirectory,
      template: this.setup.template,
      initialOptions: serverLines.filter((line) => line.startsWith("lower_case_table_names"))
        .map((line) => `--${line.replaceAll(" ", "")}`),
      // A replica skips events with its own server_id, but a reset node needs its old writes too.
      serverId: number + serverIdStep * earlier,
      port: this.address.mysqlPort,
    });
    this.#sandbox = this.onHost({ ...sandbox, rootPassword, plainSessions });
    const lines = [...memberLines(sandbox.version), ...serverLines, ""];
    const text = Deno.readTextFileSync(sandbox.myCnfPath) + lines.join("\n");
    Deno.writeTextFileSync(sandbox.myCnfPath, editServer?.(text, this) ?? text);
  }
}

/** The output of a command that must have reported an incomplete result. */
export function incompleteOutputOf(result: ProcessResult): string {
  if (result.ended.how === "exit" && result.ended.code === 3) return result.stdoutTail;
  throw new Error(
    `Expected exit code 3: ${describeResult(result)}\n${result.stdoutTail}${result.stderrTail}`,
  );
}

/** The output of a command that must have succeeded. */
export function outputOf(result: ProcessResult): string {
  if (succeeded(result)) return result.stdoutTail;
  throw new Error(`${describeResult(result)}\n${result.stdoutTail}${result.stderrTail}`);
}
