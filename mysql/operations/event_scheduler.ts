/** Keeps scheduled events running on the current primary; see `mysql/plans/events.ts`. */

import { missingAcknowledgers } from "../replication/acknowledgers.ts";
import { backoffMs } from "../../lib/backoff.ts";
import { plural } from "../../lib/text.ts";
import {
  type EventNote,
  type EventRow,
  eventsQuery,
  inheritedScheduler,
  isSwitch,
  markDoubtful,
  newestNote,
  nextNote,
  notesQuery,
  readEvents,
  requeueOverdue,
  restoreEvents,
  type SchedulerNote,
  schedulerQuery,
  schedulerSourceQuery,
  setScheduler,
  setsScheduler,
  writeNote,
} from "../plans/events.ts";
import type { Statement } from "../plans/plan.ts";
import { disableBinaryLog } from "../plans/statements.ts";
import { runningEvents } from "../facts/running_events.ts";
import { type Query, text } from "../sql/rows.ts";
import type { DatabaseSettings, Round } from "../database_types.ts";
import type { ServerFacts } from "../facts/facts.ts";
import type { SchedulerPause } from "./scheduler_pause.ts";
import type { StatementRunner } from "./statement_runner.ts";

type Settings = Pick<DatabaseSettings, "now" | "leaderSysvars" | "writtenOption">;

/** The maximum age of the event record. Events changed after it are left to their owner. */
const checkEveryMs = 5_000;
/** Retry interval while the acknowledging replicas are not connected. */
const waitMs = 500;
/** A backup lock can block ALTER EVENT for hours, and each attempt leaves a waiting session. */
const retryMsMax = 600_000;
const namesMax = 5;

/** One for each server. */
export class EventScheduler {
  readonly #settings: Settings;
  readonly #pause: SchedulerPause;
  #term = -1;
  #checkAt = -Infinity;
  #failures = 0;
  #warning: string | null = null;
  /** event_scheduler in the option files, at the last check. */
  #written: string | null | undefined;
  /** The last term in which event_scheduler was taken over, and the last in which it was ON. */
  #takenOverIn = -1;
  #ranIn = -1;
  /** The recorded value of event_scheduler, and its account. Null until a check since the promotion. */
  #recorded: { readonly value: string; readonly account: string } | null = null;

  constructor(settings: Settings, pause: SchedulerPause) {
    this.#settings = settings;
    this.#pause = pause;
  }

  /** Due immediately in a new term or after a change of the option files, then periodically. */
  isDue(term: number): boolean {
    const { now, writtenOption } = this.#settings;
    const hasChanged = this.#pause.isActive || this.#written !== writtenOption?.("event-scheduler");
    return term !== this.#term || now() >= this.#checkAt || hasChanged && this.#failures === 0;
  }

