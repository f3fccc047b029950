/** One host of a cluster with a virtual IP: its server, its agent, and fault injection. */
import { v8Flags } from "../../../bench/v8_flags.ts";
import { AgentProcess } from "../../../lab/agent_process.ts";
import { poll } from "../../../lab/lab.ts";
import { nodeConfigText, type Timing } from "../../../lab/node_config.ts";
import type { Connection, Endpoint } from "../../../mysql/client/client.ts";
import type { ProcessResult } from "../../../lib/process.ts";
import { connectAsRoot, createSandbox, type Sandbox, startSandbox } from "../../../lab/sandbox.ts";
import { type Host, hostInterface } from "./hosts.ts";
import { withFakeClock } from "./hosts_clock.ts";
import type { HostDisk } from "./hosts_disk.ts";
import { Member, mysqlPort } from "./hosts_member.ts";
import { cacheDirectory, isBuilt, program } from "./lab.ts";

export interface HostNodeOptions {
  readonly host: Host;
  readonly number: number;
  /** The lab's root directory. */
  readonly directory: string;
  readonly mysqld: string;
  readonly rootPassword: string;
  /** The virtual IP; empty for none. */
  readonly address: string;
  /** The disk for the server's and the agent's durable files; defaults to the lab's directory. */
  readonly disk: HostDisk | null;
  /** More sections for the agent's configuration. */
  readonly moreConfig?: string;
  /** More lines for the group [mysqld]. */
  readonly serverLines?: readonly string[];
  /** Without it, the heartbeat interval is 200 ms and the election timeout 1.2 s. */
  readonly timing?: Timing | undefined;
}

const root = new URL("../../../", import.meta.url).pathname;
const deno = [Deno.execPath(), "run", "--quiet", "-A"];
const mainModule = `${root}main.ts`;
/**
 * A host's processes see its own boot ID, which distinguishes a reboot from a process crash. They
 * see no other host's disk, because that would prevent a remount.
 */
const bootScript = `mount --bind "$1" /proc/sys/kernel/random/boot_id || exit
  awk -v own="$2" '$2 ~ "^/tmp/xenon-.*disk$" && $2 != own { print $2 }' /proc/mounts |
    xargs -r umount -l
  shift 2 && exec "$@"`;
const serverIdStep = 10;
const startMs = 60_000;
const statementMs = 5_000;
const goneMs = 60_000;
const lastWordsMax = 4_000;

export class HostNode extends Member {
  readonly logPath: string;
  readonly disk: HostDisk | null;
  /** The agent's environment. */
  environment: Readonly<Record<string, string>> = {};
  /** The agent's main module, from its next start. */
  agentModule = mainModule;
  readonly #options: HostNodeOptions;
  /** Files that survive any fault of the host. */
  readonly #base: string;
  /** Files on the host's disk. */
  readonly #stored: string;
  #sandbox: Sandbox | null = null;
  #agent: AgentProcess | null = null;
  /** Whether the agent is restarted after it exits. */
  #supervised = false;
  #copies = 0;
  #clockPrefix: readonly string[] = [];

  constructor(options: HostNodeOptions) {
    super(options.host);
    this.#options = options;
    this.disk = options.disk;
    this.#base = `${options.directory}/node${options.number}`;
    this.#stored = `${options.disk?.directory ?? options.directory}/node${options.number}`;
    this.#boot();
    this.logPath = `${this.#base}.log`;
  }

  protected override secretFile(): string {
    return `${this.#options.directory}/rpc.secret`;
  }

  /** Creates an empty server's files and the agent's config. */
  async createServer(): Promise<void> {
    const { number, mysqld, serverLines = [] } = this.#options;
    const copy = this.#copies++;
    const made = await createSandbox({
      mysqld,
      directory: `${this.#stored}-mysql${copy}`,
      cacheDirectory,
      // A server skips events with its own server_id, but a replacement needs its predecessor's
      // writes.
      serverId: number + serverIdStep * copy,
      port: mysqlPort,
      bindAddress: "0.0.0.0",
      extraLines: serverLines,
    });
    this.#sandbox = this.host.server(made, `${this.#base}-bin`);
    this.#writeConfig(made);
  }

