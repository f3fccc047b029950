/** Runs `xenon history`. Works on any member, even if the local agent is down. */
import { gatherAnywhere } from "../calls/gather.ts";
import { factsDeadlineMs, openCluster } from "../calls/open.ts";
import { CommandError, type Outcome } from "../exit.ts";
import { type Facts, printFacts } from "../output/facts.ts";
import type { CommandContext } from "../ports.ts";
import { renderSections } from "../why/sections.ts";
import { askHistory, type ClusterHistory } from "../../agent/features/cluster/history.ts";
import {
  changesBrief,
  changeSections,
  changesTable,
  disturbancesSummary,
  disturbancesTable,
} from "./show.ts";
import { describeChange } from "../../agent/features/cluster/text.ts";
import type { HistoryCommand } from "./command.ts";

export async function runHistory(
  command: HistoryCommand,
  around: CommandContext,
): Promise<Outcome> {
  const { world } = around;
  const cluster = await openCluster(command.common, around);
  const deadlineMs = factsDeadlineMs(command.common);
  const seen = await gatherAnywhere(cluster, deadlineMs);
  const history = await askHistory(cluster, seen, deadlineMs);
  const facts = command.kind === "show"
    ? showFacts(history, command.term, world.columns)
    : command.kind === "list"
    ? listFacts(history)
    : disturbanceFacts(history);
  const missing = seen.nodes.filter((node) => "failed" in node);
  const notes = [
    ...missing.map(({ id }) => `${id} is unreachable, so its disturbances are not listed`),
    ...history.silent.map((id) => `${id} returned no history: it runs an older version or is busy`),
  ];
  const complete = missing.length === 0;
  // Scripts select TSV columns by the name that they had in version 0.2.0.
  const header = facts.table.header.map((name) => name === "Write_Downtime" ? "Writes_Away" : name);
  const table = command.form === "tsv" ? { ...facts.table, header } : facts.table;
  return printFacts({ ...facts, table, notes, complete }, { form: command.form, world });
}

function listFacts({ changes, disturbances }: ClusterHistory): Facts {
  const below = disturbancesSummary(disturbances);
  return {
    table: changesTable(changes),
    below,
    brief: (columns) => changesBrief(changes, columns) + below,
    value: { changes, disturbances },
  };
}

function disturbanceFacts({ disturbances }: ClusterHistory): Facts {
  return { table: disturbancesTable(disturbances), value: { disturbances } };
}

function showFacts(
  { changes }: ClusterHistory,
  term: number | null,
  columns: number | null,
): Facts {
  const change = term === null ? changes[0] : changes.find((one) => one.term === term);
  if (change === undefined) {
    const which = term === null ? "" : ` in term ${term}`;
    throw new CommandError(`No member has recorded a change of primary${which}`, {
      next: "list the recorded terms with xenon history",
    });
  }
  return {
    text: renderSections(describeChange(change), changeSections(change), columns),
    table: changesTable([change]),
    value: change,
  };
}
