/**
 * One node's record of a leadership change: the winner records how it was elected, and the former
 * leader why it stopped. `changes.ts` combines them.
 */
import * as v from "valibot";
import type { Link } from "../../raft/model/reason.ts";
import { isRecord, parseJson } from "../../lib/json.ts";
import { fromReleased, toReleased } from "./released_keys.ts";
import { truncate } from "../../lib/text.ts";

/** Recorded by the elected node. */
export interface Won extends RecordBase {
  readonly kind: "won";
  /** The last leader that it knew; null at bootstrap. */
  readonly before: { readonly id: string; readonly term: number } | null;
  readonly stood: CampaignCause;
  /** The first election after `cluster failover`. Absent means false. */
  readonly forced?: boolean;
  /** Time from that leader's last heartbeat to the election; null if it never heard one. */
  readonly unreachableMs: number | null;
  /** Upper bound of the time from the last commit of any primary to the election. Absent if unknown. */
  readonly downMs?: number;
  readonly votes: readonly GivenVote[];
  readonly steps: readonly HistoryStep[];
  /** Time from its first step until its server was writable, or null. */
  readonly openMs: number | null;
  /** Present if clients could not reach the virtual IP at that time: how much later they could, or null. */
  readonly reachedMs?: number | null;
  /** Present if the virtual IP was first announced after that time: how much later. */
  readonly announcedMs?: number;
}

/** Recorded by the former leader. */
export interface Lost extends RecordBase {
  readonly kind: "lost";
  /** Why its leadership ended, outermost reason first. */
  readonly reasons: readonly Link[];
  readonly message: string;
  /** Whether its server was ever writable in that term. */
  readonly opened: boolean;
  /** Time from its last commit until it heard of a writable leader again, or null. */
  readonly downtimeMs: number | null;
  /** Its rewound GTIDs. */
  readonly givenUp: string;
  /** What asked for a switchover: leave, disable, or the name of a health warning. */
  readonly pendingRequest: string | null;
  /** It ended its term to evict members, and a quorum of the voters remained. Absent means false. */
  readonly keptQuorum?: boolean;
}

export type LeadershipRecord = Won | Lost;

interface RecordBase {
  readonly cluster: string;
  /** The term that was won or lost. */
  readonly term: number;
  readonly node: string;
  /** ISO 8601, by that node's clock. */
  readonly at: string;
  /** A higher revision of the same record replaces a lower one. */
  readonly revision: number;
}

/** Why a node campaigned. The names appear in JSON output and must not change. */
export const campaignCauses = [
  "founding",
  /** The former leader named it as its successor. */
  "named",
  /** An operator requested it while there was no leader. */
  "asked",
  /** The leader's host refused connections to its agent. */
  "agent_gone",
  "silence",
] as const;
export type CampaignCause = typeof campaignCauses[number];

export interface GivenVote {
  readonly node: string;
  readonly granted: string;
  /** The voter's GTID set; null if it is too long to store. */
  readonly held: string | null;
}

export interface HistoryStep {
  /** asking, freezing, voting, elected, promoting or open. */
  readonly name: string;
  readonly message: string;
  /** Time since the first step. */
  readonly ms: number;
}

const partsMax = 200;
/** The limit for the whole file, and so for one RPC reply. */
const charactersMax = 400_000;
const setCharactersMax = 2_000;
const messageCharactersMax = 500;
const stepsMax = 60;

const text = v.pipe(v.string(), v.maxLength(charactersMax));
const number = v.pipe(v.number(), v.finite());
const baseFields = { cluster: text, term: number, node: text, at: text, revision: number };
const wonSchema = v.object({
  kind: v.literal("won"),
  ...baseFields,
  before: v.nullable(v.object({ id: text, term: number })),
  stood: v.picklist(campaignCauses),
  forced: v.exactOptional(v.boolean()),
  silentMs: v.nullable(number),
  downMs: v.exactOptional(number),
  votes: v.array(v.object({ node: text, granted: text, held: v.nullable(text) })),
  steps: v.array(v.object({ name: text, sentence: text, ms: number })),
  openMs: v.nullable(number),
  reachedMs: v.exactOptional(v.nullable(number)),
  announcedMs: v.exactOptional(number),
});
const lostSchema = v.object({
  kind: v.literal("lost"),
  ...baseFields,
  reasons: v.array(v.looseObject({ name: text })),
  sentence: text,
  opened: v.boolean(),
  awayMs: v.nullable(number),
  givenUp: text,
  wish: v.nullable(text),
  keptQuorum: v.exactOptional(v.boolean()),
});
const recordSchema = v.variant("kind", [wonSchema, lostSchema]);

/** Skips records that cannot be decoded, such as new kinds from a later release. */
export function readRecords(values: unknown): readonly LeadershipRecord[] {
  if (!Array.isArray(values)) return [];
  return values.slice(0, partsMax).flatMap((value) => {
    const result = v.safeParse(recordSchema, value);
    return result.success ? [decodeRecord(result.output)] : [];
  });
}

