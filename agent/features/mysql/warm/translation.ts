/** Finds the pages of a replica that hold the rows in the primary's page list. */
import type { BufferPool } from "../../../../mysql/buffer_pool/buffer_pool.ts";
import type { DataFiles } from "../../../../mysql/buffer_pool/data_files.ts";
import { allKeys } from "../../../../mysql/buffer_pool/index_tree.ts";
import {
  addFile,
  addPage,
  countPages,
  firstPages,
  hasPage,
  pageCount,
  type PageSet,
  removePage,
  segmentKey,
  unite,
} from "../../../../mysql/buffer_pool/page_set.ts";
import type { KeyRanges, Segment } from "../../../schemas/warm.ts";
import { findPages } from "./key_ranges.ts";
import { nameOf, sampleCount } from "./page_list.ts";

export interface PrimaryList {
  readonly segments: AsyncIterable<Segment>;
  ranges(name: string, from: string): Promise<KeyRanges>;
}

export interface Translation {
  readonly wanted: PageSet;
  /** A sample of the wanted pages that are known to hold listed rows. */
  readonly verified: readonly { readonly space: number; readonly page: number }[];
  readonly listed: number;
  /** An estimate of the listed pages whose rows are in `wanted`. */
  readonly matched: number;
  /** The share of the wanted pages that hold listed rows. */
  readonly accuracy: number;
}

interface Table {
  readonly name: string;
  readonly space: number;
  readonly path: string;
  readonly size: number;
  readonly wanted: PageSet;
  listed: number;
  samples: number;
  verified: number[];
}

/** What all tables of a list share. */
interface Search {
  readonly files: DataFiles;
  readonly primary: PrimaryList;
  readonly sampleStep: number;
  requests: number;
  /** The same rows may need more pages here than on the primary. */
  sparePages: number;
}

/** The share of the buffer pool that a translation may take. */
const poolShare = 0.9;
/** A file with fewer samples is judged by those of all files. */
const samplesMin = 4;
/** Below this share of matching samples, keys are used too. */
const keysShare = 0.95;
/** Below this share of matching samples, page numbers are not used. */
const numbersShare = 0.3;
/** If this share of a file is listed, all of it is loaded rather than searched. */
const wholeFile = 0.75;
/** Limits the reads on the primary. The tables with the most listed pages come first. */
const rangeRequestsMax = 256;

export async function translateList(pool: BufferPool, primary: PrimaryList): Promise<Translation> {
  const { tables, all } = await compareSamples(pool, primary.segments);
  const { dataPages, freePages } = await pool.status();
  const search: Search = {
    files: pool.files,
    primary,
    sampleStep: Math.ceil(all.listed / sampleCount),
    requests: 0,
    sparePages: Math.max(0, Math.floor(poolShare * (dataPages + freePages)) - all.listed),
  };
  let matched = 0;
  let wrong = 0;
  for (const table of tables.sort((a, b) => b.listed - a.listed)) {
    const share = table.samples < samplesMin
      ? all.matches / (all.samples || 1)
      : table.verified.length / table.samples;
    const result = await translateTable(table, share, search);
    matched += result.matched;
    wrong += result.wrong;
  }
  const wanted = new Map(tables.flatMap((table) => [...table.wanted]));
  return {
    wanted,
    verified: tables.flatMap(({ space, verified }) => verified.map((page) => ({ space, page }))),
    listed: all.listed,
    // The primary may have replaced its list between two requests.
    matched: Math.min(matched, all.listed),
    accuracy: 1 - wrong / (pageCount(wanted) || 1),
  };
}

/** Updates `wanted` and `verified`. `share` of the table's page numbers are equal. */
async function translateTable(table: Table, share: number, search: Search) {
  const { space, size, listed, wanted } = table;
  if (
    share < keysShare && size > 0 && listed >= wholeFile * size &&
    size - listed <= search.sparePages
  ) {
    search.sparePages -= size - listed;
    addFile(wanted, space, size);
    return { matched: listed, wrong: 0 };
  }
  if (share < numbersShare) wanted.clear();
  const byKey = share < keysShare ? await translateKeys(table, search) : null;
  const byNumber = pageCount(wanted);
  table.verified = table.verified.filter((page) => hasPage(wanted, space, page))
    .concat(byKey?.verified ?? []);
  if (byKey !== null) unite(wanted, byKey.pages);
  return { matched: share * byNumber + (byKey?.matched ?? 0), wrong: (1 - share) * byNumber };
}

/** The listed tables that exist here, with the primary's page numbers. */
async function compareSamples(pool: BufferPool, segments: AsyncIterable<Segment>) {
  const local = new Map(
    (await pool.paths()).entries().map(([space, path]) => [nameOf(path), { space, path }]),
  );
  const tables = new Map<string, Table>();
  const all = { listed: 0, samples: 0, matches: 0 };
  for await (const { name, firstPage, samples, bits: encoded } of segments) {
    const file = local.get(name);
    const bits = Uint8Array.fromBase64(encoded);
    all.listed += countPages(bits);
    if (file === undefined) continue;
    const table: Table = tables.get(name) ?? {
      ...file,
      name,
      size: await pool.files.pageCount(file.path),
      wanted: new Map(),
      listed: 0,
      samples: 0,
      verified: [],
    };
    tables.set(name, table);
    table.wanted.set(segmentKey(table.space, firstPage), firstPages(bits, table.size - firstPage));
    table.listed += countPages(bits);
    table.samples += samples.length;
    all.samples += samples.length;
    for (const { page, fingerprint } of samples) {
      if (await pool.files.fingerprint(table.path, page) !== fingerprint) continue;
      table.verified.push(page);
      all.matches++;
    }
  }
  return { tables: [...tables.values()], all };
}

/** Removes the primary's numbers of the translated pages from `wanted`. */
async function translateKeys({ name, space, path, wanted }: Table, search: Search) {
  const result = { pages: new Map() as PageSet, verified: [] as number[], matched: 0 };
  let from: string | null = allKeys.from;
  let count = 0;
  while (from !== null && search.requests++ < rangeRequestsMax) {
    const reply: KeyRanges = await search.primary.ranges(name, from);
    from = reply.next;
    const { pages, share } = await findPages(search.files, path, reply);
    if (pages.length === 0) continue;
    for (const page of reply.pages) removePage(wanted, space, page);
    const kept = pages.slice(0, reply.pages.length + search.sparePages);
    search.sparePages -= kept.length - reply.pages.length;
    for (const page of kept) {
      addPage(result.pages, space, page);
      if (++count % search.sampleStep === 0) result.verified.push(page);
    }
    result.matched += share * reply.pages.length * kept.length / pages.length;
  }
  return result;
}
