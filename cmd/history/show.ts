/** Formats the history of failovers, switchovers and disturbances. */
import type { Change } from "../../agent/features/history/changes.ts";
import {
  type Disturbance,
  type DisturbanceKind,
  disturbanceKinds,
} from "../../agent/base/schemas/history.ts";
import { count, parse, subtract } from "../../mysql/gtid.ts";
import { plural } from "../../lib/text.ts";
import { wrap } from "../output/blocks.ts";
import type { Table } from "../output/table.ts";
import { downtimeOf, oneLine, type Section, timeOf } from "../../agent/features/cluster/text.ts";

export function changesTable(changes: readonly Change[]): Table {
  return {
    header: ["Term", "Time", "Leader", "Before", "Write_Downtime", "Cause"],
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

/** The list for a narrow terminal. */
export function changesBrief(changes: readonly Change[], columns: number): string {
  return changes.flatMap((change) => {
    const away = downtimeOf(change);
    const first = `${change.term}  ${timeOf(change.at)}  ${change.leader}`;
    const rest = [
      oneLine(change.cause.sentence),
      ...away === "" ? [] : [`write downtime: ${away}`],
    ];
    return [first, ...wrap(rest.join("; "), columns, "    ")];
  }).map((line) => `${line}\n`).join("");
}

/** The details that `history show` prints. */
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
      lines: votes.map((vote) => ({ node: vote.node, sentence: describeVote(vote, votes) })),
    },
    { title: "Rewound on the previous primary", lines: givenUp === "" ? [] : line(givenUp) },
    {
      title: `End of the term of ${leader}`,
      lines: ended === null ? [] : line(`${timeOf(ended.at)}: ${oneLine(ended.sentence)}`),
    },
  ];
}

function describeVote(
  { granted, held }: Change["votes"][number],
  all: Change["votes"],
): string {
  const verdict = granted === "yes" ? "yes" : "conditional (needs all other voters)";
  if (held === null) return verdict;
  const most = all.map((vote) => parse(vote.held ?? "")).map((set) =>
    count(subtract(set, parse(held)))
  );
  const lacking = most.reduce((left, right) => left > right ? left : right, 0n);
  return lacking === 0n
    ? `${verdict}; has ${held || "no transactions"}`
    : `${verdict}; ${plural(lacking, "transaction")} behind another voter: ${held}`;
}

export function disturbancesTable(disturbances: readonly Disturbance[]): Table {
  return {
    header: ["Time", "Node", "Length", "Disturbance"],
    rows: disturbances.map((one) => [timeOf(one.at), one.node, lengthOf(one), describeKind(one)]),
  };
}

/** Empty if there are none. */
export function disturbancesSummary(disturbances: readonly Disturbance[]): string {
  const [longest] = disturbances.toSorted((left, right) => right.durationMs - left.durationMs);
  if (longest === undefined) return "";
  return `Disturbances without a failover: ${disturbances.length}, see xenon history disturbances\n` +
    `Longest: ${lengthOf(longest)} at ${timeOf(longest.at)}, ${describeKind(longest)}\n`;
}

function lengthOf({ durationMs }: Disturbance): string {
  return `${(durationMs / 1_000).toFixed(1)} s`;
}

function describeKind({ kind }: Disturbance): string {
  return disturbanceKinds[kind as DisturbanceKind] ?? kind;
}
