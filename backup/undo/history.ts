/** Reads one transaction and the statements after it: from the archive, and the rest from the primary. */
import {
  GtidCollector,
  gtidOf,
  holds,
  type LogFile,
  type Transaction,
} from "../../mysql/binary_log/log_file.ts";
import { readPreviousGtids } from "../../mysql/binary_log/previous_gtids.ts";
import type { Connection } from "../../mysql/client/client.ts";
import {
  contains,
  emptySet,
  formatLine,
  type GtidSet,
  intersect,
  isEmpty,
  parse,
  subtract,
  union,
} from "../../mysql/gtid.ts";
import { text } from "../../mysql/sql/rows.ts";
import type { TableReader } from "../../mysql/verify/table_reader.ts";
import {
  type OpenPiece,
  openPieces,
  piecesOf,
  recordsWith,
  SegmentReader,
} from "../archive/pieces.ts";
import { indexedStatements } from "../archive/statement_index.ts";
import { type Statement, statementsOf } from "../archive/statements.ts";
import { isReadable, originOf, type Segment } from "../repository/catalog.ts";
import { readCatalog } from "../repository/catalog_reader.ts";
import { DamagedObject } from "../repository/records.ts";
import type { Repository } from "../repository/repository.ts";
import { LogDownload } from "./primary_log.ts";
import { UndoRefusal } from "./refusal.ts";

export interface HistoryOptions {
  readonly gtid: string;
  readonly repository: Repository | null;
  readonly primary: TableReader;
  readonly connect: () => Promise<Connection>;
  readonly directory: string;
  readonly signal: AbortSignal;
}

export interface LaterStatement extends Statement {
  readonly gtid: string;
}

export class History {
  readonly #options: HistoryOptions;
  readonly #segments: readonly Segment[];
  /** By history: the transactions from before archiving began. */
  readonly #origins: ReadonlyMap<number, GtidSet>;
  /** The transactions that precede the wanted one, or have been read. */
  #covered = emptySet;

  private constructor(
    options: HistoryOptions,
    segments: readonly Segment[],
    origins: ReadonlyMap<number, GtidSet>,
  ) {
    this.#options = options;
    this.#segments = segments;
    this.#origins = origins;
  }

  static async open(options: HistoryOptions): Promise<History> {
    const { repository } = options;
    if (repository === null) return new History(options, [], new Map());
    const catalog = await readCatalog(repository);
    const origins = new Map(catalog.histories.map((one) => [one.number, originOf(catalog, one)]));
    const usable = catalog.segments.filter((segment) =>
      !segment.damaged && origins.has(segment.history) && isReadable(segment, repository.recipients)
    );
    return new History(options, usable.toSorted((a, b) => b.history - a.history), origins);
  }

  async readTransaction<T>(read: (file: LogFile, found: Transaction) => Promise<T>): Promise<T> {
    const { gtid } = this.#options;
    const wanted = parse(gtid);
    const executed = await this.#gtids("executed");
    if (!contains(executed, wanted)) {
      throw new UndoRefusal("unknown", "the primary has not executed this transaction");
    }
    for (const segment of this.#segments) {
      const origin = this.#origins.get(segment.history)!;
      if (!contains(segment.gtids, wanted)) {
        const through = union(origin, union(segment.before, segment.gtids));
        if (!contains(through, wanted)) this.#cover(through);
        continue;
      }
      for await (const { piece, file } of this.#pieces(segment, wanted)) {
        const found = this.#locate(file);
        if (found === null) continue;
        this.#cover(union(origin, piece.before));
        return await read(file, found);
      }
    }
    this.#cover(await this.#beforeFileOf(wanted));
    const download = await this.#download(subtract(executed, this.#covered), gtid);
    for (const file of download.files()) {
      const found = this.#locate(file);
      if (found !== null) return await read(file, found);
    }
    throw gap(wanted);
  }

