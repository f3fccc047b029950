/** Writes the planned transactions into relay log files, a bounded batch at a time. */
import { Buffer } from "node:buffer";
import { compare, emptySet, type GtidSet, union } from "../../mysql/gtid.ts";
import { GtidCollector, holds, type LogFile } from "../archive/log_file.ts";
import type { StoredPiece } from "../archive/pieces.ts";
import { DamagedObject } from "../repository/records.ts";

export interface RelayBatch {
  readonly paths: readonly string[];
  readonly gtids: GtidSet;
  readonly bytes: number;
}

/** The first batch is small, so that the applier starts early. */
const firstBatchBytes = 16 * 2 ** 20;
export const batchBytesMax = 256 * 2 ** 20;

export async function* relayBatches(
  pieces: AsyncIterable<{ readonly piece: StoredPiece; readonly file: LogFile }>,
  directory: string,
): AsyncGenerator<RelayBatch> {
  let batch: RelayBatch = { paths: [], gtids: emptySet, bytes: 0 };
  let header: Uint8Array = new Uint8Array();
  let [files, limit] = [0, firstBatchBytes];
  for await (const { piece, file } of pieces) {
    // The applier's logical clock restarts with every source file, so each gets a relay log of its own.
    const continues = batch.paths.length > 0 && Buffer.from(header).equals(file.header);
    const paths = continues ? batch.paths : [...batch.paths, `${directory}/${files++}`];
    header = file.header;
    const content = ReadableStream.from(contentOf(file, piece, continues));
    await Deno.writeFile(paths.at(-1)!, content, { append: true, mode: 0o600 });
    batch = { paths, gtids: union(batch.gtids, piece.gtids), bytes: batch.bytes + piece.bytes };
    if (batch.bytes < limit) continue;
    yield batch;
    batch = { paths: [], gtids: emptySet, bytes: 0 };
    limit = Math.min(batchBytesMax, 4 * limit);
  }
  if (batch.paths.length > 0) yield batch;
}

/** Transactions outside the plan never reach the applier, so it needs no stop condition. */
function* contentOf(file: LogFile, piece: StoredPiece, continues: boolean): Generator<Uint8Array> {
  if (!continues) yield file.header;
  if (piece.whole) return yield* file.copy(file.header.length, file.size);
  const found = new GtidCollector();
  let [start, end] = [0, 0];
  for (const transaction of file.transactions()) {
    if (!holds(piece.gtids, transaction)) continue;
    found.add(transaction);
    if (transaction.start !== end) {
      yield* file.copy(start, end);
      start = transaction.start;
    }
    end = transaction.end;
  }
  yield* file.copy(start, end);
  if (compare(found.set, piece.gtids) !== "equal") {
    throw new DamagedObject(piece.key, "lacks transactions that its record lists");
  }
}
