/** Runs `xenon history`. Works on any member, even if the local agent is down. */
import {
  type Disturbance,
  type DisturbanceKind,
  disturbanceKinds,
} from "../agent/schemas/history.ts";
import { toReleased } from "../agent/schemas/released_keys.ts";
import { gatherAnywhere } from "../procedures/gather.ts";
import type { Change } from "../agent/diagnosis/cluster/changes.ts";
import { askHistory, type ClusterHistory } from "../agent/operations/history.ts";
import { memberNamesOf } from "../agent/diagnosis/cluster/names.ts";
import {
  describeChange,
  downtimeOf,
  joinLines,
  oneLine,
  type Section,
  timeOf,
} from "../agent/diagnosis/cluster/text.ts";
import { MemberNames } from "../lib/member_names.ts";
import { plural } from "../lib/text.ts";
import { count, parse, subtract } from "../mysql/gtid.ts";
import { integerBetween, outputOption, withOutput } from "./arguments.ts";
import { openCluster, readDeadlineMs } from "./calls/connect.ts";
import { command, group } from "./command.ts";
import { CommandError } from "./exit.ts";
import { renderSections, withNames, wrap } from "./output/blocks.ts";
import { isForPrograms, type Output } from "./output/formats.ts";
import type { Table } from "./output/table.ts";
import type { CommandContext } from "./ports.ts";

const eventsShown = 20;
const termMax = Number.MAX_SAFE_INTEGER;

export const historyCommand = group({
  name: "history",
  description: "Show past failovers and switchovers, with cause and write downtime",
  examples: ["xenon history", "xenon history show 12"],
  commands: [
    command({
      name: "list",
      isDefault: true,
      description: "List all recorded changes of primary, newest first",
      examples: ["xenon history list", "xenon history list -o json"],
      options: withOutput,
      run: (context) => showHistory(context, listOutput),
    }),
    command({
      name: "disturbances",
      description: "List interruptions that ended without a failover, with their lengths",
      examples: ["xenon history disturbances"],
      options: withOutput,
      run: (context) => showHistory(context, disturbanceOutput),
    }),
    command({
      name: "show",
      description: "Show the votes and steps of one failover or switchover",
      examples: ["xenon history show", "xenon history show 12"],
      options: (line) =>
        line.argument(
          "[term]",
          "Term from the list (default: the latest)",
          integerBetween(1, termMax),
        )
          .addOption(outputOption()),
      run: (context, _options, [term = null]) =>
        showHistory(
          context,
          (history, names) => showOutput(history, names, term, context.env.columns),
        ),
    }),
  ],
});

async function showHistory(
  context: CommandContext,
  view: (history: ClusterHistory, names: MemberNames) => Output,
): Promise<Output> {
  const cluster = await openCluster(context);
  const deadlineMs = readDeadlineMs(context);
  const gathered = await gatherAnywhere(cluster, deadlineMs);
  const history = await askHistory(cluster, gathered, deadlineMs);
  const names = isForPrograms(context.format) ? new MemberNames() : memberNamesOf(gathered);
  const output = view(history, names);
  const missing = gathered.nodes.filter((node) => "failed" in node);
  const notes = [
    ...missing.map(({ id }) =>
      `${names.of(id)} is unreachable, so its disturbances are not listed`
    ),
    ...history.unreachable.map((id) => `${names.of(id)} did not return its history`),
  ];
  const complete = missing.length === 0;
  // Scripts select TSV columns by name, and the documented one is Writes_Away.
  const header = output.table.header.map((name) =>
    name === "Write_Downtime" ? "Writes_Away" : name
  );
  const rows = output.table.rows.map((row) => row.map((cell) => names.inText(cell)));
  const table = { header: context.format === "tsv" ? header : output.table.header, rows };
  return { ...output, table, notes, complete };
}

function listOutput({ changes, disturbances, events }: ClusterHistory, names: MemberNames): Output {
  const below = names.inText(eventsSummary(events)) + disturbancesSummary(disturbances);
  return {
    table: changesTable(changes),
    below,
    brief: (columns) => changesBrief(changes, names, columns) + below,
    value: { changes: toReleased(changes), disturbances, events },
  };
}

function disturbanceOutput({ disturbances }: ClusterHistory): Output {
  return { table: disturbancesTable(disturbances), value: { disturbances } };
}

function showOutput(
  { changes }: ClusterHistory,
  names: MemberNames,
  term: number | null,
  columns: number | null,
): Output {
  const change = term === null ? changes[0] : changes.find((candidate) => candidate.term === term);
  if (change === undefined) {
    const which = term === null ? "" : ` in term ${term}`;
    throw new CommandError(`No member has recorded a change of primary${which}`, {
      next: "list the recorded terms with xenon history",
    });
  }
  const sections = withNames(changeSections(change), names);
  return {
    text: renderSections(names.inText(describeChange(change)), sections, columns),
    table: changesTable([change]),
    value: toReleased(change),
  };
}

function changesTable(changes: readonly Change[]): Table {
  return {
    header: ["Term", "Time", "Leader", "Before", "Write_Downtime", "Cause"],
    rows: changes.map((change) => [
      String(change.term),
      timeOf(change.at),
      change.leader,
      change.before ?? "",
      downtimeOf(change),
      oneLine(change.cause.message),
    ]),
  };
}

/** The list for a narrow terminal. */
function changesBrief(changes: readonly Change[], names: MemberNames, columns: number): string {
  return joinLines(changes.flatMap((change) => {
    const downtime = downtimeOf(change);
    const first = `${change.term}  ${timeOf(change.at)}  ${names.of(change.leader)}`;
    const rest = [
      oneLine(change.cause.message),
      ...downtime === "" ? [] : [`write downtime: ${downtime}`],
    ];
    return [first, ...wrap(names.inText(rest.join("; ")), columns, "    ")];
  }));
}

/** The details that `history show` prints. */
function changeSections(change: Change): readonly Section[] {
  const { steps, votes, givenUp, ended, leader } = change;
  const line = (message: string) => [{ node: "", message }];
  return [
    {
      title: "Steps",
      lines: steps.map(({ ms, message }) => ({ node: `+${ms} ms`, message: oneLine(message) })),
    },
    {
      title: "Votes",
      lines: votes.map((vote) => ({ node: vote.node, message: describeVote(vote, votes) })),
    },
    { title: "Rewound on the previous primary", lines: givenUp === "" ? [] : line(givenUp) },
    {
      title: `End of the term of ${leader}`,
      lines: ended === null ? [] : line(`${timeOf(ended.at)}: ${oneLine(ended.message)}`),
    },
  ];
}

function describeVote({ granted, held }: Change["votes"][number], all: Change["votes"]): string {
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

/** Empty if there are none. */
function eventsSummary(events: ClusterHistory["events"]): string {
  if (events.length === 0) return "";
  const lines = events.slice(0, eventsShown)
    .map(({ at, node, message }) => `  ${timeOf(at)}  ${node}  ${oneLine(message)}\n`);
  const more = events.length > eventsShown ? ` (all ${events.length} with -o json)` : "";
  return `Other changes${more}:\n${lines.join("")}`;
}

function disturbancesTable(disturbances: readonly Disturbance[]): Table {
  return {
    header: ["Time", "Node", "Length", "Disturbance"],
    rows: disturbances.map((
      disturbance,
    ) => [
      timeOf(disturbance.at),
      disturbance.node,
      lengthOf(disturbance),
      describeKind(disturbance),
    ]),
  };
}

/** Empty if there are none. */
function disturbancesSummary(disturbances: readonly Disturbance[]): string {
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