  /** Those that the primary has executed since the transaction, or since the previous call. */
  async *laterStatements(
    matches: (statement: Statement) => boolean,
  ): AsyncGenerator<LaterStatement> {
    const { repository } = this.#options;
    const executed = await this.#gtids("executed");
    const reader = repository && new SegmentReader(repository);
    for (const segment of recordsWith(this.#segments, subtract(executed, this.#covered))) {
      const wanted = subtract(intersect(segment.gtids, executed), this.#covered);
      if (isEmpty(wanted)) continue;
      const record = await reader!.read(segment).catch((error) => {
        if (!(error instanceof DamagedObject)) throw error;
      });
      if (record === undefined) continue;
      if (indexedStatements(repository!, record)?.some(matches) === false) {
        this.#cover(wanted);
        continue;
      }
      for await (const { piece, file } of this.#pieces(segment, wanted)) {
        yield* statementsIn(file, piece.gtids, matches);
        this.#cover(piece.gtids);
      }
    }
    const rest = subtract(executed, this.#covered);
    if (isEmpty(rest)) return;
    const download = await this.#download(rest, null);
    if (!contains(download.received, rest)) throw gap(subtract(rest, download.received));
    for (const file of download.files()) yield* statementsIn(file, rest, matches);
  }

  /** Stops at a damaged piece, whose transactions the primary may still have. */
  async *#pieces(segment: Segment, wanted: GtidSet): AsyncGenerator<OpenPiece> {
    const { repository, directory, signal } = this.#options;
    signal.throwIfAborted();
    try {
      yield* openPieces(repository!, piecesOf(repository!, [segment], wanted), directory);
    } catch (error) {
      if (!(error instanceof DamagedObject)) throw error;
    }
  }

  #locate(file: LogFile): Transaction | null {
    const through = new GtidCollector();
    for (const transaction of file.transactions()) {
      through.add(transaction);
      if (gtidOf(transaction) !== this.#options.gtid) continue;
      this.#cover(through.set);
      return transaction;
    }
    return null;
  }

  async #beforeFileOf(wanted: GtidSet): Promise<GtidSet> {
    const query = (sql: string) => this.#options.primary.query(sql);
    const purged = await this.#gtids("purged");
    if (contains(purged, wanted)) throw gap(wanted);
    for (const row of (await query("SHOW BINARY LOGS")).toReversed()) {
      const previous = parse(await readPreviousGtids(query, text(row, "Log_name")) ?? "");
      if (!contains(previous, wanted)) return union(previous, purged);
    }
    throw gap(wanted);
  }

  async #download(wanted: GtidSet, target: string | null): Promise<LogDownload> {
    const { connect, directory } = this.#options;
    const purged = intersect(wanted, await this.#gtids("purged"));
    if (!isEmpty(purged)) throw gap(purged);
    const download = await LogDownload.run(await connect(), { directory, wanted, target });
    this.#cover(download.received);
    return download;
  }

  #cover(gtids: GtidSet): void {
    this.#covered = union(this.#covered, gtids);
  }

  async #gtids(which: "executed" | "purged"): Promise<GtidSet> {
    const [row = {}] = await this.#options.primary.query(
      "SELECT @@GLOBAL.gtid_executed AS executed, @@GLOBAL.gtid_purged AS purged",
    );
    return parse(text(row, which));
  }
}

async function* statementsIn(
  file: LogFile,
  wanted: GtidSet,
  matches: (statement: Statement) => boolean,
): AsyncGenerator<LaterStatement> {
  for (const transaction of file.transactions()) {
    if (!holds(wanted, transaction)) continue;
    for (const statement of await statementsOf(file, transaction)) {
      if (matches(statement)) yield { ...statement, gtid: gtidOf(transaction) };
    }
  }
}

function gap(missing: GtidSet): UndoRefusal {
  return new UndoRefusal(
    "gap",
    "the transaction and all later ones must be read, but neither the archive nor the primary's " +
      `binary log has ${formatLine(missing)}`,
  );
}