  /** Starts the new server read-only and sets the lab's root password. */
  async startServer(): Promise<void> {
    const { rootPassword } = this.#options;
    const sandbox = this.#server();
    await startSandbox(sandbox, { deadlineMs: startMs });
    await using connection = await connectAsRoot(sandbox, statementMs);
    const statements = [
      "SET GLOBAL super_read_only=OFF",
      "SET sql_log_bin=0",
      `ALTER USER root@localhost IDENTIFIED BY '${rootPassword}'`,
      "SET GLOBAL super_read_only=ON",
    ];
    for (const sql of statements) await connection.query(sql, { deadlineMs: statementMs });
    this.#sandbox = { ...sandbox, rootPassword };
    // The new files would not survive a power loss without a sync.
    await this.disk?.sync();
  }

  async startAgent(): Promise<void> {
    const built = isBuilt && this.agentModule === mainModule;
    const agent = built ? program : [...deno, v8Flags, this.agentModule];
    const words = [...agent, "agent", "--config", `${this.#base}.toml`];
    const own = [this.#bootFile(), this.disk?.directory ?? ""];
    const boot = ["unshare", "--mount", "sh", "-c", bootScript, "sh", ...own];
    const command = this.host.command([...boot, ...this.#prefix(), ...words]);
    this.#agent = await AgentProcess.start(command, { outputFile: `${this.#base}.out` });
    this.#supervised = true;
  }

  async reviveAgent(): Promise<boolean> {
    if (!this.#supervised || this.agentAlive) return false;
    await this.startAgent();
    return true;
  }

  /** From its next start, the agent reads its wall clock offset from a file. */
  fakeClock(library: string): void {
    this.setClock(0);
    this.#clockPrefix = withFakeClock(library, `${this.#base}.clock`);
  }

  /** Sets the agent's wall clock this many seconds ahead of the real one. */
  setClock(afterSeconds: number): void {
    const sign = afterSeconds < 0 ? "-" : "+";
    Deno.writeTextFileSync(`${this.#base}.clock`, `${sign}${Math.abs(afterSeconds)}\n`);
  }

  get agentAlive(): boolean {
    return this.#agent?.alive ?? false;
  }

  /** The agent's process; null if it is not running. */
  get agentPid(): number | null {
    return this.#agent?.alive === true ? this.#agent.pid : null;
  }

  signalAgent(signal: Deno.Signal): void {
    if (signal === "SIGKILL" || signal === "SIGTERM") this.#supervised = false;
    this.#agent?.signal(signal);
  }

  /** True if the agent exits within the timeout. */
  agentGone(deadlineMs = goneMs): Promise<boolean> {
    return this.#agent?.waitGone(deadlineMs) ?? Promise.resolve(true);
  }

  async signalServer(signal: Deno.Signal): Promise<void> {
    const process = await this.#server().server.identify();
    if (process !== null) Deno.kill(process.pid, signal);
  }

  /** True if the server exits within the timeout. */
  async serverGone(deadlineMs = goneMs): Promise<boolean> {
    const { server } = this.#server();
    const process = await server.identify();
    return process === null || await server.waitGone(process, deadlineMs);
  }

  /** Whether the server's process exists. */
  async serverRuns(): Promise<boolean> {
    return await this.#server().server.identify() !== null;
  }

  /** Waits until a server that was started elsewhere responds. */
  async serverBack(deadlineMs = startMs): Promise<void> {
    const back = await poll(deadlineMs, async () => {
      return await this.root(statementMs).then((connection) => connection.close(), () => null) ===
          undefined || null;
    });
    if (back === undefined) {
      throw new Error(`The server of ${this.id} is not back: ${this.lastWords()}`);
    }
  }

  async losePower(): Promise<void> {
    this.#supervised = false;
    await this.host.unplug();
    await this.disk?.losePower();
    await this.host.powerOff();
  }

  async returnPower(): Promise<void> {
    await this.disk?.mountAgain();
    this.#boot();
    await this.host.powerOn();
    await this.startAgent();
  }

  /** Adds a line to the option file for the server's next start. The result removes it again. */
  configureServer(line: string): () => void {
    const { myCnfPath } = this.#server();
    const before = Deno.readTextFileSync(myCnfPath);
    Deno.writeTextFileSync(myCnfPath, `${before}${line}\n`);
    return () => Deno.writeTextFileSync(myCnfPath, before);
  }

  get localServer(): Pick<Endpoint, "socketPath"> {
    return { socketPath: this.#server().socket };
  }

  /**
   * Erases the host's data and agent state, and restarts the agent. Before that, `furnish` may
   * mount a disk for the data.
   */
  async becomeNew(
    furnish: (dataDirectory: string) => Promise<void> = async () => {},
  ): Promise<void> {
    this.signalAgent("SIGKILL");
    await this.agentGone();
    const { server, dataDirectory: dataFolder } = this.#server();
    await server.shutdown({ termMs: 0 });
    for (const directory of [dataFolder, `${this.#stored}-meta`]) {
      Deno.removeSync(directory, { recursive: true });
      Deno.mkdirSync(directory, { mode: 0o700 });
    }
    await furnish(dataFolder);
    await this.startAgent();
  }

  get socket(): string {
    return this.#server().socket;
  }

  /** The server's option file. */
  get optionFile(): string {
    return this.#server().myCnfPath;
  }

  get rootPassword(): string {
    return this.#options.rootPassword;
  }

  /** The server's data directory. */
  get dataDirectory(): string {
    return this.#server().dataDirectory;
  }

  xenon(words: readonly string[], deadlineMs: number): Promise<ProcessResult> {
    return this.host.run([...program, "--config", `${this.#base}.toml`, ...words], { deadlineMs });
  }

  /** The agent's state directory. */
  get stateDirectory(): string {
    return `${this.#stored}-meta`;
  }

  root(connectMs: number): Promise<Connection> {
    return connectAsRoot(this.#server(), connectMs);
  }

  /** The Unix time seen by a process that is started like the agent. */
  async clock(): Promise<number> {
    const result = await this.host.run([...this.#prefix(), "date", "+%s"], {
      deadlineMs: statementMs,
    });
    return Number(result.stdoutTail);
  }

  lastWords(): string {
    const errorLog = this.#sandbox === null ? [] : [this.#sandbox.errorLog];
    const texts = [this.logPath, `${this.#base}.out`, ...errorLog].map((path) => {
      try {
        return Deno.readTextFileSync(path).slice(-lastWordsMax);
      } catch {
        // There is no output yet.
        return "";
      }
    });
    return `${this.id}: ${texts.join("\n")}`;
  }

  /** A socket whose path would be too long is in a separate directory. */
  removeSocketDirectory(): void {
    const { directory, socketDirectory } = this.#sandbox ?? { directory: "", socketDirectory: "" };
    if (directory !== socketDirectory) Deno.removeSync(socketDirectory, { recursive: true });
  }

  /** A command prefix for the agent's clock and environment. */
  #prefix(): readonly string[] {
    const variables = Object.entries(this.environment).map(([name, value]) => `${name}=${value}`);
    return [...this.#clockPrefix, "env", ...variables];
  }

  #boot(): void {
    Deno.writeTextFileSync(this.#bootFile(), `${crypto.randomUUID()}\n`);
  }

  /** Gives the host its own boot ID, because all hosts share one kernel. */
  #bootFile(): string {
    return `${this.#base}.boot`;
  }

  #server(): Sandbox {
    if (this.#sandbox === null) throw new Error(`${this.id} has no server yet`);
    return this.#sandbox;
  }

  #writeConfig(made: Sandbox): void {
    const { directory, address, moreConfig = "", timing } = this.#options;
    const stateDirectory = `${this.#stored}-meta`;
    Deno.mkdirSync(stateDirectory, { recursive: true, mode: 0o700 });
    const text = nodeConfigText({
      id: this.id,
      stateDirectory,
      mysqlPort,
      mysqld: `${this.#base}-bin/mysqld`,
      defaultsFile: made.myCnfPath,
      mysqlPasswordFile: `${directory}/root.secret`,
      replicationPasswordFile: `${directory}/replication.secret`,
      secretFile: `${directory}/rpc.secret`,
      logFile: this.logPath,
      timing: timing ?? "default",
    });
    const raft = timing === undefined ? "heartbeat-timeout = 200\nelection-timeout = 1200\n" : "";
    const vip = `[vip]\naddress = "${address}"\ninterface = "${hostInterface}"\nlease = 1000\n`;
    const changed = text.replace("[raft]\n", `$&${raft}`) + (address === "" ? "" : vip) +
      moreConfig;
    Deno.writeTextFileSync(`${this.#base}.toml`, changed, { mode: 0o600 });
  }
}
