/** Sets of InnoDB pages as bitmaps, which take 8 MB for each terabyte of data. */

/** Bitmaps by `segmentKey`. Each covers up to `segmentPages` pages of one tablespace. */
export type PageSet = Map<number, Uint8Array>;

export const segmentPages = 2 ** 16;

export function segmentKey(space: number, page: number): number {
  return space * segmentPages + Math.floor(page / segmentPages);
}

export function spaceOf(key: number): number {
  return Math.floor(key / segmentPages);
}

export function firstPageOf(key: number): number {
  return key % segmentPages * segmentPages;
}

const newline = 10;
const comma = 44;
const zero = 48;

/** Reads the `SPACE,PAGE` lines of a buffer pool dump. */
export async function parseDump(chunks: AsyncIterable<Uint8Array>): Promise<PageSet> {
  const set: PageSet = new Map();
  let space = 0;
  let number = 0;
  for await (const chunk of chunks) {
    chunk.forEach((byte) => {
      const isDigit = byte >= zero && byte < zero + 10;
      if (byte === comma) space = number;
      else if (byte === newline) addPage(set, space, number);
      else if (!isDigit) throw new SyntaxError("the buffer pool dump has an unknown format");
      number = isDigit ? number * 10 + byte - zero : 0;
    });
  }
  return set;
}

export function addPage(set: PageSet, space: number, page: number): void {
  const key = segmentKey(space, page);
  const at = page % segmentPages >> 3;
  let bits = set.get(key);
  if (bits === undefined || bits.length <= at) {
    const larger = new Uint8Array(Math.min(2 * at + 1, segmentPages / 8));
    larger.set(bits ?? []);
    set.set(key, bits = larger);
  }
  bits[at]! |= 1 << page % 8;
}

export function addFile(set: PageSet, space: number, pages: number): void {
  for (let first = 0; first < pages; first += segmentPages) {
    const bytes = Math.ceil(Math.min(segmentPages, pages - first) / 8);
    set.set(segmentKey(space, first), firstPages(new Uint8Array(bytes).fill(255), pages - first));
  }
}

export function removePage(set: PageSet, space: number, page: number): void {
  if (!hasPage(set, space, page)) return;
  set.get(segmentKey(space, page))![page % segmentPages >> 3]! ^= 1 << page % 8;
}

/** Adds the pages of `other` to `set`. */
export function unite(set: PageSet, other: PageSet): void {
  for (const [key, bits] of other) {
    const own = set.get(key) ?? bits;
    const longer = own.length > bits.length ? own : bits;
    set.set(key, longer.map((_, at) => (own[at] ?? 0) | (bits[at] ?? 0)));
  }
}

export function hasPage(set: PageSet, space: number, page: number): boolean {
  return ((set.get(segmentKey(space, page))?.[page % segmentPages >> 3] ?? 0) >> page % 8 & 1) > 0;
}

const bitCounts = Uint8Array.from({ length: 256 }, (_, n) => n.toString(2).split("1").length - 1);

export function countPages(bits: Uint8Array): number {
  let count = 0;
  for (let at = 0; at < bits.length; at++) count += bitCounts[bits[at]!]!;
  return count;
}

export function pageCount(set: PageSet): number {
  return set.values().reduce((sum, bits) => sum + countPages(bits), 0);
}

/** Keeps only the first `pages` positions. */
export function firstPages(bits: Uint8Array, pages: number): Uint8Array {
  const kept = bits.slice(0, Math.max(0, Math.ceil(pages / 8)));
  if (pages > 0 && pages < kept.length * 8) kept[kept.length - 1]! &= (1 << pages % 8) - 1;
  return kept;
}

export function withoutPages(bits: Uint8Array, other: Uint8Array | undefined): Uint8Array {
  return other === undefined ? bits : bits.map((byte, at) => byte & ~(other[at] ?? 0));
}

export function pagesOf(key: number, bits: Uint8Array): number[] {
  const first = firstPageOf(key);
  const pages: number[] = [];
  for (let at = 0; at < bits.length * 8; at++) {
    if (bits[at >> 3]! >> at % 8 & 1) pages.push(first + at);
  }
  return pages;
}

/** The lines of a dump file, `size` at a time. */
export function* dumpLines(set: PageSet, size: number): Generator<string[]> {
  const lines: string[] = [];
  for (const [key, bits] of set) {
    for (const page of pagesOf(key, bits)) {
      if (lines.push(`${spaceOf(key)},${page}\n`) === size) yield lines.splice(0);
    }
  }
  if (lines.length > 0) yield lines;
}
