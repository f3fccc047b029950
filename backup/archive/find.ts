/** Searches the archived binary logs for transactions by table, text, time and row count. */
import { contains, emptySet, type GtidSet, subtract, union } from "../../mysql/gtid.ts";
import {
  isReadable,
  keysNeeded,
  type Segment,
  totalBytes,
  unionOf,
} from "../repository/catalog.ts";
import { DamagedObject } from "../repository/records.ts";
import type { Repository } from "../repository/repository.ts";
import { recordsOf } from "../repository/segments.ts";
import { mapAhead } from "../repository/streams.ts";
import { gtidOf, holds, type LogFile, type Transaction } from "../../mysql/binary_log/log_file.ts";
import type { RowVerb } from "../../mysql/binary_log/row_events.ts";
import { openPieces, piecesIn, type ReadRecord, SegmentReader } from "./pieces.ts";
import { indexedStatements } from "./statement_index.ts";
import { removesData, type Statement, touchesTable } from "./statement_text.ts";
import {
  type CountedStatement,
  statementsMax,
  statementsOf,
  summarizeStatements,
  totalRows,
} from "./statements.ts";

export interface Search {
  readonly table: string | null;
  /** Case-insensitive. */
  readonly text: string | null;
  /** Counted in `table`, if that is given. An unknown count matches too. */
  readonly minRows?: number | undefined;
  readonly since: number;
  readonly until: number;
  readonly limit: number;
  /** Can leave out a match by its time. */
  readonly keeps?: (at: number) => boolean;
  /** `bytesTotal` is infinite if it is unknown. */
  readonly progress?: (bytesDone: number, bytesTotal: number, matches: number) => void;
}

/** Of the whole transaction. A row that it changed twice counts twice. */
export interface RowCounts {
  readonly inserted: number;
  readonly updated: number;
  readonly deleted: number;
  /** False if it may have changed further rows, which the binary log does not list. */
  readonly complete: boolean;
}

export interface Match {
  readonly gtid: string;
  readonly at: number;
  /** Null if it is not archived. */
  readonly history: number | null;
  readonly statement: string;
  readonly rows: RowCounts;
  /** The number of tables with row events. */
  readonly tables: number;
  /** Whether it changed only rows, and the binary log has their old and new values. */
  readonly reversible: boolean;
  /** It is a batch of `xenon undo`. */
  readonly isUndo?: true;
  /** Of the server that logged it. */
  readonly serverVersion: string;
}

export interface Found {
  /** The last `limit` matches, oldest first. */
  readonly matches: readonly Match[];
  /** Whether there are or may be earlier matches. */
  readonly limited: boolean;
  /** Why parts of the archive were not searched. */
  readonly damage: readonly string[];
  /** The purged transactions that the archive lacks, if there are any, and the first commit after them. */
  readonly purged?: { readonly gtids: GtidSet; readonly until: number };
}

export interface FoundInArchive extends Found {
  /** The archived transactions, except those that the search needed and could not read. */
  readonly covered: GtidSet;
}

/** How far the search continues at its limit, to learn whether these are all matches. */
export const lookAheadBytes = 2 ** 26;
const recordsInFlight = 16;
const problemsMax = 100;

/** The search runs backwards, because mistakes are usually recent. */
export async function findTransactions(
  repository: Repository,
  segments: readonly Segment[],
  search: Search,
): Promise<FoundInArchive> {
  const inTime = ({ firstAt, lastAt }: Pick<Segment, "firstAt" | "lastAt">) =>
    lastAt >= search.since && firstAt <= search.until;
  let matches: Match[] = [];
  const damage: string[] = [];
  let searched: GtidSet = emptySet;
  // An intact duplicate makes a damaged segment unnecessary.
  const intact = unionOf(segments.filter(({ damaged }) => !damaged));
  const { recipients } = repository;
  if (!segments.some((segment) => isReadable(segment, recipients))) {
    repository.assertKeysFor(segments);
  }
  const candidates = segments.filter(inTime);
  const records = candidates.toReversed().values()
    .flatMap((segment) => [...recordsOf([segment])].reverse()).filter(inTime);
  let bytesTotal = totalBytes(recordsOf(candidates).filter(inTime));
  let bytesDone = 0;
  let bytesAhead = 0;
  let unreadable = emptySet;
  const covered = () => union(subtract(unionOf(segments), unreadable), searched);
  const note = ({ gtids }: Segment, problem: string) => {
    unreadable = union(unreadable, gtids);
    if (damage.length < problemsMax && !damage.includes(problem)) damage.push(problem);
  };
  const reader = new SegmentReader(repository);
  const read = async (segment: Segment) => {
    if (!isReadable(segment, recipients)) return `the key file lacks ${keysNeeded([segment])[0]}`;
    if (segment.damaged && contains(intact, segment.gtids)) return null;
    try {
      const record = await reader.read(segment);
      return mayMatch(repository, record, search) ? { ...record, statements: undefined } : null;
    } catch (error) {
      if (error instanceof DamagedObject) return error.message;
      throw error;
    }
  };
  const readAhead = mapAhead(records, recordsInFlight, async (segment) => ({
    segment,
    record: await read(segment),
  }));
  for await (const { segment, record } of readAhead) {
    if (record === null || typeof record === "string") {
      if (record !== null) note(segment, record);
      search.progress?.(bytesDone, bytesTotal -= segment.bytes, matches.length);
      continue;
    }
    try {
      const pieces = [...piecesIn(record, subtract(segment.gtids, searched))];
      for await (const opened of openPieces(repository, pieces.filter(inTime).reverse())) {
        if (matches.length === search.limit) bytesAhead += opened.piece.bytes;
        matches = [...await matchesIn(opened.file, opened.piece, search), ...matches];
        searched = union(searched, opened.piece.gtids);
        if (matches.length > search.limit || bytesAhead > lookAheadBytes) {
          return {
            matches: matches.slice(-search.limit),
            limited: true,
            damage,
            covered: covered(),
          };
        }
        search.progress?.(bytesDone += opened.piece.bytes, bytesTotal, matches.length);
      }
    } catch (error) {
      if (!(error instanceof DamagedObject)) throw error;
      note(segment, error.message);
    }
  }
  return { matches, limited: false, damage, covered: covered() };
}

