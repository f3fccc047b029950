/** Reads archived pieces back: their records, and their content as temporary files. */
import { type GtidSet, intersect, isEmpty, parse, subtract, union } from "../../mysql/gtid.ts";
import type { Segment } from "../repository/catalog.ts";
import { keys, type Piece, segmentSchema } from "../repository/records.ts";
import type { Repository } from "../repository/repository.ts";
import { mapAhead } from "../repository/streams.ts";
import { LogFile } from "./log_file.ts";

export interface StoredPiece extends Omit<Piece, "gtids"> {
  readonly key: string;
  /** The transactions to use. The piece may hold others too. */
  readonly gtids: GtidSet;
  /** The transactions that precede the piece, except those of `originOf`. */
  readonly before: GtidSet;
  /** True if `gtids` is all that the piece holds. */
  readonly whole: boolean;
}

const downloadsInFlight = 4;

/** The pieces of these segments that hold any of `wanted`, or all of them. No transaction appears twice. */
export async function* piecesOf(
  repository: Repository,
  segments: readonly Segment[],
  wanted: GtidSet = segments.reduce((all, { gtids }) => union(all, gtids), parse("")),
): AsyncGenerator<StoredPiece> {
  const relevant = segments.filter(({ gtids }) => !isEmpty(intersect(gtids, wanted)));
  const records = mapAhead(relevant, downloadsInFlight, async (segment) => ({
    segment,
    record: await repository.require(segmentSchema, keys.segment(segment)),
  }));
  for await (const { segment, record } of records) {
    let before = segment.before;
    for (const [index, piece] of record.pieces.entries()) {
      const held = parse(piece.gtids);
      const gtids = intersect(intersect(held, segment.gtids), wanted);
      const whole = isEmpty(subtract(held, gtids));
      if (!isEmpty(gtids)) {
        yield { ...piece, key: keys.piece(segment, index), gtids, before, whole };
      }
      wanted = subtract(wanted, gtids);
      before = union(before, held);
    }
  }
}

/** Downloads pieces ahead of their use. Each file is deleted when the next one is requested. */
export async function* openPieces(
  repository: Repository,
  pieces: Iterable<StoredPiece> | AsyncIterable<StoredPiece>,
  parentDirectory?: string,
): AsyncGenerator<{ readonly piece: StoredPiece; readonly file: LogFile }> {
  // Mode 0700: the files are decrypted.
  const directory = await Deno.makeTempDir({
    prefix: "xenon-binlog-",
    ...parentDirectory === undefined ? {} : { dir: parentDirectory },
  });
  try {
    const downloads = mapAhead(pieces, downloadsInFlight, async (piece, index) => {
      const path = `${directory}/${index}`;
      await Deno.writeFile(path, ReadableStream.from(repository.download(piece.key, piece.parts)));
      return { piece, path };
    });
    for await (const { piece, path } of downloads) {
      using file = new LogFile(path);
      await Deno.remove(path);
      yield { piece, file };
    }
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}
