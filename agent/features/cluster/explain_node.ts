/** `xenon why NODE`: one node's state, whether it could be promoted, and what to do about it. */
import { unhealthy } from "./conditions.ts";
import type { ClusterView, StatusResult } from "./gather.ts";
import { oneLine, sentenceOf } from "./text.ts";
import { assessCluster } from "./verdict.ts";
import { adviceFor } from "./advice.ts";
import { type Explained, lossLine, nodeJson } from "./explain_cluster.ts";
import { nextLeader } from "./next_leader.ts";
import { nextLosses, unavailableVoters } from "./next_loss.ts";

/** The names appear in JSON output and must not change. */
interface NodeVerdict {
  readonly name: "node_silent" | "node_leads" | "node_well" | "node_unwell" | "node_unfit";
  readonly sentence: string;
}

export function explainNode(seen: ClusterView, node: StatusResult): Explained<NodeVerdict> {
  const verdict = assessNode(seen, node);
  const advice = adviceFor(node);
  const losses = seen.view === null ? [] : nextLosses(seen);
  const unavailable = seen.view === null ? 0 : unavailableVoters(seen);
  const own = losses.filter((loss) => loss.node === node.id);
  const whole = assessCluster(seen);
  const remedies = advice.length === 0
    ? [{ node: "", sentence: "Nothing: it is healthy" }]
    : advice;
  return {
    verdict,
    sections: [
      { title: "Status", lines: [{ node: "", sentence: sentenceOf(node) }] },
      {
        title: "If it fails",
        lines: own.map((loss) => ({ ...lossLine(loss, unavailable), node: "" })),
      },
      { title: "Cluster", lines: [{ node: "", sentence: whole.sentence }] },
      { title: "What to do", lines: remedies.map(({ sentence }) => ({ node: "", sentence })) },
    ],
    value: { verdict, cluster: whole, advice, nodes: [nodeJson(node)], losses: own },
  };
}

function assessNode(seen: ClusterView, node: StatusResult): NodeVerdict {
  const { id } = node;
  if ("failed" in node || seen.view === null) {
    const because = "failed" in node ? oneLine(node.failed.because) : "";
    return { name: "node_silent", sentence: `${id} is unreachable: ${because}` };
  }
  const { view } = seen;
  if (id === view.id && view.role === "LEADER") {
    return { name: "node_leads", sentence: assessCluster(seen).sentence };
  }
  const leads = view.role === "LEADER";
  const missing = leads ? unhealthy(node, view) : null;
  if (missing !== null) return { name: "node_unwell", sentence: oneLine(missing) };
  if (id === view.witness) return { name: "node_well", sentence: `${id} is a voting witness` };
  const { chances } = nextLeader(seen, leads ? [view.id] : []);
  const hindrance = chances.find((chance) => chance.id === id)?.hindrance ?? null;
  const role = leads ? `is a replica of ${view.id}` : "has no primary to replicate from";
  if (hindrance !== null) {
    const sentence = `${id} ${role} and cannot be promoted: ${hindrance.sentence}`;
    return { name: "node_unfit", sentence };
  }
  const votes = view.voters.includes(id) ? "can be promoted" : "is not a voter";
  return { name: "node_well", sentence: `${id} ${role} and ${votes}` };
}
