/**
 * Deliberately misconfigured nodes. Each is a real agent process with a temporary server, or a
 * witness. Any line of its config or my.cnf can be changed.
 */
import type { NodeStatus } from "../../../agent/status/wire_status.ts";
import { AgentClient } from "../../../lab/agent_client.ts";
import { AgentProcess } from "../../../lab/agent_process.ts";
import { nodeConfigText, type Timing } from "../../../lab/node_config.ts";
import { type ProcessResult, run } from "../../../lib/process.ts";
import {
  connectAsRoot,
  createSandbox,
  findFreePorts,
  openForWrites,
  removeSandbox,
  type Sandbox,
  startSandbox,
} from "../../../lab/sandbox.ts";
import { cacheDirectory, findMysqld, program } from "./lab.ts";

const startMs = 60_000;
const commandMs = 60_000;
const statementMs = 5_000;

const pollEveryMs = 50;
const logTailMax = 12_000;
const goneMs = 60_000;
/** More nodes than any test here has. */
const nodesMax = 16;

export interface NodeOptions {
  /** A witness has no server, so it starts quickly and uses few resources. */
  readonly witness?: boolean;
  /** Lines of my.cnf that override earlier ones. */
  readonly myCnf?: readonly string[];
  /** Edits the config; `directory` is the directory with the secrets. */
  readonly edit?: (config: string, directory: string) => string;
  /** Statements to run on the writable server before its agent starts. */
  readonly sql?: readonly string[];
  readonly timing?: Timing;
}

/** The nodes of one test, in one directory. Disposing of it removes everything. */
export class Ward implements AsyncDisposable {
  readonly directory = Deno.makeTempDirSync({ prefix: "xenon-ward-" });
  readonly #nodes: WardNode[] = [];
  /** Chosen together, so that they are distinct. */
  readonly #ports = [...findFreePorts(2 * nodesMax)];

  constructor() {
    this.writeSecret("replication.password", "replication password");
    this.writeSecret("secret", "one secret for all of these nodes");
  }

  /** Writes a file of one line that only its owner can read. */
  writeSecret(name: string, text: string): string {
    const path = `${this.directory}/${name}`;
    Deno.writeTextFileSync(path, `${text}\n`, { mode: 0o600 });
    return path;
  }

  /** Creates a node and starts its server, but not its agent. */
  async create(options: NodeOptions = {}): Promise<WardNode> {
    const mysqld = await findMysqld();
    // No await until the node is in the list, because nodes are created concurrently.
    const [agentPort = 0, mysqlPort = 0] = this.#ports.splice(0, 2);
    const number = this.#nodes.length + 1;
    const place = { directory: this.directory, number, agentPort, mysqlPort, mysqld };
    const node = new WardNode(place, options);
    this.#nodes.push(node);
    await node.startServer();
    return node;
  }

  /** Creates a node and waits until its agent responds. */
  async start(options: NodeOptions = {}): Promise<WardNode> {
    const node = await this.create(options);
    await node.startAgent();
    return node;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled(this.#nodes.map((node) => node.end()));
    Deno.removeSync(this.directory, { recursive: true });
  }
}

interface NodePlace {
  readonly directory: string;
  readonly number: number;
  readonly agentPort: number;
  readonly mysqlPort: number;
  readonly mysqld: string;
}

export class WardNode extends AgentClient {
  readonly configPath: string;
  readonly stateDirectory: string;
  readonly statePath: string;
  readonly logPath: string;
  readonly #place: NodePlace;
  readonly #options: NodeOptions;
  #sandbox: Sandbox | null = null;
  #agent: AgentProcess | null = null;

