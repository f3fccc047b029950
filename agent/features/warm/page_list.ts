/** Builds the page list on the primary, and translates it to the tablespaces of a replica. */
import type { BufferPool } from "../../../mysql/buffer_pool/buffer_pool.ts";
import {
  countPages,
  firstPageOf,
  type PageSet,
  pagesOf,
  segmentKey,
  spaceOf,
  truncate,
} from "../../../mysql/buffer_pool/page_set.ts";
import type { Segment } from "../../base/schemas/warm.ts";

export type DataFiles = Pick<BufferPool, "dataFiles" | "filePages" | "fingerprint">;

/** In the order of `key`, so that a transfer can continue in a newer list. */
export type PageList = readonly (Pick<Segment, "name" | "samples"> & {
  readonly key: number;
  readonly bits: Uint8Array;
})[];

const sampleCount = 256;
/** A file with fewer samples is judged by those of all files. */
const samplesMin = 4;
/** Below this share of matching pages, a file is not loaded. */
const matchingMin = 0.3;
/** If this share of a file is listed, the order of its pages does not matter. */
const wholeFile = 0.75;
const replyBytesMax = 64 * 1024;

function nameOf(path: string): string {
  // The case of partition separators depends on the version.
  return path.split("/").slice(-2).join("/").replace(/#S?P#.*/i, (rest) => rest.toLowerCase());
}

export async function buildList(files: DataFiles, pages: PageSet): Promise<PageList> {
  const paths = await files.dataFiles();
  const segments = [...pages].filter(([key]) => paths.has(spaceOf(key))).sort(([a], [b]) => a - b);
  const total = segments.reduce((sum, [, bits]) => sum + countPages(bits), 0);
  const list = [];
  let position = 0;
  for (const [key, bits] of segments) {
    const [path, count] = [paths.get(spaceOf(key))!, countPages(bits)];
    const numbers = position < count ? pagesOf(key, bits) : [];
    const samples = [];
    for (; position < count; position += Math.ceil(total / sampleCount)) {
      const page = numbers[position]!;
      const fingerprint = await files.fingerprint(path, page);
      if (fingerprint !== null) samples.push({ page, fingerprint });
    }
    position -= count;
    list.push({ key, bits, samples, name: nameOf(path) });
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

/** Of the `listed` pages, about `matched` have their rows in `wanted`, which is `accuracy` of it. */
export async function translateList(files: DataFiles, segments: AsyncIterable<Segment>) {
  const local = new Map(
    (await files.dataFiles()).entries().map(([space, path]) => [
      nameOf(path),
      { space, path, size: 0, listed: 0, present: 0, samples: 0, matches: 0 },
    ]),
  );
  const wanted: PageSet = new Map();
  const verified: { readonly space: number; readonly page: number }[] = [];
  const all = { listed: 0, samples: 0, matches: 0 };
  for await (const { name, firstPage, samples, bits: encoded } of segments) {
    const [file, bits] = [local.get(name), Uint8Array.fromBase64(encoded)];
    all.listed += countPages(bits);
    if (file === undefined) continue;
    file.size ||= await files.filePages(file.path);
    const present = truncate(bits, file.size - firstPage);
    wanted.set(segmentKey(file.space, firstPage), present);
    file.listed += countPages(bits);
    file.present += countPages(present);
    for (const { page, fingerprint } of samples) {
      const matches = await files.fingerprint(file.path, page) === fingerprint;
      if (matches) verified.push({ space: file.space, page });
      for (const sum of [file, all]) {
        sum.samples++;
        sum.matches += Number(matches);
      }
    }
  }
  const loaded = new Set<number>();
  let [matched, present] = [0, 0];
  for (const file of local.values().filter(({ present }) => present > 0)) {
    const { matches, samples } = file.samples < samplesMin ? all : file;
    const covered = file.present / file.size;
    const share = Math.max(matches / (samples || 1), covered >= wholeFile ? covered : 0);
    if (share < matchingMin) continue;
    loaded.add(file.space);
    present += file.present;
    matched += share * (covered >= wholeFile ? file.listed : file.present);
  }
  for (const key of wanted.keys()) if (!loaded.has(spaceOf(key))) wanted.delete(key);
  return { wanted, verified, listed: all.listed, matched, accuracy: matched / (present || 1) };
}
