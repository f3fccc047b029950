/** Keeps scheduled events running on the current primary; see `mysql/plans/events.ts`. */

import { missingAcknowledgers } from "../replication/acknowledgers.ts";
import { plural } from "../../lib/text.ts";
import {
  eventsQuery,
  newestNote,
  nextNote,
  notesQuery,
  readEvents,
  restoreEvents,
  type SchedulerNote,
  schedulerQuery,
  setScheduler,
  writeNote,
} from "../plans/events.ts";
import { text } from "../sql/rows.ts";
import type { Sysvars } from "../sql/sysvars.ts";
import type { Round } from "../database_types.ts";
import type { ServerFacts } from "../facts/facts.ts";
import type { Sessions } from "../client/sessions.ts";
import type { StatementRunner } from "./statement_runner.ts";

export interface EventSchedulerParts {
  readonly sessions: Pick<Sessions, "get">;
  readonly statementMs: () => number;
  /** Monotonic milliseconds. */
  readonly now: () => number;
  readonly leaderSysvars: () => Sysvars;
}

/** The maximum age of the event record. Events changed after it are left to their owner. */
const checkEveryMs = 5_000;
/** Retry interval while the acknowledging replicas are not connected. */
const waitMs = 500;
/** A backup lock can block ALTER EVENT for hours, and each attempt leaves a waiting session. */
const retryMsMax = 600_000;
const namesMax = 5;

/** One for each server. */
export class EventScheduler {
  readonly #parts: EventSchedulerParts;
  #term = -1;
  #checkAt = -Infinity;
  #failures = 0;
  #warning: string | null = null;
  /** The last term in which event_scheduler was taken over, and the last in which it was ON. */
  #takenOverIn = -1;
  #ranIn = -1;

  constructor(parts: EventSchedulerParts) {
    this.#parts = parts;
  }

  /** Due immediately in a new term, then periodically. */
  isDue(term: number): boolean {
    return term !== this.#term || this.#parts.now() >= this.#checkAt;
  }

  /** The reconciliation result, with a warning about events that do not run. */
  get round(): Round {
    return { settled: true, reason: this.#warning };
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
    const { now, sessions, statementMs } = this.#parts;
    if (missingAcknowledgers(facts.semiSyncSource) !== null) {
      this.#checkAt = now() + waitMs;
      return null;
    }
    this.#checkAt = now() + Math.min(checkEveryMs * 2 ** this.#failures, retryMsMax);
    this.#failures++;
    const work = await sessions.get("work");
    const query = async (sql: string) => {
      const run = () => work.query(sql, { deadlineMs: statementMs() });
      return await runner.guarded(work, { what: "read the scheduled events", run });
    };
    const notes = notesQuery(facts.version);
    let events = readEvents(await query(eventsQuery));
    const note = notes === null ? null : newestNote(await query(notes));
    const { statements, unknown } = restoreEvents(events, note);
    const run = `${facts.serverUuid} ${facts.startedAt}`;
    const needsScheduler = events.some(({ state }) => state !== "off");
    const value = needsScheduler ? text((await query(schedulerQuery))[0] ?? {}, "scheduler") : null;
    const previous = note?.scheduler?.run === run ? undefined : note?.scheduler?.value;
    const change = this.#takenOverIn === term
      ? null
      : await this.#takeOver(runner, value, previous);
    this.#takenOverIn = term;
    if (change !== null) {
      this.#checkAt = now();
      this.#failures = 0;
      return change;
    }
    if (value === "ON") this.#ranIn = term;
    await runner.run(statements);
    if (statements.length > 0) events = readEvents(await query(eventsQuery));
    // A server that cannot run events passes on the value of its predecessor.
    const inherited = needsScheduler ? note?.scheduler : undefined;
    const scheduler = isSwitch(value) ? { value, run } : inherited;
    const next = notes === null ? null : nextNote(events, note, term, scheduler);
    if (next !== null && account !== null) await runner.run([writeNote(account, next)]);
    // An operator who stops the scheduler of a running primary needs no warning.
    const isStopped = this.#ranIn !== term && events.some(({ state }) => state !== "off");
    this.#warning = [
      ...unknown.length > 0 ? [unknownEventsMessage(unknown)] : [],
      ...isStopped && value !== null ? [stoppedSchedulerMessage(value)] : [],
    ].join("; ") || null;
    this.#failures = 0;
    return null;
  }

  /** Sets event_scheduler, unless mysql.master-sysvars does. Returns a message if it changed. */
  async #takeOver(runner: StatementRunner, own: string | null, previous: Switch | undefined) {
    if (!isSwitch(own)) return null;
    const isConfigured = this.#parts.leaderSysvars().settings
      .some(({ name }) => name === "event_scheduler");
    const value = isConfigured ? own : previous ?? own;
    // Before 8.0.26, a scheduler that super_read_only has stopped does not restart by itself.
    if (value !== own || value === "ON") await runner.run([setScheduler(value)]);
    return value === own ? null : `Set event_scheduler to ${value}, as on the previous primary`;
  }
}

type Switch = SchedulerNote["value"];

/** The third value, DISABLED, changes only with a restart. */
function isSwitch(value: string | null): value is Switch {
  return value === "ON" || value === "OFF";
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
  const [first, ...others] = names.slice(0, namesMax).map((name) => name.replace(/\p{Cc}/gu, "?"));
  const rest = others.length > 0 ? `, and likewise for ${others.join(", ")}` : "";
  return `${off} disabled on the new primary because the previous state was not recorded: run ` +
    `ALTER EVENT ${first} ENABLE or DISABLE${rest}${names.length > namesMax ? " and others" : ""}`;
}
