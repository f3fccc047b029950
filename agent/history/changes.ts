/** The parts that members told, as one record for each change of leadership. Pure. */
import type { Link } from "../../raft/reason.ts";
import type { GivenVote, HistoryStep, Lost, Part, Won } from "./part.ts";

/** A node was elected: why, how, and what came of it. The keys are an interface: scripts find them in JSON. */
export interface Change {
  readonly term: number;
  /** When the elected node took its first step, by its own clock. */
  readonly at: string;
  readonly leader: string;
  /** The leader before; null at the founding. */
  readonly before: string | null;
  readonly cause: Cause;
  /** Did its server take writes? */
  readonly opened: boolean;
  readonly writesAway: ChangeDowntime | null;
  readonly votes: readonly GivenVote[];
  readonly steps: readonly HistoryStep[];
  /** GTIDs of the leader before that nobody had acknowledged, and that it took back. */
  readonly givenUp: string;
  /** Why this leadership ended; null while it lasts, and where the node could not tell. */
  readonly ended: (Cause & { readonly at: string }) | null;
}

export interface Cause {
  /** Of the outermost reason, or of what the elected node saw. */
  readonly name: string;
  readonly sentence: string;
  readonly reasons: readonly Link[];
}

export interface ChangeDowntime {
  readonly ms: number;
  /** Counted from the last word of the leader before, as that one could not tell itself. */
  readonly atMost: boolean;
}

const forcedCause: Cause = {
  name: "forced_failover",
  sentence:
    "an operator forced a failover without a majority, which may have lost acknowledged writes",
  reasons: [],
};

/** The newest first. */
export function changesOf(parts: readonly Part[], cluster: string): readonly Change[] {
  const own = parts.filter((part) => part.cluster === cluster);
  const lost = own.filter((part) => part.kind === "lost");
  const endOf = (id: string | undefined, term: number | undefined) =>
    lost.find((part) => part.node === id && part.term === term);
  const won = own.filter((part) => part.kind === "won");
  const told = won.map((won): Change => {
    const { before } = won;
    const end = endOf(before?.id, before?.term);
    const own = endOf(won.node, won.term);
    return {
      term: won.term,
      at: won.at,
      leader: won.node,
      before: before?.id ?? null,
      cause: won.forced ? forcedCause : end === undefined ? seenCause(won) : describeCause(end),
      opened: won.openMs !== null,
      writesAway: awayOf(won, end, own),
      votes: won.votes,
      steps: won.steps,
      givenUp: end?.givenUp ?? "",
      ended: own === undefined ? null : { at: own.at, ...describeCause(own) },
    };
  });
  return [...told, ...untold(won, lost)].sort((left, right) => right.term - left.term);
}

/** Leaders that were gone before anybody had their part: the next one knew them, and the one before its own end. */
function untold(won: readonly Won[], lost: readonly Lost[]): readonly Change[] {
  return won.flatMap((next) => {
    const { before: leader } = next;
    if (leader === null || won.some(({ term }) => term === leader.term)) return [];
    // What is older than all parts that are kept is forgotten.
    if (![...won, ...lost].some(({ term }) => term < leader.term)) return [];
    const own = lost.find((part) => part.node === leader.id && part.term === leader.term);
    const former = lost.filter(({ term }) => term < leader.term)
      .reduce<Lost | null>((last, one) => last !== null && last.term > one.term ? last : one, null);
    const awayMs = former?.awayMs ?? null;
    return [{
      term: leader.term,
      at: former?.at ?? next.at,
      leader: leader.id,
      before: former?.node ?? null,
      cause: former === null
        ? { name: "unknown", sentence: `${leader.id} could not tell why`, reasons: [] }
        : describeCause(former),
      opened: awayMs !== null,
      writesAway: awayMs === null ? null : { ms: awayMs, atMost: false },
      votes: [],
      steps: [],
      givenUp: former?.givenUp ?? "",
      ended: own === undefined ? null : { at: own.at, ...describeCause(own) },
    }];
  });
}

/** What the leader before told of its own end. */
export function describeCause(lost: Lost): Cause {
  const { reasons, node, sentence } = lost;
  const name = reasons[0]?.name ?? "unknown";
  return { name, sentence: wordsFor(lost) ?? `${node} said: ${sentence}`, reasons };
}

/** Frequent reasons as somebody else tells them; the others stay in the words of the node. */
function wordsFor({ node, reasons: [reason], wish }: Lost): string | null {
  switch (reason?.name) {
    case "server_unavailable":
      return `the MySQL of ${node} ${reason.health === "hung" ? "hung" : "was dead"}`;
    case "server_restarted":
      return `the MySQL of ${node} was restarted`;
    case "server_closed":
      return `somebody closed the MySQL of ${node} for writes`;
    case "agent_started":
      return `the agent of ${node} was gone, alone or with its host`;
    case "quorum_silent":
      return `${node} heard no majority any more`;
    case "handed_over": {
      const asked = { leave: ", as its agent was told to stop", disable: ", to be switched off" };
      return `${node} handed over to ${reason.node}${asked[wish as keyof typeof asked] ?? ""}`;
    }
    default:
      return null;
  }
}

/** What the elected node saw, where the leader before says nothing. */
function seenCause({ before, stood, silentMs }: Won): Cause {
  const who = before?.id ?? "nobody";
  const silence = silentMs === null ? "" : ` for ${seconds(silentMs)}`;
  const sentences = {
    founding: "the cluster was founded",
    named: `${who} gave up and named its successor`,
    asked: "an operator asked for it, and nobody led",
    agent_gone: `no agent ran on ${who} any more`,
    silence: `${who} was silent${silence}`,
  };
  return { name: stood, sentence: sentences[stood], reasons: [] };
}

function awayOf(won: Won, end: Lost | undefined, own: Lost | undefined): ChangeDowntime | null {
  const { silentMs, steps, before } = won;
  // Nobody wrote to a leader that only handed over: its own change says for how long.
  const interim = end !== undefined && !end.opened && end.reasons[0]?.name === "handed_over";
  if (before === null || interim) return null;
  if (end !== undefined && end.awayMs !== null) return { ms: end.awayMs, atMost: false };
  const elected = steps.find(({ name }) => name === "elected");
  const openMs = won.openMs ?? othersOpenMs(won, own);
  if (silentMs === null || openMs === null || elected === undefined) return null;
  return { ms: silentMs + openMs - elected.ms, atMost: true };
}

/** Where this one never opened: from its first step until somebody else did, by its own clock. */
function othersOpenMs({ at }: Won, own: Lost | undefined): number | null {
  if (own === undefined || own.opened || own.awayMs === null) return null;
  return Date.parse(own.at) + own.awayMs - Date.parse(at);
}

/** "0.4 s", "12 s", "3 min 5 s". */
export function seconds(ms: number): string {
  if (ms < 10_000) return `${(ms / 1_000).toFixed(1)} s`;
  const whole = Math.round(ms / 1_000);
  if (whole < 60) return `${whole} s`;
  const minutes = Math.floor(whole / 60);
  if (minutes < 60) return `${minutes} min ${whole % 60} s`;
  return `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
}
