/** Finds rare statements, such as DDL, among given transactions: in the archive, and then on the primary. */
import { holds, type LogFile } from "../../mysql/binary_log/log_file.ts";
import type { Connection } from "../../mysql/client/client.ts";
import { type GtidSet, intersect, isEmpty, subtract } from "../../mysql/gtid.ts";
import type { Segment } from "../repository/catalog.ts";
import type { Repository } from "../repository/repository.ts";
import { mapAhead } from "../repository/streams.ts";
import { readSince } from "./find_on_server.ts";
import { openPieces, piecesIn, recordsWith, SegmentReader } from "./pieces.ts";
import { readGtidSets } from "./server_log.ts";
import { indexedStatements } from "./statement_index.ts";
import type { Statement } from "./statement_text.ts";
import { statementsOf } from "./statements.ts";

export interface Logs {
  readonly repository: Repository;
  /** Of one lineage. */
  readonly segments: readonly Segment[];
  /** Logs in to the primary. The account needs only REPLICATION SLAVE. */
  readonly connect: () => Promise<Connection>;
}

/** The search must stay much shorter than a restore. */
const bytesMax = 2 ** 28;
const matchesMax = 50_000;
const recordsInFlight = 16;

/** In the order of the binary log. Rejects unless it has searched all of `gtids`. */
export async function findStatements(
  { repository, segments, connect }: Logs,
  gtids: GtidSet,
  matches: (statement: Statement) => boolean,
): Promise<readonly Statement[]> {
  const found: Statement[] = [];
  let bytes = 0;
  let lastAt = 0;
  const search = async (file: LogFile, wanted: GtidSet, notBefore = 0) => {
    bytes += file.size;
    if (bytes > bytesMax || found.length > matchesMax) {
      throw new Error("the binary log is too long");
    }
    for (const transaction of file.transactions()) {
      if (!holds(wanted, transaction)) continue;
      for (const statement of (await statementsOf(file, transaction)).filter(matches)) {
        if (transaction.at < notBefore) throw new Error("the archive has a gap");
        found.push(statement);
        lastAt = transaction.at;
      }
    }
  };
  const reader = new SegmentReader(repository);
  const records = mapAhead(recordsWith(segments, gtids), recordsInFlight, async (segment) => {
    const record = await reader.read(segment);
    const mayMatch = indexedStatements(repository, record)?.some(matches) ?? true;
    return { usable: segment.gtids, record: mayMatch ? record : null };
  });
  let rest = gtids;
  for await (const { usable, record } of records) {
    const pieces = record === null ? [] : piecesIn(record, intersect(usable, rest));
    for await (const { file, piece } of openPieces(repository, pieces)) {
      await search(file, piece.gtids);
    }
    rest = subtract(rest, usable);
  }
  if (isEmpty(rest)) return found;
  await using connection = await connect();
  const query = (sql: string) => connection.query(sql, { deadlineMs: 60_000 });
  const { executed, purged } = await readGtidSets(query);
  if (!isEmpty(intersect(rest, purged))) throw new Error("some binary logs are gone");
  const archivedUntil = lastAt;
  for await (const file of readSince(connect, subtract(executed, rest), 0)) {
    await search(file, rest, archivedUntil);
  }
  return found;
}
