/**
 * A typical host as a cluster member: a server run by its unit, and an agent configured by `xenon
 * init`.
 */
import assert from "node:assert/strict";
import type { Endpoint } from "../../../mysql/client/client.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { AgentProcess } from "../../../lab/agent_process.ts";
import { poll } from "../../../lab/lab.ts";
import { timings } from "../../../lab/node_config.ts";
import { describeResult, type ProcessResult, succeeded } from "../../../lib/process.ts";
import { Member } from "./hosts_member.ts";
import { signalOne } from "./hosts_sweep.ts";
import type { OrdinaryHost } from "./ordinary_host.ts";

/** Debian's default path. */
export const socketPath = "/run/mysqld/mysqld.sock";
const mysqld = /^\/usr\/sbin\/mysqld /;
const statementMs = 5_000;
const commandMs = 30_000;
const startMs = 60_000;
const lastWordsMax = 3_000;

export class OrdinaryNode extends Member {
  readonly ordinary: OrdinaryHost;
  readonly logPath: string;
  /** The process that entered the host to run the agent; it exits with the agent. */
  #agent: AgentProcess | null = null;
  /** Whether the agent is restarted after it exits. */
  #supervised = false;

  constructor(ordinary: OrdinaryHost) {
    super(ordinary.host);
    this.ordinary = ordinary;
    this.logPath = ordinary.path("/var/log/xenon.log");
  }

  protected override secretFile(): string {
    return this.ordinary.path("/etc/xenon/secret");
  }

  /** Writes the agent's config by following the manual. */
  async init(virtual: string, more: readonly string[]): Promise<void> {
    const { address } = this.host;
    const result = await this.xenon([
      ...["init", "--address", address, "--vip", virtual, "--repluser", "repl"],
      ...["--replpwd-file", "/etc/xenon/replication.passwd", ...more],
    ], commandMs);
    if (!succeeded(result)) throw new Error(`${describeResult(result)}\n${result.stderrTail}`);
    // Other tests share the CPU, so a healthy server can pause for more than a second.
    const path = this.ordinary.path("/etc/xenon/xenon.toml");
    let config = Deno.readTextFileSync(path).replace(/^election-timeout = .*\n/m, "");
    for (const [section, lines] of Object.entries(timings.patient)) {
      assert.ok(config.includes(`[${section}]\n`), config);
      config = config.replace(`[${section}]`, ["$&", ...lines].join("\n"));
    }
    Deno.writeTextFileSync(path, config);
  }

  async startAgent(): Promise<void> {
    const command = this.ordinary.command(["xenon", "agent"]);
    this.#agent = await AgentProcess.start(command, { outputFile: this.logPath });
    this.#supervised = true;
  }

  async reviveAgent(): Promise<boolean> {
    if (!this.#supervised || this.#agent?.alive !== false) return false;
    await this.startAgent();
    return true;
  }

  async signalAgent(signal: Deno.Signal): Promise<void> {
    if (signal === "SIGKILL" || signal === "SIGTERM") this.#supervised = false;
    await this.ordinary.signal(/(main\.ts|xenon\.js) agent/, signal);
  }

  /** Signals only the running server; the unit may start another one immediately. */
  async signalServer(signal: Deno.Signal): Promise<void> {
    for (const pid of await this.servers()) signalOne(pid, signal);
  }

  /** The pids of this host's servers. There must never be two. */
  servers(): Promise<readonly number[]> {
    return this.ordinary.processes(mysqld);
  }

  async serverBack(deadlineMs = startMs): Promise<void> {
    const back = await poll(deadlineMs, () => {
      return this.root(statementMs).then((one) => one.close()).then(() => true, () => null);
    });
    if (back !== true) throw new Error(`The server of ${this.id} is not back: ${this.lastWords()}`);
  }

  async losePower(): Promise<void> {
    this.#supervised = false;
    await this.ordinary.losePower();
  }

  /** Enabled units start at boot, mysql before xenon. */
  async returnPower(): Promise<void> {
    await this.ordinary.returnPower();
    await this.ordinary.must(["systemctl", "start", "--no-block", "mysql"]);
    await this.startAgent();
  }

  get localServer(): Pick<Endpoint, "socketPath"> {
    return { socketPath: this.ordinary.inside(socketPath) };
  }

  xenon(words: readonly string[], deadlineMs: number): Promise<ProcessResult> {
    return this.ordinary.run(["xenon", ...words], { deadlineMs });
  }

  /** Uses socket authentication, because root has no password. */
  root(connectMs: number): Promise<Connection> {
    return Connection.connect({ user: "root", password: "", ...this.localServer, connectMs });
  }

  lastWords(): string {
    const texts = [this.logPath, this.ordinary.path("/var/log/mysql/error.log")].map((path) => {
      try {
        return Deno.readTextFileSync(path).slice(-lastWordsMax);
      } catch {
        // There is no output yet.
        return "";
      }
    });
    return `${this.id}: ${texts.join("\n")}`;
  }
}
