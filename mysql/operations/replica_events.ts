/**
 * Disables the overdue one-time events of a replica. A former primary or a copy keeps them enabled after
 * the primary has run them. mysqld starts its scheduler before super_read_only takes effect, so the next
 * start could run them again, as errant transactions.
 */
import { messageOf } from "../../lib/text.ts";
import type { ServerFacts } from "../facts/facts.ts";
import { markDoubtful, pendingEventsQuery, readEvents } from "../plans/events.ts";
import type { Statement } from "../plans/plan.ts";
import { unlogged } from "../plans/statements.ts";
import { ApplierBusy } from "../replication/busy_applier.ts";
import type { Executor } from "./executor.ts";

/** Only while the replica has an enabled one-time event. Replication adds none. */
const checkEveryMs = 5_000;
/** As after a backup lock has blocked ALTER EVENT. */
const retryMs = 600_000;

const workersQuery =
  "SELECT 1 FROM performance_schema.threads WHERE NAME = 'thread/sql/event_worker' LIMIT 1";

export class ReplicaEvents {
  readonly #executor: Executor;
  #checkAt = -Infinity;
  #reading = false;
  #hasOverdue = false;

  constructor(executor: Executor) {
    this.#executor = executor;
  }

  /** The server has been restarted, replaced or promoted. */
  forget(): void {
    this.#checkAt = -Infinity;
  }

  /** For a replica with an idle change queue. It waits only if there is something to change. */
  async keep(facts: ServerFacts): Promise<void> {
    // Older facts may be from before a promotion.
    const isReplica = facts.superReadOnly && this.#executor.isFresh(facts);
    if (this.#hasOverdue && isReplica) return await this.#disable(facts);
    if (this.#reading || this.#executor.settings.now() < this.#checkAt) return;
    this.#reading = true;
    this.#checkAt = Infinity;
    // A server that cannot list its events, as with a damaged mysql.event, does not run them either.
    this.#read(facts).catch(() => this.#checkIn(retryMs)).finally(() => this.#reading = false);
  }

  async #read({ version }: ServerFacts): Promise<void> {
    const events = readEvents(await this.#executor.sessions.diagnose(pendingEventsQuery));
    this.#hasOverdue = markDoubtful(events, null, version).length > 0;
    if (events.length > 0) this.#checkIn(checkEveryMs);
  }

  async #disable(facts: ServerFacts): Promise<void> {
    this.#hasOverdue = false;
    const { settings } = this.#executor;
    const warn = (reason: string) => {
      // super_read_only must not be turned off again every few seconds.
      this.#checkAt = settings.now() + retryMs;
      settings.warn?.(`A restart could run an overdue event on this replica: ${reason}`);
    };
    try {
      await this.#executor.change("disable overdue events", { warn }, async (runner) => {
        // MySQL 5.7 starts an event despite super_read_only, and it could write meanwhile.
        if ((await runner.query(workersQuery)).length > 0) return;
        const events = readEvents(await runner.query(pendingEventsQuery));
        // A vote waits for the queue, and MySQL 5.7 ignores lock_wait_timeout here.
        const statements = markDoubtful(events, null, facts.version)
          .map((one): Statement => ({ ...one, deadline: "quick" }));
        if (statements.length > 0) await runner.run(unlogged(facts, statements));
      });
    } catch (error) {
      if (!(error instanceof ApplierBusy)) warn(messageOf(error));
    }
  }

  #checkIn(ms: number): void {
    this.#checkAt = Math.min(this.#checkAt, this.#executor.settings.now() + ms);
  }
}
