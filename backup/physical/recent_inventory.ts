/** A server's inventory for a periodic check. The longer a scan takes, the less often it is repeated. */
import { atMost, type Clock } from "../../lib/clock.ts";
import type { Query } from "../../mysql/sql/rows.ts";
import { type Inventory, readInventory } from "./inventory.ts";

/** The pause after a scan, in multiples of its duration, if DDL has run since, and otherwise. */
const pauses = { changed: 30, unchanged: 1_000 };
const waitMs = 10_000;

/** The statements and variables that can change an inventory. A replica counts what it applies. */
const changeQueries = [
  "SHOW GLOBAL STATUS WHERE Variable_name IN ('Com_create_table', 'Com_alter_table', " +
  "'Com_drop_table', 'Com_rename_table', 'Com_drop_db', 'Com_alter_tablespace')",
  "SHOW GLOBAL VARIABLES LIKE '%encrypt%'",
  "SHOW GRANTS",
];

interface Scan {
  readonly inventory: Inventory;
  readonly changes: string;
  readonly startedAt: number;
  readonly ms: number;
}

export class RecentInventory {
  #last: Scan | null = null;
  #failed: { readonly error: unknown; readonly until: number; readonly again: boolean } | null =
    null;
  #running: Promise<void> | null = null;

  constructor(readonly clock: Clock, readonly query: Query) {}

  /** During a long scan it returns the previous result, or null if there is none. */
  async read(): Promise<Inventory | null> {
    const running = this.#running ??= this.#refresh().finally(() => this.#running = null);
    await Promise.race([running, atMost(waitMs, this.clock, running)]);
    return this.#last?.inventory ?? null;
  }

  async #refresh(): Promise<void> {
    const { clock, query } = this;
    if (this.#failed !== null && clock.now() < this.#failed.until) {
      // A single failure may be a restart of the server.
      if (this.#failed.again) throw this.#failed.error;
      return;
    }
    let changes = "";
    for (const sql of changeQueries) changes += JSON.stringify(await query(sql));
    const last = this.#last;
    const startedAt = clock.now();
    const pause = changes === last?.changes ? pauses.unchanged : pauses.changed;
    if (last !== null && startedAt < last.startedAt + pause * last.ms) return;
    const inventory = await readInventory(query, { brief: true }).catch((error) => {
      const until = startedAt + pauses.changed * (clock.now() - startedAt);
      this.#failed = { error, until, again: this.#failed !== null };
      throw error;
    });
    this.#failed = null;
    this.#last = { inventory, changes, startedAt, ms: clock.now() - startedAt };
  }
}
