/**
 * `xenon why` for the cluster or one node: the verdict, its causes, the next failover, and what to
 * do.
 */
import { plural } from "../../../lib/text.ts";
import type { Change } from "./changes.ts";
import { type Advice, adviceJson } from "./advice.ts";
import { assessMember, assessWithAdvice, rateReplication } from "./assessment.ts";
import { electionOf, isStateUnknown, isUnreachableOnlyFromHere } from "./conditions.ts";
import {
  type ClusterView,
  failureName,
  isTooOld,
  statusesOf,
  type StatusResult,
} from "./gather.ts";
import { statusWithConditions } from "./member_problems.ts";
import { replacementAdvice } from "./join_advice.ts";
import {
  type CandidateOutlook,
  drawbackOf,
  type Loss,
  nextLeader,
  nextLosses,
  type Outlook,
  zoneLosses,
} from "./prediction.ts";
import {
  describeChange,
  describePolicy,
  type Line,
  listed,
  oneLine,
  type Section,
  statusMessage,
  timeOf,
} from "./text.ts";
import { assessCluster, pauseOf, type Verdict } from "./verdict.ts";
import { encodeKeys, toReleased } from "../../schemas/released_keys.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import { switchoverBlocker } from "../registry/effects.ts";
import { titleOf } from "../registry/problems.ts";
import { reductionOf } from "./redundancy.ts";

export interface Explained<V = Verdict> {
  readonly verdict: V;
  readonly sections: readonly Section[];
  /** The output of `-o json`. */
  readonly value: Readonly<Record<string, unknown>>;
}

/** `last` is the most recent failover or switchover. */
export function explainCluster(gathered: ClusterView, last: Change | null): Explained {
  const { verdict, advice } = assessWithAdvice(gathered);
  const { nodes, view } = gathered;
  // While the primary is writable, only the nodes that need attention are listed.
  const shown = verdict.name === "writes_open" || verdict.name === "read_only"
    ? nodes.filter(({ id }) => advice.some(({ node }) => node === id))
    : nodes;
  const statuses = {
    title: "Node status",
    lines: shown.map((node) => ({ node: node.id, message: statusWithConditions(node, gathered) })),
  };
  const remedies = { title: "What to do", lines: remedyLines(advice, verdict) };
  const changed = {
    title: "Last change of primary",
    lines: lastChangeLines(last && view?.upstream ? { ...last, downtime: null } : last),
  };
  const zones = zoneLosses(gathered);
  const reduced = reductionOf(statusesOf(gathered.nodes));
  const common = {
    verdict,
    pause: pauseOf(nodes),
    cooldown: view?.cooldown ?? null,
    switchover: view?.switchover ?? null,
    advice: advice.map(adviceJson),
    ...zones.length > 0 && { zones },
    ...reduced && { reduced },
    nodes: nodes.map(nodeJson),
    lastChange: last,
  };
  if (view === null || view.cluster === null || nodes.some(isTooOld)) {
    const value = toReleased({ ...common, next: null, losses: [] });
    return { verdict, sections: [statuses, changed, remedies], value };
  }
  const leads = view.role === "LEADER";
  const { winner, chances, votes, needed } = nextLeader(gathered, leads ? [view.id] : []);
  const next = { winner, chances, votes, needed };
  const losses = nextLosses(gathered);
  const title = leads ? `Candidates to replace ${view.id}` : "Candidates in an election now";
  const predictions = [
    { title, lines: outlookLines(next, gathered) },
    { title: "If one more node fails", lines: losses.map((loss) => lossLine(loss, gathered)) },
    {
      title: "Zones",
      lines: zoneLines(gathered).map((message) => ({ node: "", message })),
    },
  ];
  const isPartial = nodes.some((node) => isUnreachableOnlyFromHere(gathered, node));
  const retry = `try again, preferably on ${view.id}`;
  const unknown = { node: "", message: `Unknown, because a member did not answer: ${retry}` };
  return {
    verdict,
    sections: [
      statuses,
      changed,
      ...isPartial ? [{ title, lines: [unknown] }] : predictions,
      remedies,
    ],
    value: toReleased({ ...common, leader: leads ? view.id : null, term: view.term, next, losses }),
  };
}

