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
import { type Catalog, type Encrypted, type Segment, unionOf } from "../repository/catalog.ts";
import { readCatalog, recordKeyOf, storeDirectoryOf } from "../repository/catalog_reader.ts";
import {
  DamagedObject,
  keys,
  padded,
  type Piece,
  type SegmentRecord,
  segmentSchema,
} from "../repository/records.ts";
import type { Repository } from "../repository/repository.ts";
import { recordsOf } from "../repository/segments.ts";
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
const piecesPerBatch = 250;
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
  const reader = new SegmentReader(repository);
  const lists = mapAhead(recordsWith(segments, wanted), downloadsInFlight, async (segment) => {
    const { statements: _, ...record } = await reader.read(segment);
    return { record, usable: segment.gtids };
  });
  for await (const { record, usable } of lists) {
    yield* piecesIn(record, intersect(usable, wanted));
    wanted = subtract(wanted, usable);
  }
}

/** One segment for each record that holds any of `wanted`. As in a lineage, `gtids` may be less than it holds. */
export function* recordsWith(segments: Iterable<Segment>, wanted: GtidSet): Generator<Segment> {
  const isWanted = ({ gtids }: Segment) => !isEmpty(intersect(gtids, wanted));
  for (const segment of segments) {
    if (!isWanted(segment)) continue;
    yield* recordsOf([segment])
      .map((record) =>
        contains(segment.gtids, record.gtids)
          ? record
          : { ...record, gtids: intersect(record.gtids, segment.gtids), isPartial: true }
      )
      .filter(isWanted);
  }
}

export type ReadRecord = SegmentRecord & Encrypted;

/** Reads the records of segments. For one that has been merged and deleted meanwhile, it reads the merged one. */
export class SegmentReader {
  readonly #repository: Repository;
  #catalog: Promise<Catalog> | null = null;

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  async read(segment: Segment): Promise<ReadRecord> {
    const key = recordKeyOf(segment);
    const record = await this.#repository.read(segmentSchema, key);
    if (record !== null) return { ...record, recipients: segment.recipients };
    const directory = storeDirectoryOf(segment);
    const merged = await this.mergedWith({ ...segment, directory }, { isGone: true });
    if (merged === undefined) throw new DamagedObject(key, "is missing");
    return await this.read(merged);
  }

  /** The merged segment that has replaced the one in this directory, and holds these transactions. */
  async mergedWith(source: Source, { isGone = false } = {}): Promise<Segment | undefined> {
    const { history, gtids, directory } = source;
    const candidates = (segments: readonly Segment[]) =>
      recordsWith(segments.filter((segment) => segment.history === history), gtids).toArray();
    const isSource = (segment: Segment) => storeDirectoryOf(segment) === directory;
    const earlier = this.#catalog;
    let segments = earlier === null ? null : candidates((await earlier).segments);
    if (segments === null || (isGone && segments.some(isSource))) {
      // Concurrent calls share one read.
      if (this.#catalog === earlier) this.#catalog = readCatalog(this.#repository);
      segments = candidates((await this.#catalog!).segments);
    }
    if (segments.some(isSource)) return undefined;
    return segments.find((segment) => segment.merged && contains(segment.gtids, gtids));
  }
}

interface Source extends Pick<Segment, "history" | "gtids"> {
  readonly directory: string;
}

export function* piecesIn(record: ReadRecord, wanted: GtidSet): Generator<StoredPiece> {
  const { history, recipients, pieces } = record;
  let before = parse(record.before);
  for (const [index, piece] of pieces.entries()) {
    const covered = parse(piece.gtids);
    const gtids = intersect(covered, wanted);
    const whole = contains(gtids, covered);
    if (!isEmpty(gtids)) {
      yield { ...piece, key: keys.piece(record, index), history, recipients, gtids, before, whole };
    }
    before = union(before, covered);
  }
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
    const reader = new SegmentReader(repository);
    const moved: StoredPiece[] = [];
    for (const piece of pending.slice(done)) {
      const merged = await reader.mergedWith({
        ...piece,
        directory: piece.key.replace(/\d+$/, ""),
      });
      if (merged === undefined && moved.length === 0) throw error;
      moved.push(...merged ? piecesIn(await reader.read(merged), piece.gtids) : [piece]);
    }
    if (moved.length === 0) throw error;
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
