/** `xenon why NODE`: one node, what keeps it from its part, and what to do about it. */
import { unhealthy } from "../calls/conditions.ts";
import type { Gathered, NodeAnswer, Unanswered } from "../calls/gather.ts";
import { oneLine } from "../cluster/node_tables.ts";
import { sentenceOf } from "../cluster/node_json.ts";
import { assessCluster } from "../cluster/verdict.ts";
import { adviceFor } from "./advice.ts";
import { type Explained, lossLine, nodeJson } from "./cluster.ts";
import { nextLeader } from "./next_leader.ts";
import { nextLosses, unavailableVoters } from "./next_loss.ts";

/** How one node is: a name for scripts, a sentence for people. */
interface NodeVerdict {
  readonly name: "node_silent" | "node_leads" | "node_well" | "node_unwell" | "node_unfit";
  readonly sentence: string;
}

/** What can be said of one member. */
export function explainNode(seen: Gathered | Unanswered, node: NodeAnswer): Explained<NodeVerdict> {
  const verdict = judgeNode(seen, node);
  const advice = adviceFor(node);
  const losses = seen.view === null ? [] : nextLosses(seen);
  const away = seen.view === null ? 0 : unavailableVoters(seen);
  const own = losses.filter((loss) => loss.node === node.id);
  const whole = assessCluster(seen);
  const remedies = advice.length === 0 ? [{ node: "", sentence: "Nothing: it is well" }] : advice;
  return {
    verdict,
    sections: [
      { title: "What it says", lines: [{ node: "", sentence: sentenceOf(node) }] },
      {
        title: "If it is lost",
        lines: own.map((loss) => ({ ...lossLine(loss, away), node: "" })),
      },
      { title: "The cluster", lines: [{ node: "", sentence: whole.sentence }] },
      { title: "What to do", lines: remedies.map(({ sentence }) => ({ node: "", sentence })) },
    ],
    value: { verdict, cluster: whole, advice, nodes: [nodeJson(node)], losses: own },
  };
}

function judgeNode(seen: Gathered | Unanswered, node: NodeAnswer): NodeVerdict {
  const { id } = node;
  if (node.kind === "missing" || seen.view === null) {
    const because = node.kind === "missing" ? oneLine(node.because) : "";
    return { name: "node_silent", sentence: `${id} does not answer: ${because}` };
  }
  const { view } = seen;
  if (id === view.id && view.role === "LEADER") {
    return { name: "node_leads", sentence: assessCluster(seen).sentence };
  }
  const leads = view.role === "LEADER";
  const missing = leads ? unhealthy(node, view) : null;
  if (missing !== null) return { name: "node_unwell", sentence: oneLine(missing) };
  if (id === view.witness) return { name: "node_well", sentence: `${id} is a witness, and votes` };
  const { chances } = nextLeader(seen, leads ? [view.id] : []);
  const hindrance = chances.find((chance) => chance.id === id)?.hindrance ?? null;
  const follows = leads ? `follows ${view.id}` : "has no leader to follow";
  if (hindrance !== null) {
    const sentence = `${id} ${follows}, and could not lead: ${hindrance.sentence}`;
    return { name: "node_unfit", sentence };
  }
  const votes = view.voters.includes(id) ? "could lead" : "has no vote";
  return { name: "node_well", sentence: `${id} ${follows}, and ${votes}` };
}