function decodeRecord(part: v.InferOutput<typeof recordSchema>): LeadershipRecord {
  if (part.kind === "won") return fromReleased(part);
  const { wish: pendingRequest, ...rest } = part;
  return { ...fromReleased(rest), pendingRequest } as Lost;
}

/** The form in the file and in replies, where the released key of `pendingRequest` is `wish`. */
export function encodeLeadershipRecord(part: LeadershipRecord): unknown {
  if (part.kind === "won") return toReleased(part);
  const { pendingRequest, ...rest } = part;
  return { ...toReleased(rest), wish: pendingRequest };
}

/**
 * Merges two lists, keeping the latest revision of each record and the newest records up to the
 * limits.
 */
export function mergeRecords(
  one: readonly LeadershipRecord[],
  other: readonly LeadershipRecord[],
): readonly LeadershipRecord[] {
  const parts = new Map<string, LeadershipRecord>();
  for (const part of [...one, ...other]) {
    const known = parts.get(keyOf(part));
    if (known === undefined || part.revision > known.revision) parts.set(keyOf(part), part);
  }
  const newest = [...parts.values()].sort(newestFirst);
  let left = charactersMax;
  return newest.slice(0, partsMax).filter((part) => {
    const { length } = JSON.stringify(encodeLeadershipRecord(part));
    if (length > left) return false;
    left -= length;
    return true;
  });
}

/** Sorts by time, because the terms of this node's earlier clusters are not comparable. */
function newestFirst(left: LeadershipRecord, right: LeadershipRecord): number {
  if (left.at === right.at) return right.term - left.term;
  return left.at < right.at ? 1 : -1;
}

function keyOf({ cluster, term, node, kind }: LeadershipRecord): string {
  return [cluster, term, node, kind].join(" ");
}

/** Null if the set is too long to store. */
export function truncateSet(set: string): string | null {
  return set.length <= setCharactersMax ? set : null;
}

/** Drops details that are too long to store. */
export function truncateReasons(reasons: readonly Link[]): readonly Link[] {
  const short = (value: unknown) => typeof value !== "string" || value.length <= setCharactersMax;
  return reasons.map(({ name, ...facts }) => {
    return {
      ...Object.fromEntries(Object.entries(facts).filter(([, value]) => short(value))),
      name,
    };
  });
}

export function truncateMessage(message: string): string {
  return truncate(message, messageCharactersMax);
}

/** Keeps the first steps, which show the cause, and the last, which show the outcome. */
export function truncateSteps(steps: readonly HistoryStep[]): readonly HistoryStep[] {
  if (steps.length <= stepsMax) return steps;
  return [...steps.slice(0, stepsMax / 2), ...steps.slice(-stepsMax / 2)];
}

/** The names appear in JSON and in metrics. */
export const disturbanceKinds = {
  heartbeats: "no heartbeats from the leader",
  quorum: "no replies from a quorum",
  mysql: "the primary's MySQL did not respond",
  acknowledgements: "commits waited for replicas",
  agent_restart: "the leader's agent restarted",
  virtual_ip: "clients could not reach the virtual IP",
} as const;

export type DisturbanceKind = keyof typeof disturbanceKinds;

const shortText = v.pipe(v.string(), v.maxLength(500));

const disturbanceSchema = v.object({
  /** When it ended, in ISO 8601. */
  at: shortText,
  node: shortText,
  term: v.number(),
  /** May be a kind of a later version. */
  kind: shortText,
  durationMs: v.number(),
});

export type Disturbance = Readonly<v.InferOutput<typeof disturbanceSchema>>;

/** A missing or unreadable list is empty. */
export const disturbancesSchema = v.fallback(v.pipe(v.array(disturbanceSchema), v.readonly()), []);

/** A change other than that of the primary, such as a manual change that the agent reverted. */
const eventSchema = v.object({
  at: shortText,
  node: shortText,
  kind: shortText,
  message: v.string(),
});

export type HistoryEvent = Readonly<v.InferOutput<typeof eventSchema>>;

/** The kinds of events that are also sent to webhooks. */
export const redundancyKinds = ["redundancy_reduced", "redundancy_restored"] as const;
export type RedundancyKind = typeof redundancyKinds[number];

export const eventsSchema = v.fallback(v.pipe(v.array(eventSchema), v.readonly()), []);

/** Newest first, and each event once, because members keep copies of each other's events. */
export function mergeEvents(events: readonly HistoryEvent[]): readonly HistoryEvent[] {
  const unique = new Map(
    events.map((event) => [`${event.at} ${event.node} ${event.message}`, event]),
  );
  return [...unique.values()].sort((left, right) => right.at.localeCompare(left.at));
}

/** Parses a history file for read-only use. */
export function recordsIn(text: string | null): readonly LeadershipRecord[] {
  const document = parseJson(text ?? "");
  return isRecord(document) ? readRecords(document.parts) : [];
}
