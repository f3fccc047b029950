/** Reads a period of the logs for its summary, from the archive, other members and the primary. It writes nothing. */
import { holds, type LogFile, type Transaction } from "../../mysql/binary_log/log_file.ts";
import type { Connection } from "../../mysql/client/client.ts";
import { emptySet, type GtidSet, subtract, union } from "../../mysql/gtid.ts";
import { quoteString } from "../../mysql/sql/quote.ts";
import { type Query, text } from "../../mysql/sql/rows.ts";
import type { TableName } from "../../mysql/verify/table.ts";
import { type Earlier, logsSince, precedingIn, readSince } from "../archive/find_on_server.ts";
import { readMemberLog } from "../archive/member_logs.ts";
import { openPieces, piecesIn, SegmentReader } from "../archive/pieces.ts";
import { type Statement, touchesTable } from "../archive/statement_text.ts";
import { isReadable, type Segment } from "../repository/catalog.ts";
import { DamagedObject } from "../repository/records.ts";
import type { Repository } from "../repository/repository.ts";
import { recordsOf } from "../repository/segments.ts";
import { mayOverlap } from "./log_start.ts";
import { type MappedTable, readOutline } from "./outline.ts";
import { ShapeReader } from "./shape_reader.ts";
import { type Period, Summarizer, type Summary } from "./summary.ts";

export interface PeriodOptions extends Period {
  /** A script may continue in other tables after `to`, so the reading ends only here. */
  readonly until: number;
  /** TABLE or DATABASE.TABLE. */
  readonly table: string | null;
  /** The segments of the current history, in the order of the log. */
  readonly archive:
    | { readonly repository: Repository; readonly segments: readonly Segment[] }
    | null;
  /** Logs in to the primary, with REPLICATION SLAVE. */
  readonly connect: () => Promise<Connection>;
  readonly earlier: Earlier;
  /** On any server that has the tables. */
  readonly query: Query;
  readonly progress: (bytesDone: number) => void;
}

/** A period is compared with this time before it. */
const comparedMs = 3_600_000;
/** Commit times do not rise strictly. */
const disorderMs = 2_000;

export async function summarizePeriod(options: PeriodOptions): Promise<Summary> {
  const { from, table, archive, query, progress } = options;
  const times = { from: from - comparedMs, to: options.until };
  const shapes = new ShapeReader(query);
  const concerns = (statement: Statement) => table === null || touchesTable(statement, table);
  // Comparing the names takes longer than reading a transaction.
  const wanted = new Map<string, boolean>();
  const isWanted = ({ schema, name }: Pick<MappedTable, "schema" | "name">) => {
    const key = `${schema}\0${name}`;
    if (wanted.size > 10_000) wanted.clear();
    if (!wanted.has(key)) wanted.set(key, concerns({ text: "", table: name, database: schema }));
    return wanted.get(key)!;
  };
  const summarizer = new Summarizer(options, isWanted);
  let bytesDone = 0;
  const read = async (file: LogFile, transaction: Transaction) => {
    if (transaction.at < times.from || transaction.at > times.to) return;
    const outline = await readOutline(file, transaction, (statement) => {
      if (concerns(statement)) summarizer.addStatement(transaction, statement);
    });
    if (outline.tables.size === 0) return;
    // Other tables may have the rest of a script, or the children of a deleted row.
    const hasWanted = shapes.hasRoom || outline.tables.values()
      .some((one) => one.verbs.has("DELETE") || one.verbs.size > 0 && isWanted(one));
    const counts = await shapes.count(file, transaction, outline, () => hasWanted);
    summarizer.add(transaction, counts, outline.marked, outline.thread);
  };

  let covered = emptySet;
  const parts = (archive?.segments ?? []).values()
    .flatMap((one) => mayOverlap(one, times) ? recordsOf([one]) : [one]);
  const records = archive && new SegmentReader(archive.repository);
  for (const segment of parts) {
    const { repository } = archive!;
    if (segment.damaged || !isReadable(segment, repository.recipients)) continue;
    try {
      const record = mayOverlap(segment, times) ? await records!.read(segment) : null;
      const pieces = record !== null
        ? piecesIn(record, subtract(segment.gtids, covered))
          .filter(({ firstAt, lastAt }) => lastAt >= times.from && firstAt <= times.to)
        : [];
      for await (const { piece, file } of openPieces(repository, pieces)) {
        for (const one of file.transactions()) if (holds(piece.gtids, one)) await read(file, one);
        covered = union(covered, piece.gtids);
        progress(bytesDone += file.size);
      }
      covered = union(covered, segment.gtids);
    } catch (error) {
      // The primary may still have those transactions.
      if (!(error instanceof DamagedObject)) throw error;
    }
  }
  for await (const { file, transactions } of readServers(options, covered, times.from)) {
    let firstAt = Infinity;
    for (const transaction of transactions) {
      firstAt = Math.min(firstAt, transaction.at);
      await read(file, transaction);
    }
    progress(bytesDone += file.size);
    if (Number.isFinite(firstAt) && firstAt > times.to + disorderMs) break;
  }
  const summary = summarizer.finish();
  const entries = await Array.fromAsync(summary.entries, async (entry) => {
    const hasUndo = entry.kind === "undone" || entry.kind === "partial";
    if (!hasUndo || entry.shape.verb !== "DELETE") return entry;
    const children = await cascadingChildren(query, entry.shape);
    return { ...entry, unrestoredChildren: children.filter((one) => !summarizer.hasUndoOf(one)) };
  });
  return { ...summary, entries, comparedFrom: times.from, isLimited: shapes.isLimited };
}

async function* readServers({ connect, earlier }: PeriodOptions, covered: GtidSet, since: number) {
  for (const log of await logsSince(connect, earlier, covered, since)) {
    yield* readMemberLog({ ...log, gtids: subtract(log.gtids, await precedingIn(log, since)) });
  }
  for await (const file of readSince(connect, covered, since)) {
    yield { file, transactions: file.transactions() };
  }
}

async function cascadingChildren(query: Query, { schema, name }: TableName): Promise<TableName[]> {
  const rows = await query(
    "SELECT DISTINCT CONSTRAINT_SCHEMA AS db, TABLE_NAME AS child " +
      "FROM information_schema.REFERENTIAL_CONSTRAINTS WHERE DELETE_RULE IN ('CASCADE', 'SET NULL') " +
      `AND UNIQUE_CONSTRAINT_SCHEMA = ${quoteString(schema)} ` +
      `AND REFERENCED_TABLE_NAME = ${quoteString(name)}`,
  );
  return rows.map((row) => ({ schema: text(row, "db"), name: text(row, "child") }));
}