function remedyLines(advice: readonly Advice[], { name }: Verdict): readonly Line[] {
  if (advice.length > 0) return advice;
  const electing = name === "leader_missing" || name === "leader_opening";
  return [{
    node: "",
    message: `${electing ? "Wait a few seconds" : "Nothing"}: all nodes are healthy`,
  }];
}

function lastChangeLines(last: Change | null): readonly Line[] {
  if (last === null) return [];
  const { ended, leader } = last;
  const began = { node: "", message: describeChange(last) };
  if (ended === null) return [began];
  const message = `${leader} stepped down at ${timeOf(ended.at)}: ${oneLine(ended.message)}`;
  return [{ node: "", message }, began];
}

function outlookLines(
  { winner, chances, votes, needed }: Outlook,
  gathered: ClusterView,
): readonly Line[] {
  const lines = chances.map((candidate) => candidateLine(candidate, winner, gathered));
  if (votes >= needed) return lines;
  const message = `None: an election needs ${plural(needed, "vote")}, with only ${votes} available`;
  return [{ node: "", message: message + uncountedVoters(gathered) }, ...lines];
}

/** Explains why there are fewer votes than reachable voters. */
function uncountedVoters({ nodes, view }: ClusterView): string {
  const primary = view?.role === "LEADER" ? view.id : null;
  const unable = statusesOf(nodes).filter((status) =>
    status.id !== primary && view?.voters.includes(status.id) && !electionOf(status).votes
  );
  return (primary === null ? "" : ` without ${primary}`) +
    unable.map(({ id }) => `; ${id} is reachable, but cannot vote`).join("");
}

function candidateLine(
  { id, blocker, ...policy }: CandidateOutlook,
  winner: string | null,
  { nodes }: ClusterView,
): Line {
  if (blocker !== null) return { node: id, message: `not eligible: ${blocker.message}` };
  const status = statusesOf(nodes).find((status) => status.id === id);
  const drawback = status && drawbackOf(status);
  if (drawback) {
    const rank = id === winner ? "would be promoted, although" : "only a last resort, because";
    return { node: id, message: `${rank} ${drawback}` };
  }
  const refusal = status && switchoverRefusal(status);
  if (refusal) {
    const rank = id === winner ? "would be promoted, but is " : "";
    return { node: id, message: `${rank}not a switchover target: ${refusal}` };
  }
  if (winner === null) return { node: id, message: "eligible, given enough votes" };
  const rank = id === winner ? "would be promoted" : "also eligible";
  return { node: id, message: `${rank}${describePolicy(policy)}` };
}

/** An election may promote a member that a switchover refuses. */
function switchoverRefusal({ mysqld, warnings }: NodeStatus): string | undefined {
  if (mysqld.skipsGrantTables) return "its MySQL runs with --skip-grant-tables";
  const blocker = switchoverBlocker(warnings);
  return blocker && titleOf(blocker.name);
}

function lossLine({ node, then, successor, warning, ...loss }: Loss, gathered: ClusterView): Line {
  if (then === "another_leads") {
    const message = warning === undefined
      ? `${successor} takes over within seconds${describeDependency(loss)}`
      : `${successor} may take over, but has a health warning: ${titleOf(warning)}`;
    return { node, message };
  }
  const isReplaceable = gathered.view !== null &&
    nextLeader(gathered).votes < gathered.view.voters.length &&
    nextLeader(gathered, [node]).elsewhere === null;
  const voter = isReplaceable ? "it or another voter" : "it";
  const until = then === "writes_go_on" ? describeDependency(loss) : ` until ${voter} is back`;
  return { node, message: lossImpacts(gathered)[then] + until };
}

/** One element of `nodes` in the JSON output. */
function nodeJson(node: StatusResult): Readonly<Record<string, unknown>> {
  const { id } = node;
  if ("failed" in node) {
    return { id, answered: false, how: failureName(node.failed), message: statusMessage(node) };
  }
  const { role, reasons, ineligible, warnings } = node.ok;
  const message = statusMessage(node);
  return encodeKeys({ id, answered: true, role, message, reasons, ineligible, warnings });
}

/** The names appear in JSON output and must not change. */
interface NodeVerdict {
  readonly name: "node_silent" | "node_leads" | "node_well" | "node_unwell" | "node_unfit";
  readonly message: string;
}

