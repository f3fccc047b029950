/** The first line of `cluster status` and `why`: whether the cluster accepts writes and, if not, what to do. */
import { plural } from "../../../lib/text.ts";
import { formatDuration } from "../../../raft/model/reason_messages.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import {
  commitsWait,
  electionOf,
  hasLostQuorum,
  hasLostState,
  hasWarning,
  isReverted,
  isStateUnknown,
  lacksServers,
  lostEverywhere,
  overdueElectionMs,
  primaryServesClients,
  readLockOf,
} from "./conditions.ts";
import {
  type ClusterView,
  type Gathered,
  isTooOld,
  statusesOf,
  type StatusResult,
  tooOldMessage,
} from "./gather.ts";
import { nextLeader } from "./prediction.ts";
import { describeUpstream, listed, oneLine, timeOf } from "./text.ts";
import { withTrait } from "../registry/checks.ts";
import type { verdictNames } from "../../schemas/assessment.ts";
import { describeCopies, describeReduction, startOf } from "./redundancy.ts";

export interface Verdict {
  readonly name: typeof verdictNames[number];
  /** One or more full sentences. */
  readonly message: string;
}

export function verdictMessage(gathered: Gathered): string {
  return assessCluster(gathered).message;
}

export function assessCluster(gathered: ClusterView): Verdict {
  const { name, summary, outlook = "", warning = "" } = assessWrites(gathered);
  const cooldown = oneLine(gathered.view?.cooldown?.message ?? "");
  const parts = [
    describePause(gathered.nodes),
    summary,
    outlook,
    warning,
    describeReduction(gathered.view),
    describeSchedule(gathered.view),
    cooldown.replace(/^[a-z]+ /, (word) => word.charAt(0).toUpperCase() + word.slice(1)),
  ];
  return { name, message: `${parts.filter((part) => part !== "").join(". ")}.` };
}

export function describePause(nodes: readonly StatusResult[]): string {
  const pause = pauseOf(nodes);
  if (pause === null) return "";
  const reason = pause.reason === "" ? "" : ` (${oneLine(pause.reason)})`;
  return `FAILOVERS ARE PAUSED until ${timeOf(pause.until)}${reason}`;
}

export function describeSchedule(view: NodeStatus | null): string {
  if (!view?.switchover) return "";
  const { to, at, refused } = view.switchover;
  const target = to === null ? "" : ` to ${to}`;
  return refused === null
    ? `A switchover${target} is scheduled for ${timeOf(at)}`
    : `The switchover${target} scheduled for ${timeOf(at)} failed: ${oneLine(refused)}`;
}

/** The pause according to the newest record among the members; null if there is none. */
export function pauseOf(nodes: readonly StatusResult[]): NodeStatus["pause"] {
  const known = statusesOf(nodes).flatMap(({ pause }) => pause ?? []);
  const [last] = known.toSorted((one, other) => other.number - one.number);
  return last !== undefined && last.leftMs > 0 ? last : null;
}

/** The verdict's sentences about writes, without full stops. */
interface Writes {
  readonly name: Verdict["name"];
  readonly summary: string;
  /** The failure tolerance, or what must happen before writes return. */
  readonly outlook?: string;
  /** The health warning that blocks writes. */
  readonly warning?: string;
}

export function assessWrites(gathered: ClusterView): Writes {
  const { view } = gathered;
  if (isStateUnknown(gathered)) {
    const summary = `The state of the primary is unknown, because ${tooOldMessage(gathered)}`;
    return { name: "member_too_old", summary };
  }
  if (view === null) {
    const summary = "No agent is reachable, so the state of the primary is unknown";
    return { name: "nobody_answers", summary, outlook: `Check ${listed(gathered.voters, "and")}` };
  }
  const node = view.id;
  if (view.cluster === null) {
    const summary = `${node} is in no cluster: its agent only observes, and there is no failover`;
    return { name: "no_cluster", summary };
  }
  if (view.role !== "LEADER") return withoutLeader(gathered);
  if (hasLostQuorum(view)) {
    const summary = `No quorum: the primary ${node} cannot reach enough voters, ` +
      "and is fenced within seconds unless they return";
    return { name: "majority_silent", summary };
  }
  if (view.mysqld.overloaded) {
    const summary = `${node} is the primary, but its MySQL is overloaded and writes may be slow`;
    return { name: "writes_wait", summary };
  }
  if (view.mysqld.inaccessible) {
    const summary = `${node} is the primary, but its agent cannot connect to MySQL, ` +
      "which may or may not be writable";
    return { name: "leader_silent", summary };
  }
  const waiting = primaryServesClients(gathered);
  if (waiting !== null) {
    const cause = lacksServers(gathered, view.lowestCount)
      ? "; too few servers are reachable to acknowledge writes"
      : "";
    return { name: "leader_opening", summary: `Writes are not possible yet: ${waiting}${cause}` };
  }
  if (view.clients.reachable === false) {
    const summary =
      `${node} is the primary, but ITS VIRTUAL IP IS DOWN, so clients cannot reach it`;
    return { name: "writes_wait", summary, outlook: expectedSwitchover(gathered) };
  }
  const tolerance = oneLine(view.tolerance.message);
  if (view.readOnly?.suspended) {
    const summary = `${node} is the primary, but WRITES ARE SUSPENDED until a replica acknowledges`;
    return { name: "read_only", summary };
  }
  if (view.readOnlyPrimary) {
    return { name: "read_only", summary: describeReadOnly(view, node), outlook: tolerance };
  }
  const warning = readLockOf(view);
  if (warning !== null) {
    const summary = `${node} is the primary, but WRITES ARE BLOCKED`;
    return { name: "writes_wait", summary, warning };
  }
  const blocked = commitsWait(view);
  const state = blocked
    ? ", but WRITES ARE BLOCKED until more replicas acknowledge them"
    : ` and writable${limitOfWrites(view)}`;
  const onlyFromHere = gathered.nodes.some((node) =>
    "failed" in node && !isTooOld(node) && view.voters.includes(node.id) &&
    view.tolerance.losses > 0 &&
    !view.tolerance.reasons.some((reason) => reason.node === node.id)
  );
  return {
    name: blocked ? "writes_wait" : "writes_open",
    summary: `${node} is the primary${state}`,
    outlook: `${onlyFromHere ? "As seen from there: " : ""}${tolerance}`,
  };
}

