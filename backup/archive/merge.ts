/**
 * Copies consecutive segments into one with fewer, larger pieces. Its record is written last, after the copy has been
 * read back, and nothing is deleted here. So a merge may be killed at any point.
 */
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { emptySet, formatLine, union } from "../../mysql/gtid.ts";
import { storeDirectoryOf } from "../repository/catalog_reader.ts";
import { removeDirectory } from "../repository/expire.ts";
import { DamagedObject, keys, type Piece, type SegmentRecord } from "../repository/records.ts";
import type { Repository } from "../repository/repository.ts";
import { inParts } from "../repository/streams.ts";
import {
  downloadPieces,
  newSegmentName,
  type OpenPiece,
  piecesIn,
  SegmentReader,
} from "./pieces.ts";
import { indexedStatements, StatementIndex } from "./statement_index.ts";
import type { MergeGroup } from "./merge_plan.ts";

const pieceBytesMax = 64 * 2 ** 20;
/** Each call of the compressor has a fixed cost, so small pieces are joined first. */
const compressionBytes = 2 ** 18;

/** The pieces to copy, with the next one already open. */
interface Sources {
  current: OpenPiece | undefined;
  readonly rest: AsyncIterator<OpenPiece, undefined>;
}

export async function mergeSegments(
  repository: Repository,
  group: MergeGroup,
  now: () => number,
): Promise<void> {
  const [{ history, before, server, recipients }] = group;
  const segment = { name: newSegmentName(before), history };
  const index = new StatementIndex();
  const rest = readSources(repository, group, index);
  const pieces: Piece[] = [];
  try {
    const sources: Sources = { current: (await rest.next()).value, rest };
    while (sources.current !== undefined) {
      const key = keys.piece(segment, pieces.length);
      pieces.push(await storePiece(repository, sources, { key, recipients }));
    }
  } catch (error) {
    // If this fails too, the objects are removed later as abandoned.
    await removeDirectory(repository, keys.segmentDirectory(segment)).catch(() => {});
    throw error;
  } finally {
    await rest.return(undefined);
  }
  const record: SegmentRecord = {
    ...segment,
    before: formatLine(before),
    server,
    recipients,
    merged: { at: now(), from: group.map(({ name }) => name) },
    statements: index.encode(repository, recipients),
    pieces,
  };
  await repository.write(keys.segment(record), record);
}

async function* readSources(
  repository: Repository,
  group: MergeGroup,
  index: StatementIndex,
): AsyncGenerator<OpenPiece, undefined> {
  const reader = new SegmentReader(repository);
  for (const segment of group) {
    const record = await reader.read(segment);
    if (record.name !== segment.name) {
      throw new Error(`Another process has merged ${storeDirectoryOf(segment)}`);
    }
    const known = indexedStatements(repository, record);
    index.add(known ?? []);
    for await (
      const { piece, file } of downloadPieces(repository, piecesIn(record, segment.gtids))
    ) {
      if (file.size - file.header.length !== piece.bytes) {
        throw new DamagedObject(piece.key, "differs in size from its record");
      }
      if (known === null) await index.addLog(file);
      yield { piece, file };
    }
  }
}

/** A piece ends with its source file, because the numbers that order the parallel applier restart in each file. */
async function storePiece(
  repository: Repository,
  sources: Sources,
  { key, recipients }: { readonly key: string; readonly recipients: readonly string[] },
): Promise<Piece> {
  const header = Buffer.from(sources.current!.file.header);
  const written = createHash("sha256").update(header);
  const read = createHash("sha256");
  let gtids = emptySet;
  let firstAt = Infinity;
  let lastAt = 0;
  let bytes = 0;
  async function* content() {
    yield header;
    while (sources.current && header.equals(sources.current.file.header) && bytes < pieceBytesMax) {
      const { piece, file } = sources.current;
      for (const chunk of file.copy(header.length, file.size)) {
        written.update(chunk);
        yield chunk;
      }
      gtids = union(gtids, piece.gtids);
      firstAt = Math.min(firstAt, piece.firstAt);
      lastAt = Math.max(lastAt, piece.lastAt);
      bytes += piece.bytes;
      sources.current = (await sources.rest.next()).value;
    }
  }
  const parts = await repository.upload(key, inParts(content(), compressionBytes), recipients);
  for await (const chunk of repository.download(key, parts)) read.update(chunk);
  if (!read.digest().equals(written.digest())) {
    throw new DamagedObject(key, "differs from its sources");
  }
  return { gtids: formatLine(gtids), firstAt, lastAt, bytes, parts };
}
