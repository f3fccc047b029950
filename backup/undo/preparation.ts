/** The steps from a selection to its ordered changes, and the resources that they need. */
import type { Connection } from "../../mysql/client/client.ts";
import { quoteTable } from "../../mysql/facts/engines.ts";
import { TableReader } from "../../mysql/verify/table_reader.ts";
import type { Members } from "../archive/member_logs.ts";
import type { Repository } from "../repository/repository.ts";
import { dropLeftoverAccounts } from "../table_import/import_tables.ts";
import { prepareSource } from "../table_import/session.ts";
import type { TemporaryServer } from "../temporary/server.ts";
import { cascadingAncestors, type Define } from "./cascades.ts";
import type { ChangedTable } from "./changes.ts";
import { checkLogged, checkVersion, lockPrimary, withStoredNames } from "./checks.ts";
import { decodeImages, type DecoderOptions, startDecoder } from "./decoder.ts";
import { History, timeProbesMax } from "./history.ts";
import { writeImages } from "./images.ts";
import type { NumberPages } from "./number_pages.ts";
import { orderChanges, prepareSession } from "./plan.ts";
import { type Refuse, UndoRefusal, withoutValues } from "./refusal.ts";
import { alterationRefusal, redefinitionRefusal } from "./rules.ts";
import { Scan, type ScanOptions } from "./scan.ts";
import type { Selection } from "./selection.ts";
import { ShapeReader } from "./shape_reader.ts";
import { isSameTable } from "./shapes.ts";
import { openStorage } from "./storage.ts";
import type { Warning } from "./surroundings.ts";
import { type Definition, readTable } from "./tables.ts";
import { openWorkDirectory, type WorkDirectory } from "./work_files.ts";

export interface UndoOptions extends DecoderOptions {
  readonly selection: Selection;
  /** Without one, the binary log of a member must still have the selection. */
  readonly repository: Repository | null;
  /** Opens a connection to the primary with all privileges, at most `connectionsFor` times. */
  readonly connect: () => Promise<Connection>;
  /** Is called only if the archive and the primary lack transactions. */
  readonly members?: Members;
  /** For the temporary server. */
  readonly directory: string;
  /** The lines contain no row values. */
  readonly progress: (line: string) => void;
  /** Is called repeatedly while large temporary tables grow, and throws if their disk is nearly full. */
  readonly checkPrimaryDisk: () => Promise<void>;
}

/** One for the statements, one for each pass over the binary log, and those that look up times. */
export function connectionsFor({ range }: Selection): number {
  return 3 + ("from" in range ? timeProbesMax : 2);
}

export class Preparation implements AsyncDisposable {
  /** For a review: one refusal for each reason and table. */
  readonly refusals = new Map<string, UndoRefusal>();
  readonly #options: UndoOptions;
  /** An undo continues as a review after a refusal for DDL, to find out whether `--sql` would work. */
  #isForReview: boolean;
  #refusedDdl: UndoRefusal | null = null;
  readonly #resources = new AsyncDisposableStack();
  #isRead = false;
  #scan: Scan | null = null;
  #warnings: () => readonly Warning[] = () => [];

  constructor(options: UndoOptions, purpose: "undo" | "review") {
    this.#options = options;
    this.#isForReview = purpose === "review";
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }

  /** By the binary log that has been read so far. */
  warnings(): readonly Warning[] {
    return this.#warnings();
  }