  constructor(place: NodePlace, options: NodeOptions) {
    const { directory, number, agentPort } = place;
    super(`127.0.0.1:${agentPort}`);
    this.#place = place;
    this.#options = options;

    this.configPath = `${directory}/node${number}.toml`;
    this.stateDirectory = `${directory}/meta${number}`;
    this.statePath = `${this.stateDirectory}/state.json`;
    this.logPath = `${directory}/node${number}.log`;
    Deno.writeTextFileSync(this.configPath, this.#configText(), { mode: 0o600 });
  }

  /** The server's files; throws for a witness. */
  get sandbox(): Sandbox {
    if (this.#sandbox === null) throw new Error(`${this.id} has no server`);
    return this.#sandbox;
  }

  async startServer(): Promise<void> {
    if (this.#options.witness === true) return;
    const { directory, number, mysqlPort, mysqld } = this.#place;
    this.#sandbox = await createSandbox({
      mysqld,
      directory: `${directory}/mysql${number}`,
      cacheDirectory,
      serverId: number,
      port: mysqlPort,
      extraLines: this.#options.myCnf ?? [],
    });
    await startSandbox(this.sandbox, { deadlineMs: startMs });
    await this.#write(this.#options.sql ?? []);
  }

  /** Starts the agent and waits until it responds and has polled its server. */
  async startAgent(): Promise<void> {
    const command = [...program, "agent", "--config", this.configPath];
    const outputFile = `${this.#place.directory}/node${this.#place.number}.out`;
    this.#agent = await AgentProcess.start(command, { outputFile });
    await this.until((status) => status !== null);
  }

  /** Runs an agent that is expected to exit. */
  runAgent(configPath = this.configPath): Promise<ProcessResult> {
    return run([...program, "agent", "--config", configPath], { deadlineMs: commandMs });
  }

  /** Runs a xenon command with this node's config. */
  xenon(...words: readonly string[]): Promise<ProcessResult> {
    return run([...program, "--config", this.configPath, ...words], { deadlineMs: commandMs });
  }

  /** The text of the state file, to compare. */
  state(): string {
    return Deno.readTextFileSync(this.statePath);
  }

  log(): string {
    return Deno.readTextFileSync(this.logPath);
  }

  signalAgent(signal: Deno.Signal): void {
    this.#agent?.signal(signal);
  }

  async endAgent(): Promise<void> {
    const agent = this.#agent;
    if (agent === null) return;
    agent.signal("SIGKILL");
    await agent.waitGone(goneMs);
    await reaped(agent.pid);
  }

  protected override secretFile(): string {
    return `${this.#place.directory}/secret`;
  }

  /** Waits for a matching status. A timeout error shows the last status. */
  async until(wanted: (status: NodeStatus | null) => boolean): Promise<NodeStatus | null> {
    const endsAt = performance.now() + startMs;
    while (true) {
      const status = await this.status();
      if (wanted(status)) return status;
      if (performance.now() >= endsAt) {
        throw new Error(
          `Timed out waiting for the status of ${this.id}: ${JSON.stringify(status)}\n${
            status === null ? "" : this.log().slice(-logTailMax)
          }`,
        );
      }
      await pause();
    }
  }

  async end(): Promise<void> {
    await this.endAgent();
    if (this.#sandbox !== null) await removeSandbox(this.#sandbox);
  }

  async #write(statements: readonly string[]): Promise<void> {
    if (statements.length === 0) return;
    await openForWrites(this.sandbox);
    await using connection = await connectAsRoot(this.sandbox, statementMs);
    for (const sql of [...statements, "SET GLOBAL super_read_only=ON"]) {
      await connection.query(sql, { deadlineMs: statementMs });
    }
  }

  #configText(): string {
    const { directory, number, mysqlPort, mysqld } = this.#place;
    const { witness = false, edit = (config: string) => config } = this.#options;
    const text = nodeConfigText({
      id: this.id,
      stateDirectory: this.stateDirectory,
      mysqlPort,
      mysqld,
      defaultsFile: `${directory}/mysql${number}/my.cnf`,
      mysqlPasswordFile: `${directory}/root.password`,
      replicationPasswordFile: `${directory}/replication.password`,
      secretFile: `${directory}/secret`,
      logFile: this.logPath,
      timing: this.#options.timing ?? "default",
    })
      // The throwaway servers' root has no password, and no file can hold an empty one.
      .replace(/passwd-file = .*root\.password"/, 'passwd = ""')
      .replace("[raft]", witness ? "[raft]\nwitness = true" : "[raft]");
    return edit(text, directory);
  }
}

/** A dead child stays in the process table until this process reaps it. */
async function reaped(pid: number): Promise<void> {
  const endsAt = performance.now() + goneMs;
  while (isListed(pid) && performance.now() < endsAt) await pause();
  // Its exit is reported one event loop turn later.
  await pause();
}

function isListed(pid: number): boolean {
  try {
    Deno.statSync(`/proc/${pid}`);
    return true;
  } catch {
    // No such process any more.
    return false;
  }
}

function pause(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, pollEveryMs));
}
