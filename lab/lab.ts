/**
 * A complete cluster in one temporary directory: real MySQL servers and agent processes,
 * bootstrapped with `xenon cluster add`. Used by the demo, the benchmarks and the live tests.
 */
import { probeMs } from "./agent_client.ts";
import { run, succeeded } from "../lib/process.ts";
import { describeResult, type ProcessResult } from "../lib/process.ts";
import { Connection } from "../mysql/client/client.ts";
import { findFreePorts } from "./sandbox.ts";
import { LabNode } from "./lab_node.ts";
import type { Timing } from "./node_config.ts";
import { type Account, tableName } from "./workload.ts";
import { pause } from "../lib/real_clock.ts";

export interface LabOptions {
  readonly mysqld: string;
  /** Cache of initialized data directories, shared between labs. */
  readonly cacheDirectory: string;
  /** The command line that starts xenon, without arguments. */
  readonly program: readonly string[];
  readonly timing: Timing;
  /** Number of members. Default: 3. */
  readonly voters?: number;
  /** Edits each node's config text. */
  readonly edit?: (config: string) => string;
  /** Extra [mysqld] lines for every server. */
  readonly serverLines?: readonly string[];
  /** Edits each server's my.cnf before its first start. */
  readonly editServer?: (optionFile: string, node: number) => string;
  /** Runs for each node after its server has started and before its agent starts. */
  readonly prepare?: (node: LabNode) => Promise<void>;
  /** Receives a progress message for each step. */
  readonly report: (sentence: string) => void;
}

const usualVoters = 3;
const agentStartMs = 30_000;
const formMs = 60_000;
const leaderMs = 30_000;
const statementMs = 5_000;
/** Time allowed for the writers' account to reach the replicas. */
const accountMs = 30_000;
const pollEveryMs = 20;
const pollEveryMsMax = 200;
/** Limit for the slowest startup step: initializing a data directory on a slow disk. */
const openingMsMax = 60_000;
const commandMs = 60_000;

export class Lab implements AsyncDisposable {
  readonly directory: string;
  readonly nodes: readonly LabNode[];
  /** The writers' account. It is unprivileged, so that read_only applies to it. */
  readonly account: Account = { user: "writer", password: newSecret() };
  readonly #options: LabOptions;
  #opening: Promise<void> | null = null;
  #closed = false;

  /** Chooses ports and writes the secrets; `open` does the rest. */
  constructor(options: LabOptions) {
    this.#options = options;
    this.directory = Deno.makeTempDirSync({ prefix: "xenon-" });
    const { voters = usualVoters } = options;
    const ports = findFreePorts(2 * voters);
    const rootPassword = newSecret();
    const secrets = { "root.password": rootPassword, "replication.password": newSecret() };
    for (const [name, secret] of Object.entries({ ...secrets, secret: newSecret() })) {
      Deno.writeTextFileSync(`${this.directory}/${name}`, `${secret}\n`, { mode: 0o600 });
    }
    this.nodes = Array.from({ length: voters }, (_, index) =>
      new LabNode({
        ...options,
        number: index + 1,
        directory: this.directory,
        agentPort: ports[2 * index] ?? 0,
        mysqlPort: ports[2 * index + 1] ?? 0,
        rootPassword,
      }));
  }

  /** Starts everything and bootstraps the cluster. Afterwards it has a primary and a test table. */
  async open(): Promise<void> {
    this.#opening = this.#open();
    await this.#opening;
  }

  /** The writable primary, or null. */
  async leader(deadlineMs?: number): Promise<LabNode | null> {
    const open = await Promise.all(this.nodes.map((node) => node.open(deadlineMs)));
    return this.nodes.find((_, index) => open[index]) ?? null;
  }

  /** Waits for a writable primary that is not in `except`. Returns null on timeout. */
  async waitForLeader(
    deadlineMs: number,
    except: readonly LabNode[] = [],
  ): Promise<LabNode | null> {
    const found = await poll(deadlineMs, async () => {
      const leader = await this.leader(probeMs);
      return leader === null || except.includes(leader) ? null : leader;
    });
    return found ?? null;
  }

