/** Estimates the size of a differential backup from a sample of blocks, before anything is uploaded. */
import { zstdCompressSync } from "node:zlib";
import { dataName } from "../local/manifest.ts";
import { BaseBlocks, type Block, comparePaths, hashedBytes } from "./block_hashes.ts";
import type { Chunks } from "./streams.ts";
import type { TarFile } from "./tar_reader.ts";

const samplesMax = 2_000;
/** Its multiples are evenly spread, and follow no pattern that many similar files could share. */
const goldenRatio = (1 + Math.sqrt(5)) / 2;

export interface Copy {
  /** The directory that holds `data/`. */
  readonly path: string;
  readonly bytes: number;
}

/**
 * From 0 to 1, relative to a full backup. Blocks count by their compressed size, because empty pages
 * cost nothing in either kind. Reads all of `hashes`, and so throws if they are damaged.
 */
export async function changedShare(copy: Copy, hashes: Chunks): Promise<number> {
  await using base = new BaseBlocks(hashes);
  const emptyBytes = zstdCompressSync(new Uint8Array(hashedBytes)).length;
  let total = 0;
  let changed = 0;
  for (const block of samplesOf(copy)) {
    const bytes = Math.max(0, zstdCompressSync(block.content).length - emptyBytes);
    total += bytes;
    if (await base.offsetOf(block) === null) changed += bytes;
  }
  await base.skipRest();
  return total === 0 ? 0 : changed / total;
}

/** One block of each group of consecutive ones. The blocks share a buffer. */
function* samplesOf({ path, bytes }: Copy): Generator<Block> {
  const groupSize = Math.max(1, Math.ceil(bytes / hashedBytes / samplesMax));
  const chosenIn = (group: number) => Math.floor(groupSize * (group + group * goldenRatio % 1));
  const buffer = new Uint8Array(hashedBytes);
  let group = 0;
  let blocks = 0;
  for (const file of sortedFiles(path, dataName)) {
    const first = blocks;
    blocks += Math.ceil(file.bytes / hashedBytes);
    for (; chosenIn(group) < blocks; group++) {
      const index = chosenIn(group) - first;
      using input = Deno.openSync(`${path}/${file.path}`);
      input.seekSync(index * hashedBytes, Deno.SeekMode.Start);
      yield { file, index, content: buffer.subarray(0, input.readSync(buffer) ?? 0) };
    }
  }
}

function* sortedFiles(root: string, directory: string): Generator<TarFile> {
  const names = Array.from(Deno.readDirSync(`${root}/${directory}`), ({ name }) => name);
  for (const name of names.sort(comparePaths)) {
    const path = `${directory}/${name}`;
    const { isDirectory, size } = Deno.lstatSync(`${root}/${path}`);
    if (isDirectory) yield* sortedFiles(root, path);
    else yield { path, bytes: size };
  }
}
