/** Starts the event scheduler of a server that has started without it; see `scheduler_start.ts`. */
import { has } from "../capabilities.ts";
import type { SchedulerStart } from "../database_types.ts";
import type { ServerFacts } from "../facts/facts.ts";
import { schedulerQuery, schedulerSourceQuery, setScheduler } from "../plans/events.ts";
import { type Query, text } from "../sql/rows.ts";
import type { StatementRunner } from "./statement_runner.ts";

export class DeferredScheduler {
  readonly #start: SchedulerStart | undefined;
  /** The start time of the mysqld process that needs nothing more. */
  #doneFor: ServerFacts["startedAt"] | null;

  constructor(start: SchedulerStart | undefined) {
    this.#start = start;
    this.#doneFor = start?.recordedRun ?? null;
  }

  /** Call it before the server gets a role. It acts once for each process. */
  async start(runner: StatementRunner, facts: ServerFacts): Promise<void> {
    if (!this.#start || this.#doneFor === facts.startedAt || !facts.superReadOnly) return;
    if (await isOffSinceStart(runner.query, facts) && await this.#start.isDeferred(facts.version)) {
      await runner.run([{ ...setScheduler("ON"), mayFail: true }]);
    }
    this.skip(facts);
  }

  /** For a server that has its role already. */
  skip({ startedAt, version }: ServerFacts): void {
    if (this.#doneFor === startedAt) return;
    this.#doneFor = startedAt;
    // MySQL 5.7 cannot tell a restarted agent that an operator has stopped the scheduler since.
    if (!has(version, "the table variables_info")) this.#start?.recordRun(startedAt ?? null);
  }
}

/** A member does not replicate at its start, so a server that does is older than its membership. */
async function isOffSinceStart(query: Query, { version, replication }: ServerFacts) {
  if (text((await query(schedulerQuery))[0] ?? {}, "scheduler") !== "OFF") return false;
  if (!has(version, "the table variables_info")) {
    return replication === null ||
      replication.receiver === "stopped" && replication.applier === "stopped";
  }
  const [row = {}] = await query(schedulerSourceQuery);
  return !["DYNAMIC", "PERSISTED"].includes(text(row, "source", ""));
}
