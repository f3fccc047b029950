/**
 * Reverses the row changes of one transaction on the primary, and keeps later work. A temporary server
 * decodes the row images. Their values go into temporary tables on the primary, from which small
 * transactions set the rows back. The files of these steps are, in order: history, images, decoder,
 * changes, dependencies, staging, and then inspect and write for each of the batches.
 */
import type { Connection } from "../../mysql/client/client.ts";
import type { TableName } from "../../mysql/verify/table.ts";
import { TableReader } from "../../mysql/verify/table_reader.ts";
import type { Repository } from "../repository/repository.ts";
import type { RestoreHost } from "../restore/restore_checks.ts";
import { dropLeftoverAccounts } from "../table_import/import_tables.ts";
import { prepareSource } from "../table_import/session.ts";
import { pendingBatches, previewBatch, restoreBatch } from "./batches.ts";
import { checkLaterStatements, lockPrimary } from "./checks.ts";
import { decodeImages, startDecoder, StatementFiles } from "./decoder.ts";
import { History } from "./history.ts";
import { collectImages, type LoggedTable } from "./images.ts";
import { createPlan, type Plan } from "./plan.ts";
import { UndoRefusal, withoutValues } from "./refusal.ts";
import {
  countChanges,
  readSamples,
  type Sample,
  type TableCounts,
  writeConflicts,
} from "./report.ts";
import type { Table } from "./tables.ts";
import { createPrivateFile, openWorkDirectory } from "./work_files.ts";

export interface UndoOptions {
  readonly gtid: string;
  /** Without one, the primary's binary log must still have the transaction. */
  readonly repository: Repository | null;
  /** Opens a connection to the primary with all privileges, at most `connectionsMax` times. */
  readonly connect: () => Promise<Connection>;
  readonly host: RestoreHost;
  /** For the temporary server. */
  readonly directory: string;
  readonly signal: AbortSignal;
  /** The lines contain no row values. */
  readonly progress: (line: string) => void;
  /** Is called repeatedly while large temporary tables grow, and throws if their disk is nearly full. */
  readonly checkPrimaryDisk: () => Promise<void>;
}

/** One for the statements, and one for each download of the binary log. */
export const connectionsMax = 4;

export class Undo implements AsyncDisposable {
  /** The commit of the transaction, in milliseconds since 1970. */
  readonly committedAt: number;
  readonly #options: UndoOptions;
  readonly #plan: Plan;
  readonly #resources: AsyncDisposableStack;

  private constructor(
    options: UndoOptions,
    plan: Plan,
    at: number,
    resources: AsyncDisposableStack,
  ) {
    this.committedAt = at;
    this.#options = options;
    this.#plan = plan;
    this.#resources = resources;
  }

  /** Finds out what `apply` would do. It changes and locks no row. */
  static async prepare(options: UndoOptions): Promise<Undo> {
    const { signal, progress } = options;
    const resources = new AsyncDisposableStack();
    const adopt = (connection: Connection) => closeOnAbort(connection, signal, resources);
    const connect = async () => adopt(await options.connect());
    let logged: readonly LoggedTable[] = [];
    try {
      const primary = await TableReader.open(await connect());
      await lockPrimary(primary);
      await dropLeftoverAccounts(primary);
      const work = await openWorkDirectory(options.directory, options.host, resources);
      progress("Reading the transaction");
      const history = await History.open({ ...options, primary, connect, directory: work.path });
      const statements = new StatementFiles(work.path);
      const committedAt = await history.readTransaction(async (file, transaction) => {
        logged = await collectImages(file, transaction, (sql) => statements.add(sql));
        return transaction.at;
      });
      const decode = async (tables: readonly Table[]) => {
        progress("Starting a temporary server");
        const server = resources.use(await startDecoder(options, work));
        // Row events change the settings of the session that applies them.
        const applier = await TableReader.open(adopt(await server.connect()));
        await decodeImages(applier, tables, statements, progress);
        const decoder = await TableReader.open(adopt(await server.connect()));
        await prepareSource(decoder);
        await decoder.query("SET SESSION sort_buffer_size = 33554432");
        return decoder;
      };
      const plan = await createPlan({ ...options, history, primary, logged, decode });
      for (const { changes, percent } of pendingBatches(plan)) {
        progress(`Looking for conflicts: ${percent}%`);
        await previewBatch(plan, changes);
      }
      return new Undo(options, plan, committedAt, resources);
    } catch (error) {
      await resources.disposeAsync();
      throw reported(error, signal, logged);
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }

  counts(): readonly TableCounts[] {
    return countChanges(this.#plan);
  }

  samples(): Promise<readonly Sample[]> {
    return this.#reporting(() => Array.fromAsync(readSamples(this.#plan)));
  }

  /** Restores the pending rows. `pace` gets a line of progress before each batch, and may delay it. */
  apply(pace: (line: string) => Promise<void>): Promise<void> {
    const plan = this.#plan;
    return this.#reporting(async () => {
      // The operator may have taken long to decide, and not every TRUNCATE changes a fingerprint.
      await checkLaterStatements(plan.history, plan.gtid, plan.tables);
      for (const { changes, percent } of pendingBatches(plan)) {
        await pace(`Restoring the rows: ${percent}%`);
        await restoreBatch(plan, changes);
      }
    });
  }

  /** Creates a file that only its owner can read. */
  async saveConflicts(path: string): Promise<void> {
    using file = createPrivateFile(path);
    await this.#reporting(() => writeConflicts(this.#plan, file));
  }

  #reporting<T>(work: () => Promise<T>): Promise<T> {
    return work().catch((error) => {
      throw reported(error, this.#options.signal, this.#plan.tables);
    });
  }
}

/** MySQL then rolls the open batch back. */
function closeOnAbort(
  connection: Connection,
  signal: AbortSignal,
  resources: AsyncDisposableStack,
): Connection {
  const destroy = () => connection.destroy();
  resources.use(connection);
  signal.throwIfAborted();
  signal.addEventListener("abort", destroy);
  resources.defer(() => signal.removeEventListener("abort", destroy));
  return connection;
}

function reported(error: unknown, signal: AbortSignal, tables: readonly TableName[]): unknown {
  if (signal.aborted) return signal.reason;
  return error instanceof UndoRefusal ? error.withTables(tables) : withoutValues(error);
}
