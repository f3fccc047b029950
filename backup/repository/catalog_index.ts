/**
 * Summaries of the catalog's records in a few files, which save a request for each record. The listing of
 * the catalog still decides what exists, so an index file that is outdated, damaged, missing or from
 * another repository only costs time.
 */
import { PackedRows } from "./packed_rows.ts";
import { ColdObject, type Store } from "./store.ts";

/** A record as the listing shows it. */
export type Version = readonly [key: string, bytes: number, modifiedAt: number];
/** `server` is the JSON of the record's settings, which rarely change, or empty. */
export type Row = readonly [...Version, summary: object, server: string];

export interface IndexFile {
  readonly key: string;
  readonly modifiedAt: number;
  readonly rows: PackedRows<Row>;
}

/** Another layout of the rows needs another suffix. */
const suffix = ".summaries";
const ownFile = /^index\/[0-9a-f-]{36}\.summaries$/;
/** An index of xenon 0.7.0 and earlier has whole records, which do not fit in memory. */
const earlierFile = /^index\/[0-9a-f-]{36}\.json\.zst$/;

const rewriteMs = 300_000;
const deferredRowsMax = 64;

export async function hasIndex(store: Store): Promise<boolean> {
  return (await Array.fromAsync(store.list("index/"))).some(({ key }) => ownFile.test(key));
}

/** Largest first. */
export async function readIndex(store: Store): Promise<readonly IndexFile[]> {
  const objects = await Array.fromAsync(store.list("index/"));
  const files = await Promise.all(
    objects.filter(({ key }) => ownFile.test(key)).map(async ({ key, modifiedAt }) => {
      const content = await store.get(key).catch((error) => {
        if (error instanceof ColdObject) return null;
        throw error;
      });
      const rows = PackedRows.decode<Row>(content ?? new Uint8Array());
      return { key, modifiedAt, rows };
    }),
  );
  return files.sort((a, b) => b.rows.length - a.rows.length);
}

/** Undefined unless the file has a summary of this version of the record. */
export function currentRow(
  file: Omit<IndexFile, "key">,
  [key, bytes, modifiedAt]: Version | Row,
): Row | undefined {
  const row = file.rows.find(key);
  // A copy of the repository has other times. A segment has a random name and only ever grows, so its
  // size identifies it there. Any other record can have the same name and size in another repository.
  const isCopy = key.startsWith("catalog/binlog/") && modifiedAt <= file.modifiedAt;
  return row?.[1] === bytes && (row[2] === modifiedAt || isCopy) ? row : undefined;
}

/**
 * Writes one file with the rows that the index lacks, and with those of all files that are not much larger or
 * mostly outdated. That keeps both the number of files and the rewrites of each row logarithmic.
 */
export async function extendIndex(store: Store, rows: PackedRows<Row>): Promise<void> {
  const files = await readIndex(store);
  const fileOf = (row: Row) => files.find((file) => currentRow(file, row) !== undefined);
  const counts = new Map<IndexFile | undefined, number>();
  for (const file of rows.slice().map(fileOf)) counts.set(file, (counts.get(file) ?? 0) + 1);
  let total = counts.get(undefined) ?? 0;
  if (total === 0) return;
  const absorbed: IndexFile[] = [];
  const countOf = (file: IndexFile) => counts.get(file) ?? 0;
  for (const file of files.toSorted((a, b) => countOf(a) - countOf(b))) {
    if (countOf(file) > Math.max(2 * total, file.rows.length - countOf(file))) continue;
    total += countOf(file);
    absorbed.push(file);
  }
  // A versioned bucket keeps every copy, and a few records are quickly read one by one.
  const newestAt = rows.slice().reduce((newest, [, , at]) => Math.max(newest, at), 0);
  const isRecent = newestAt - (absorbed.at(-1)?.modifiedAt ?? -Infinity) < rewriteMs;
  if (isRecent && counts.get(undefined)! < deferredRowsMax) return;
  const written = new PackedRows<Row>();
  for (const row of rows.slice()) {
    const file = fileOf(row);
    if (file === undefined || absorbed.includes(file)) written.push(row);
  }
  // Reusing a name limits the number of files where deleting is forbidden.
  await store.put(absorbed.pop()?.key ?? `index/${crypto.randomUUID()}${suffix}`, written.encode());
  for (const { key } of absorbed) await store.remove(key);
  for await (const { key } of store.list("index/")) {
    // Where deleting is forbidden, they only take space.
    if (earlierFile.test(key)) await store.remove(key).catch(() => {});
  }
}
