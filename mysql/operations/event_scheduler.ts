/** Lets the events of the scheduler run where the leader is: see `mysql/plans/events.ts`. */

import { missingAcknowledgers } from "../replication/acknowledgers.ts";
import { plural } from "../../lib/plural.ts";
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

/** What a leader knows of itself when it looks after its events. */
export interface EventRequest {
  readonly facts: ServerFacts;
  readonly term: number;
  /** The replication account that carries the note; null where nobody else could lead. */
  readonly account: string | null;
}

/** So old is the note at most. Events that changed later are nobody's to decide but their owner's. */
const lookEveryMs = 5_000;
/** Replicas that have to acknowledge are waited for. */
const waitMs = 500;
/** Under the lock of a backup tool no event can be altered for hours, and each try leaves a session waiting. */
const retryMsMax = 600_000;

/** One for each server. */
export class EventScheduler {
  readonly #parts: EventSchedulerParts;
  #term = -1;
  #lookAt = -Infinity;
  #failures = 0;
  #unknown: string | null = null;

  constructor(parts: EventSchedulerParts) {
    this.#parts = parts;
  }

  /** A new leader looks at once, then now and again. */
  isDue(term: number): boolean {
    return term !== this.#term || this.#parts.now() >= this.#lookAt;
  }

  /** What a round of upkeep comes to when nothing else is left: events that nobody decided about are said. */
  get round(): Round {
    return { settled: true, because: this.#unknown };
  }

  /**
   * One round: restores, then writes down.
   *
   * @throws {Error} of the statement that failed; a later look goes on from there.
   */
  async keep(runner: StatementRunner, { facts, term, account }: EventRequest): Promise<void> {
    if (!this.isDue(term)) return;
    if (term !== this.#term) this.#failures = 0;
    this.#term = term;
    const { now, sessions, statementMs } = this.#parts;
    if (missingAcknowledgers(facts.semiSyncSource) !== null) {
      this.#lookAt = now() + waitMs;
      return;
    }
    this.#lookAt = now() + Math.min(lookEveryMs * 2 ** this.#failures, retryMsMax);
    this.#failures++;
    const work = await sessions.get("work");
    const query = async (sql: string) => {
      const run = () => work.query(sql, { deadlineMs: statementMs() });
      return await runner.guarded(work, { what: "look at the events of the scheduler", run });
    };
    const notes = notesQuery(facts.version);
    let events = readEvents(await query(eventsQuery));
    const note = notes === null ? null : newestNote(await query(notes));
    const { statements, unknown } = restoreEvents(events, note);
    await runner.run(statements);
    if (statements.length > 0) events = readEvents(await query(eventsQuery));
    const next = notes === null ? null : nextNote(events, note, term);
    if (next !== null && account !== null) await runner.run([writeNote(account, next)]);
    this.#unknown = unknown.length === 0 ? null : undecided(unknown);
    this.#failures = 0;
  }
}

function undecided(names: readonly string[]): string {
  const off = plural(names.length, "event of the scheduler is", "events of the scheduler are");
  return `${off} off since this node leads, as nobody wrote down whether to run them: ` +
    `ALTER EVENT ${names[0]} ENABLE or DISABLE${names.length > 1 ? ", and so on" : ""}`;
}