/** `xenon why NODE`: one node's state, whether it could be promoted, and what to do about it. */
export function explainNode(gathered: ClusterView, node: StatusResult): Explained<NodeVerdict> {
  const verdict = assessNode(gathered, node);
  const { advice } = assessMember(gathered, node);
  const losses = gathered.view === null ? [] : nextLosses(gathered);
  const own = losses.filter((loss) => loss.node === node.id);
  const whole = assessCluster(gathered);
  const remedies = advice.length === 0
    ? [{
      node: "",
      message: isStateUnknown(gathered) ? "Nothing on this host" : "Nothing: it is healthy",
    }]
    : [...advice, ...replacementAdvice(gathered, node)];
  return {
    verdict,
    sections: [
      { title: "Status", lines: [{ node: "", message: statusWithConditions(node, gathered) }] },
      {
        title: "If it fails",
        lines: own.map((loss) => ({ ...lossLine(loss, gathered), node: "" })),
      },
      { title: "Cluster", lines: [{ node: "", message: whole.message }] },
      { title: "What to do", lines: remedies.map((line) => ({ ...line, node: "" })) },
    ],
    value: toReleased({
      verdict,
      cluster: whole,
      advice: advice.map(adviceJson),
      nodes: [nodeJson(node)],
      losses: own,
    }),
  };
}

function assessNode(gathered: ClusterView, node: StatusResult): NodeVerdict {
  const { id } = node;
  if (isTooOld(node)) return { name: "node_unwell", message: statusMessage(node) };
  if ("failed" in node || gathered.view === null) {
    const reason = "failed" in node ? oneLine(node.failed.message) : "";
    return { name: "node_silent", message: `${id} is unreachable: ${reason}` };
  }
  if (isStateUnknown(gathered)) {
    return {
      name: "node_unwell",
      message: `${id} cannot be assessed until the other members are upgraded`,
    };
  }
  const { view } = gathered;
  if (id === view.id && view.role === "LEADER") {
    return { name: "node_leads", message: assessCluster(gathered).message };
  }
  const leads = view.role === "LEADER";
  const { rating, advice } = assessMember(gathered, node);
  const unhealthy = { name: "node_unwell", message: `${id}: ${rating.message}` } as const;
  if (id === view.witness) {
    return advice.length > 0
      ? unhealthy
      : { name: "node_well", message: `${id} is a voting witness` };
  }
  if (leads && rateReplication(gathered, node).level === "bad") return unhealthy;
  const { chances } = nextLeader(gathered, leads ? [view.id] : []);
  const blocker = chances.find((chance) => chance.id === id)?.blocker ?? null;
  const role = leads ? `is a replica of ${view.id}` : "has no primary to replicate from";
  if (blocker !== null) {
    const message = `${id} ${role} and cannot be promoted: ${blocker.message}`;
    return { name: "node_unfit", message };
  }
  if (advice.length > 0) return unhealthy;
  const votes = view.voters.includes(id) ? "can be promoted" : "is not a voter";
  return { name: "node_well", message: `${id} ${role} and ${votes}` };
}

function describeDependency({ dependsOn }: Pick<Loss, "dependsOn">): string {
  return dependsOn ? `, but only with the unhealthy ${listed(dependsOn, "or")}` : "";
}

/** A standby has no writes of clients; a failure affects its replication instead. */
function lossImpacts({ view }: ClusterView) {
  return view?.upstream
    ? {
      writes_go_on: "replication continues",
      writes_wait: "replication is blocked",
      writes_down: "replication is down",
    }
    : {
      writes_go_on: "writes continue",
      writes_wait: "writes are blocked",
      writes_down: "writes are down",
    };
}

/** One line for each zone. */
export function zoneLines(gathered: ClusterView): readonly string[] {
  return zoneLosses(gathered).map(({ zone, then, successor, warning, lossless, ...loss }) => {
    const takesOver = warning === undefined ? "takes over" : `may take over (${titleOf(warning)})`;
    const writes = {
      ...lossImpacts(gathered),
      another_leads: `${successor} ${takesOver}`,
    };
    const data = lossless ? "no data is lost" : "ACKNOWLEDGED WRITES MAY BE LOST";
    return `If zone ${zone} is lost: ${writes[then]}${describeDependency(loss)}, and ${data}`;
  });
}