function limitOfWrites(view: NodeStatus): string {
  if (view.vip?.held === false && hasWarning(view, "virtual_address")) {
    return ", but ITS VIRTUAL IP IS DOWN";
  }
  if (hasWarning(view, "virtual_address_duplicate")) {
    return ", but ANOTHER HOST HAS ITS VIRTUAL IP TOO";
  }
  if (hasWarning(view, "load_balancer_missing")) return ", but A LOAD BALANCER DOES NOT KNOW IT";
  if (hasWarning(view, "link_lossy")) return ", but ITS LINK LOSES PACKETS";
  // A server with a full disk fails writes and otherwise looks healthy.
  if (hasWarning(view, "disk_nearly_full")) {
    return ", but WRITES MAY FAIL because its disk is nearly full";
  }
  return view.reduced ? ", but REDUNDANCY IS REDUCED" : "";
}

function expectedSwitchover({ nodes }: Gathered): string {
  const replicas = statusesOf(nodes).filter(({ role }) => role === "FOLLOWER");
  const manual = '"xenon cluster switchover --no-warm"';
  if (replicas.some(({ clients }) => clients.reachable)) {
    return pauseOf(nodes) === null
      ? 'It switches over as soon as a replica can take over; "xenon history" lists failed attempts'
      : `It does not switch over during the pause, unless you run ${manual}`;
  }
  return "It does not switch over, because clients could reach no successor either";
}

function describeReadOnly(view: NodeStatus, node: string): string {
  const { readOnly, pause, upstream } = view;
  if (upstream) {
    const but = hasWarning(view, "upstream_differs") ? ", but ITS DATA MAY DIFFER" : "";
    return `${node} is the primary of a READ-ONLY STANDBY of ${describeUpstream(upstream)}${but}`;
  }
  if (!readOnly && pause?.leftMs) {
    return `${node} is the primary, but REJECTS WRITES because read_only or offline_mode was set by hand. ` +
      'To avoid a failover when the pause ends, undo that or run "xenon cluster read-only"';
  }
  const reason = readOnly?.reason ? ` (${oneLine(readOnly.reason)})` : "";
  const next = readOnly?.replacedBy === undefined
    ? ' until "xenon cluster read-write"'
    : '; "xenon cluster follow" makes it a standby';
  return `${node} is the primary, and THE CLUSTER IS READ-ONLY${reason}${next}`;
}

/** Distinguishes a lost quorum from an election in progress, which no single node can do. */
function withoutLeader(gathered: Gathered): Writes {
  const { nodes, view: { id, cluster, members, voters, quorum } } = gathered;
  if (!members.includes(id) && statusesOf(nodes).every((status) => status.cluster !== cluster)) {
    const summary = `${id} is no longer a member, and no member of its former cluster responds`;
    return { name: "majority_silent", summary, outlook: "Check the cluster from a member" };
  }
  // Followers forget a leader whose heartbeats stop, so this one may be unreachable only from here.
  const followed = nodes.filter((node) => "failed" in node).find(({ id }) =>
    statusesOf(nodes).some(({ leader }) => leader === id)
  );
  if (followed !== undefined) {
    const summary = `Other members report ${followed.id} as the primary, ` +
      "but it is unreachable from here, so it may or may not be writable";
    return { name: "leader_silent", summary, outlook: "Check its agent and the network" };
  }
  const missing = nodes.filter((node) => "failed" in node && voters.includes(node.id))
    .map(({ id }) => id);
  const reachable = voters.length - missing.length;
  const count = `${reachable}/${voters.length} voters reachable`;
  const elsewhere = describeWritesElsewhere(gathered);
  if (reachable >= quorum.q) {
    const outlook = `${count}; ${elsewhere ?? expectedElection(gathered)}`;
    const open = statusesOf(nodes).find((status) =>
      hasLostState(status) && status.mysql.option === "READWRITE"
    );
    const writes = open ? `MySQL on ${open.id} is writable without a leader` : "writes are down";
    return { name: "leader_missing", summary: `No primary: ${writes}`, outlook };
  }
  const lacking = quorum.q - reachable;
  const holder = missing.find((id) => id === nextLeader(gathered).elsewhere?.leader);
  const which = holder && lacking === 1 ? holder : someOf(missing, lacking);
  const summary = `No quorum: ${writesWithoutQuorum(gathered)}`;
  const outlook = [count, elsewhere ?? [], `bring back ${which}`].flat().join("; ");
  return { name: "majority_silent", summary, outlook };
}

