/** Compares a selection of tables from first to last, in rounds. It stays at a part that differs. */
import {
  caughtUp,
  type Probe,
  type ProbeCursor,
  probeTable,
} from "../../../../mysql/verify/probe_table.ts";
import { equalDigests } from "../../../../mysql/verify/small_tables.ts";
import type { TableName } from "../../../../mysql/verify/table.ts";
import { roundMs } from "./probe_queue.ts";
import { TableList } from "./table_list.ts";

export type ScanResult =
  | { readonly kind: "equal" | "unfinished" }
  | { readonly kind: "differs" | "unsuitable"; readonly table: TableName };

export class ProbeScan {
  readonly #selection: readonly string[];
  #table: TableName | null = null;
  #cursor: ProbeCursor | null = null;
  #isTableEqual = true;
  #usesBatches: boolean;

  /** See `TableList`. Only the tables of this server count. */
  constructor(selection: readonly string[]) {
    this.#selection = selection;
    // A few selected tables may be far apart in the list.
    this.#usesBatches = selection.length === 0;
  }

  /** Throws like `probeTable`; the next round then repeats that part. */
  async round(probe: Probe): Promise<ScanResult> {
    try {
      return await this.#advance(probe);
    } catch (error) {
      // On a slow disk, a batch can outlast every round.
      this.#usesBatches = false;
      throw error;
    }
  }

  async #advance(probe: Probe): Promise<ScanResult> {
    const endsAt = probe.now() + roundMs;
    const tables = this.#nextTables(probe);
    do {
      if (this.#isTableEqual || this.#table === null) {
        const { done, value } = await tables.next();
        if (done) return { kind: "equal" };
        this.#table = { schema: value.table.schema, name: value.table.name };
        this.#cursor = null;
        this.#isTableEqual = value.isEqual;
        if (value.isEqual) continue;
      }
      const table = this.#table;
      const result = await probeTable(probe, table, this.#cursor);
      if (result === "differs" || result === "unsuitable") return { kind: result, table };
      if (result === "done") this.#isTableEqual = true;
      else this.#cursor = result;
    } while (probe.now() < endsAt);
    return { kind: "unfinished" };
  }

  /** The tables to read one by one, and the last of each batch. Small ones are compared in batches. */
  async *#nextTables({ own, others, primary }: Probe) {
    const servers = [own, ...others];
    const list = new TableList([{ server: own }], this.#selection);
    if (!this.#usesBatches) {
      for await (const table of list.after(this.#table)) yield { table, isEqual: false };
      return;
    }
    const catchUp = async () => {
      if ((await caughtUp(primary, servers)).length < servers.length) {
        throw new Error("a replica lags");
      }
    };
    for await (const batch of list.batchesAfter(this.#table)) {
      const equal = await equalDigests(servers, batch, catchUp);
      for (const table of batch) {
        const isEqual = equal.has(table);
        if (!isEqual || table === batch.at(-1)) yield { table, isEqual };
      }
    }
  }
}
