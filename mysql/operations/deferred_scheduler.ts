/** Starts the event scheduler of a server that has started without it; see `scheduler_start.ts`. */
import { has } from "../capabilities.ts";
import type { DatabaseSettings } from "../database_types.ts";
import type { ServerFacts } from "../facts/facts.ts";
import { schedulerQuery, schedulerSourceQuery, setScheduler } from "../plans/events.ts";
import { type Query, text } from "../sql/rows.ts";
import type { StatementRunner } from "./statement_runner.ts";

/** For MySQL 5.7. Has a row once the server has been made a replica. */
export const replicatedQuery = "SHOW GLOBAL STATUS " +
  "WHERE Variable_name IN ('Com_slave_start', 'Com_change_master') AND Value > 0";

export class DeferredScheduler {
  readonly #settings: Pick<DatabaseSettings, "startsScheduler">;
  /** The start time of the mysqld process that needs nothing more. */
  #doneFor: ServerFacts["startedAt"] | null = null;

  constructor(settings: Pick<DatabaseSettings, "startsScheduler">) {
    this.#settings = settings;
  }

  /** Call it before the server gets a role. It acts once for each process. */
  async start(runner: StatementRunner, facts: ServerFacts): Promise<void> {
    if (this.#doneFor === facts.startedAt || !facts.superReadOnly) return;
    if (this.#settings.startsScheduler?.() && await isOffSinceStart(runner.query, facts)) {
      await runner.run([{ ...setScheduler("ON"), mayFail: true }]);
    }
    this.skip(facts);
  }

  /** For a server that has its role already. */
  skip({ startedAt }: ServerFacts): void {
    this.#doneFor = startedAt;
  }
}

/** False if an operator has stopped the scheduler. MySQL 5.7 does not record who has set a variable. */
async function isOffSinceStart(query: Query, { version, replication }: ServerFacts) {
  if (text((await query(schedulerQuery))[0] ?? {}, "scheduler") !== "OFF") return false;
  if (has(version, "the table variables_info")) {
    const [row = {}] = await query(schedulerSourceQuery);
    return !["DYNAMIC", "PERSISTED"].includes(text(row, "source", ""));
  }
  const replicates = replication !== null &&
    [replication.receiver, replication.applier].some((thread) => thread !== "stopped");
  return !replicates && (await query(replicatedQuery)).length === 0;
}