  /** The reconciliation result, with a warning about events that do not run. */
  get round(): Round {
    return { settled: true, reason: this.#warning };
  }

  /** Call it before a promotion. */
  forget(): void {
    this.#recorded = null;
  }

  /** Before a switchover: records a change of event_scheduler since the last check. */
  async recordChange(runner: StatementRunner, facts: ServerFacts): Promise<void> {
    if (this.#recorded === null || this.#failures > 0 || facts.superReadOnly) return;
    const { value, account } = this.#recorded;
    const [row = {}] = await runner.query(schedulerQuery);
    if (text(row, "scheduler") === value) return;
    this.#checkAt = -Infinity;
    await this.keep(runner, { facts, term: this.#term, account });
  }

  /**
   * Re-enables the recorded events, then updates the record. If it changes event_scheduler first, it
   * returns a log message, and is due again at once.
   *
   * @throws {Error} if a statement fails; a later call continues.
   */
  async keep(runner: StatementRunner, { facts, term, account }: {
    readonly facts: ServerFacts;
    readonly term: number;
    /**
     * The replication account whose attribute stores the event record; null in a single-node cluster.
     */
    readonly account: string | null;
  }): Promise<string | null> {
    if (!this.isDue(term)) return null;
    if (term !== this.#term) this.#failures = 0;
    this.#term = term;
    const { now, writtenOption } = this.#settings;
    if (missingAcknowledgers(facts.semiSyncSource) !== null) {
      this.#checkAt = now() + waitMs;
      return null;
    }
    this.#written = writtenOption?.("event-scheduler");
    this.#checkAt = now() + backoffMs({ firstMs: checkEveryMs, maxMs: retryMsMax }, this.#failures);
    this.#failures++;
    const { query } = runner;
    const notes = notesQuery(facts.version);
    const note = notes === null ? null : newestNote(await query(notes));
    if (this.#pause.isActive || this.#takenOverIn !== term) {
      await this.#resume(runner, { facts, note });
    }
    let events = readEvents(await query(eventsQuery));
    const { statements, afterwards, unknown, over } = restoreEvents(events, note);
    const needsScheduler = events.some(({ state }) => state !== "off");
    const value = needsScheduler ? text((await query(schedulerQuery))[0] ?? {}, "scheduler") : null;
    const change = this.#takenOverIn === term
      ? null
      : await this.#takeOver(runner, value, { facts, note });
    this.#takenOverIn = term;
    if (change !== null) {
      this.#checkAt = now();
      this.#failures = 0;
      return change;
    }
    if (value === "ON") this.#ranIn = term;
    if (statements.length > 0 && value === "ON") await this.#pause.stop(query);
    for (const batch of [statements, afterwards]) await this.#alter(runner, batch);
    if (statements.length + afterwards.length > 0) events = readEvents(await query(eventsQuery));
    if (notes !== null && account !== null) {
      // A server that cannot run events passes on the value of its predecessor.
      const inherited = needsScheduler ? note?.scheduler : undefined;
      const scheduler = isSwitch(value)
        ? await this.#describe(runner, value, { facts, note })
        : inherited;
      const next = nextNote(await withUnfinished(query, events), note, term, scheduler);
      if (next !== null) await runner.run([writeNote(account, next)]);
      this.#recorded = isSwitch(value) ? { value, account } : null;
    }
    // An operator who stops the scheduler of a running primary needs no warning.
    const isStopped = this.#ranIn !== term && events.some(({ state }) => state !== "off");
    this.#warning = [
      ...unknown.length > 0 ? [unknownEventsMessage(unknown)] : [],
      ...over.length > 0 ? [overdueEventsMessage(over)] : [],
      ...isStopped && value !== null ? [stoppedSchedulerMessage(value)] : [],
    ].join("; ") || null;
    this.#failures = 0;
    return null;
  }

  /** Runs the statements during a pause of the scheduler, and ends that. */
  async #alter(runner: StatementRunner, statements: readonly Statement[]): Promise<void> {
    try {
      if (statements.length > 0) await runner.run([disableBinaryLog, ...statements]);
    } finally {
      await this.#pause.end(runner.query);
    }
  }

  /**
   * Prepares the events that this server has had as its own, and ends the pause of its promotion. After
   * a failure the scheduler stays stopped, because it would run them.
   */
  async #resume(runner: StatementRunner, seen: Seen): Promise<void> {
    const { facts, note } = seen;
    const isOwn = note?.scheduler?.run.startsWith(facts.serverUuid);
    const isPaused = this.#pause.isActive;
    // An adopted primary has no note, and its scheduler may be about to run an event.
    if (!isPaused && (isOwn || note === null)) return;
    const events = readEvents(await runner.query(eventsQuery));
    const statements = isOwn ? requeueOverdue(events) : markDoubtful(events, note, facts.version);
    if (statements.length > 0) await runner.run([disableBinaryLog, ...statements]);
    if (isPaused && this.#valueFor("ON", seen) === "OFF") this.#pause.forget();
    await this.#pause.end(runner.query);
  }

  /** The value of event_scheduler in a new term. That of mysql.master-sysvars stays. */
  #valueFor(own: SchedulerNote["value"], { facts, note }: Seen): SchedulerNote["value"] {
    const isConfigured = setsScheduler(this.#settings.leaderSysvars);
    const server = { value: own, run: runOf(facts), startedAt: facts.startedAt ?? 0 };
    return isConfigured ? own : inheritedScheduler(note?.scheduler, server) ?? own;
  }

  /** Returns a message if event_scheduler changed. */
  async #takeOver(runner: StatementRunner, own: string | null, seen: Seen) {
    if (!isSwitch(own)) return null;
    const value = this.#valueFor(own, seen);
    // Before 8.0.26, a scheduler that super_read_only has stopped does not restart by itself.
    if (value !== own || value === "ON") await runner.run([setScheduler(value)]);
    return value === own ? null : `Set event_scheduler to ${value}, as on the previous primary`;
  }

  async #describe(runner: StatementRunner, value: SchedulerNote["value"], { facts, note }: Seen) {
    const [row = {}] = await runner.query(schedulerSourceQuery);
    const configured = text(row, "persisted", "") || this.#written;
    const next = /^(OFF|0|FALSE|DISABLED)$/i.test(configured ?? "") ? "OFF" : "ON";
    // Events that an operator has stopped do not run again because some server has restarted.
    const wasTurnedOff = value === "OFF" && row.source === "DYNAMIC";
    const since = note?.scheduler?.value === value ? note.scheduler.since : undefined;
    return {
      value,
      run: runOf(facts),
      since: since ?? Number(row.now),
      ...next !== value && !wasTurnedOff && { next },
    } satisfies SchedulerNote;
  }
}

interface Seen {
  readonly facts: ServerFacts;
  readonly note: EventNote | null;
}

/** MySQL disables a one-time event when it begins. One that still runs is recorded as overdue. */
async function withUnfinished(query: Query, events: readonly EventRow[]) {
  const hasBegun = ({ state, over }: EventRow) => state === "off" && over;
  if (!events.some(hasBegun)) return events;
  const running = new Set((await runningEvents(query)).map(({ name }) => name));
  return events.map((event): EventRow =>
    hasBegun(event) && running.has(`${event.schema}.${event.name}`)
      ? { ...event, state: "replica" }
      : event
  );
}

function runOf({ serverUuid, startedAt }: ServerFacts): string {
  return `${serverUuid} ${startedAt}`;
}

function stoppedSchedulerMessage(value: string): string {
  const fix = value === "OFF"
    ? 'run "xenon cluster set event_scheduler=ON"'
    : 'set it to ON in my.cnf and run "xenon cluster restart"';
  return `scheduled events do not run, because event_scheduler is ${value} on the primary: ` +
    `${fix}, or disable each event with ALTER EVENT`;
}

function unknownEventsMessage(names: readonly string[]): string {
  const off = plural(names.length, "scheduled event is", "scheduled events are");
  return `${off} disabled on the new primary because the previous state was not recorded: run ` +
    forEach(names, (name) => `ALTER EVENT ${name} ENABLE or DISABLE`);
}

/** ALTER EVENT would stop the applier of a former primary that has dropped the event at its start. */
function overdueEventsMessage(names: readonly string[]): string {
  const off = plural(names.length, "one-time event is", "one-time events are");
  return `${off} overdue and not run, because the previous primary may have begun the work: ` +
    `check it and finish it by hand, then run ${forEach(names, dropEvent)}`;
}

function dropEvent(name: string): string {
  return `DROP EVENT IF EXISTS ${name}`;
}

function forEach(names: readonly string[], sql: (name: string) => string): string {
  const [first = "", ...others] = names.slice(0, namesMax)
    .map((name) => name.replace(/\p{Cc}/gu, "?"));
  const rest = others.length > 0 ? `, and likewise for ${others.join(", ")}` : "";
  return `${sql(first)}${rest}${names.length > namesMax ? " and others" : ""}`;
}
