/** The first thing that somebody wants to know of a cluster: are writes possible, and if not, what to do. */
import type { NodeStatus } from "../../agent/status/wire_status.ts";
import { primaryIsWritable } from "../calls/conditions.ts";
import type { Gathered, NodeAnswer, Unanswered } from "../calls/gather.ts";
import { timeOf } from "../history/show.ts";
import { isNeverWritable } from "../../raft/priority.ts";
import { nextLeader } from "../why/next_leader.ts";
import { oneLine } from "./node_tables.ts";

/** The names are an interface: scripts find them in JSON. */
export type VerdictName =
  | "no_cluster"
  | "writes_open"
  | "writes_wait"
  /** Elected, and its server does not take writes yet. */
  | "leader_opening"
  /** Others hear the leader, and this host does not. */
  | "leader_silent"
  | "majority_silent"
  /** Enough voters answer, and nobody leads. */
  | "leader_missing"
  | "nobody_answers";

export interface Verdict {
  readonly name: VerdictName;
  /** One or two sentences, with names. */
  readonly sentence: string;
}

/** The sentence alone. */
export function verdictOf(gathered: Gathered): string {
  return assessCluster(gathered).sentence;
}

/** What can be said of the whole from what its nodes say; that failovers are paused comes first. */
export function assessCluster(gathered: Gathered | Unanswered): Verdict {
  const verdict = withCooldown(withOrder(judgeWrites(gathered), gathered.view), gathered.view);
  const pause = pauseOf(gathered.nodes);
  if (pause === null) return verdict;
  const reason = pause.reason === "" ? "" : ` (${oneLine(pause.reason)})`;
  const sentence = `FAILOVERS ARE PAUSED until ${
    timeOf(pause.until)
  }${reason}; ${verdict.sentence}`;
  return { ...verdict, sentence };
}

function withCooldown(verdict: Verdict, view: NodeStatus | null): Verdict {
  if (!view?.cooldown) return verdict;
  return { ...verdict, sentence: `${verdict.sentence}; ${oneLine(view.cooldown.sentence)}` };
}

/** What the leader was ordered to do later, or could not do. */
function withOrder(verdict: Verdict, view: NodeStatus | null): Verdict {
  const order = view?.switchover ?? null;
  if (view === null || order === null) return verdict;
  const whom = order.to === null ? "" : ` to ${order.to}`;
  const what = order.refused === null
    ? `${view.id} hands over${whom} at ${timeOf(order.at)}, as ordered`
    : `the switch over${whom} ordered for ${timeOf(order.at)} did not happen: ${
      oneLine(order.refused)
    }`;
  return { ...verdict, sentence: `${verdict.sentence}; ${what}` };
}

/** The pause as those who answer know it, by its last word; null where there is none. */
export function pauseOf(nodes: readonly NodeAnswer[]): NonNullable<NodeStatus["pause"]> | null {
  const known = nodes.flatMap((node) => node.kind === "answered" ? node.status.pause ?? [] : []);
  const [last] = known.toSorted((one, other) => other.number - one.number);
  return last !== undefined && last.leftMs > 0 ? last : null;
}

function judgeWrites(gathered: Gathered | Unanswered): Verdict {
  const { view } = gathered;
  if (view === null) {
    const whom = listed(gathered.voters, "and");
    const sentence = `No agent answers, so nobody here knows whether writes are open: see ${whom}`;
    return { name: "nobody_answers", sentence };
  }
  if (view.cluster === null) {
    const sentence =
      `${view.id} is in no cluster: its agent only observes, and there is no failover`;
    return { name: "no_cluster", sentence };
  }
  if (view.role !== "LEADER") return leaderless(gathered);
  const waiting = primaryIsWritable(gathered);
  if (waiting !== null) {
    return { name: "leader_opening", sentence: `Writes are not possible yet: ${waiting}` };
  }
  const { semiSync } = view.mysql;
  const stuck = semiSync.source && semiSync.clients < semiSync.k;
  const writes = stuck ? "WRITES WAIT until more nodes acknowledge them" : openWrites(view);
  const sentence = `${view.id} leads, ${writes}: ${oneLine(view.margin.sentence)}`;
  return { name: stuck ? "writes_wait" : "writes_open", sentence };
}

