/** `xenon top`: live status and events. Works on any member, even if the local agent is down. */
import { askHistory } from "../agent/operations/history.ts";
import { type Change, lastChange } from "../agent/diagnosis/cluster/changes.ts";
import {
  describeChange,
  joinLines,
  oneLine,
  statusMessage,
} from "../agent/diagnosis/cluster/text.ts";
import type { Gathered, Unanswered } from "../agent/diagnosis/cluster/gather.ts";
import { openCluster, readDeadlineMs } from "./calls/connect.ts";
import { gatherAnywhere } from "../procedures/gather.ts";
import { overviewLines } from "./cluster/brief.ts";
import { command } from "./command.ts";
import { success } from "./exit.ts";
import { wrap } from "./output/blocks.ts";
import { watch } from "./output/output.ts";
import { memberNamesOf } from "../agent/diagnosis/cluster/names.ts";

const refreshMs = 1_000;
/** The history is larger than the status and rarely changes. */
const historyRefreshMs = 5_000;
const defaultColumns = 80;

export const topCommand = command({
  name: "top",
  description: "Show live cluster status and events; press q to quit",
  examples: ["xenon top", "xenon cluster status --watch"],
  async run(context) {
    const { env } = context;
    const cluster = await openCluster(context);
    const deadlineMs = readDeadlineMs(context);
    const view = new TopView();
    let last: Change | null = null;
    let askedAt = -Infinity;
    const refresh = async () => {
      const gathered = await gatherAnywhere(cluster, deadlineMs);
      const changed = gathered.view?.role === "LEADER" && gathered.view.term !== last?.term;
      if (changed || env.now() - askedAt >= historyRefreshMs) {
        askedAt = env.now();
        last = lastChange((await askHistory(cluster, gathered, deadlineMs)).changes);
      }
      const date = new Date(env.date());
      return success(view.page(gathered, { last, date, columns: env.columns ?? defaultColumns }));
    };
    return await watch(refresh, refreshMs, context);
  },
});

/** With three healthy nodes, the screen then fits 24 rows. */
const eventsMax = 7;

/** Remembers each node's status message, and lists changes as events. */
export class TopView {
  /** The last status message of each node. */
  readonly #messages = new Map<string, string>();
  /** Newest first. */
  #events: readonly string[] = [];

  page(gathered: Gathered | Unanswered, { last, date, columns }: {
    /** The latest failover or switchover. */
    readonly last: Change | null;
    readonly date: Date;
    readonly columns: number;
  }): string {
    this.#recordEvents(gathered, date);
    const names = memberNamesOf(gathered);
    const paragraph = (text: string) => wrap(names.inText(text), columns);
    const downtime = gathered.view?.downtime ?? null;
    const estimate = downtime === null ? [] : paragraph(
      `Expected write downtime if ${gathered.view?.id} fails now: ${oneLine(downtime.message)}`,
    );
    const change = last === null ? [] : ["", ...paragraph(describeChange(last))];
    const events = this.#events.map((line) => [...names.inText(line)].slice(0, columns).join(""));
    return joinLines([
      `${timeOf(date)}  press q to quit`,
      "",
      ...overviewLines(gathered, columns, names),
      ...estimate.length === 0 ? [] : ["", ...estimate],
      ...change,
      ...events.length === 0 ? [] : ["", ...events],
    ]);
  }

  /** The first refresh only records the messages. */
  #recordEvents({ nodes }: Gathered | Unanswered, date: Date): void {
    const time = timeOf(date);
    const events = nodes.flatMap((node) => {
      const message = statusMessage(node);
      const before = this.#messages.get(node.id);
      this.#messages.set(node.id, message);
      return before === undefined || before === message ? [] : [`${time} ${node.id}: ${message}`];
    });
    this.#events = [...events, ...this.#events].slice(0, eventsMax);
  }
}

/** "15:58:03Z". Events of all nodes are timed by the local clock. */
function timeOf(date: Date): string {
  return `${date.toISOString().slice(11, 19)}Z`;
}