function describeWritesElsewhere(gathered: Gathered): string | null {
  const { elsewhere } = nextLeader(gathered);
  return elsewhere && "none of them can be promoted, because " +
      `writes since ${startOf(elsewhere)} may exist ${describeCopies(elsewhere)}`;
}

/** Such as "a and b", "a or b" and "2 of a, b and c". */
function someOf(names: readonly string[], needed: number): string {
  if (needed === names.length) return listed(names, "and");
  if (needed === 1) return listed(names, "or");
  return `${needed} of ${listed(names, "and")}`;
}

/** The unreachable voters may be running, and have a quorum on the other side of a partition. */
function writesWithoutQuorum({ nodes, view: { voters, quorum } }: Gathered): string {
  if (statusesOf(nodes).some(({ mysql }) => mysql.receiverRunning)) {
    return "the last primary may still accept writes";
  }
  const hidden = nodes.filter((node) =>
    "failed" in node && node.failed.kind !== "refused" && voters.includes(node.id)
  );
  return hidden.length >= quorum.q ? "writes are down as seen from here" : "writes are down";
}

function expectedElection(gathered: Gathered): string {
  const { winner, chances, votes, needed, interim, uncertain, fetching } = nextLeader(gathered);
  if (winner !== null) {
    const fencing = statusesOf(gathered.nodes)
      .filter(({ election }) => election?.votes && election.fencing).map(({ id }) => id);
    if (fencing.includes(winner) || votes - fencing.length < needed) {
      const servers = listed(fencing, "and");
      return `${winner} can be promoted once MySQL on ${servers} has been made read-only`;
    }
    const overdueMs = overdueElectionMs(gathered);
    if (overdueMs !== null) {
      const reasons = statusesOf(gathered.nodes).filter(({ id }) =>
        gathered.view.voters.includes(id)
      )
        .map(({ id, message }) => `${id}: ${oneLine(message)}`);
      return `none has been elected for ${formatDuration(overdueMs)}. ${reasons.join(". ")}`;
    }
    const once = interim ? `, once it has received the transactions that only ${interim} has` : "";
    return `${winner} should be promoted within seconds${once}`;
  }
  const reverted = statusesOf(gathered.nodes).find(isReverted);
  const gone = lostEverywhere(gathered);
  if (reverted !== undefined && gone > 0) {
    return `${reverted.id} went back in time, and no reachable member has ` +
      `${plural(gone, "transaction")} that it lost`;
  }
  if (uncertain.length > 0) {
    const absent = gathered.nodes.filter((node) =>
      gathered.view.voters.includes(node.id) && ("failed" in node || !electionOf(node.ok).votes)
    ).map(({ id }) => id);
    const incomplete = listed(uncertain, "and");
    return `none of them provably has every acknowledged write, because ${incomplete} ` +
      `may have lost some. The election also needs ${listed(absent, "and")}`;
  }
  if (votes >= needed && fetching !== undefined) {
    return `${fetching} can be promoted once it has fetched the last writes from another member's logs`;
  }
  if (votes < needed) {
    const howMany = votes === 0 ? "none" : `only ${votes}`;
    const [blocked] = statusesOf(gathered.nodes)
      .filter(({ id }) => gathered.view.voters.includes(id)).flatMap(voteObstacles);
    return `${howMany} of them can vote, because ${blocked ?? "voting needs a running MySQL"}`;
  }
  const blocked = chances.find(({ blocker }) => blocker !== null);
  return `none of them can be promoted: ${blocked?.id}: ${blocked?.blocker?.message}`;
}

function voteObstacles(status: NodeStatus): readonly string[] {
  const { id, warnings, mysqld } = status;
  return [
    ...hasLostState(status) ? [`${id} has lost its state file`] : [],
    ...mysqld.noData ? [`the data directory of ${id} is empty`] : [],
    ...warnings.filter(withTrait("preventsVote"))
      .map(({ message }) => `on ${id}, ${oneLine(message)}`),
  ];
}
