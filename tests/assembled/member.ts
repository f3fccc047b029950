/** A fake host with a fake MySQL server, on which the real `xenon` runs as agent and as command. */
import assert from "node:assert/strict";
import { parse, stringify } from "smol-toml";
import type { ReleasedStatus } from "../../agent/schemas/status.ts";
import { runCommandLine } from "../../cmd/host/command_line.ts";
import { Connection, type Row } from "../../mysql/client/client.ts";
import manifest from "../../package.json" with { type: "json" };
import { AgentClient } from "../../sandbox/agent_client.ts";
import { nodeConfigText } from "../../sandbox/node_config.ts";
import { runStatements } from "../../sandbox/sandbox.ts";
import { backupWorker } from "../fakes/hosts/backup_worker.ts";
import { FakeHost } from "../fakes/hosts/host.ts";
import type { FakeNetwork } from "../fakes/hosts/network.ts";
import type { FakeProcess } from "../fakes/hosts/process.ts";
import { watcherShell } from "../fakes/hosts/watcher_shell.ts";
import { send } from "../fakes/hosts/http.ts";
import { FakeInstallation, mysqlPort } from "../fakes/mysqld/installation.ts";
import { waitFor } from "./wait.ts";

// Commands import these on demand, and the fake clock would run on while the real disk is read.
await import("../../cmd/host/agent.ts");
await import("../../cmd/host/doctor.ts");
await import("../../cmd/host/setup.ts");

export type Settings = Readonly<Record<string, string | number | boolean | readonly string[]>>;

const password = "0123456789abcdef0123456789abcdef";

export class Member extends AgentClient {
  readonly host: FakeHost;
  readonly mysql: FakeInstallation;
  readonly configPath: string;
  readonly stateDirectory: string;
  agent!: FakeProcess;
  /** What the programs that start from now on report. They run the same code. */
  version = manifest.version;

  constructor(network: FakeNetwork, readonly number: number) {
    const host = new FakeHost(network, `db${number}`, `192.0.2.${number}`);
    super(`${host.address}:8801`);
    host.programs.xenon = (args, process) =>
      args[0] === "__backup-worker"
        ? backupWorker(args, process)
        : runCommandLine(args, this.version);
    host.programs.sh = watcherShell;
    this.host = host;
    this.mysql = new FakeInstallation(host, number);
    this.mysql.storage.accounts.apply(`ALTER USER 'root'@'localhost' IDENTIFIED BY '${password}'`);
    this.stateDirectory = `${host.root}/state`;
    const config = nodeConfigText({
      ...this.mysql.paths,
      id: this.id,
      stateDirectory: this.stateDirectory,
      mysqlPort,
      mysqlPasswordFile: this.writeFile("root.password", password),
      replicationPasswordFile: this.writeFile("replication.password", password),
      secretFile: this.writeFile("secret", password),
      logFile: this.writeFile("xenon.log", ""),
      timing: "standard",
    });
    this.configPath = this.writeFile("xenon.toml", config);
    this.editConfig({ "mysql.service": "mysql", "log.format": "text" });
  }

  get isWitness(): boolean {
    return /^witness = true$/m.test(Deno.readTextFileSync(this.configPath));
  }

  get zone(): string | undefined {
    return /^zone = "(.*)"$/m.exec(Deno.readTextFileSync(this.configPath))?.[1];
  }

  /** Runs a command, whose arguments are separated by spaces. */
  async run(line: string): Promise<{ code: number; stdout: string; stderr: string }> {
    const { exitCode, stdout, stderr } = this.#spawn(line);
    return { code: await exitCode, stdout: stdout.text, stderr: stderr.text };
  }

  /** Runs a command that must succeed, and returns its output. */
  async xenon(line: string): Promise<string> {
    const { code, stdout, stderr } = await this.run(line);
    assert.equal(code, 0, `${line}\n${stdout}${stderr}`);
    return stdout;
  }

  /** Runs a command that must fail, and returns all that it prints. */
  async refusal(line: string): Promise<string> {
    const { code, stdout, stderr } = await this.run(line);
    assert.notEqual(code, 0, `${line}\n${stdout}`);
    return stdout + stderr;
  }

  /** The JSON output of a command, whatever its exit code. */
  async json(line: string) {
    const { stdout, stderr } = await this.run(`${line} -o json`);
    return JSON.parse(stdout || assert.fail(stderr));
  }

