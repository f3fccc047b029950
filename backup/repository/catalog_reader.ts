/** Reads the catalog of a repository, and compares it with the objects that exist. */
import { randomInt } from "node:crypto";
import {
  type Backup,
  baseOf,
  type Catalog,
  type ColdCandidates,
  type Damage,
  isFull,
  isReadable,
  type Segment,
} from "./catalog.ts";
import { CatalogBuilder, summarize } from "./catalog_builder.ts";
import { currentRow, extendIndex, readIndex, type Row, type Version } from "./catalog_index.ts";
import { ListedParts, setMark } from "./damage_marks.ts";
import { lastRenewal } from "./leases.ts";
import { type PackedRows, sortRows } from "./packed_rows.ts";
import type { Parts } from "./part_list.ts";
import { type Bytes, ColdObject, type Store, type StoredObject } from "./store.ts";
import {
  backupSchema,
  DamagedObject,
  isRestoredPart,
  keys,
  type Part,
  segmentSchema,
  WrongChecksum,
} from "./records.ts";
import type { Repository } from "./repository.ts";
import { recordsOf } from "./segments.ts";
import { mapAhead } from "./streams.ts";

const recordsInFlight = 64;
/** One record may be larger. */
const recordBytesInFlight = 2 ** 24;
const requestsInFlight = 8;
/** One page of an S3 listing, with the object that shows its end. */
const objectsPerListing = 999;
/** What one part adds to a record. */
const partRecordBytes = 100;
const namedObjectsMax = 20;
const partsInFlight = 4;
const sampledPartsMax = 16;

