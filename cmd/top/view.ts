/** The page of `xenon top`: the verdict, a line a node, the last change, and what the nodes said meanwhile. */
import type { Change } from "../../agent/history/changes.ts";
import type { Gathered, Unanswered } from "../../agent/cluster/gather.ts";
import { nodeLines } from "../cluster/brief.ts";
import { describeChange, oneLine, sentenceOf } from "../../agent/cluster/text.ts";
import { assessCluster } from "../../agent/cluster/verdict.ts";
import { wrap } from "../output/blocks.ts";

/** With three nodes everything fits 24 rows. */
const newsMax = 8;

export interface Moment {
  /** The last change of leadership. */
  readonly last: Change | null;
  readonly date: Date;
  readonly columns: number;
}

/** Remembers what it has shown, as news is what differs from that. */
export class TopView {
  /** What each node said last. */
  readonly #said = new Map<string, string>();
  /** The newest first. */
  #news: readonly string[] = [];

  page(seen: Gathered | Unanswered, { last, date, columns }: Moment): string {
    this.#hear(seen, date);
    const away = seen.view?.away ?? null;
    const estimate = away === null ? [] : wrap(
      `If ${seen.view?.id} died now, writes would be away for ${oneLine(away.sentence)}`,
      columns,
    );
    const change = last === null ? [] : ["", ...wrap(describeChange(last), columns)];
    const news = this.#news.map((line) => [...line].slice(0, columns).join(""));
    return [
      `${timeOf(date)}  q ends`,
      "",
      ...wrap(assessCluster(seen).sentence, columns),
      ...estimate,
      "",
      ...nodeLines(seen, columns),
      ...change,
      ...news.length === 0 ? [] : ["", ...news],
    ].map((line) => `${line}\n`).join("");
  }

  /** The first page has no news: everything on it is new. */
  #hear({ nodes }: Gathered | Unanswered, date: Date): void {
    const time = timeOf(date);
    const news = nodes.flatMap((node) => {
      const sentence = sentenceOf(node);
      const before = this.#said.get(node.id);
      this.#said.set(node.id, sentence);
      return before === undefined || before === sentence ? [] : [`${time} ${node.id}: ${sentence}`];
    });
    this.#news = [...news, ...this.#news].slice(0, newsMax);
  }
}

/** "15:58:03Z": all nodes are told of by one clock. */
function timeOf(date: Date): string {
  return `${date.toISOString().slice(11, 19)}Z`;
}
