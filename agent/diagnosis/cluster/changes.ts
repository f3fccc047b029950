/** Combines the members' history records into one record per leadership change. Pure. */
import type { Link, ReasonName } from "../../../raft/model/reason.ts";
import type {
  CampaignCause,
  GivenVote,
  HistoryStep,
  LeadershipRecord,
  Lost,
  Won,
} from "../../schemas/history.ts";
import { formatElapsed } from "../../../lib/units.ts";

/**
 * One election, with its cause, steps and outcome. The keys appear in JSON output, through
 * `toReleased`.
 */
export interface Change {
  readonly term: number;
  /** When the elected node began its campaign, by its own clock. */
  readonly at: string;
  readonly leader: string;
  /** The previous leader; null at bootstrap. */
  readonly before: string | null;
  readonly cause: Cause;
  /** Whether its server became writable. */
  readonly opened: boolean;
  /** An outage that spans several terms is reported once; see `lastChange`. */
  readonly downtime: ChangeDowntime | null;
  readonly votes: readonly GivenVote[];
  readonly steps: readonly HistoryStep[];
  /** The previous leader's rewound GTIDs. */
  readonly givenUp: string;
  /** Why this leadership ended; null while it lasts, or if the node could not record it. */
  readonly ended: (Cause & { readonly at: string }) | null;
}

export interface Cause {
  /** The name of the outermost reason, or of the campaign cause. */
  readonly name: string;
  readonly message: string;
  readonly reasons: readonly Link[];
  /** Set for a switchover that an agent started because of a fault. */
  readonly automatic?: true;
}

export interface ChangeDowntime {
  readonly ms: number;
  /** An upper bound by the elected node, because the previous leader could not measure it. */
  readonly atMost: boolean;
}

/** The figures of two nodes for one outage normally differ by less. */
const toleranceMs = 500;

/** Before these ends of a leadership, commits have stopped on a primary that looks idle to replicas. */
const looksIdle = new Set<unknown>([
  "handed_over",
  "replicas_unconnected",
  "virtual_ip_unreachable",
]);

/** By `Lost.pendingRequest`, the switchovers that follow from an operator's command. */
const plannedSwitchovers: Readonly<Record<string, string>> = {
  leave: "its agent was stopping",
  disable: "it was being disabled",
};

/** The same for those that an agent starts by itself. */
const automaticSwitchovers: Readonly<Record<string, string>> = {
  binlog_missing: "its binary log was deleted",
  virtual_address: "clients could not reach it at the virtual IP",
  link_lossy: "its link was losing packets",
  load_balancer_missing: "a load balancer did not check it",
};

function forcedCause({ node }: Won, end: Lost | undefined): Cause {
  const message = end?.node === node && end.keptQuorum
    ? `an operator evicted members while ${node} was the primary; no acknowledged write was lost`
    : "an operator forced a failover, which may have lost acknowledged writes";
  return { name: "forced_failover", message, reasons: [] };
}

/** Newest first. */
export function changesOf(parts: readonly LeadershipRecord[], cluster: string): readonly Change[] {
  const own = parts.filter((part) => part.cluster === cluster);
  const lost = own.filter((part) => part.kind === "lost");
  const endOf = (id: string | undefined, term: number | undefined) =>
    lost.find((part) => part.node === id && part.term === term);
  const won = own.filter((part) => part.kind === "won");
  const recorded = won.map((won): Change => {
    const { before } = won;
    const end = endOf(before?.id, before?.term);
    const own = endOf(won.node, won.term);
    const cause = end === undefined || missedItsEnd(end) ? observedCause(won) : describeCause(end);
    return {
      term: won.term,
      at: won.at,
      leader: won.node,
      before: before?.id ?? null,
      cause: withReach(won.forced ? forcedCause(won, end) : cause, won),
      opened: won.openMs !== null,
      downtime: untilReached(downtimeOf(won, end, own), won),
      votes: won.votes,
      steps: won.steps,
      givenUp: end?.givenUp ?? "",
      ended: own === undefined ? null : { at: own.at, ...describeCause(own) },
    };
  });
  const changes = [...recorded, ...reconstructed(won, lost)].sort((left, right) =>
    right.term - left.term
  );
  return changes.map((change, index) =>
    earlierDowntime(changes.slice(index + 1)) === null ? change : { ...change, downtime: null }
  );
}