  /** Changes and locks no row. */
  async readChanges() {
    const changes = await this.#readChanges().catch((error) => {
      throw this.#refusedDdl ?? error;
    });
    const refusal = this.#refusedDdl;
    this.#isRead = true;
    if (refusal === null) return changes;
    refusal.hasSql = refusal.tables.every((one) =>
      changes.tables.some((own) => isSameTable(one, own))
    );
    throw refusal;
  }

  async #readChanges() {
    const options = this.#options;
    const refuse = this.#refuse;
    const connect = async () => this.#adopt(await options.connect());
    const primary = await TableReader.open(await connect());
    await lockPrimary(primary);
    await dropLeftoverAccounts(primary);
    checkVersion(primary);
    const settings = await prepareSession(primary);
    const selection = await withStoredNames(primary, options.selection);
    const work = await openWorkDirectory(options.directory, options.host, this.#resources);
    const decoder = this.#resources.use(startDecoder(options, work));
    const define = definitionsOn(primary, { settings, ignored: selection.ignored });
    const storage = openStorage(work.path, this.#resources);
    const parts = {
      ...options,
      selection,
      primary,
      connect,
      members: () => this.#members(),
      refuse,
      define,
      shapes: new ShapeReader((sql) => primary.query(sql)),
      ancestors: await cascadingAncestors(selection.tables, define),
      storage,
      directory: work.path,
    };

    options.progress("Reading the binary log");
    const history = this.#resources.use(await History.open(parts));
    const scan = await this.#readLog(history, { ...parts, beginsAt: history.beginsAt });
    for (const log of scan.selected) {
      await checkLogged(primary, log, scan.selected, refuse);
      if (this.#isForReview) refuse(redefinitionRefusal(log));
    }
    await scan.checkKeptCascades();
    const [refusal] = this.refusals.values();
    if (refusal && ![...scan.selected].some(({ layouts }) => layouts.size > 0)) throw refusal;
    const extent = scan.close();
    const readLaterWork = async (bytesMax?: number) => {
      const bytes = await history.readNew(scan, bytesMax);
      for (const log of scan.selected) refuse(alterationRefusal(log));
      return bytes;
    };
    const changes = await this.#decode(scan, decoder.ready, work, storage.pages);
    this.#warnings = () => scan.surroundings.warnings(history.reading);
    return { ...changes, extent, primary, settings, readLaterWork };
  }

  /** Removes row values from an error of `work`, and tells a refusal what to restore instead. */
  async reporting<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      this.#options.signal.throwIfAborted();
      if (!(error instanceof UndoRefusal)) throw withoutValues(error);
      throw this.#scan === null ? error : error.within(this.#scan.known);
    }
  }

  readonly #refuse: Refuse = (refusal) => {
    if (refusal === null) return;
    if (!this.#isForReview) {
      if (refusal.reason !== "ddl" || this.#isRead) throw refusal;
      this.#isForReview = true;
      this.#refusedDdl = refusal;
    }
    const key = keyOf(refusal);
    if (!this.refusals.has(key)) this.refusals.set(key, refusal);
  };

  /** A second pass reads the rows from before a column was added. */
  async #readLog(history: History, options: ScanOptions): Promise<Scan> {
    this.#scan = new Scan(options);
    await history.readAll(this.#scan);
    const added = this.#scan.addedColumns();
    if (added.size > 0) {
      this.#scan = new Scan(options, added);
      await history.readAll(this.#scan);
    }
    return this.#scan;
  }

  async #decode(
    scan: Scan,
    starting: Promise<TemporaryServer>,
    work: WorkDirectory,
    pages: NumberPages,
  ) {
    const { progress } = this.#options;
    const widens = this.refusals.values().some(({ reason }) => reason === "ddl");
    progress("Starting a temporary server");
    const server = await starting;
    // Row events change the settings of the session that applies them.
    const applier = await TableReader.open(this.#adopt(await server.connect()));
    const logs = [...scan.selected].filter(({ layouts }) => layouts.size > 0);
    const tables: ChangedTable[] = [];
    let first = 0;
    for (const [index, log] of logs.entries()) {
      try {
        const images = writeImages(log, { index, first, pages }, scan.format!);
        await decodeImages(applier, images, { directory: work.path, progress, widens });
        tables.push(images.table);
        first += images.table.records.length;
      } catch (error) {
        const hasOthers = tables.length > 0 || log !== logs.at(-1);
        if (!(error instanceof UndoRefusal && this.#isForReview && hasOthers)) throw error;
        const message = `${error.message}. No row of that table is included, so a transaction ` +
          "that also changed other tables is undone in part";
        const refusal = new UndoRefusal(error.reason, message, [log.table]);
        this.refusals.set(keyOf(refusal), refusal);
      }
    }
    const decoder = await TableReader.open(this.#adopt(await server.connect()));
    await prepareSource(decoder);
    await decoder.query("SET SESSION sort_buffer_size = 33554432");
    progress("Ordering the rows");
    return await orderChanges(decoder, tables, pages, this.#refuse);
  }

  async #members(): ReturnType<Members> {
    return (await this.#options.members?.() ?? []).map(({ id, connect }) => ({
      id,
      connect: async () => this.#adopt(await connect()),
    }));
  }

  /** An interruption closes the connection, and MySQL then rolls the open batch back. */
  #adopt(connection: Connection): Connection {
    const { signal } = this.#options;
    const destroy = () => connection.destroy();
    this.#resources.use(connection);
    signal.throwIfAborted();
    signal.addEventListener("abort", destroy);
    this.#resources.defer(() => signal.removeEventListener("abort", destroy));
    return connection;
  }
}

/** Reads each table once, so that all passes share its columns and its fingerprint. */
function definitionsOn(primary: TableReader, options: Parameters<typeof readTable>[2]): Define {
  const definitions = new Map<string, Definition | null>();
  return async (table) => {
    const key = quoteTable(table);
    if (!definitions.has(key)) definitions.set(key, await readTable(primary, table, options));
    return definitions.get(key) ?? null;
  };
}

function keyOf({ reason, tables }: UndoRefusal): string {
  return `${reason} ${tables.map(quoteTable)}`;
}
