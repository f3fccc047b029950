/** Finds the pages of a replica that hold the rows in the primary's page list. */
import type { BufferPool } from "../../../mysql/buffer_pool/buffer_pool.ts";
import type { DataFiles } from "../../../mysql/buffer_pool/data_files.ts";
import { allKeys } from "../../../mysql/buffer_pool/index_tree.ts";
import {
  addPage,
  countPages,
  hasPage,
  type PageSet,
  removePage,
  segmentKey,
  sizeOf,
  truncate,
  unite,
} from "../../../mysql/buffer_pool/page_set.ts";
import type { KeyRanges, Segment } from "../../base/schemas/warm.ts";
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
  /** Matched pages for each wanted page. */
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

/** A file with fewer samples is judged by those of all files. */
const samplesMin = 4;
/** Below these shares of matching samples, keys are used too, and page numbers are not used. */
const [keysShare, numbersShare] = [0.95, 0.3];
/** If this share of a file is listed, the order of its pages does not matter. */
const wholeFile = 0.75;
/** Limits the reads on the primary. The tables with the most listed pages come first. */
const rangeRequestsMax = 256;

export async function translateList(
  pool: Pick<BufferPool, "paths" | "files">,
  primary: PrimaryList,
): Promise<Translation> {
  const { tables, all } = await compareSamples(pool, primary.segments);
  const sampleStep = Math.ceil(all.listed / sampleCount);
  const search = { files: pool.files, primary, sampleStep, requests: 0 };
  let matched = 0;
  for (const table of tables.sort((a, b) => b.listed - a.listed)) {
    const share = table.samples < samplesMin
      ? all.matches / (all.samples || 1)
      : table.verified.length / table.samples;
    const covered = sizeOf(table.wanted) / table.size;
    if (covered >= wholeFile) {
      matched += Math.max(share, covered) * table.listed;
      continue;
    }
    if (share < numbersShare) table.wanted.clear();
    const byKey = share < keysShare ? await translateKeys(table, search) : null;
    matched += share * sizeOf(table.wanted) + (byKey?.matched ?? 0);
    table.verified = table.verified.filter((page) => hasPage(table.wanted, table.space, page))
      .concat(byKey?.verified ?? []);
    if (byKey !== null) unite(table.wanted, byKey.pages);
  }
  const wanted = new Map(tables.flatMap((table) => [...table.wanted]));
  const verified = tables.flatMap(({ space, verified }) =>
    verified.map((page) => ({ space, page }))
  );
  // The primary may have replaced its list between two requests.
  matched = Math.min(matched, all.listed);
  return {
    wanted,
    verified,
    listed: all.listed,
    matched,
    accuracy: matched / (sizeOf(wanted) || 1),
  };
}

/** The listed tables that exist here, with the primary's page numbers. */
async function compareSamples(
  pool: Pick<BufferPool, "paths" | "files">,
  segments: AsyncIterable<Segment>,
) {
  const local = new Map(
    (await pool.paths()).entries().map(([space, path]) => [nameOf(path), { space, path }]),
  );
  const tables = new Map<string, Table>();
  const all = { listed: 0, samples: 0, matches: 0 };
  for await (const { name, firstPage, samples, bits: encoded } of segments) {
    const [file, bits] = [local.get(name), Uint8Array.fromBase64(encoded)];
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
    table.wanted.set(segmentKey(table.space, firstPage), truncate(bits, table.size - firstPage));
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
async function translateKeys(
  { name, space, path, wanted }: Table,
  search: { files: DataFiles; primary: PrimaryList; sampleStep: number; requests: number },
) {
  const result = { pages: new Map() as PageSet, verified: [] as number[], matched: 0 };
  let from: string | null = allKeys.from;
  let count = 0;
  while (from !== null && search.requests++ < rangeRequestsMax) {
    const reply: KeyRanges = await search.primary.ranges(name, from);
    from = reply.next;
    const { pages, share } = await findPages(search.files, path, reply);
    if (pages.length === 0) continue;
    for (const page of reply.pages) removePage(wanted, space, page);
    for (const page of pages) {
      addPage(result.pages, space, page);
      if (++count % search.sampleStep === 0) result.verified.push(page);
    }
    result.matched += share * reply.pages.length;
  }
  return result;
}
