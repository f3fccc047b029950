/**
 * The demo's output. On a terminal, progress lines scroll above a status table that is refreshed in
 * place. Otherwise only lines are printed.
 */
import { statusesOf, type StatusResult } from "../../agent/diagnosis/cluster/gather.ts";
import { probeMs } from "../../sandbox/agent_client.ts";
import type { Cluster } from "../../sandbox/cluster.ts";
import type { Ledger } from "../../sandbox/ledger.ts";
import { pause } from "../../lib/real_clock.ts";
import { statusBrief } from "../cluster/brief.ts";
import { writeOut } from "../host/terminal.ts";
import { decodeKeys } from "../../agent/schemas/released_keys.ts";
import { MemberNames } from "../../lib/member_names.ts";

const redrawMs = 500;
const columnsDefault = 160;

export class LiveView implements AsyncDisposable {
  readonly #terminal = Deno.stdout.isTerminal();
  readonly #startedAt = performance.now();
  #shown = 0;
  #stopped = false;
  #loop: Promise<void> = Promise.resolve();
  #block: readonly string[] = [];
  #names = new MemberNames();

  /** All members run on this host, so they are numbered instead. */
  nameMembers({ nodes }: Cluster): void {
    const hosts = Object.fromEntries(nodes.map(({ id }, index) => [id, `db${index + 1}`]));
    this.#names = new MemberNames(Object.keys(hosts), hosts);
  }

  /** Prints a progress line with the elapsed time. */
  readonly report = (message: string): void => {
    const seconds = ((performance.now() - this.#startedAt) / 1000).toFixed(1).padStart(5);
    writeOut(`${this.#erase()}${seconds} s  ${this.#names.inText(message)}\n`);
    this.#draw();
  };

  /** Starts refreshing the table, if the output is a terminal. */
  watch(cluster: Cluster, ledger: Ledger): void {
    if (this.#terminal) this.#loop = this.#redraw(cluster, ledger);
  }

  /** Prints the table once, as `xenon cluster status` would. */
  async table(cluster: Cluster): Promise<void> {
    const table = await tableOf(cluster, this.#names);
    writeOut(`${this.#erase()}${table}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopped = true;
    await this.#loop;
    writeOut(this.#erase());
  }

  async #redraw(cluster: Cluster, ledger: Ledger): Promise<void> {
    while (!this.#stopped) {
      const table = await tableOf(cluster, this.#names);
      const { acknowledged, failed, unknown } = ledger;
      const counts = `${acknowledged.length} acknowledged, ${failed.length} rejected, ` +
        `${unknown.length} with unknown outcome`;
      this.#block = [...table.trimEnd().split("\n"), counts];
      writeOut(this.#erase());
      this.#draw();
      await pause(redrawMs);
    }
    this.#block = [];
  }

  #draw(): void {
    if (this.#block.length === 0) return;
    const columns = columnsOf();
    // A line that wraps would take two rows, and erasing would miss one.
    const lines = this.#block.map((line) => [...line].slice(0, columns - 1).join(""));
    writeOut(`${lines.join("\n")}\n`);
    this.#shown = lines.length;
  }

  /** Escape sequence that removes the table: cursor up, then clear to the end of the screen. */
  #erase(): string {
    const up = this.#shown === 0 ? "" : `\x1b[${this.#shown}A\r\x1b[J`;
    this.#shown = 0;
    return up;
  }
}

async function tableOf(cluster: Cluster, names: MemberNames): Promise<string> {
  const answers = await Promise.all(cluster.nodes.map(async (node): Promise<StatusResult> => {
    const status = await node.status(probeMs);
    return status === null
      ? { id: node.id, failed: { kind: "unreachable", message: "no response" } }
      : { id: node.id, ok: decodeKeys(status) };
  }));
  const statuses = statusesOf(answers);
  const view = statuses.find(({ role }) => role === "LEADER") ?? statuses[0];
  return view === undefined ? "" : statusBrief({ nodes: answers, view }, columnsOf(), names);
}

function columnsOf(): number {
  try {
    return Deno.consoleSize().columns;
  } catch {
    // Some terminals do not report their size.
    return columnsDefault;
  }
}
