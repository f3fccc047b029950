/**
 * With page compression, InnoDB leaves a hole after each page. A tar stream has zeros there, which
 * become holes again after the extraction. Other files keep their preallocated space.
 */
import { unlessMissing } from "../../lib/files.ts";
import { run, succeeded } from "../../lib/process.ts";
import { freeBytes } from "../../mysql/server/server_directories.ts";
import { flagsOffset, pageBytes, pageTypeOffset } from "../physical/page_checksum.ts";
import { blockBytes, type FileObserver, type TarFile } from "./tar_reader.ts";

/** FIL_PAGE_COMPRESSED and FIL_PAGE_COMPRESSED_AND_ENCRYPTED. */
const compressedPageTypes = [14, 16];
const fileMs = 24 * 3_600_000;
const spareBytes = 2 ** 30;

/** Calls `found` once if the file has a compressed page. */
export function findCompressedPage(
  { path, bytes }: TarFile,
  found: (path: string) => void,
): readonly FileObserver[] {
  if (!path.endsWith(".ibd") || bytes < blockBytes) return [];
  let size = 0;
  /** The start of the next page, relative to the next piece. */
  let next = 0;
  const write = (piece: Uint8Array) => {
    const view = new DataView(piece.buffer, piece.byteOffset, piece.length);
    size ||= pageBytes({ flags: view.getUint32(flagsOffset) });
    for (; next + blockBytes <= piece.length; next += size) {
      if (!compressedPageTypes.includes(view.getUint16(next + pageTypeOffset))) continue;
      found(path);
      next = Infinity;
    }
    next -= piece.length;
  };
  return [{ write }];
}

/**
 * Replaces a file by a sparse copy. Without space for that, it changes the file in place, which is
 * much slower. If both fail, the zeros stay; the space checks count them.
 */
export async function restoreHoles(
  directory: string,
  name: string,
  signal = new AbortController().signal,
): Promise<void> {
  const path = `${directory}/${name}`;
  const copy = `${directory}/sparse-copy`;
  const limits = { deadlineMs: fileMs, signal };
  const fits = await freeBytes(directory) > (await Deno.stat(path)).size + spareBytes;
  const command = ["cp", "-p", "--sparse=always", "--reflink=never", "--", path, copy];
  if (fits && succeeded(await run(command, limits))) return await Deno.rename(copy, path);
  await unlessMissing(Deno.remove(copy));
  await run(["fallocate", "--dig-holes", "--", path], limits);
  signal.throwIfAborted();
}
