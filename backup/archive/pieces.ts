/** Reads archived pieces back: their records, and their content. */
import {
  contains,
  count,
  type GtidSet,
  intersect,
  isEmpty,
  parse,
  subtract,
  union,
} from "../../mysql/gtid.ts";
import { type Encrypted, type Segment, unionOf } from "../repository/catalog.ts";
import { CatalogReader, readCatalog, storeDirectoryOf } from "../repository/catalog_reader.ts";
import { DamagedObject, keys, padded, type Piece, segmentSchema } from "../repository/records.ts";
import type { Repository } from "../repository/repository.ts";
import { mapAhead } from "../repository/streams.ts";
import { LogFile } from "../../mysql/binary_log/log_file.ts";

export interface StoredPiece extends Encrypted, Omit<Piece, "gtids"> {
  readonly key: string;
  readonly history: number;
  /** The transactions to use. The piece may hold others too. */
  readonly gtids: GtidSet;
  /** The transactions that precede the piece, except those of `originOf`. */
  readonly before: GtidSet;
  /** True if `gtids` is all that the piece holds. */
  readonly whole: boolean;
}

export interface OpenPiece {
  readonly piece: StoredPiece;
  readonly file: LogFile;
}

const downloadsInFlight = 4;
/** An archive that is not merged yet has more pieces than fit in memory. */
const piecesPerBatch = 1_000;
/** For a smaller piece, a stream and a temporary file cost more than its content. */
const inMemoryBytesMax = 2 ** 18;

/** The number of earlier transactions sorts the segments for a restore with stock tools. */
export function newSegmentName(before: GtidSet): string {
  return `${padded(count(before), 15)}-${crypto.randomUUID().slice(0, 8)}`;
}

/** The pieces of these segments that hold any of `wanted`, or all of them. No transaction appears twice. */
export async function* piecesOf(
  repository: Repository,
  segments: readonly Segment[],
  wanted: GtidSet = unionOf(segments),
): AsyncGenerator<StoredPiece> {
  const relevant = segments.filter(({ gtids }) => !isEmpty(intersect(gtids, wanted)));
  const reader = new CatalogReader(repository);
  const lists = mapAhead(relevant, downloadsInFlight, async (segment) => {
    const key = keys.segment(segment);
    const pieceList = segment.pieceList ?? (await repository.read(segmentSchema, key))?.pieces;
    const source = pieceList
      ? { ...segment, pieceList }
      : mergedWith((await reader.read()).segments, segment);
    if (source === undefined) throw new DamagedObject(key, "is missing");
    return { source, usable: segment.gtids };
  });
  for await (const { source, usable } of lists) {
    yield* selectPieces(source, intersect(usable, wanted));
    wanted = subtract(wanted, usable);
  }
}

function* selectPieces(segment: Segment, wanted: GtidSet): Generator<StoredPiece> {
  const { history, recipients, pieceList } = segment;
  let { before } = segment;
  for (const [index, piece] of (pieceList ?? []).entries()) {
    const covered = parse(piece.gtids);
    const gtids = intersect(covered, wanted);
    const whole = contains(gtids, covered);
    if (!isEmpty(gtids)) {
      yield {
        ...piece,
        key: keys.piece(segment, index),
        history,
        recipients,
        gtids,
        before,
        whole,
      };
    }
    before = union(before, covered);
  }
}

/** The merged segment that holds these transactions. */
function mergedWith(
  segments: readonly Segment[],
  { history, gtids }: Pick<Segment, "history" | "gtids">,
): Segment | undefined {
  return segments.find((segment) =>
    segment.merged && segment.history === history && contains(segment.gtids, gtids)
  );
}

/** Like `downloadPieces`, and continues in the merged pieces if these have been merged and deleted meanwhile. */
export async function* openPieces(
  repository: Repository,
  pieces: Iterable<StoredPiece> | AsyncIterable<StoredPiece>,
  parentDirectory?: string,
): AsyncGenerator<OpenPiece> {
  const batch: StoredPiece[] = [];
  for await (const piece of pieces) {
    if (batch.push(piece) === piecesPerBatch) {
      yield* openBatch(repository, batch.splice(0), parentDirectory);
    }
  }
  yield* openBatch(repository, batch, parentDirectory);
}

async function* openBatch(
  repository: Repository,
  pieces: readonly StoredPiece[],
  parentDirectory?: string,
): AsyncGenerator<OpenPiece> {
  const pending = joinRepeated(pieces);
  let done = 0;
  try {
    for await (const opened of downloadPieces(repository, pending, parentDirectory)) {
      yield opened;
      done++;
    }
  } catch (error) {
    if (!(error instanceof DamagedObject)) throw error;
    const { segments } = await readCatalog(repository);
    const current = new Set(segments.map(storeDirectoryOf));
    const moved = pending.slice(done).flatMap((piece) => {
      const merged = current.has(piece.key.replace(/\d+$/, ""))
        ? undefined
        : mergedWith(segments, piece);
      return merged === undefined ? [piece] : [...selectPieces(merged, piece.gtids)];
    });
    if (moved[0] === pending[done]) throw error;
    yield* openBatch(repository, moved, parentDirectory);
  }
}

/** Neighbors that are now in one merged piece need only one download. */
function joinRepeated(pieces: readonly StoredPiece[]): readonly StoredPiece[] {
  const joined: StoredPiece[] = [];
  for (const piece of pieces) {
    const earlier = joined.at(-1)?.key === piece.key ? joined.pop() : undefined;
    joined.push(earlier ? { ...piece, gtids: union(earlier.gtids, piece.gtids) } : piece);
  }
  return joined;
}

/** Downloads pieces ahead of their use. Each file is deleted when the next one is requested. */
export async function* downloadPieces(
  repository: Repository,
  pieces: Iterable<StoredPiece> | AsyncIterable<StoredPiece>,
  parentDirectory?: string,
): AsyncGenerator<OpenPiece> {
  // Mode 0700: the files are decrypted.
  const directory = await Deno.makeTempDir({
    prefix: "xenon-binlog-",
    ...parentDirectory === undefined ? {} : { dir: parentDirectory },
  });
  try {
    const downloads = mapAhead(pieces, downloadsInFlight, async (piece, index) => {
      repository.assertKeysFor([piece]);
      if (piece.bytes <= inMemoryBytesMax) {
        return {
          piece,
          path: piece.key,
          content: await repository.downloadSmall(piece.key, piece.parts),
        };
      }
      const path = `${directory}/${index}`;
      await Deno.writeFile(path, ReadableStream.from(repository.download(piece.key, piece.parts)));
      return { piece, path };
    });
    for await (const { piece, path, content } of downloads) {
      using file = new LogFile(path, content ?? Deno.openSync(path));
      if (content === undefined) await Deno.remove(path);
      yield { piece, file };
    }
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}
