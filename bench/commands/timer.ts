/** Times commands, API requests and their manual methods, and keeps the results by name. */
import { dirname } from "node:path";
import { describeResult, run } from "../../lib/process.ts";
import { stopwatch } from "../../lib/real_clock.ts";
import { type ClusterNode, outputOf } from "../../sandbox/cluster_node.ts";
import { median } from "../../sandbox/ledger.ts";

export interface CommandOptions {
  /** Arguments that vary from run to run, and so are not part of the row's name. */
  readonly args?: readonly string[];
  /** The exit codes that count as success. Default: 0. */
  readonly exits?: readonly number[];
  readonly env?: Readonly<Record<string, string>>;
  /** The same work with MySQL's own programs. */
  readonly manual?: () => Promise<unknown>;
}

interface Samples {
  readonly ms: number[];
  /** Each divided by the time of `xenon status` in the same turn. */
  readonly toStatus: number[];
  readonly toManual: number[];
}

/** Only ends a run that hangs. */
export const deadlineMs = 1_800_000;

export class Timer {
  readonly #rows = new Map<string, Samples>();
  #statusMs = NaN;

  /** The commands and routes that were timed, such as "cluster pause" and "GET /why". */
  get names(): readonly string[] {
    return [...this.#rows.keys()];
  }

  /** Starts a turn. The machine's speed varies, so each turn has its own time of `xenon status`. */
  async calibrate(node: ClusterNode): Promise<void> {
    const times = [];
    for (let count = 0; count < 3; count++) times.push(await timeOf(() => node.xenonOk("status")));
    this.#statusMs = median(times);
  }

  /** Runs `xenon LINE` on the node, and returns its output. */
  command(node: ClusterNode, line: string, options: CommandOptions = {}): Promise<string> {
    const { args = [], exits = [0], env = {}, manual } = options;
    return this.work(line, async () => {
      const result = await node.xenon([...line.split(" "), ...args], { deadlineMs, env });
      const { ended, stdoutTail } = result;
      if (ended.how === "exit" && exits.includes(ended.code)) return stdoutTail;
      throw new Error(`${describeResult(result)}\n${stdoutTail}`);
    }, manual);
  }

  async work<T>(name: string, work: () => Promise<T>, manual?: () => Promise<unknown>): Promise<T> {
    const elapsed = stopwatch();
    const result = await work();
    const ms = elapsed();
    const row = this.#rows.get(name) ?? { ms: [], toStatus: [], toManual: [] };
    this.#rows.set(name, row);
    row.ms.push(ms);
    row.toStatus.push(ms / this.#statusMs);
    if (manual) row.toManual.push(ms / await timeOf(manual));
    return result;
  }

  /** The name, seconds and both ratios of each row, as medians, with the slowest first. */
  rows(): readonly (readonly string[])[] {
    return [...this.#rows].toSorted(([, a], [, b]) => median(b.toStatus) - median(a.toStatus))
      .map(([name, { ms, toStatus, toManual }]) => [
        `\`${name}\``,
        (median(ms) / 1_000).toFixed(2),
        median(toStatus).toFixed(1),
        toManual.length > 0 ? median(toManual).toFixed(1) : "",
      ]);
  }
}

async function timeOf(work: () => Promise<unknown>): Promise<number> {
  const elapsed = stopwatch();
  await work();
  return elapsed();
}

/** Runs a shell script in which `mysql` and `mysqldump` connect to the node as root. */
export async function shell({ sandbox }: ClusterNode, script: string, ...args: readonly string[]) {
  const env = {
    PATH: `${dirname(sandbox.mysqld)}:${Deno.env.get("PATH")}`,
    MYSQL_UNIX_PORT: sandbox.socket,
    MYSQL_PWD: sandbox.rootPassword,
  };
  const argv = ["bash", "-o", "pipefail", "-ec", script, "bash", ...args];
  return outputOf(await run(argv, { deadlineMs, env }));
}

/** The manual method that runs statements with the mysql client, on one node after the other. */
export function byClient(nodes: readonly ClusterNode[], sql: string): () => Promise<void> {
  return async () => {
    for (const node of nodes) await shell(node, 'mysql --no-defaults -uroot -e "$1"', sql);
  };
}
