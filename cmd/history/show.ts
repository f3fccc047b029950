/** How changes of leadership are shown. */
import { type Change, seconds } from "../../agent/history/changes.ts";
import { count, parse, subtract } from "../../mysql/gtid.ts";
import { plural } from "../../lib/plural.ts";
import { wrap } from "../output/blocks.ts";
import type { Table } from "../output/table.ts";
import { oneLine } from "../cluster/node_tables.ts";
import type { Section } from "../why/sections.ts";

/** The list. */
export function changesTable(changes: readonly Change[]): Table {
  return {
    header: ["Term", "Time", "Leader", "Before", "Writes_Away", "Cause"],
    rows: changes.map((change) => [
      String(change.term),
      timeOf(change.at),
      change.leader,
      change.before ?? "",
      awayOf(change),
      oneLine(change.cause.sentence),
    ]),
  };
}

/** The same for a narrow terminal. */
export function changesBrief(changes: readonly Change[], columns: number): string {
  return changes.flatMap((change) => {
    const away = awayOf(change);
    const first = `${change.term}  ${timeOf(change.at)}  ${change.leader}`;
    const rest = [oneLine(change.cause.sentence), ...away === "" ? [] : [`writes away: ${away}`]];
    return [first, ...wrap(rest.join("; "), columns, "    ")];
  }).map((line) => `${line}\n`).join("");
}

/** "10.0.0.2:8801 took over in term 12 at ...": one change in a sentence. */
export function describeChange(change: Change): string {
  const { term, at, leader, cause, opened } = change;
  const away = awayOf(change);
  const did = opened ? "took over" : "was elected, and did not open,";
  const writes = away === "" ? "" : `; writes were away for ${away}`;
  return `${leader} ${did} in term ${term} at ${timeOf(at)}, as ${
    oneLine(cause.sentence)
  }${writes}`;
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

/** "2026-12-22 03:12:44Z", as log lines have it but for the fraction. */
export function timeOf(iso: string): string {
  return iso.replace("T", " ").replace(/\.\d+Z$/, "Z");
}

function awayOf({ writesAway }: Change): string {
  if (writesAway === null) return "";
  return `${writesAway.atMost ? "at most " : ""}${seconds(writesAway.ms)}`;
}
