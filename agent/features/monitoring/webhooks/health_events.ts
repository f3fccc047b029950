/**
 * Derives the events about reduced failure tolerance and failing backups from the primary's status.
 * Every member tracks them, so that a new primary neither repeats one nor omits its end. Only the
 * primary sends them. Pure.
 */
import { plural } from "../../../../lib/text.ts";
import type { HealthEvent, HealthRecord } from "../../../schemas/health_events.ts";
import type { NodeStatus } from "../../../schemas/status.ts";
import type { Planned, WebhookEvent } from "./webhook_event.ts";
import { withTrait } from "../../../diagnosis/registry/checks.ts";
import { titleOf } from "../../../diagnosis/registry/problems.ts";
import {
  type HistoryEvent,
  type LeadershipRecord,
  redundancyKinds,
} from "../../../schemas/history.ts";

type Condition = HealthRecord["open"][number];
export type PrimaryStatus = Pick<
  NodeStatus,
  "id" | "cluster" | "term" | "tolerance" | "quorum" | "warnings"
>;

export interface HealthMemory {
  readonly record: HealthRecord;
  /** Since when each condition has differed from the record, in monotonic milliseconds. */
  readonly differsSince: Partial<Record<Condition, number>>;
}

const lastsMs = 60_000;
/** A new primary needs a moment to find a fault again. */
const endedMs = 10_000;
const eventsMax = 16;

/** The texts quote no error, because that could contain a secret. */
const conditions = {
  tolerance: {
    types: ["tolerance_reduced", "tolerance_restored"],
    // Removing a failed member lowers what the voters can tolerate, but restores nothing.
    cause: ({ tolerance, quorum }: PrimaryStatus, afterFailure: boolean) =>
      tolerance.losses < Math.max(Number(afterFailure), quorum.n - quorum.q)
        ? tolerance.reasons[0]?.name ?? "unknown"
        : undefined,
    text: ({ tolerance, quorum }: PrimaryStatus, cause?: string) => {
      const actual = Math.max(0, tolerance.losses);
      const full = Math.max(1, quorum.n - quorum.q);
      if (cause === undefined) {
        return "The cluster has its full failure tolerance again: " +
          `${quorum.n} voters tolerate ${plural(actual, "failure")}`;
      }
      const causes = tolerance.reasons.map(({ name, node }) =>
        node === null ? titleOf(name) : `${node}: ${titleOf(name)}`
      );
      const reduced = `The cluster tolerates ${actual} instead of ${full} failures`;
      return [reduced, ...causes, "See xenon why"].join(". ");
    },
  },
  backup: {
    types: ["backup_failing", "backup_resumed"],
    cause: ({ warnings }: PrimaryStatus) => warnings.find(withTrait("failsBackups"))?.name,
    text: (_: PrimaryStatus, cause?: string) =>
      cause === undefined
        ? "Backups work again"
        : `Backups are failing. ${titleOf(cause)}. See xenon why`,
  },
} as const;

/** Evaluates one status of the primary. The record is the same object unless it must be stored. */
export function watchHealth(
  memory: HealthMemory,
  status: PrimaryStatus,
  { self, at, date, forcedAsynchronous = false }: {
    readonly self: string;
    readonly at: number;
    readonly date: number;
    /** A forced failover has left too few voters to tolerate a failure. */
    readonly forcedAsynchronous?: boolean;
  },
): HealthMemory {
  let { record } = memory;
  const differsSince: HealthMemory["differsSince"] = {};
  for (const condition of ["tolerance", "backup"] as const) {
    const { types, cause, text } = conditions[condition];
    const wasOpen = record.open.includes(condition);
    const name = cause(status, wasOpen || forcedAsynchronous);
    if (wasOpen === (name !== undefined)) continue;
    const since = memory.differsSince[condition] ?? at;
    if (at - since < (wasOpen ? endedMs : lastsMs)) {
      differsSince[condition] = since;
      continue;
    }
    const event: HealthEvent = {
      type: types[wasOpen ? 1 : 0],
      at: date,
      cluster: status.cluster ?? "",
      term: status.term,
      name: name ?? "ended",
      text: text(status, name),
    };
    record = {
      open: wasOpen
        ? record.open.filter((open) => open !== condition)
        : [...record.open, condition],
      events: status.id === self ? [...record.events, event].slice(-eventsMax) : record.events,
    };
  }
  return { record, differsSince };
}

type SentEvent = Omit<HealthEvent, "type"> & Pick<WebhookEvent, "type">;

/** These events come from this node's history, and are not part of its `HealthRecord`. */
export function redundancyEvents(
  self: string,
  events: readonly HistoryEvent[],
  parts: readonly LeadershipRecord[],
): readonly SentEvent[] {
  return events.flatMap(({ node, kind, at, message: text }) => {
    const type = redundancyKinds.find((known) => known === kind);
    if (node !== self || type === undefined) return [];
    const { cluster = "", term = 0 } = parts.find((part) => part.node === self && part.at <= at) ??
      {};
    return { type, at: Date.parse(at), cluster, term, name: type, text };
  });
}

export function plannedHealthEvent(self: string, event: SentEvent): Planned {
  const { type, at, cluster, term, name, text } = event;
  return {
    dueMs: at,
    event: {
      id: `${cluster}-${term}-${type}-${Math.round(at)}`,
      type,
      text,
      node: self,
      cluster,
      term,
      at: new Date(at).toISOString(),
      leader: self,
      before: null,
      cause: { name, sentence: text },
      writesAway: null,
    },
  };
}
