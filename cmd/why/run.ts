/** Runs `xenon why`. It also works if the local agent is down or the quorum is lost. */
import { askLocal, gatherAnywhere } from "../calls/gather.ts";
import { factsDeadlineMs, openCluster } from "../calls/open.ts";
import { askObserved } from "../cluster/observed.ts";
import { CommandError, exitCodes, type Outcome } from "../exit.ts";
import { printFacts } from "../output/facts.ts";
import { askHistory } from "../../agent/features/cluster/history.ts";
import type { Cluster, CommandContext } from "../ports.ts";
import { explainCluster } from "../../agent/features/cluster/explain_cluster.ts";
import { explainNode } from "../../agent/features/cluster/explain_node.ts";
import { explainObserved } from "./observed.ts";
import { renderSections } from "./sections.ts";
import type { WhyCommand } from "./command.ts";
import type { ClusterView } from "../../agent/features/cluster/gather.ts";

export async function runWhy(command: WhyCommand, around: CommandContext): Promise<Outcome> {
  const { world } = around;
  const cluster = await openCluster(command.common, around);
  const deadlineMs = factsDeadlineMs(command.common);
  const seen = await withLocalNode(cluster, await gatherAnywhere(cluster, deadlineMs), deadlineMs);
  const { changes } = await askHistory(cluster, seen, deadlineMs);
  const node = seen.nodes.find(({ id }) => id === command.node);
  if (command.node !== undefined && node === undefined) {
    throw new CommandError(`"${command.node}" is not a member of the cluster`, {
      code: exitCodes.usage,
      next: `name one of ${seen.nodes.map(({ id }) => id).join(", ")}`,
    });
  }
  const explained = node === undefined
    ? explainCluster(seen, changes[0] ?? null)
    : explainNode(seen, node);
  const observed = await askObserved(cluster, seen.view, deadlineMs);
  const { verdict, sections, value } = observed === null
    ? explained
    : explainObserved(explainCluster(seen, null), observed);
  const rows = sections.flatMap(({ title, lines }) =>
    lines.map((line) => [title, line.node, line.sentence])
  );
  return printFacts({
    text: renderSections(verdict.sentence, sections, world.columns),
    table: {
      header: ["About", "Node", "Sentence"],
      rows: [["Verdict", "", verdict.sentence], ...rows],
    },
    value,
    complete: seen.nodes.every((node) => "ok" in node),
  }, { form: command.form, world });
}

/** On a host that is no longer a member, the operator wants to know about that host too. */
async function withLocalNode(
  cluster: Cluster,
  seen: ClusterView,
  deadlineMs: number,
): Promise<ClusterView> {
  const id = cluster.local;
  if (seen.view === null || seen.nodes.some((node) => node.id === id)) return seen;
  const status = await askLocal(cluster, deadlineMs).catch(() => null);
  if (status === null) return seen;
  return { ...seen, nodes: [...seen.nodes, { id, ok: status }] };
}
