/** How changes of leadership are shown. */
import type { Change } from "../../agent/history/changes.ts";
import { count, parse, subtract } from "../../mysql/gtid.ts";
import { plural } from "../../lib/plural.ts";
import { wrap } from "../output/blocks.ts";
import type { Table } from "../output/table.ts";
import { downtimeOf, oneLine, type Section, timeOf } from "../../agent/cluster/text.ts";

/** The list. */
export function changesTable(changes: readonly Change[]): Table {
  return {
    header: ["Term", "Time", "Leader", "Before", "Writes_Away", "Cause"],
    rows: changes.map((change) => [
      String(change.term),
      timeOf(change.at),
      change.leader,
      change.before ?? "",
      downtimeOf(change),
      oneLine(change.cause.sentence),
    ]),
  };
}

/** The same for a narrow terminal. */
export function changesBrief(changes: readonly Change[], columns: number): string {
  return changes.flatMap((change) => {
    const away = downtimeOf(change);
    const first = `${change.term}  ${timeOf(change.at)}  ${change.leader}`;
    const rest = [oneLine(change.cause.sentence), ...away === "" ? [] : [`writes away: ${away}`]];
    return [first, ...wrap(rest.join("; "), columns, "    ")];
  }).map((line) => `${line}\n`).join("");
}

/** What stands behind it. */
export function changeSections(change: Change): readonly Section[] {
  const { steps, votes, givenUp, ended, leader } = change;
  const line = (sentence: string) => [{ node: "", sentence }];
  return [
    {
      title: "Steps",
      lines: steps.map(({ ms, sentence }) => ({ node: `+${ms} ms`, sentence: oneLine(sentence) })),
    },
    {
      title: "Votes",
      lines: votes.map((vote) => ({ node: vote.node, sentence: voteWords(vote, votes) })),
    },
    { title: "Given up by the leader before", lines: givenUp === "" ? [] : line(givenUp) },
    {
      title: `How the leadership of ${leader} ended`,
      lines: ended === null ? [] : line(`${timeOf(ended.at)}: ${oneLine(ended.sentence)}`),
    },
  ];
}

function voteWords(
  { granted, held }: Change["votes"][number],
  all: Change["votes"],
): string {
  const word = granted === "yes" ? "yes" : "only together with all others";
  if (held === null) return word;
  const most = all.map((vote) => parse(vote.held ?? "")).map((set) =>
    count(subtract(set, parse(held)))
  );
  const lacking = most.reduce((left, right) => left > right ? left : right, 0n);
  return lacking === 0n
    ? `${word}, holding ${held || "nothing"}`
    : `${word}, holding ${plural(lacking, "transaction")} less than another voter: ${held}`;
}