/** A leader whose agent was down or frozen learns only that it has a successor, not why or since when. */
function missedItsEnd({ reasons: [reason] }: Lost): boolean {
  return reason?.name === "later_leader" || reason?.name === "later_term";
}

function withReach(cause: Cause, { node, reachedMs }: Won): Cause {
  if (reachedMs === undefined) return cause;
  const message = `${cause.message}; clients could not reach ${node} after its promotion`;
  return { ...cause, message };
}

/** A promotion ends the downtime only when clients can reach the new primary. */
function untilReached(
  downtime: ChangeDowntime | null,
  { reachedMs = 0, announcedMs = 0 }: Won,
): ChangeDowntime | null {
  if (downtime === null || reachedMs === null) return null;
  return { ...downtime, ms: downtime.ms + Math.max(reachedMs, announcedMs) };
}

/** The newest change, with the write downtime of the whole outage that it ended. */
export function lastChange([last, ...earlier]: readonly Change[]): Change | null {
  return last ? { ...last, downtime: earlierDowntime(earlier) ?? last.downtime } : null;
}

/** The outage began earlier if the previous leader ended without becoming writable. */
function earlierDowntime(earlier: readonly Change[]): ChangeDowntime | null {
  return earlier[0]?.ended && !earlier[0].opened ? lastChange(earlier)?.downtime ?? null : null;
}

/**
 * Reconstructs leaders that failed before their record spread, from the records of their successor
 * and predecessor.
 */
function reconstructed(won: readonly Won[], lost: readonly Lost[]): readonly Change[] {
  return won.flatMap((next) => {
    const { before: leader } = next;
    if (leader === null || won.some(({ term }) => term === leader.term)) return [];
    // Do not reconstruct a term older than all retained records.
    if (![...won, ...lost].some(({ term }) => term < leader.term)) return [];
    const own = lost.find((part) => part.node === leader.id && part.term === leader.term);
    const former = lost.filter(({ term }) => term < leader.term)
      .reduce<Lost | null>(
        (last, record) => last !== null && last.term > record.term ? last : record,
        null,
      );
    const downtimeMs = former?.downtimeMs ?? null;
    return [{
      term: leader.term,
      at: former?.at ?? next.at,
      leader: leader.id,
      before: former?.node ?? null,
      cause: former === null
        ? { name: "unknown", message: `${leader.id} left no record of the cause`, reasons: [] }
        : describeCause(former),
      opened: downtimeMs !== null,
      downtime: downtimeMs === null ? null : { ms: downtimeMs, atMost: false },
      votes: [],
      steps: [],
      givenUp: former?.givenUp ?? "",
      ended: own === undefined ? null : { at: own.at, ...describeCause(own) },
    }];
  });
}

/** The cause according to the previous leader's own record. */
export function describeCause(lost: Lost): Cause {
  const { reasons, node, pendingRequest } = lost;
  const name = reasons[0]?.name ?? "unknown";
  const message = commonCause(lost) ?? `${node}: ${lost.message}`;
  const automatic = name === "handed_over" && (pendingRequest ?? "") in automaticSwitchovers;
  return { name, message, reasons, ...automatic && { automatic } };
}

const causeTitles: Readonly<Record<string, string>> = {
  server_unavailable: "MySQL on the primary was down or did not respond",
  server_stalled: "MySQL on the primary was stalled",
  server_restarted: "MySQL on the primary was restarted",
  server_closed: "The primary was made read-only outside xenon",
  agent_started: "The primary's agent or host went down",
  agent_stopping: "The primary's agent was stopped",
  agent_gone: "The primary's agent was down",
  quorum_silent: "The primary lost contact with the majority",
  silence: "The primary was unreachable",
  replicas_unconnected: "Too few replicas could connect to the primary",
  virtual_ip_unreachable: "Clients could not reach the primary at the virtual IP",
  commits_unacknowledged: "The primary completed commits without acknowledgements",
  server_reverted: "The primary went back in time",
  gtids_reset: "The primary's GTID history was reset",
  binlog_closed: "The primary closed its binary log after an error",
  promotion_failed: "The promotion of another member failed",
  handed_over: "A switchover",
  asked: "An operator requested an election",
  unknown: "The cause was not recorded",
} satisfies Partial<Record<ReasonName | CampaignCause | "unknown", string>>;

