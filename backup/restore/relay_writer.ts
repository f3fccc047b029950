/** Writes the planned transactions into relay logs, one file of bounded size at a time. */
import { Buffer } from "node:buffer";
import { compare, emptySet, type GtidSet, union } from "../../mysql/gtid.ts";
import type { StoredPiece } from "../archive/pieces.ts";
import { magic } from "../../mysql/binary_log/events.ts";
import { rotateEvent } from "../../mysql/binary_log/rotate_event.ts";
import { GtidCollector, holds, type LogFile } from "../../mysql/binary_log/log_file.ts";
import { DamagedObject } from "../repository/records.ts";

export interface RelayBatch {
  readonly path: string;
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
  const empty = () => ({ path: `${directory}/${crypto.randomUUID()}`, gtids: emptySet, bytes: 0 });
  let batch: RelayBatch = empty();
  let header: Uint8Array | null = null;
  let limit = firstBatchBytes;
  for await (const { piece, file } of pieces) {
    const continues = header !== null && Buffer.from(header).equals(file.header);
    const opening = continues
      ? []
      : [file.header.subarray(header === null ? 0 : magic.length), rotateEvent(file)];
    header = file.header;
    const content = ReadableStream.from(contentOf(file, piece, opening));
    await Deno.writeFile(batch.path, content, { append: true, mode: 0o600 });
    batch = { ...batch, gtids: union(batch.gtids, piece.gtids), bytes: batch.bytes + piece.bytes };
    if (batch.bytes < limit) continue;
    yield batch;
    batch = empty();
    header = null;
    limit = Math.min(batchBytesMax, 4 * limit);
  }
  if (header !== null) yield batch;
}

/** Transactions outside the plan never reach the applier, so it needs no stop condition. */
function* contentOf(
  file: LogFile,
  piece: StoredPiece,
  opening: readonly Uint8Array[],
): Generator<Uint8Array> {
  yield* opening;
  if (piece.whole) return yield* file.copy(file.header.length, file.size);
  const found = new GtidCollector();
  let start = 0;
  let end = 0;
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
