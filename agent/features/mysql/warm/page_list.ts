/** Builds the page list on the primary, and divides it into replies. */
import type { BufferPool } from "../../../../mysql/buffer_pool/buffer_pool.ts";
import {
  countPages,
  firstPageOf,
  type PageSet,
  pagesOf,
  spaceOf,
} from "../../../../mysql/buffer_pool/page_set.ts";
import type { Segment } from "../../../schemas/warm.ts";

/** In the order of `key`, so that a transfer can continue in a newer list. */
export type PageList = readonly (Pick<Segment, "name" | "samples"> & {
  readonly key: number;
  readonly path: string;
  readonly bits: Uint8Array;
})[];

export const sampleCount = 256;
export const replyBytesMax = 64 * 1024;

export function nameOf(path: string): string {
  // The case of partition separators depends on the version.
  return path.split("/").slice(-2).join("/").replace(/#S?P#.*/i, (rest) => rest.toLowerCase());
}

export async function buildList(
  pool: Pick<BufferPool, "paths" | "files">,
  pages: PageSet,
): Promise<PageList> {
  const paths = await pool.paths();
  const segments = [...pages].filter(([key]) => paths.has(spaceOf(key))).sort(([a], [b]) => a - b);
  const total = segments.reduce((sum, [, bits]) => sum + countPages(bits), 0);
  const list = [];
  let position = 0;
  for (const [key, bits] of segments) {
    const path = paths.get(spaceOf(key))!;
    const count = countPages(bits);
    const numbers = position < count ? pagesOf(key, bits) : [];
    const samples = [];
    for (; position < count; position += Math.ceil(total / sampleCount)) {
      const page = numbers[position]!;
      const fingerprint = await pool.files.fingerprint(path, page);
      if (fingerprint !== null) samples.push({ page, fingerprint });
    }
    position -= count;
    list.push({ key, bits, samples, path, name: nameOf(path) });
  }
  return list;
}

/** One reply, small enough not to delay a heartbeat. */
export function readList(list: PageList, from: number) {
  const segments: Segment[] = [];
  let bytes = 0;
  for (const { key, name, bits, samples } of list) {
    if (key < from) continue;
    if (bytes >= replyBytesMax) return { segments, next: key };
    segments.push({ name, samples, firstPage: firstPageOf(key), bits: bits.toBase64() });
    bytes += bits.length + name.length + 50;
  }
  return { segments, next: null };
}