  /**
   * Waits until there is a primary, all other nodes replicate from it, and it counts them all as
   * healthy. A rebuilt replica gets its full vote only after it has caught up.
   */
  async waitHealthy(deadlineMs: number): Promise<boolean> {
    const whole = await poll(deadlineMs, async () => {
      const statuses = await Promise.all(this.nodes.map((node) => node.status()));
      const leading = statuses.filter((status) => status?.role === "LEADER");
      const following = statuses.filter((status) =>
        status?.role === "FOLLOWER" && status.mysql.receiverRunning &&
        status.mysql.applierRunning && status.leader === leading[0]?.id
      );
      const [leader] = leading;
      const { n, q } = leader?.quorum ?? { n: 0, q: 0 };
      const complete = leading.length === 1 && following.length === this.nodes.length - 1 &&
        leader?.margin.losses === n - q;
      return complete && await this.leader() !== null ? true : null;
    });
    return whole ?? false;
  }

  /** Waits until no replica lags. A lagging replica would slow down the next failover. */
  async waitApplied(deadlineMs: number): Promise<boolean> {
    const applied = await poll(deadlineMs, async () => {
      const statuses = await Promise.all(this.nodes.map((node) => node.status()));
      return statuses.every((status) => status?.mysql.secondsBehind === "0") ? true : null;
    });
    return applied ?? false;
  }

  /** Runs a xenon command with a node's config. */
  xenon(
    node: LabNode,
    words: readonly string[],
    { deadlineMs = commandMs }: { readonly deadlineMs?: number } = {},
  ): Promise<ProcessResult> {
    const command = [...this.#options.program, "--config", node.configPath, ...words];
    return run(command, { deadlineMs });
  }

  /** Kills all processes and removes the directory. Safe to call while `open` is running. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.#endAll();
    // A start in progress fails at its next step; the second pass kills what it left.
    const { promise: tooLong, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, openingMsMax);
    await Promise.race([this.#opening?.catch(() => {}), tooLong]);
    clearTimeout(timer);
    await this.#endAll();
    await Deno.remove(this.directory, { recursive: true });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #endAll(): Promise<void> {
    await Promise.allSettled(this.nodes.map((node) => node.end()));
  }

  async #open(): Promise<void> {
    const { report } = this.#options;
    report(
      `Starting ${this.nodes.length} MySQL servers (${this.#options.mysqld}) in ${this.directory}`,
    );
    const [first, ...others] = this.nodes;
    if (first === undefined) return;
    // Sequential, because the first server may have to create the template that the others copy.
    for (const node of this.nodes) {
      this.#stillWanted();
      await node.createServer();
    }
    await this.#each((node) => node.startServer());
    for (const node of this.nodes) await this.#options.prepare?.(node);
    report(`Starting ${this.nodes.length} agents`);
    await this.#each((node) => node.startAgent());
    await this.#each((node) => this.#waitForAgent(node));
    const names = others.map((node) => node.id).join(",");
    report(`Bootstrapping the cluster: xenon cluster add ${names}`);
    await this.#form(first, names);
    const leader = await this.waitForLeader(leaderMs);
    if (leader === null) throw new Deno.errors.TimedOut(await this.#noLeader());
    // The status shows this only after the first MySQL poll that follows the promotion.
    await poll(leaderMs, async () => (await leader.status())?.mysql.option === "READWRITE" || null);
    report(`${leader.id} is the primary and writable (MySQL at ${leader.mysql})`);
    await this.#createTable(leader);
    this.#stillWanted();
  }

  async #each(work: (node: LabNode) => Promise<void>): Promise<void> {
    this.#stillWanted();
    // Wait for all of them, so that `close` knows every process to kill.
    const ended = await Promise.allSettled(this.nodes.map(work));
    this.#stillWanted();
    for (const one of ended) if (one.status === "rejected") throw one.reason;
  }

  #stillWanted(): void {
    if (this.#closed) throw new Error("Cannot continue: the lab is closed");
  }

  async #waitForAgent(node: LabNode): Promise<void> {
    const up = await poll(agentStartMs, async () => {
      this.#stillWanted();
      if (await node.healthy()) return "up";
      return node.agentAlive ? null : "ended";
    });
    if (up === "up") return;
    const why = up === undefined
      ? `did not respond within ${agentStartMs} ms`
      : "exited at startup";
    const output = tail(node.logPath) + tail(`${this.directory}/${node.name.replace(" ", "")}.out`);
    const Failure = up === undefined ? Deno.errors.TimedOut : Error;
    throw new Failure(`Agent ${node.id} ${why}: ${output}`);
  }

  /** Agents respond before their first MySQL poll, so early rejections are retried. */
  async #form(first: LabNode, names: string): Promise<void> {
    let result: ProcessResult | undefined;
    const formed = await poll(formMs, async () => {
      this.#stillWanted();
      result = await this.xenon(first, ["cluster", "add", names]);
      return succeeded(result) ? true : null;
    });
    if (formed !== true && result !== undefined) {
      // The reasons are printed above the last line.
      const { stderrTail } = result;
      throw new Error(
        `Cannot bootstrap the cluster: ${describeResult(result)}\n${stderrTail.trimEnd()}`,
      );
    }
  }

