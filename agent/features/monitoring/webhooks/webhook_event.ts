/**
 * Derives webhook events from the history. Each node reports the elections that it won, and that there
 * is no primary. Receivers read the keys, so they must not change. Pure.
 */
import {
  type Cause,
  type Change,
  changesOf,
  describeCause,
} from "../../../diagnosis/cluster/changes.ts";
import type { HealthEvent } from "../../../schemas/health_events.ts";
import type { LeadershipRecord, Lost, RedundancyKind, Won } from "../../../schemas/history.ts";
import { type Released, toReleased } from "../../../schemas/released_keys.ts";
import type { MemberNames } from "../../../../lib/member_names.ts";
import { formatElapsed } from "../../../../lib/units.ts";

export interface WebhookEvent {
  /** The same for every retry. */
  readonly id: string;
  readonly type:
    | "leader_changed"
    | "leader_missing"
    | "test"
    | HealthEvent["type"]
    | RedundancyKind;
  /** A one-line summary. */
  readonly text: string;
  /** The sending node. */
  readonly node: string;
  readonly cluster: string;
  readonly term: number;
  /** ISO 8601, by that node's clock. */
  readonly at: string;
  /** Null if there is no leader. */
  readonly leader: string | null;
  readonly before: string | null;
  readonly cause: Released<Pick<Cause, "name" | "message">>;
  readonly writesAway: Change["downtime"];
  /** What people call the values of the same keys. It is added at delivery. */
  readonly names?: Pick<WebhookEvent, "cluster" | "node" | "leader" | "before">;
}

/** Adds `names`, and uses them in `text`. `clusterName` is empty if none is configured. */
export function withNames(
  event: WebhookEvent,
  members: MemberNames,
  clusterName: string,
): WebhookEvent {
  const { cluster, node, leader, before } = event;
  const text = members.inText(event.text);
  return {
    ...event,
    text: clusterName === "" ? text : `${clusterName}: ${text}`,
    names: {
      cluster: clusterName || cluster,
      node: members.of(node),
      leader: leader && members.of(leader),
      before: before && members.of(before),
    },
  };
}

/** An event and when it is due, in Unix milliseconds. */
export interface Planned {
  readonly event: WebhookEvent;
  readonly dueMs: number;
}

export interface Known {
  readonly self: string;
  readonly parts: readonly LeadershipRecord[];
  /** Since when this node has known no writable primary, or null. */
  readonly leaderlessSinceMs: number | null;
  readonly outage?: Outage | null;
}

/** No member that this node reaches knows a writable primary. */
export interface Outage {
  readonly cluster: string;
  readonly cause: Pick<Cause, "name" | "message">;
  /** It reaches no other member, so the cluster may be working without it. */
  readonly isolated: boolean;
}

/** How long to wait for the former leader's measurement of the write downtime. */
const recordWaitMs = 5_000;
/** A successful election ends within this time. */
export const missingMs = 30_000;

/** Oldest first. */
export function plannedEvents(known: Known): readonly Planned[] {
  const { self, parts } = known;
  const own = parts.filter(({ node }) => node === self);
  const events = own.flatMap((part) => {
    const planned = part.kind === "won" && part.openMs !== null
      ? changed(known, part, part.openMs)
      : missing(known, part);
    return planned === null ? [] : [planned];
  });
  if (!events.some(({ event }) => event.type === "leader_missing")) events.push(...observed(known));
  return events.sort((left, right) => left.dueMs - right.dueMs);
}

/** The history does not record the end of a leader whose host was lost or rebooted. */
function observed({ self, parts, outage, leaderlessSinceMs: since }: Known): readonly Planned[] {
  if (!outage || since === null) return [];
  const { cluster, cause, isolated } = outage;
  const { term = 0, node: before = null } = parts.filter((part) => part.cluster === cluster)
    .sort((left, right) => right.term - left.term)[0] ?? {};
  return [{
    dueMs: since + missingMs,
    event: {
      // A false report must not use up the id of a later outage in the same term.
      id: `${cluster}-${term}-missing${isolated ? `-${Math.round(since)}` : ""}`,
      type: "leader_missing",
      text: `${self} knows no writable primary. ${cause.message}`,
      node: self,
      cluster,
      term,
      at: new Date(since).toISOString(),
      leader: null,
      before,
      cause: toReleased(cause),
      writesAway: null,
    },
  }];
}

function changed({ parts }: Known, won: Won, openMs: number): Planned | null {
  const { cluster, term, at, node: leader } = won;
  const change = outageOf(parts, won);
  if (change === undefined) return null;
  const { before, cause, downtime: writeDowntime } = change;
  const isComplete = before === null || writeDowntime?.atMost === false;
  const atMost = writeDowntime?.atMost ? "at most " : "";
  const downtime = writeDowntime === null
    ? ""
    : `; write downtime: ${atMost}${formatElapsed(writeDowntime.ms)}`;
  return {
    dueMs: Date.parse(at) + openMs + (isComplete ? 0 : recordWaitMs),
    event: {
      id: `${cluster}-${term}`,
      type: "leader_changed",
      text: `${leader} is now the primary: ${cause.message}${downtime}`,
      node: leader,
      cluster,
      term,
      at,
      leader,
      before,
      cause: { name: cause.name, sentence: cause.message },
      writesAway: writeDowntime,
    },
  };
}

/** The change that began the outage, skipping interim leaders that were never writable. */
function outageOf(parts: readonly LeadershipRecord[], won: Won): Change | undefined {
  const { cluster, node, term, before } = won;
  const of = (part: LeadershipRecord) =>
    part.cluster === cluster && part.node === before?.id && part.term === before.term;
  const former = parts.find((part) => part.kind === "won" && of(part));
  const opened = parts.some((part) => part.kind === "lost" && part.opened && of(part));
  if (former?.kind === "won" && former.openMs === null && !opened && former.term < term) {
    return outageOf(parts, former);
  }
  return changesOf(parts, cluster).find((change) => change.term === term && change.leader === node);
}

/**
 * The event for a missing primary, sent by the last leader or by an elected node that stays
 * read-only.
 */
function missing(
  { self, parts, leaderlessSinceMs }: Known,
  last: LeadershipRecord,
): Planned | null {
  const { cluster, term, at } = last;
  const isOver = parts.some((part) => part.cluster === cluster && part.term > term);
  const report = last.kind === "lost" ? whyLost(last) : whyReadOnly(parts, last);
  if (leaderlessSinceMs === null || isOver || report === null) return null;
  const { what, before, cause: { name, message } } = report;
  return {
    dueMs: Math.max(leaderlessSinceMs, Date.parse(at)) + missingMs,
    event: {
      id: `${cluster}-${term}-missing`,
      type: "leader_missing",
      text: `${self} ${what}: ${message}`,
      node: self,
      cluster,
      term,
      at,
      leader: null,
      before,
      cause: { name, sentence: message },
      writesAway: null,
    },
  };
}

function whyLost(lost: Lost) {
  if (lost.downtimeMs !== null) return null;
  const what = "is no longer the leader, and no other leader is known";
  return { what, before: lost.node, cause: describeCause(lost) };
}

function whyReadOnly(parts: readonly LeadershipRecord[], won: Won) {
  const { cluster, term } = won;
  const hasEnded = parts.some((part) =>
    part.kind === "lost" && part.cluster === cluster && part.term === term
  );
  const outage = outageOf(parts, won);
  if (hasEnded || outage === undefined) return null;
  const what = "was elected but is read-only, so there is no writable primary";
  return { what, before: outage.before, cause: outage.cause };
}