/** A server without room refuses the writes that need some, and looks well otherwise. */
function openWrites({ troubles }: NodeStatus): string {
  const full = troubles.some(({ name }) => name === "disk_nearly_full");
  return full ? "writes are open BUT MAY FAIL, as its disk is nearly full" : "writes are open";
}

/** Only who asks all nodes can tell a majority that is gone from an election that takes its time. */
function leaderless(gathered: Gathered): Verdict {
  const { nodes, view: { voters, quorum } } = gathered;
  // Followers forget a leader that they do not hear: it may be silent for this host only.
  const followed = nodes.find(({ kind, id }) =>
    kind === "missing" &&
    nodes.some((node) => node.kind === "answered" && node.status.leader === id)
  );
  if (followed !== undefined) {
    const sentence =
      `${followed.id} leads, as others say, and does not answer here: whether it takes writes ` +
      "is not known. See its agent, and the network from here to there";
    return { name: "leader_silent", sentence };
  }
  const silent = nodes.filter((node) => node.kind === "missing" && voters.includes(node.id));
  const present = voters.length - silent.length;
  const count = `${present} of ${voters.length} voters ${present === 1 ? "answers" : "answer"}`;
  if (present >= quorum.q) {
    const sentence = `Writes are down: ${count}, and ${expected(gathered)}`;
    return { name: "leader_missing", sentence };
  }
  const needed = quorum.q - present;
  const names = silent.map(({ id }) => id);
  const whom = needed === names.length
    ? listed(names, "and")
    : needed === 1
    ? listed(names, "or")
    : `${needed} of ${listed(names, "and")}`;
  const sentence = `${downAsSeen(gathered)}: ${count}; bring back ${whom}`;
  return { name: "majority_silent", sentence };
}

/** Who is silent may be alive, and be a majority on the other side of a cut network. */
function downAsSeen({ nodes, view: { voters, quorum } }: Gathered): string {
  const receives = nodes.some((node) =>
    node.kind === "answered" && node.status.mysql.receiverRunning
  );
  if (receives) return "Nobody leads, and the last leader's server may still take writes";
  const hidden = nodes.filter((node) =>
    node.kind === "missing" && node.how !== "gone" && voters.includes(node.id)
  );
  return hidden.length >= quorum.q ? "Writes are down as seen from here" : "Writes are down";
}

/** What comes of the election that is due. */
function expected(gathered: Gathered): string {
  const { winner, chances, votes, needed } = nextLeader(gathered);
  if (winner !== null) return `${winner} should lead within seconds`;
  const closed = chances.find(({ hindrance }) =>
    hindrance !== null && isNeverWritable({ unfitName: hindrance.name })
  );
  const lacks = chances.find(({ hindrance }) => hindrance?.name.startsWith("candidate_"));
  if (votes >= needed && closed !== undefined && lacks !== undefined) {
    return `${lacks.id} should lead within seconds, once it has what only ${closed.id} holds`;
  }
  const hindered = chances.find(({ hindrance }) => hindrance !== null);
  if (votes < needed) {
    const few = votes === 0 ? "none" : `only ${votes}`;
    return `${few} of them can vote, as MySQL must run for that`;
  }
  return `none of them can lead: ${hindered?.id}: ${hindered?.hindrance?.sentence}`;
}

/** Names as people list them. */
export function listed(names: readonly string[], word: "and" | "or"): string {
  const last = names.at(-1) ?? "";
  return names.length < 2 ? last : `${names.slice(0, -1).join(", ")} ${word} ${last}`;
}