/** Remembers the summaries of the records, and reads only those that have changed since. */
export class CatalogReader {
  readonly #repository: Repository;
  #rows: PackedRows<Row> | null = null;

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  async read({ useIndex = true } = {}): Promise<Catalog> {
    const { store, firstRecipients } = this.#repository;
    const listing = await sortRows(versionsIn(store));
    const known = this.#rows === null ? [] : [{ rows: this.#rows, modifiedAt: -Infinity }];
    const files = useIndex && known.length === 0 ? await readIndex(store) : known;
    const builder = new CatalogBuilder(listing, firstRecipients);
    const unreadable: string[] = [];
    const downloads = new ByteLimit(recordBytesInFlight);
    const rows = mapAhead(listing.slice(), recordsInFlight, async (version) => {
      const [key, bytes] = version;
      const row = files.values().map((file) => currentRow(file, version)).find(Boolean);
      if (row !== undefined) return [...version, row[3], row[4]] as const;
      try {
        return await downloads.run(bytes, async () => {
          const content = await store.get(key);
          // It may have been deleted after the listing.
          return content && summarize(version, content);
        });
      } catch (error) {
        if (error instanceof DamagedObject) return key;
        throw error;
      }
    });
    for await (const row of rows) {
      if (typeof row === "string") unreadable.push(row);
      else if (row !== null) builder.add(row);
    }
    this.#rows = builder.rows;
    const catalog = builder.build(unreadable);
    const leases = catalog.leases.map((record) => lastRenewal(this.#repository, record));
    return { ...catalog, leases: await Promise.all(leases) };
  }

  /** Adds the records that the index lacks. */
  async updateIndex(): Promise<void> {
    await this.read();
    await extendIndex(this.#repository.store, this.#rows!);
  }
}

async function* versionsIn(store: Store): AsyncIterable<Version> {
  for await (const { key, bytes, modifiedAt } of store.list("catalog/")) {
    if (key.endsWith(".json")) yield [key, bytes, modifiedAt];
  }
}

/** Limits the total size of the work that runs at a time. */
class ByteLimit {
  readonly #bytesMax: number;
  readonly #waiting: (() => void)[] = [];
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  async run<Result>(bytes: number, work: () => Promise<Result>): Promise<Result> {
    while (this.#bytes > 0 && this.#bytes + bytes > this.#bytesMax) {
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
    this.#bytes += bytes;
    try {
      return await work();
    } finally {
      this.#bytes -= bytes;
      for (const resume of this.#waiting.splice(0)) resume();
    }
  }
}

export function readCatalog(repository: Repository): Promise<Catalog> {
  return new CatalogReader(repository).read();
}

export function storeDirectoryOf(item: Backup | Segment): string {
  return "directory" in item ? keys.backupDirectory(item) : keys.segmentDirectory(single(item));
}

export function recordKeyOf(item: Backup | Segment): string {
  return "directory" in item ? keys.backupRecord(item) : keys.segment(single(item));
}

/** Taking a run for its first record would make the data of the others look abandoned. */
function single(segment: Segment): Segment {
  if (segment.run === undefined) return segment;
  throw new Error(`The segment ${segment.name} stands for several records`);
}

/** The data objects of a backup or segment, by key. Empty if retention has removed it since. */
async function objectsOf(
  repository: Repository,
  item: Backup | Segment,
  { withHashes = false } = {},
): Promise<IteratorObject<readonly [string, Part]>> {
  const keyed = (streams: readonly (readonly [name: string, parts: Parts | undefined])[]) =>
    streams.values().flatMap(([name, parts = []]) =>
      Iterator.from(parts).map((part, index) => [repository.partKey(name, index), part] as const)
    );
  if ("directory" in item) {
    const backup = await repository.read(backupSchema, keys.backupRecord(item));
    const hashes = withHashes ? backup?.hashes : [];
    return keyed([[keys.backupData(item), backup?.parts], [keys.blockHashes(item), hashes]]);
  }
  const { pieces = [] } = await repository.read(segmentSchema, recordKeyOf(item)) ?? {};
  return keyed(pieces.slice(0, item.pieces).map(({ parts }, at) => [keys.piece(item, at), parts]));
}

/** The keys of the first data objects that are missing, truncated or marked. */
export async function missingObjectsOf(
  repository: Repository,
  item: Backup | Segment,
): Promise<readonly string[]> {
  const listed = await ListedParts.of(repository.store, storeDirectoryOf(item));
  const objects = await objectsOf(repository, item);
  return objects.filter(([key, part]) => !listed.isUsable(key, part)).map(([key]) => key)
    .take(namedObjectsMax).toArray();
}

/** The keys of the records that differential backups need and the repository lacks. */
async function missingBases({ store }: Repository, catalog: Catalog): Promise<readonly string[]> {
  const missing = new Set<string>();
  for (const backup of catalog.backups) {
    if (backup.base === undefined || baseOf(catalog, backup) !== undefined) continue;
    // Retention may have removed both while the catalog was read.
    if (await store.get(keys.backupRecord(backup)) !== null) missing.add(keys.backup(backup.base));
  }
  return [...missing].filter((key) => !catalog.unreadable.includes(key));
}

export type ListedDamage = Damage & { readonly cold: ColdCandidates };

/** Whether listing its objects takes more than a few seconds. That is about 160 GB. */
export function isLarge({ objects }: Backup): boolean {
  return objects > 10 * objectsPerListing;
}

/**
 * Finds missing, truncated and marked objects by listing, without downloading any data. `only` limits
 * that to these backups and segments.
 */
export async function findDamage(
  repository: Repository,
  catalog: Catalog,
  only: Partial<Pick<Catalog, "backups" | "segments" | "superseded">> = {},
): Promise<ListedDamage> {
  const { store } = repository;
  let cold: ColdCandidates = { backups: [], logs: null };
  const groups = listingGroups({ ...catalog, ...only });
  const suspects = mapAhead(groups, requestsInFlight, async (items) => {
    const totals = new Map(items.map((item) => [storeDirectoryOf(item), { objects: 0, bytes: 0 }]));
    const coldDirectories = new Set<string>();
    for await (const { key, bytes, coldClass } of objectsIn(store, [...totals.keys()])) {
      const directory = key.slice(0, key.lastIndexOf("/") + 1);
      const total = totals.get(directory);
      if (total === undefined) continue;
      if (coldClass !== undefined && isRestoredPart(key)) coldDirectories.add(directory);
      total.objects++;
      total.bytes += bytes;
    }
    cold = items.filter((item) => coldDirectories.has(storeDirectoryOf(item))).reduce(
      withCold,
      cold,
    );
    return items.filter((item) => {
      const { objects, bytes } = totals.get(storeDirectoryOf(item))!;
      return objects !== item.objects || bytes !== item.storedBytes;
    });
  });
  const names: string[] = [];
  const objects = [...catalog.unreadable, ...await missingBases(repository, catalog)];
  const records = new ByteLimit(recordBytesInFlight);
  const checks = mapAhead(flattened(suspects), requestsInFlight, async (item) => ({
    name: item.name,
    missing: await records.run(
      item.objects * partRecordBytes,
      () => missingObjectsOf(repository, item),
    ),
  }));
  for await (const { name, missing } of checks) {
    if (missing.length > 0) names.push(name);
    if (objects.length < namedObjectsMax) objects.push(...missing);
  }
  return { names, objects: objects.slice(0, namedObjectsMax), cold };
}

function withCold({ backups, logs }: ColdCandidates, item: Backup | Segment): ColdCandidates {
  if ("directory" in item) return { backups: [...backups, item], logs };
  const oldest = logs && logs.oldest.lastAt <= item.lastAt ? logs.oldest : item;
  const newest = logs && logs.newest.lastAt > item.lastAt ? logs.newest : item;
  return { backups, logs: { oldest, newest } };
}

async function* flattened<Item>(groups: AsyncIterable<readonly Item[]>): AsyncIterable<Item> {
  for await (const group of groups) yield* group;
}

/** Backups or segments whose directories are neighbors, and fill about one page of a listing. */
function* listingGroups(catalog: Catalog): Generator<readonly (Backup | Segment)[]> {
  const backups = catalog.backups.toSorted((a, b) => a.directory < b.directory ? -1 : 1);
  const segments = [...catalog.segments, ...catalog.superseded]
    .sort((a, b) => a.history - b.history || (a.name < b.name ? -1 : 1));
  for (const items of [backups, recordsOf(segments)]) {
    let group: (Backup | Segment)[] = [];
    let objects = 0;
    for (const item of items) {
      if (group.length > 0 && objects + item.objects > objectsPerListing) {
        yield group;
        group = [];
        objects = 0;
      }
      group.push(item);
      objects += item.objects;
    }
    if (group.length > 0) yield group;
  }
}

/** The objects of these directories, which are in order, and perhaps of those between them. */
async function* objectsIn(
  store: Store,
  directories: readonly string[],
): AsyncIterable<StoredObject> {
  const [first = ""] = directories;
  const last = directories.at(-1)!;
  if (store.listAfter === undefined || first === last) {
    for (const directory of directories) yield* store.list(directory);
    return;
  }
  for await (const object of store.listAfter(first.replace(/\/.*/, "/"), first.slice(0, -1))) {
    if (object.key > last && !object.key.startsWith(last)) return;
    yield object;
  }
}

export interface Verified {
  readonly bytes: number;
  readonly problem: string | null;
  /** The name of the backup or segment whose data has the problem. */
  readonly owner?: string;
  readonly isMissing?: boolean;
  /** It cannot be checked before it is retrieved. */
  readonly isCold?: boolean;
  /** Why the result could not be recorded. */
  readonly warning: string | null;
}

/**
 * Downloads every object and yields the result of comparing it with its checksum, and with the key file if any.
 * Marks the objects whose checksum is wrong, and removes the marks of intact ones.
 */
export async function* verifyObjects(
  repository: Repository,
  catalog: Catalog,
): AsyncIterable<Verified> {
  for (const key of catalog.unreadable) {
    const { message } = new DamagedObject(key, "is damaged: it cannot be decoded");
    yield { bytes: 0, problem: message, warning: null };
  }
  for (const key of await missingBases(repository, catalog)) {
    yield {
      bytes: 0,
      problem: new DamagedObject(key, "is missing").message,
      isMissing: true,
      warning: null,
    };
  }
  const { store } = repository;
  // The hashes of earlier backups are never read again.
  const nextBase = catalog.backups.findLast(isFull);
  for (const item of recordsOf([...catalog.backups, ...catalog.segments])) {
    const listed = await ListedParts.of(store, storeDirectoryOf(item));
    const objects = await objectsOf(repository, item, { withHashes: item === nextBase });
    yield* mapAhead(objects, partsInFlight, async ([key, part]) => {
      const { isMarked: marked, isPresent } = listed.get(key);
      let warning: string | null = null;
      try {
        const content = await readWithRetry(repository, key, part);
        if (marked) warning = await setMark(store, key, false);
        // Format 1 does not name the keys of data that was written after a change of the key file.
        if (key.endsWith(".000000") && isReadable(item, repository.recipients)) {
          await repository.assertDecrypts(key, content);
        }
        return { bytes: part.bytes, problem: null, warning };
      } catch (error) {
        if (error instanceof ColdObject) {
          return { bytes: part.bytes, problem: error.message, isCold: true, warning };
        }
        if (!(error instanceof DamagedObject)) throw error;
        const expired = await store.get(recordKeyOf(item)) === null;
        if (error instanceof WrongChecksum && !expired && !marked) {
          warning = await setMark(store, key, true);
        }
        const problem = expired ? null : error.message;
        return {
          bytes: part.bytes,
          problem,
          owner: item.name,
          isMissing: !isPresent,
          warning,
        };
      }
    });
  }
}

/** Downloads a few parts of a backup, which are all of a small one, and marks those with a wrong checksum. */
export async function isSampleIntact(repository: Repository, backup: Backup): Promise<boolean> {
  const { parts = [] } = await repository.read(backupSchema, keys.backupRecord(backup)) ?? {};
  const first = randomInt(Math.max(0, parts.length - sampledPartsMax) + 1);
  const sample = Iterator.from(parts).drop(first).take(sampledPartsMax).toArray();
  let isIntact = true;
  // Parallel downloads would double the peak memory of a backup.
  for (const [index, part] of sample.entries()) {
    const key = repository.partKey(keys.backupData(backup), first + index);
    try {
      await readWithRetry(repository, key, part);
    } catch (error) {
      if (!(error instanceof WrongChecksum)) throw error;
      await setMark(repository.store, key, true);
      isIntact = false;
    }
  }
  return isIntact;
}

/** A second read rules out a faulty transfer as the cause of a wrong checksum. */
function readWithRetry(repository: Repository, key: string, part: Part): Promise<Bytes> {
  return repository.readPart(key, part).catch((error) => {
    if (!(error instanceof WrongChecksum)) throw error;
    return repository.readPart(key, part);
  });
}
