/**
 * What is posted, made of the history: each node tells the changes that it won, and that nobody took over from
 * it. The keys are an interface: receivers read them. Pure.
 */
import { type Cause, type Change, changesOf, describeCause, seconds } from "../history/changes.ts";
import type { Lost, Part, Won } from "../history/part.ts";

export interface WebhookEvent {
  /** The same for each try. */
  readonly id: string;
  readonly type: "leader_changed" | "leader_missing" | "test";
  /** All of it in a sentence. */
  readonly text: string;
  /** Who posts it. */
  readonly node: string;
  readonly cluster: string;
  readonly term: number;
  /** By the clock of the node, ISO 8601. */
  readonly at: string;
  /** Null where nobody leads. */
  readonly leader: string | null;
  readonly before: string | null;
  readonly cause: Pick<Cause, "name" | "sentence">;
  readonly writesAway: Change["writesAway"];
}

/** An event, and from when on it is posted; milliseconds since 1970. */
export interface Planned {
  readonly event: WebhookEvent;
  readonly dueMs: number;
}

export interface Known {
  readonly self: string;
  readonly parts: readonly Part[];
  /** Since when this node knows nobody who takes writes; null while it does. */
  readonly leaderlessSinceMs: number | null;
}

/** The leader before has told by then how long writes were away, or it is gone. */
const toldMs = 5_000;
/** Elections that find somebody are over by then. */
const missingMs = 30_000;

/** The oldest first. */
export function plannedEvents(known: Known): readonly Planned[] {
  const { self, parts } = known;
  const own = parts.filter(({ node }) => node === self);
  const events = own.flatMap((part) => {
    const planned = part.kind === "won" && part.openMs !== null
      ? changed(known, part, part.openMs)
      : missing(known, part);
    return planned === null ? [] : [planned];
  });
  return events.sort((left, right) => left.dueMs - right.dueMs);
}

function changed({ parts }: Known, won: Won, openMs: number): Planned | null {
  const { cluster, term, at, node: leader } = won;
  const change = outageOf(parts, won);
  if (change === undefined) return null;
  const { before, cause, writesAway } = change;
  const isWhole = before === null || writesAway?.atMost === false;
  const away = writesAway === null
    ? ""
    : `; writes were away for ${writesAway.atMost ? "at most " : ""}${seconds(writesAway.ms)}`;
  return {
    dueMs: Date.parse(at) + openMs + (isWhole ? 0 : toldMs),
    event: {
      id: `${cluster}-${term}`,
      type: "leader_changed",
      text: `${leader} leads now: ${cause.sentence}${away}`,
      node: leader,
      cluster,
      term,
      at,
      leader,
      before,
      cause: { name: cause.name, sentence: cause.sentence },
      writesAway,
    },
  };
}

/** The change that took writes away: leaders that never opened, such as one with priority 0, only stood between. */
function outageOf(parts: readonly Part[], won: Won): Change | undefined {
  const { cluster, node, term, before } = won;
  const of = (part: Part) =>
    part.cluster === cluster && part.node === before?.id && part.term === before.term;
  const former = parts.find((part) => part.kind === "won" && of(part));
  const opened = parts.some((part) => part.kind === "lost" && part.opened && of(part));
  if (former?.kind === "won" && former.openMs === null && !opened && former.term < term) {
    return outageOf(parts, former);
  }
  return changesOf(parts, cluster).find((one) => one.term === term && one.leader === node);
}

/** Nobody takes writes: so says who led last, or who was elected and stays closed. */
function missing({ self, parts, leaderlessSinceMs }: Known, last: Part): Planned | null {
  const { cluster, term, at } = last;
  const isOver = parts.some((part) => part.cluster === cluster && part.term > term);
  const said = last.kind === "lost" ? whyLost(last) : whyClosed(parts, last);
  if (leaderlessSinceMs === null || isOver || said === null) return null;
  const { what, before, cause: { name, sentence } } = said;
  return {
    dueMs: Math.max(leaderlessSinceMs, Date.parse(at)) + missingMs,
    event: {
      id: `${cluster}-${term}-missing`,
      type: "leader_missing",
      text: `${self} ${what}: ${sentence}`,
      node: self,
      cluster,
      term,
      at,
      leader: null,
      before,
      cause: { name, sentence },
      writesAway: null,
    },
  };
}

function whyLost(lost: Lost) {
  if (lost.awayMs !== null) return null;
  const what = "stopped to lead and knows no other leader";
  return { what, before: lost.node, cause: describeCause(lost) };
}

function whyClosed(parts: readonly Part[], won: Won) {
  const { cluster, term } = won;
  const hasEnded = parts.some((part) =>
    part.kind === "lost" && part.cluster === cluster && part.term === term
  );
  const outage = outageOf(parts, won);
  if (hasEnded || outage === undefined) return null;
  const what = "was elected and takes no writes, nor does anybody else";
  return { what, before: outage.before, cause: outage.cause };
}
