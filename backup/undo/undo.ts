/**
 * Reverses selected row changes on the primary, and keeps other work. The binary log shows the old and
 * new values of each row, and what has happened to it since. A temporary server decodes those values.
 * They go into temporary tables on the primary, from which small transactions set the rows back. The
 * files of these steps are, in order: history, scan, row_tracker, images, decoder, dependencies, staging,
 * and then inspect and write for each of the batches.
 */
import { formatLine, fromInterval, parse } from "../../mysql/gtid.ts";
import { pendingBatches, previewBatch, restoreBatch } from "./batches.ts";
import { createPlan, type Plan } from "./plan.ts";
import { Preparation, type UndoOptions } from "./preparation.ts";
import {
  countChanges,
  readSamples,
  type Sample,
  type TableCounts,
  writeConflicts,
} from "./report.ts";
import type { Extent } from "./scan.ts";
import { type Selection, unfiltered } from "./selection.ts";
import type { Warning } from "./surroundings.ts";

export class Undo implements AsyncDisposable {
  readonly extent: Extent;
  readonly #preparation: Preparation;
  readonly #plan: Plan;

  private constructor(preparation: Preparation, plan: Plan, extent: Extent) {
    this.extent = extent;
    this.#preparation = preparation;
    this.#plan = plan;
  }

  /** Finds out what `apply` would do. It changes and locks no row. */
  static async prepare(options: UndoOptions): Promise<Undo> {
    const preparation = new Preparation(options, "undo");
    try {
      return await preparation.reporting(async () => {
        const { extent, ...changes } = await preparation.readChanges();
        const plan = await createPlan({ ...changes, gtid: extent.gtid }, options);
        for (const { percent, ...span } of pendingBatches(plan)) {
          options.progress(`Looking for conflicts: ${percent}%`);
          await previewBatch(plan, span);
        }
        return new Undo(preparation, plan, extent);
      });
    } catch (error) {
      await preparation[Symbol.asyncDispose]();
      throw error;
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#preparation[Symbol.asyncDispose]();
  }

  counts(): readonly TableCounts[] {
    return countChanges(this.#plan);
  }

  warnings(): readonly Warning[] {
    return this.#preparation.warnings();
  }

  samples(): Promise<readonly Sample[]> {
    return this.#preparation.reporting(() => Array.fromAsync(readSamples(this.#plan)));
  }

  /** Restores the pending rows. `pace` gets a line of progress before each batch, and may delay it. */
  apply(pace: (line: string) => Promise<void>): Promise<void> {
    return this.#preparation.reporting(async () => {
      for (const { percent, ...span } of pendingBatches(this.#plan)) {
        await pace(`Restoring the rows: ${percent}%`);
        await restoreBatch(this.#plan, span);
      }
    });
  }

  /**
   * Selects what `apply` has committed, if anything. Other clients leave gaps between those GTIDs, so
   * a set of more than `charactersMax` becomes one interval, which this session's ID narrows down.
   */
  reversal(charactersMax: number): Selection | null {
    const { committed, primary, tables } = this.#plan;
    if (committed.length === 0) return null;
    const range = parse(committed.join());
    if (formatLine(range).length <= charactersMax) return { ...unfiltered, range };
    const [server, intervals] = range.sources.entries().next().value!;
    return {
      ...unfiltered,
      range: fromInterval(server, { first: intervals[0]!.first, last: intervals.at(-1)!.last }),
      tables: tables.map(({ schema, name }) => ({ schema, name })),
      sessions: [{ id: primary.connection.id, server }],
    };
  }

  /** Creates a file that only its owner can read. */
  saveConflicts(path: string): Promise<void> {
    return this.#preparation.reporting(() => writeConflicts(this.#plan, path));
  }
}
