/** The tables that may have unlogged writes. They are read in turns, within a limited time. */
import type { Clock } from "../../../../lib/clock.ts";
import { quoteTable, type TableName } from "../../../../mysql/facts/engines.ts";
import type { ProbeCursor, ProbeResult } from "../../../../mysql/verify/probe_table.ts";
import { writtenTablesMax } from "../../../../mysql/verify/unlogged_hints.ts";

interface Entry {
  readonly table: TableName;
  readonly cursor: ProbeCursor | null;
  readonly failures: number;
}

export interface ProbeRound {
  readonly differing: readonly TableName[];
  /** These were given up before their end. */
  readonly unfinished: readonly TableName[];
}

export const roundMs = 5_000;
const budgetMsMax = 30_000;
/** The share of the time that is spent reading if a tool sets sql_log_bin all day. */
const budgetShare = 0.02;
const failuresMax = 3;
/** A dump may have thousands of tables in a schema, and the finding names only a few. */
const examplesMax = 5;

export class ProbeQueue {
  readonly #clock: Pick<Clock, "now">;
  #entries: Entry[] = [];
  #budgetMs = budgetMsMax;
  #budgetAt: number;

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
    this.#budgetAt = clock.now();
  }

  get tables(): readonly TableName[] {
    return this.#entries.map(({ table }) => table);
  }

  /** These come first. One that is already queued starts again, because it was written again. */
  add(tables: readonly TableName[]): void {
    const names = new Set(tables.map(quoteTable));
    this.#entries = [
      ...tables.map((table) => ({ table, cursor: null, failures: 0 })),
      ...this.#entries.filter(({ table }) => !names.has(quoteTable(table))),
    ].slice(0, writtenTablesMax);
  }

  /** `probe` resolves with null after a failure, which ends the round, as `isInterrupted` does. */
  async run(
    probe: (table: TableName, cursor: ProbeCursor | null) => Promise<ProbeResult | null>,
    isInterrupted = () => false,
  ): Promise<ProbeRound> {
    const began = this.#clock.now();
    const budgetMs = Math.min(budgetMsMax, this.#budgetMs + (began - this.#budgetAt) * budgetShare);
    const differing: TableName[] = [];
    const unfinished: TableName[] = [];
    while (this.#clock.now() - began < Math.min(roundMs, budgetMs)) {
      const entry = this.#entries.shift();
      if (entry === undefined) break;
      const { table, cursor, failures } = entry;
      if (differing.filter(({ schema }) => schema === table.schema).length >= examplesMax) continue;
      const result = await probe(table, cursor);
      if (result === null) {
        if (failures + 1 < failuresMax) this.#entries.push({ ...entry, failures: failures + 1 });
        else unfinished.push(table);
        break;
      }
      if (result === "differs") differing.push(table);
      else if (result === "unsuitable") unfinished.push(table);
      else if (result !== "done") this.#entries.push({ ...entry, cursor: result });
      if (isInterrupted()) break;
    }
    this.#budgetAt = this.#clock.now();
    this.#budgetMs = Math.max(0, budgetMs - (this.#budgetAt - began));
    if (this.#budgetMs === 0) unfinished.push(...this.#entries.splice(0).map(({ table }) => table));
    return { differing, unfinished };
  }
}
