/** Metrics of the history: changes of primary by cause, the timing of the last one, and disturbances. */
import { type Change, lastChange, titleOfCause } from "../../../diagnosis/cluster/changes.ts";
import {
  type CampaignCause,
  campaignCauses,
  type Disturbance,
  disturbanceKinds,
} from "../../../schemas/history.ts";
import {
  counter,
  gauge,
  Histogram,
  type Metric,
  present,
} from "../../../transport/http/exposition.ts";

/**
 * These series start at zero; otherwise Prometheus would not see the first change as an increase.
 */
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

/**
 * How long to wait for the former leader's record of the cause. Its successor knows only the
 * symptom.
 */
const causeWaitMs = 60_000;

/**
 * Counts each new change in the history once, when its cause is known. The counters only grow,
 * although the history drops and revises records.
 */
export class ChangeCounts {
  readonly #counts = new Map<string, number>(usualCauses.map((cause) => [cause, 0]));
  #automaticSwitchovers = 0;
  #cluster: string | null = null;
  #countedTerm = 0;
  /** The next change to count, and since when it has been known. */
  #next: { readonly term: number; readonly since: number } | null = null;

  /** `changes` is ordered newest first. */
  observe(cluster: string | null, changes: readonly Change[], at: number): void {
    if (cluster !== this.#cluster) {
      this.#cluster = cluster;
      this.#countedTerm = changes[0]?.term ?? 0;
      this.#next = null;
      return;
    }
    for (const { term, before, cause: { name, automatic } } of changes.toReversed()) {
      if (term <= this.#countedTerm) continue;
      if (this.#next?.term !== term) this.#next = { term, since: at };
      const hasRecord = !campaignCauses.includes(name as CampaignCause);
      if (!hasRecord && at - this.#next.since < causeWaitMs) return;
      this.#countedTerm = term;
      if (before !== null) this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1);
      if (automatic) this.#automaticSwitchovers++;
    }
  }

  get metrics(): readonly Metric[] {
    return [
      counter(
        "xenon_leadership_changes_total",
        "Leadership changes by cause, counted within a minute.",
        [...this.#counts].map(([cause, value]) => ({ value, labels: { cause } })),
      ),
      gauge(
        "xenon_leadership_cause_info",
        "The title of each cause in xenon_leadership_changes_total.",
        present([...this.#counts.keys()].map((cause) => ({ cause, title: titleOfCause(cause) }))),
      ),
      counter(
        "xenon_automatic_switchovers_total",
        "Switchovers that an agent started because of a fault.",
        this.#automaticSwitchovers,
      ),
    ];
  }
}

/** Describes the latest change that produced a writable primary. */
export function lastChangeMetrics(changes: readonly Change[]): readonly Metric[] {
  const last = changes.find(({ opened }) => opened);
  if (last === undefined) return [];
  const { at, steps } = last;
  const downtime = lastChange(changes.slice(changes.indexOf(last)))?.downtime ?? null;
  return [
    gauge(
      "xenon_last_change_timestamp_seconds",
      "When the current or last leader began its election.",
      Date.parse(at) / 1_000,
    ),
    gauge(
      "xenon_last_change_seconds",
      "Time from the start of that election until the primary was writable.",
      steps.length === 0 ? null : (steps.at(-1)?.ms ?? 0) / 1_000,
    ),
    gauge(
      "xenon_last_change_step_seconds",
      "Duration of each step of the last leadership change.",
      [...stepTimes(last)].map(([step, ms]) => ({ value: ms / 1_000, labels: { step } })),
    ),
    gauge(
      "xenon_writes_away_last_seconds",
      "Write downtime of the last leadership change, from the last completed commit.",
      downtime === null ? null : downtime.ms / 1_000,
    ),
    gauge(
      "xenon_writes_away_last_is_bound",
      "1 if that downtime is an upper bound.",
      downtime === null ? null : Number(downtime.atMost),
    ),
  ];
}

/** A step lasts until the next begins. Steps with the same name are summed. */
function stepTimes({ steps }: Change): ReadonlyMap<string, number> {
  const times = new Map<string, number>();
  steps.slice(0, -1).forEach(({ name, ms }, index) => {
    times.set(name, (times.get(name) ?? 0) + (steps[index + 1]?.ms ?? ms) - ms);
  });
  return times;
}

/** Bucket limits in seconds, around the usual election timeouts. */
const disturbanceLimits = [1, 1.5, 2, 2.5, 3, 5, 10];

/** The lengths of the disturbances that this agent process has observed. */
export class DisturbanceLengths {
  readonly #byKind = new Map(
    Object.keys(disturbanceKinds).map((kind) => [kind, new Histogram(disturbanceLimits)]),
  );

  observe({ kind, durationMs }: Disturbance): void {
    this.#byKind.get(kind)?.observe(durationMs / 1_000);
  }

  get metric(): Metric {
    return {
      name: "xenon_disturbance_seconds",
      type: "histogram",
      help: "Length of disturbances that ended without a failover.",
      samples: [...this.#byKind].flatMap(([kind, lengths]) => lengths.samples({ kind })),
    };
  }
}
