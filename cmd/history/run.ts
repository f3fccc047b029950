/** Runs `xenon history ...`: from any member, also where its own agent is dead. */
import { gatherAnywhere } from "../calls/gather.ts";
import { factsDeadlineMs, openCluster } from "../calls/open.ts";
import { CommandError, type Outcome } from "../exit.ts";
import { type Facts, printFacts } from "../output/facts.ts";
import type { Surroundings } from "../ports.ts";
import { renderSections } from "../why/sections.ts";
import { askHistory, type ClusterHistory } from "../../agent/cluster/history.ts";
import { changesBrief, changeSections, changesTable } from "./show.ts";
import { describeChange } from "../../agent/cluster/text.ts";
import type { HistoryCommand } from "./command.ts";

/** The runner of the group. */
export async function runHistory(
  command: HistoryCommand,
  around: Surroundings,
): Promise<Outcome> {
  const { world } = around;
  const cluster = await openCluster(command.common, around);
  const deadlineMs = factsDeadlineMs(command.common);
  const seen = await gatherAnywhere(cluster, deadlineMs);
  const remembered = await askHistory(cluster, seen, deadlineMs);
  const facts = command.kind === "list"
    ? listFacts(remembered)
    : showFacts(remembered, command.term, world.columns);
  const notes = remembered.silent.map((id) =>
    `${id} tells no history: it runs an earlier version, or is busy`
  );
  const complete = seen.nodes.every(({ kind }) => kind === "answered");
  return printFacts({ ...facts, notes, complete }, { form: command.form, world });
}

function listFacts({ changes }: ClusterHistory): Facts {
  return {
    table: changesTable(changes),
    brief: (columns) => changesBrief(changes, columns),
    value: { changes },
  };
}

function showFacts(
  { changes }: ClusterHistory,
  term: number | null,
  columns: number | null,
): Facts {
  const change = term === null ? changes[0] : changes.find((one) => one.term === term);
  if (change === undefined) {
    const which = term === null ? "a change of leadership" : `a leader of term ${term}`;
    throw new CommandError(`Cannot show ${which}, as no member remembers one`, {
      next: "see the terms with xenon history",
    });
  }
  return {
    text: renderSections(describeChange(change), changeSections(change), columns),
    table: changesTable([change]),
    value: change,
  };
}