  async #noLeader(): Promise<string> {
    const statuses = await Promise.all(this.nodes.map((node) => node.status()));
    const sentences = statuses.map((status, index) =>
      `${this.nodes[index]?.id}: ${status?.sentence ?? "no response"}`
    );
    return `The cluster has no primary after ${leaderMs} ms: ${sentences.join("; ")}`;
  }

  async #createTable(leader: LabNode): Promise<void> {
    const { user, password } = this.account;
    await using connection = await leader.root(statementMs);
    const statements = [
      "CREATE DATABASE xenon_demo",
      `CREATE TABLE ${tableName} (number BIGINT NOT NULL PRIMARY KEY)`,
      "CREATE TABLE xenon_demo.probes (number BIGINT NOT NULL AUTO_INCREMENT PRIMARY KEY)",
      `CREATE USER ${user} IDENTIFIED BY '${password}'`,
      `GRANT SELECT, INSERT ON xenon_demo.* TO ${user}`,
    ];
    for (const sql of statements) await connection.query(sql, { deadlineMs: statementMs });
  }

  /**
   * Logs in once on each server with the writers' account, as an application that reads from
   * replicas would. Retries, because a replica may not have the account yet.
   */
  async warm(): Promise<void> {
    await Promise.all(this.nodes.map((node) => this.#logIn(node)));
  }

  async #logIn(node: LabNode): Promise<void> {
    const [host = "", port = ""] = node.mysql.split(":");
    const options = { ...this.account, host, port: Number(port), connectMs: statementMs };
    let because: unknown;
    const known = await poll(accountMs, async () => {
      try {
        await using _connection = await Connection.connect(options);
        return true;
      } catch (error) {
        because = error;
        return null;
      }
    });
    if (known === undefined) throw because;
  }
}

/** Polls until there is a result. Returns undefined on timeout. */
export async function poll<T>(
  deadlineMs: number,
  ask: () => Promise<T | null>,
): Promise<T | undefined> {
  const startedAt = performance.now();
  while (true) {
    const answer = await ask();
    if (answer !== null) return answer;
    const waitedMs = performance.now() - startedAt;
    if (waitedMs >= deadlineMs) return undefined;
    // A long wait polls less often, to leave the CPU to what it waits for.
    await pause(Math.min(pollEveryMsMax, pollEveryMs + waitedMs / 10));
  }
}

/** Alphanumeric, because it is written unquoted into option files and SQL. */
function newSecret(): string {
  return crypto.getRandomValues(new Uint8Array(16)).toHex();
}

function tail(path: string): string {
  const charactersMax = 600;
  try {
    return Deno.readTextFileSync(path).slice(-charactersMax).trim();
  } catch {
    // The agent printed nothing.
    return "";
  }
}
