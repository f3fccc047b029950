/** The screen of `xenon top`: verdict, one line per node, the last change of primary, and events. */
import type { Change } from "../../agent/features/history/changes.ts";
import type { Gathered, Unanswered } from "../../agent/features/cluster/gather.ts";
import { nodeLines } from "../cluster/brief.ts";
import { describeChange, oneLine, sentenceOf } from "../../agent/features/cluster/text.ts";
import { assessCluster } from "../../agent/features/cluster/verdict.ts";
import { wrap } from "../output/blocks.ts";

/** With three nodes, the screen then fits 24 rows. */
const eventsMax = 8;

export interface RefreshState {
  /** The latest failover or switchover. */
  readonly last: Change | null;
  readonly date: Date;
  readonly columns: number;
}

/** Remembers each node's status message, and lists changes as events. */
export class TopView {
  /** The last status message of each node. */
  readonly #messages = new Map<string, string>();
  /** Newest first. */
  #events: readonly string[] = [];

  page(seen: Gathered | Unanswered, { last, date, columns }: RefreshState): string {
    this.#recordEvents(seen, date);
    const away = seen.view?.away ?? null;
    const estimate = away === null ? [] : wrap(
      `Expected write downtime if ${seen.view?.id} fails now: ${oneLine(away.sentence)}`,
      columns,
    );
    const change = last === null ? [] : ["", ...wrap(describeChange(last), columns)];
    const events = this.#events.map((line) => [...line].slice(0, columns).join(""));
    return [
      `${timeOf(date)}  press q to quit`,
      "",
      ...wrap(assessCluster(seen).sentence, columns),
      ...estimate,
      "",
      ...nodeLines(seen, columns),
      ...change,
      ...events.length === 0 ? [] : ["", ...events],
    ].map((line) => `${line}\n`).join("");
  }

  /** The first refresh only records the messages. */
  #recordEvents({ nodes }: Gathered | Unanswered, date: Date): void {
    const time = timeOf(date);
    const events = nodes.flatMap((node) => {
      const sentence = sentenceOf(node);
      const before = this.#messages.get(node.id);
      this.#messages.set(node.id, sentence);
      return before === undefined || before === sentence ? [] : [`${time} ${node.id}: ${sentence}`];
    });
    this.#events = [...events, ...this.#events].slice(0, eventsMax);
  }
}

/** "15:58:03Z". Events of all nodes are timed by the local clock. */
function timeOf(date: Date): string {
  return `${date.toISOString().slice(11, 19)}Z`;
}
