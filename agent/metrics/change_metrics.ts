/** Changes of leadership as numbers: how many by cause, and how the last one went. */
import type { Change } from "../history/changes.ts";
import { type CampaignCause, campaignCauses } from "../history/part.ts";
import { counter, gauge, type Metric } from "./exposition.ts";

/** They are there from the start, at zero: else the first of a kind would be no increase. */
const usualCauses = [
  "server_unavailable",
  "server_restarted",
  "server_closed",
  "agent_started",
  "agent_gone",
  "quorum_silent",
  "silence",
  "handed_over",
] as const;

/** A former leader that comes back tells the cause by then; its successor only knows what it saw. */
const toldMsMax = 60_000;

/**
 * Counts what is new in the history since the first look, each change once, when its cause is known. So the
 * numbers only grow, though the history forgets and corrects itself.
 */
export class ChangeCounts {
  readonly #counts = new Map<string, number>(usualCauses.map((cause) => [cause, 0]));
  #cluster: string | null = null;
  #countedTerm = 0;
  /** The next change to count, and since when it has been known. */
  #next: { readonly term: number; readonly since: number } | null = null;

  /** The newest change comes first, as the history has them. */
  seen(cluster: string | null, changes: readonly Change[], at: number): void {
    if (cluster !== this.#cluster) {
      this.#cluster = cluster;
      this.#countedTerm = changes[0]?.term ?? 0;
      this.#next = null;
      return;
    }
    for (const { term, before, cause: { name } } of changes.toReversed()) {
      if (term <= this.#countedTerm) continue;
      if (this.#next?.term !== term) this.#next = { term, since: at };
      const told = !campaignCauses.includes(name as CampaignCause);
      if (!told && at - this.#next.since < toldMsMax) return;
      this.#countedTerm = term;
      if (before !== null) this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1);
    }
  }

  get metric(): Metric {
    return counter(
      "xenon_leadership_changes_total",
      "Changes of leadership by cause, counted a minute after them at the latest.",
      [...this.#counts].map(([cause, value]) => ({ value, labels: { cause } })),
    );
  }
}

/** How the newest leadership that opened its server came about. */
export function lastChangeMetrics(changes: readonly Change[]): readonly Metric[] {
  const last = changes.find(({ opened }) => opened);
  if (last === undefined) return [];
  const { at, steps, writesAway } = last;
  return [
    gauge(
      "xenon_last_change_timestamp_seconds",
      "When the present leader, or the last one, began to stand for election.",
      Date.parse(at) / 1_000,
    ),
    gauge(
      "xenon_last_change_seconds",
      "From then until its server took writes.",
      steps.length === 0 ? null : (steps.at(-1)?.ms ?? 0) / 1_000,
    ),
    gauge(
      "xenon_last_change_step_seconds",
      "How long each step of that took.",
      [...stepTimes(last)].map(([step, ms]) => ({ value: ms / 1_000, labels: { step } })),
    ),
    gauge(
      "xenon_writes_away_last_seconds",
      "How long writes were away at that change.",
      writesAway === null ? null : writesAway.ms / 1_000,
    ),
  ];
}

/** Each lasts until the next one begins; several of one name are one. */
function stepTimes({ steps }: Change): ReadonlyMap<string, number> {
  const times = new Map<string, number>();
  steps.slice(0, -1).forEach(({ name, ms }, index) => {
    times.set(name, (times.get(name) ?? 0) + (steps[index + 1]?.ms ?? ms) - ms);
  });
  return times;
}
