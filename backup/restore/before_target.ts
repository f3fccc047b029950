/**
 * Turns the GTID of `restore --before` into a GTID set. From MySQL 8.0, DROP DATABASE and DROP TABLE
 * first log each table outside InnoDB as a transaction of its own. The set ends before all of them.
 */
import { plural } from "../../lib/text.ts";
import { dataViewOf, eventType, readQuery } from "../../mysql/binary_log/events.ts";
import {
  bodyBytesMax,
  GtidCollector,
  gtidOf,
  holds,
  type LogFile,
  type Transaction,
} from "../../mysql/binary_log/log_file.ts";
import { has } from "../../mysql/capabilities.ts";
import { contains, count, type GtidSet, parse, subtract, union } from "../../mysql/gtid.ts";
import { parseVersion } from "../../mysql/version.ts";
import { openPieces, piecesOf, recordsWith } from "../archive/pieces.ts";
import { isSameName, parseStatement } from "../archive/statement_text.ts";
import { isReadable, type Segment, unionOf } from "../repository/catalog.ts";
import { DamagedObject } from "../repository/records.ts";
import type { Repository } from "../repository/repository.ts";
import { ColdObject } from "../repository/store.ts";
import type { Span } from "./time_cut.ts";
import type { Resolved } from "./time_target.ts";

/** A transaction that may be one of several of a DROP statement. */
interface Drop {
  readonly session: string;
  /** The start of the statement, in whole seconds. */
  readonly startedAt: number;
  readonly committedAt: number;
  /** For DROP DATABASE and its parts, the schema that is dropped. */
  readonly database: string;
  /** DROP DATABASE logs its parts with IF EXISTS. */
  readonly partsHaveIfExists: boolean;
  /** The statement's atomic part is its last. */
  readonly isLast: boolean;
}

/** Bounds the search if SET TIMESTAMP has put the start of the statement far into the past. */
const durationMsMax = 86_400_000;

/** The set at the target, or the reason why it is unknown. */
export async function resolveBefore(
  repository: Repository,
  segments: readonly Segment[],
  gtid: string,
): Promise<Resolved | string> {
  const named = await locate(repository, segments, gtid);
  if (named === null) return `${gtid} is not in the archive. It has expired or is not archived yet`;
  const { gtids, drop } = named;
  if (drop === null) return { gtids };
  const { parts: [first, ...others], isComplete } = await earlierParts(
    repository,
    segments,
    { gtids, drop },
  );
  const warnings = isComplete ? [] : [
    `the binary log before ${gtid} is unreadable, so its statement may have dropped tables earlier`,
  ];
  const moved = first === undefined ? null : await locate(repository, segments, first);
  if (moved === null) return { gtids, warnings };
  const between = Number(count(subtract(gtids, moved.gtids))) - 1 - others.length;
  const also = `. That also leaves out ${plural(between, "transaction")} of other sessions`;
  const notice = `the restore stops before ${first}, because MySQL logged the DROP of ${gtid} ` +
    `as several transactions, and this is the first${between > 0 ? also : ""}`;
  return { gtids: moved.gtids, warnings: [notice, ...warnings] };
}

/** The transactions before this one. Null if it is not archived. */
async function locate(repository: Repository, segments: readonly Segment[], gtid: string) {
  const wanted = parse(gtid);
  const intactFirst = segments.toSorted((a, b) => Number(a.damaged) - Number(b.damaged));
  for await (const piece of piecesOf(repository, intactFirst, wanted)) {
    const kept = new GtidCollector();
    let drop: Drop | null = null;
    for await (const { file } of openPieces(repository, [piece])) {
      for (const transaction of file.transactions()) {
        if (holds(wanted, transaction)) {
          drop = dropOf(file, transaction);
          break;
        }
        kept.add(transaction);
      }
    }
    return { gtids: union(piece.before, kept.set), drop };
  }
  return null;
}

/** Searches those of `gtids` that were committed since the statement began. */
async function earlierParts(
  repository: Repository,
  segments: readonly Segment[],
  { gtids, drop }: { readonly gtids: GtidSet; readonly drop: Drop },
): Promise<{ readonly parts: readonly string[]; readonly isComplete: boolean }> {
  const { session, startedAt, committedAt } = drop;
  const since = Math.max(Math.min(startedAt, committedAt), committedAt - durationMsMax);
  const isRecent = ({ lastAt }: Span) => lastAt >= since;
  const recent = segments.filter(isRecent);
  const intact = unionOf(recent.filter(({ damaged }) => !damaged));
  const needed = recent.filter((segment) => !segment.damaged || !contains(intact, segment.gtids));
  let parts: string[] = [];
  let isComplete = true;
  for (const record of recordsWith(needed, gtids).filter(isRecent)) {
    if (!isReadable(record, repository.recipients)) {
      isComplete = false;
      continue;
    }
    try {
      const pieces = await Array.fromAsync(piecesOf(repository, [record], gtids));
      for await (const { piece, file } of openPieces(repository, pieces.filter(isRecent))) {
        for (const transaction of file.transactions()) {
          if (!holds(piece.gtids, transaction)) continue;
          if (firstQueryOf(file, transaction)?.session !== session) continue;
          if (isPartOf(drop, dropOf(file, transaction))) parts.push(gtidOf(transaction));
          else parts = [];
        }
      }
      // Two members may have archived the same transactions.
      gtids = subtract(gtids, record.gtids);
    } catch (error) {
      // The restore may not need this piece. If it does, the plan or the replay reports it.
      if (!(error instanceof DamagedObject || error instanceof ColdObject)) throw error;
      isComplete = false;
    }
  }
  return { parts, isComplete };
}

/** For two transactions of one session. */
function isPartOf(drop: Drop, earlier: Drop | null): boolean {
  return earlier !== null && !earlier.isLast && earlier.startedAt === drop.startedAt &&
    isSameName(drop.database, earlier.database) &&
    earlier.partsHaveIfExists === drop.partsHaveIfExists;
}

/** Null for any other statement, and for a server that logs each DROP as one transaction. */
function dropOf(file: LogFile, transaction: Transaction): Drop | null {
  const read = parseVersion(file.serverVersion);
  const query = firstQueryOf(file, transaction);
  if (query === null || !read.ok || !has(read.version, "the data dictionary")) return null;
  const { text, database, undoable } = readQuery(file.body(query.event, bodyBytesMax));
  // The server generates the text of every DROP TABLE, but logs DROP DATABASE as it was typed.
  const isTable = text.startsWith("DROP TABLE ");
  const isSchema = !isTable &&
    parseStatement(text).some(({ shape }) => /^DROP (DATABASE|SCHEMA) /.test(shape));
  if (!isTable && !isSchema) return null;
  return {
    session: query.session,
    startedAt: file.timestamp(query.event),
    committedAt: transaction.at,
    database,
    partsHaveIfExists: isSchema || text.startsWith("DROP TABLE IF EXISTS "),
    isLast: isSchema || undoable,
  };
}

/** The DDL or the BEGIN, whose body starts with the connection's ID. Null if it is compressed. */
function firstQueryOf(file: LogFile, { source, start, end }: Transaction) {
  const [, event] = file.events(start, end);
  if (event?.type !== eventType.query) return null;
  return { event, session: `${source} ${dataViewOf(file.body(event, 4)).getUint32(0, true)}` };
}