/** False if the index of the record rules out a match. */
export function mayMatch(repository: Repository, record: ReadRecord, search: Search): boolean {
  const words = `${search.table ?? ""} ${search.text ?? ""}`.toLowerCase().match(/\w+/g) ?? [];
  const index = indexedStatements(repository, record, words);
  if (index === null || (hasEnoughRows(0, search) && matching([], search) !== null)) return true;
  let sqlCount = 0;
  return index.some((statement) => {
    const mayBeIncomplete = statement.table === null && ++sqlCount >= statementsMax;
    // Indexes up to 0.7.0 count no rows for DROP COLUMN.
    const rows = statement.table === null && removesData(statement.text) ? null : statement.rowsMax;
    return mayBeIncomplete ||
      (hasEnoughRows(rows, search) && matching([statement], search) !== null);
  });
}

/** Goes backwards, until it has one match more than the limit, which shows that there are earlier ones. */
export async function matchesIn(
  file: LogFile,
  { gtids, history }: Pick<Match, "history"> & { readonly gtids: GtidSet },
  search: Search,
): Promise<readonly Match[]> {
  const found: Match[] = [];
  const isWanted = (one: Transaction) =>
    one.at >= search.since && one.at <= search.until && holds(gtids, one);
  for (const transaction of file.backwards(isWanted)) {
    const { at } = transaction;
    const all = await statementsOf(file, transaction, (one) => matching([one], search) !== null);
    // Comparing names costs more than this.
    if (!hasEnoughRows(totalRows(all), search)) continue;
    const statements = matching(all, search);
    if (statements === null || !hasEnoughRows(totalRows(ofTable(all, search)), search)) continue;
    if (search.keeps?.(at) === false) continue;
    found.push({
      gtid: gtidOf(transaction),
      at,
      history,
      statement: summarizeStatements(statements),
      ...changesOf(all),
      ...all.some(({ text }) => /^SAVEPOINT .xenon_undo/.test(text)) && { isUndo: true },
      serverVersion: file.serverVersion,
    });
    if (found.length > search.limit) break;
  }
  return found.reverse();
}

function changesOf(
  all: readonly CountedStatement[],
): Pick<Match, "rows" | "tables" | "reversible"> {
  const ofRows = all.filter(({ verb }) => verb !== null);
  const count = (wanted: RowVerb) =>
    ofRows.filter(({ verb }) => verb === wanted).reduce((sum, { rows }) => sum + (rows ?? 0), 0);
  return {
    rows: {
      inserted: count("INSERT"),
      updated: count("UPDATE"),
      deleted: count("DELETE"),
      complete: totalRows(all) !== null,
    },
    tables: new Set(ofRows.map(({ database, table }) => `${database}\0${table}`)).size,
    reversible: ofRows.length > 0 && all.every(({ reversible }) => reversible),
  };
}

function hasEnoughRows(rows: number | null, { minRows = 0 }: Search): boolean {
  return rows === null || rows >= minRows;
}

function ofTable<T extends Statement>(all: readonly T[], { table }: Search): readonly T[] {
  return table === null ? all : all.filter((statement) => touchesTable(statement, table));
}

/** The statements to show; null if the transaction does not match. */
function matching<T extends Statement>(all: readonly T[], search: Search): readonly T[] | null {
  const { table, text } = search;
  const candidates = ofTable(all, search);
  if (text === null) return table !== null && candidates.length === 0 ? null : candidates;
  const normal = (sql: string) => sql.replace(/[`"]/g, "").replace(/\s+/g, " ").toLowerCase();
  const found = candidates.filter((statement) =>
    statement.isUndecodable && /\P{ASCII}/u.test(text) ||
    normal(statement.text).includes(normal(text))
  );
  return found.length === 0 ? null : found;
}