  /** What `xenon doctor` reports, whatever its exit code. */
  async findings() {
    const { stdout, stderr } = await this.run("doctor -o tsv");
    return (stdout || assert.fail(stderr)).split("\n").slice(1, -1).map((row) => {
      const [severity, node, name, about, message, fix] = row.split("\t");
      return { severity, node, name, about, message, fix };
    });
  }

  /** Doctor must report this check with a matching text, and not after `repair`, which gets the match. */
  async repair(name: string, text: RegExp, repair: (match: string) => unknown): Promise<void> {
    const found = await this.#findings(name);
    await repair(text.exec(found)?.[0] ?? assert.fail(`${name} lacks ${text}: ${found}`));
    assert.doesNotMatch(await this.#findings(name), text);
  }

  /** Runs statements as root in one session, and returns the rows of the last one. */
  sql(...statements: readonly string[]): Promise<readonly Row[]> {
    return runStatements(this.connect(), ...statements);
  }

  /** Opens a session as root, which no partition affects. */
  connect(programName = "xenon-client"): Promise<Connection> {
    const login = { user: "root", password, socketPath: this.mysql.paths.socket };
    return Connection.connect({ ...login, programName, connectMs: 1_000 });
  }

  /** How many acknowledgements a commit on this server waits for. */
  async waitCount(): Promise<number> {
    const [row = {}] = await this.sql(
      "SELECT @@rpl_semi_sync_source_enabled AS enabled, " +
        "@@rpl_semi_sync_source_wait_for_replica_count AS replicas",
    );
    return Number(row.enabled) * Number(row.replicas);
  }

  /** The agent starts MySQL if necessary. */
  async startAgent({ waitsForServer = !this.isWitness } = {}): Promise<void> {
    this.spawnAgent();
    await this.waitForStatus(({ mysql }) => !waitsForServer || mysql.state === "ALIVE");
  }

  spawnAgent(): void {
    this.agent = this.#spawn("agent");
  }

  async stopAgent(signal: Deno.Signal = "SIGTERM"): Promise<void> {
    this.agent.signal(signal);
    await this.agent.exitCode;
  }

  async restartAgent(): Promise<void> {
    await this.stopAgent();
    await this.startAgent();
  }

  /** Sends an HTTP request to the agent. */
  get(path: string): ReturnType<typeof send> {
    const request = { method: "GET", headers: {}, body: new Uint8Array() };
    return send(new URL(path, `http://${this.id}`), {
      ...request,
      signal: AbortSignal.timeout(1_000),
    });
  }

  signalServer(signal: Deno.Signal): void {
    assert.ok(this.mysql.process, "MySQL is not running");
    this.mysql.process.signal(signal);
  }

  /** Sets keys such as "raft.zone" in the configuration file. The result undoes that. */
  editConfig(settings: Settings): () => void {
    const before = Deno.readTextFileSync(this.configPath);
    const config = parse(before);
    for (const [key, value] of Object.entries(settings)) {
      const [section = "", name = ""] = key.split(".");
      Object.assign(config[section] ??= {}, { [name]: value });
    }
    Deno.writeTextFileSync(this.configPath, stringify(config));
    return () => Deno.writeTextFileSync(this.configPath, before);
  }

  /** Like `editConfig`, with a restart of the agent each time. */
  async configure(settings: Settings): Promise<() => Promise<void>> {
    const undo = this.editConfig(settings);
    await this.restartAgent();
    return () => (undo(), this.restartAgent());
  }

  /** Returns the path. */
  writeFile(name: string, text: string, mode = 0o600): string {
    const path = `${this.host.root}/${name}`;
    Deno.writeTextFileSync(path, text, { mode });
    return path;
  }

  waitForStatus(matches: (status: ReleasedStatus) => unknown): Promise<ReleasedStatus> {
    return waitFor(async () => {
      assert.ok(this.agent.isAlive, this.agent.stderr.text);
      const status = await this.status();
      return status !== null && matches(status) ? status : null;
    }, `${this.id}: ${matches}`);
  }

  log(): string {
    return Deno.readTextFileSync(`${this.host.root}/xenon.log`);
  }

  protected override secretFile(): string {
    return `${this.host.root}/secret`;
  }

  async #findings(name: string): Promise<string> {
    const findings = (await this.findings()).filter((finding) => finding.name === name);
    return findings.map((finding) => Object.values(finding).join("\t")).join("\n");
  }

  #spawn(line: string): FakeProcess {
    const args = line.replace(/^xenon /, "").split(" ");
    return this.host.spawn(["xenon", "--config", this.configPath, ...args]);
  }
}
