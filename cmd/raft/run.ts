/** Runs `xenon raft`. */
import { runChange } from "../cluster/change.ts";
import type { Outcome } from "../exit.ts";
import { type Facts, printFacts } from "../output/facts.ts";
import { changeDeadlineMs, factsDeadlineMs, openCluster } from "../calls/open.ts";
import type { Cluster, CommandContext } from "../ports.ts";
import { changeRole } from "./change.ts";
import { setSwitch } from "../calls/ask.ts";
import type { RaftCommand } from "./command.ts";
import { askLocal } from "../calls/gather.ts";

const views = { status: raftStatus, nodes: raftNodes } as const;

export async function runRaft(command: RaftCommand, around: CommandContext): Promise<Outcome> {
  const cluster = await openCluster(command.common, around);
  const deadlineMs = changeDeadlineMs(command.common);
  switch (command.kind) {
    case "trytoleader":
    case "disable":
    case "enable":
      return await changeRole(cluster, command.kind, { ...command, deadlineMs });
    case "add":
    case "remove":
      return await runChange(cluster, command, around);
    case "switch": {
      const { name, on } = command;
      return await setSwitch(cluster, { name, on, deadlineMs });
    }
    default: {
      const facts = await views[command.kind](cluster, factsDeadlineMs(command.common));
      return printFacts(facts, { form: command.form, world: around.world });
    }
  }
}

/** `raft status`: role, leader and members as this agent sees them. */
export async function raftStatus(cluster: Cluster, deadlineMs: number): Promise<Facts> {
  const { role: state, leader, members: nodes, ...more } = await askLocal(cluster, deadlineMs);
  const { term, epoch, margin, sentence } = more;
  const row = [state, leader, nodes.join("\n")];
  return {
    table: { header: ["State", "Leader", "Nodes"], rows: [row] },
    wide: {
      header: ["State", "Leader", "Nodes", "View", "Epoch", "Margin", "Sentence"],
      rows: [[...row, String(term), String(epoch), margin.sentence, sentence]],
    },
    exact: { state, leader, nodes },
    value: { state, leader, nodes, term, epoch, margin, sentence },
  };
}

/** `raft nodes`: the members this agent knows, in the stored order. */
export async function raftNodes(cluster: Cluster, deadlineMs: number): Promise<Facts> {
  const { members, voters, witness } = await askLocal(cluster, deadlineMs);
  const kindOf = (id: string) =>
    id === witness ? "witness" : voters.includes(id) ? "voter" : "idle or learner";
  return {
    table: { header: ["Nodes"], rows: members.map((id) => [id]) },
    wide: { header: ["Nodes", "Kind"], rows: members.map((id) => [id, kindOf(id)]) },
    value: { nodes: members },
  };
}