/** A cause without its details, for alerts. */
export function titleOfCause(name: string): string {
  return causeTitles[name] ?? "The primary stepped down";
}

/** Rewords common reasons around the node's name. Null for the others. */
function commonCause({ node, reasons: [reason], pendingRequest }: Lost): string | null {
  switch (reason?.name) {
    case "server_unavailable":
      if (reason.shuttingDown === true) return `MySQL on ${node} was shut down`;
      return `MySQL on ${node} ${reason.health === "hung" ? "stopped responding" : "was down"}`;
    case "server_restarted":
      return `MySQL on ${node} was restarted`;
    case "server_closed":
      return `MySQL on ${node} was made read-only outside xenon; to stop writes, use "xenon cluster read-only"`;
    case "agent_started":
      return `the agent or the host of ${node} went down`;
    case "virtual_ip_unreachable":
      return `clients could not reach ${node} at the virtual IP, and a switchover failed`;
    case "quorum_silent":
      return pendingRequest === "leave"
        ? `${node} was being stopped, and too few other members were left for a switchover`
        : `${node} lost contact with the majority`;
    case "handed_over": {
      const why = { ...plannedSwitchovers, ...automaticSwitchovers }[pendingRequest ?? ""];
      const suffix = why === undefined ? "" : ` because ${why}`;
      return `${node} switched over to ${reason.node}${suffix}`;
    }
    default:
      return null;
  }
}

/** The cause as the elected node saw it, if the previous leader left no record. */
function observedCause({ before, stood, unreachableMs }: Won): Cause {
  const who = before?.id ?? "the previous leader";
  const silence = unreachableMs === null ? "" : ` for ${formatElapsed(unreachableMs)}`;
  const messages = {
    founding: "the cluster was bootstrapped",
    named: `${who} resigned and named its successor`,
    asked: "an operator requested an election while there was no leader",
    agent_gone: `the agent on ${who} was down`,
    silence: `${who} was unreachable${silence}`,
  };
  return { name: stood, message: messages[stood], reasons: [] };
}

function downtimeOf(won: Won, end: Lost | undefined, own: Lost | undefined): ChangeDowntime | null {
  const { unreachableMs, steps, before, stood } = won;
  if (before === null) return null;
  // The record and the heartbeats of a leader that was never writable cover only part of the outage.
  const isPartial = end?.opened === false;
  const measuredMs = isPartial ? null : end?.downtimeMs ?? null;
  const downMs = won.downMs ?? (isPartial ? null : unreachableMs);
  const elected = steps.find(({ name }) => name === "elected");
  const openMs = won.openMs ?? othersOpenMs(won, own);
  const boundMs = downMs === null || openMs === null || !elected
    ? null
    : downMs + openMs - elected.ms;
  const wasUnreachable = stood === "named" && end?.pendingRequest === "virtual_address";
  // A leader hears of its successor late if it is isolated or still fencing, and misses the last
  // commits if its polls hang.
  const mayOverstate = won.downMs === undefined
    ? stood !== "named"
    : !looksIdle.has(end?.reasons[0]?.name) && !wasUnreachable;
  const understates = end !== undefined && missedItsEnd(end) &&
    (measuredMs ?? 0) + toleranceMs < (boundMs ?? 0);
  const overstates = mayOverstate && (measuredMs ?? 0) > (boundMs ?? Infinity) + toleranceMs;
  if (measuredMs !== null && !overstates && !understates) return { ms: measuredMs, atMost: false };
  return boundMs === null ? null : { ms: boundMs, atMost: true };
}

/** For a leader that never became writable: the time from its campaign until another one did. */
function othersOpenMs({ at }: Won, own: Lost | undefined): number | null {
  if (own === undefined || own.opened || own.downtimeMs === null) return null;
  return Date.parse(own.at) + own.downtimeMs - Date.parse(at);
}
