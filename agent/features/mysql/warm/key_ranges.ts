/** Translates cached pages through their primary keys, for tables whose page numbers differ. */
import type { DataFiles } from "../../../../mysql/buffer_pool/data_files.ts";
import { allKeys, type TreePage } from "../../../../mysql/buffer_pool/index_tree.ts";
import { countPages, hasPage, spaceOf } from "../../../../mysql/buffer_pool/page_set.ts";
import type { KeyRanges } from "../../../schemas/warm.ts";
import { type PageList, replyBytesMax } from "./page_list.ts";

const readsPerReply = 16;
/**
 * Range scans and the adaptive hash index bypass the parents of leaves. Parents that are not cached
 * are therefore read too, unless the table is large or little of it is listed.
 */
const allParents = { pagesMax: 2 ** 20, shareMin: 0.05 };
/** A leaf is at least half full. Fewer local pages mean that their parents are not on disk yet. */
const shrinkageMax = 2;
/** Ends the search in a table that has far more rows in the ranges than the primary's. */
const searchFactor = 4;

/** On the primary: the key ranges of a table's listed pages, beginning at the key `from`. */
export async function readRanges(files: DataFiles, table: PageList, from: string) {
  const reply: KeyRanges = { ranges: [], pages: [], next: null };
  if (table[0] === undefined) return reply;
  const path = table[0].path;
  const space = spaceOf(table[0].key);
  const listed = new Map(table.map(({ key, bits }) => [key, bits]));
  const count = table.reduce((sum, { bits }) => sum + countPages(bits), 0);
  const size = await files.pageCount(path);
  const filteredLevel = size <= allParents.pagesMax && count >= allParents.shareMin * size ? 0 : 1;
  const accept = ({ page, level, to }: TreePage) =>
    to > from && (level > filteredLevel || hasPage(listed, space, page));
  let reads = 0;
  for await (const parent of files.walk(path, accept)) {
    for (const { page, from, to } of parent.leaves) {
      reply.pages.push(page);
      const last = reply.ranges.at(-1);
      if (last?.to === from) last.to = to;
      else reply.ranges.push({ from, to });
    }
    const isFull = ++reads >= readsPerReply || JSON.stringify(reply).length >= replyBytesMax;
    if (isFull && parent.to !== allKeys.to) return { ...reply, next: parent.to };
  }
  return reply;
}

/** On a replica: the pages to load, and the share of the ranges that they hold. */
export async function findPages(files: DataFiles, path: string, { ranges, pages }: KeyRanges) {
  const size = await files.pageCount(path);
  let at = 0;
  const overlaps = ({ page, from, to }: TreePage) => {
    while (at < ranges.length && ranges[at]!.to <= from) at++;
    return page < size && at < ranges.length && ranges[at]!.from < to;
  };
  const found: number[] = [];
  let reads = 0;
  for await (const { page, leaves } of files.walk(path, overlaps)) {
    if (leaves.length > 0) found.push(page, ...leaves.map(({ page }) => page));
    if (++reads > searchFactor * readsPerReply) return { pages: [], share: 0 };
  }
  return { pages: found, share: Math.min(1, shrinkageMax * found.length / (pages.length || 1)) };
}
