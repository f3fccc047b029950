/**
 * What one node knows of a change of leadership: who won a term tells how, who lost one tells why. Together
 * they are the record of a change, see `changes.ts`.
 */
import * as v from "valibot";
import type { Link } from "../../raft/reason.ts";

/** Told by the node that was elected. */
export interface Won extends Told {
  readonly kind: "won";
  /** The last leader that it knew; null at the founding. */
  readonly before: { readonly id: string; readonly term: number } | null;
  readonly stood: CampaignCause;
  /** The first election after `cluster failover`. Not a value of `stood`, which older agents would drop. */
  readonly forced?: boolean;
  /** How long it had not heard that leader when it was elected; null where it never did. */
  readonly silentMs: number | null;
  readonly votes: readonly GivenVote[];
  readonly steps: readonly HistoryStep[];
  /** From its first step to its server's opening; null while that did not come. */
  readonly openMs: number | null;
}

/** Told by the node that led. */
export interface Lost extends Told {
  readonly kind: "lost";
  /** Why it stopped to lead, the outermost reason first. */
  readonly reasons: readonly Link[];
  readonly sentence: string;
  /** Did its server ever take writes in that term? */
  readonly opened: boolean;
  /** Until it heard that a leader takes writes again; null where it did not. */
  readonly awayMs: number | null;
  /** GTIDs that nobody had acknowledged, and that it took back. */
  readonly givenUp: string;
  /** What an operator, or a signal to stop, had asked for: leave or disable. */
  readonly wish: string | null;
}

export type Part = Won | Lost;

interface Told {
  readonly cluster: string;
  /** The term that was won or lost. */
  readonly term: number;
  readonly node: string;
  /** ISO 8601 by the clock of that node. */
  readonly at: string;
  /** Of two tellings of the same the higher one counts. */
  readonly revision: number;
}

/** What made a node stand. The names are an interface: scripts find them in JSON. */
export const campaignCauses = [
  "founding",
  /** The former leader named it as its successor. */
  "named",
  /** An operator asked for it where nobody led. */
  "asked",
  /** The host of the leader said that its agent is gone. */
  "agent_gone",
  "silence",
] as const;
export type CampaignCause = typeof campaignCauses[number];

export interface GivenVote {
  readonly node: string;
  readonly granted: string;
  /** GTID set that the voter held; null for one that is too long to keep. */
  readonly held: string | null;
}

export interface HistoryStep {
  /** asking, freezing, voting, elected, promoting or open. */
  readonly name: string;
  readonly sentence: string;
  /** Since the first step. */
  readonly ms: number;
}

const partsMax = 200;
/** Of the whole file, and so of one answer. */
const charactersMax = 400_000;
const setCharactersMax = 2_000;
const sentenceCharactersMax = 500;
const stepsMax = 60;

const text = v.pipe(v.string(), v.maxLength(charactersMax));
const number = v.pipe(v.number(), v.finite());
const told = { cluster: text, term: number, node: text, at: text, revision: number };
const wonSchema = v.object({
  kind: v.literal("won"),
  ...told,
  before: v.nullable(v.object({ id: text, term: number })),
  stood: v.picklist(campaignCauses),
  forced: v.exactOptional(v.boolean()),
  silentMs: v.nullable(number),
  votes: v.array(v.object({ node: text, granted: text, held: v.nullable(text) })),
  steps: v.array(v.object({ name: text, sentence: text, ms: number })),
  openMs: v.nullable(number),
});
const lostSchema = v.object({
  kind: v.literal("lost"),
  ...told,
  reasons: v.array(v.looseObject({ name: text })),
  sentence: text,
  opened: v.boolean(),
  awayMs: v.nullable(number),
  givenUp: text,
  wish: v.nullable(text),
});
const partSchema = v.variant("kind", [wonSchema, lostSchema]);

/** Those that can be read: a later version may tell of more. */
export function readParts(values: unknown): readonly Part[] {
  if (!Array.isArray(values)) return [];
  return values.slice(0, partsMax).flatMap((value) => {
    const result = v.safeParse(partSchema, value);
    return result.success ? [result.output as Part] : [];
  });
}

/** Both lists as one: the newest telling of each part, the newest terms, as many as are kept. */
export function joinParts(one: readonly Part[], other: readonly Part[]): readonly Part[] {
  const parts = new Map<string, Part>();
  for (const part of [...one, ...other]) {
    const known = parts.get(keyOf(part));
    if (known === undefined || part.revision > known.revision) parts.set(keyOf(part), part);
  }
  // By time: the terms of a cluster that this node was in before say nothing about this one's.
  const newest = [...parts.values()].sort((left, right) =>
    left.at < right.at ? 1 : left.at > right.at ? -1 : right.term - left.term
  );
  let left = charactersMax;
  return newest.slice(0, partsMax).filter((part) => {
    const { length } = JSON.stringify(part);
    if (length > left) return false;
    left -= length;
    return true;
  });
}

function keyOf({ cluster, term, node, kind }: Part): string {
  return [cluster, term, node, kind].join(" ");
}

/** A set that is short enough to keep. */
export function truncateSet(set: string): string | null {
  return set.length <= setCharactersMax ? set : null;
}

/** Reasons without facts that are too long to keep. */
export function truncateReasons(reasons: readonly Link[]): readonly Link[] {
  const short = (value: unknown) => typeof value !== "string" || value.length <= setCharactersMax;
  return reasons.map(({ name, ...facts }) => {
    return {
      ...Object.fromEntries(Object.entries(facts).filter(([, value]) => short(value))),
      name,
    };
  });
}

/** A sentence that is short enough to keep. */
export function truncateMessage(sentence: string): string {
  const short = sentence.slice(0, sentenceCharactersMax);
  return short === sentence ? sentence : `${short}...`;
}

/** Steps as many as are kept: the first ones tell the cause, the last ones the end. */
export function truncateSteps(steps: readonly HistoryStep[]): readonly HistoryStep[] {
  if (steps.length <= stepsMax) return steps;
  return [...steps.slice(0, stepsMax / 2), ...steps.slice(-stepsMax / 2)];
}
