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
  writeNote,
} from "../plans/events.ts";
import type { Round } from "../database_types.ts";
import type { ServerFacts } from "../facts/facts.ts";
import type { Sessions } from "../client/sessions.ts";
import type { StatementRunner } from "./statement_runner.ts";

export interface EventSchedulerParts {
  readonly sessions: Pick<Sessions, "get">;
  readonly statementMs: () => number;
  /** Monotonic milliseconds. */
  readonly now: () => number;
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
  #unknown: string | null = null;

  constructor(parts: EventSchedulerParts) {
    this.#parts = parts;
  }

  /** Due immediately in a new term, then periodically. */
  isDue(term: number): boolean {
    return term !== this.#term || this.#parts.now() >= this.#checkAt;
  }

  /** The reconciliation result, with a warning about events whose intended state is unknown. */
  get round(): Round {
    return { settled: true, reason: this.#unknown };
  }

  /**
   * Re-enables the recorded events, then updates the record.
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
  }): Promise<void> {
    if (!this.isDue(term)) return;
    if (term !== this.#term) this.#failures = 0;
    this.#term = term;
    const { now, sessions, statementMs } = this.#parts;
    if (missingAcknowledgers(facts.semiSyncSource) !== null) {
      this.#checkAt = now() + waitMs;
      return;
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
    await runner.run(statements);
    if (statements.length > 0) events = readEvents(await query(eventsQuery));
    const next = notes === null ? null : nextNote(events, note, term);
    if (next !== null && account !== null) await runner.run([writeNote(account, next)]);
    this.#unknown = unknown.length === 0 ? null : unknownEventsMessage(unknown);
    this.#failures = 0;
  }
}

function unknownEventsMessage(names: readonly string[]): string {
  const off = plural(names.length, "scheduled event is", "scheduled events are");
  const [first, ...others] = names.slice(0, namesMax).map((name) => name.replace(/\p{Cc}/gu, "?"));
  const rest = others.length > 0 ? `, and likewise for ${others.join(", ")}` : "";
  return `${off} disabled on the new primary because the previous state was not recorded: run ` +
    `ALTER EVENT ${first} ENABLE or DISABLE${rest}${names.length > namesMax ? " and others" : ""}`;
}
