/** Reads the catalog of a repository, and compares it with the objects that exist. */
import { Buffer } from "node:buffer";
import { randomInt } from "node:crypto";
import * as v from "valibot";
import {
  type Backup,
  backupOf,
  baseOf,
  type Catalog,
  type Damage,
  isFull,
  isReadable,
  type Segment,
  segmentOf,
  splitSuperseded,
} from "./catalog.ts";
import { markOf, setMark, usableSizes } from "./damage_marks.ts";
import type { Bytes, Store, StoredObject } from "./store.ts";
import {
  backupSchema,
  claimSchema,
  DamagedObject,
  decodeRecord,
  drillSchema,
  encodeRecord,
  historySchema,
  keys,
  leaseSchema,
  type Part,
  segmentSchema,
  WrongChecksum,
} from "./records.ts";
import type { Repository } from "./repository.ts";
import { mapAhead } from "./streams.ts";
import { zstdCompressSync, zstdDecompressSync } from "node:zlib";

const requestsInFlight = 8;
const namedObjectsMax = 20;
const partsInFlight = 4;
const sampledPartsMax = 16;

type Entry = Partial<Catalog>;

/** Remembers the records, and reads only those that have changed since. */
export class CatalogReader {
  readonly #repository: Repository;
  #cache = new Map<string, Entry>();

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  async read({ useIndex = true } = {}): Promise<Catalog> {
    const { store } = this.#repository;
    const objects = await this.#list();
    const index = useIndex && this.#cache.size === 0 ? await readIndex(store, objects) : [];
    const copies = new Map(index.flatMap(({ records }) => [...records]));
    const read = mapAhead(objects, requestsInFlight, async (object) => {
      const version = versionOf(object);
      const copy = copies.get(object.key);
      const cached = isRewritten(object) ? undefined : this.#cache.get(version);
      const entry = cached ??
        this.#decode(
          object.key,
          copy === undefined ? await store.get(object.key) : Buffer.from(copy),
        );
      return [version, entry] as const;
    });
    this.#cache = new Map(await Array.fromAsync(read));
    const entries = [...this.#cache.values()];
    return {
      histories: entries.flatMap((entry) => entry.histories ?? []),
      backups: uniqueBackups(entries.flatMap((entry) => entry.backups ?? [])),
      ...splitSuperseded(entries.flatMap((entry) => entry.segments ?? [])),
      leases: entries.flatMap((entry) => entry.leases ?? []),
      claim: entries.find((entry) => entry.claim)?.claim ?? null,
      drills: entries.flatMap((entry) => entry.drills ?? []),
      unreadable: entries.flatMap((entry) => entry.unreadable ?? []),
    };
  }

  /** Adds the records that the index lacks. */
  async updateIndex(): Promise<void> {
    const { store } = this.#repository;
    const objects = await this.#list();
    const index = await readIndex(store, objects);
    const missing = objects.filter((object) =>
      !isRewritten(object) && !index.some(({ records }) => records.has(object.key)) &&
      this.#cache.get(versionOf(object))?.segments?.[0]?.pieceList !== null
    );
    const added = new Map<string, string>();
    await Array.fromAsync(mapAhead(missing, requestsInFlight, async ({ key }) => {
      const content = await store.get(key);
      if (content === null || this.#decode(key, content).unreadable) return;
      added.set(key, new TextDecoder().decode(content));
    }));
    await extendIndex(store, index, added);
  }

  async #list(): Promise<readonly StoredObject[]> {
    return (await Array.fromAsync(this.#repository.store.list("catalog/")))
      .filter(({ key }) => key.endsWith(".json")).sort((a, b) => a.key < b.key ? -1 : 1);
  }

  /** Empty for a record that was deleted after the listing. */
  #decode(key: string, content: Uint8Array | null): Entry {
    if (content === null) return {};
    const [, kind, name = ""] = key.replace(/\.json$/, "").split("/");
    const decode = <Schema extends v.GenericSchema>(schema: Schema) =>
      decodeRecord(schema, key, content);
    const recipients = this.#repository.firstRecipients;
    try {
      if (kind === "histories") return { histories: [decode(historySchema)] };
      if (kind === "backups" || kind === "differentials") {
        return { backups: [backupOf({ recipients, ...decode(backupSchema) })] };
      }
      if (kind === "binlog") {
        return { segments: [segmentOf({ recipients, ...decode(segmentSchema) })] };
      }
      if (kind === "leases") return { leases: [decode(leaseSchema)] };
      if (kind === "claim") return { claim: decode(claimSchema) };
      return kind === "drills" ? { drills: [{ ...decode(drillSchema), name }] } : {};
    } catch (error) {
      if (error instanceof DamagedObject) return { unreadable: [key] };
      throw error;
    }
  }
}

/** By name. If two members have stored one scheduled backup in different kinds, the full one counts. */
function uniqueBackups(backups: readonly Backup[]): readonly Backup[] {
  const full = new Set(backups.filter(isFull).map(({ name }) => name));
  return backups.filter((backup) => isFull(backup) || !full.has(backup.name))
    .sort((a, b) => a.name < b.name ? -1 : 1);
}

function versionOf({ key, bytes, modifiedAt }: StoredObject): string {
  return `${key} ${bytes} ${modifiedAt}`;
}

/** These records change without growing, which a listing may not show. */
function isRewritten({ key }: StoredObject): boolean {
  return key === keys.claim || key.startsWith("catalog/leases/");
}

export function readCatalog(repository: Repository): Promise<Catalog> {
  return new CatalogReader(repository).read();
}

export function storeDirectoryOf(item: Backup | Segment): string {
  return "directory" in item ? keys.backupDirectory(item) : keys.segmentDirectory(item);
}

export function recordKeyOf(item: Backup | Segment): string {
  return "directory" in item ? keys.backupRecord(item) : keys.segment(item);
}

/** The data objects of a backup or segment, by key. Empty if retention has removed it since. */
async function objectsOf(
  repository: Repository,
  item: Backup | Segment,
  { withHashes = false } = {},
): Promise<readonly (readonly [string, Part])[]> {
  const keyed = (name: string, parts: readonly Part[]) =>
    parts.map((part, index) => [repository.partKey(name, index), part] as const);
  if ("directory" in item) {
    const backup = await repository.read(backupSchema, keys.backupRecord(item));
    const hashes = withHashes ? keyed(keys.blockHashes(item), backup?.hashes ?? []) : [];
    return [...keyed(keys.backupData(item), backup?.parts ?? []), ...hashes];
  }
  const segment = await repository.read(segmentSchema, keys.segment(item));
  return (segment?.pieces ?? []).slice(0, item.pieces)
    .flatMap(({ parts }, index) => keyed(keys.piece(item, index), parts));
}

/** The keys of the data objects that are missing, truncated or marked. */
export async function missingObjectsOf(
  repository: Repository,
  item: Backup | Segment,
): Promise<readonly string[]> {
  const sizes = await usableSizes(repository.store, storeDirectoryOf(item));
  const objects = await objectsOf(repository, item);
  return objects.filter(([key, part]) => sizes.get(key) !== part.bytes).map(([key]) => key);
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

/** Finds missing, truncated and marked objects by listing, without downloading any data. */
export async function findDamage(repository: Repository, catalog: Catalog): Promise<Damage> {
  const totals = new Map<string, { objects: number; bytes: number }>();
  for (const prefix of ["backups/", "binlog/"]) {
    for await (const { key, bytes } of repository.store.list(prefix)) {
      const directory = key.slice(0, key.lastIndexOf("/") + 1);
      const total = totals.get(directory) ?? { objects: 0, bytes: 0 };
      totals.set(directory, { objects: total.objects + 1, bytes: total.bytes + bytes });
    }
  }
  const suspects = [...catalog.backups, ...catalog.segments, ...catalog.superseded].filter(
    (item) => {
      const total = totals.get(storeDirectoryOf(item));
      return total?.objects !== item.objects || total.bytes !== item.storedBytes;
    },
  );
  const checked = mapAhead(suspects, requestsInFlight, async (item) => {
    const missing = await missingObjectsOf(repository, item);
    return { name: item.name, objects: missing.slice(0, namedObjectsMax) };
  });
  const damaged = (await Array.fromAsync(checked)).filter(({ objects }) => objects.length > 0);
  return {
    names: damaged.map(({ name }) => name),
    objects: [
      ...catalog.unreadable,
      ...await missingBases(repository, catalog),
      ...damaged.flatMap(({ objects }) => objects),
    ]
      .slice(0, namedObjectsMax),
  };
}

export interface Verified {
  readonly bytes: number;
  readonly problem: string | null;
  /** The name of the backup or segment whose data has the problem. */
  readonly owner?: string;
  readonly isMissing?: boolean;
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
  for (const item of [...catalog.backups, ...catalog.segments]) {
    const present = new Set(
      await Array.fromAsync(store.list(storeDirectoryOf(item)), ({ key }) => key),
    );
    const objects = await objectsOf(repository, item, { withHashes: item === nextBase });
    yield* mapAhead(objects, partsInFlight, async ([key, part]) => {
      const marked = present.has(markOf(key));
      let warning: string | null = null;
      try {
        const content = await readWithRetry(repository, key, part);
        if (marked) warning = await setMark(store, key, false);
        // After a change of the key file, xenon 0.3.0 used keys that the catalog does not name.
        if (key.endsWith(".000000") && isReadable(item, repository.recipients)) {
          await repository.assertDecrypts(key, content);
        }
        return { bytes: part.bytes, problem: null, warning };
      } catch (error) {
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
          isMissing: !present.has(key),
          warning,
        };
      }
    });
  }
}

/** Downloads a few parts of a backup, which are all of a small one, and marks those with a wrong checksum. */
export async function isSampleIntact(repository: Repository, backup: Backup): Promise<boolean> {
  const objects = await objectsOf(repository, backup);
  const first = randomInt(Math.max(0, objects.length - sampledPartsMax) + 1);
  let isIntact = true;
  // Parallel downloads would double the peak memory of a backup.
  for (const [key, part] of objects.slice(first, first + sampledPartsMax)) {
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

// Copies of the catalog's records in a few files, which save a request for each record. The listing of the catalog
// still decides what exists, so an index file that is outdated, damaged or missing only costs time.

/** The text of records, by key. */
type RecordTexts = ReadonlyMap<string, string>;

interface IndexFile {
  readonly key: string;
  /** The copies that are still current, and that no larger file has. */
  readonly records: RecordTexts;
  /** The number of other copies. */
  readonly outdated: number;
}

const fileSchema = v.object({ records: v.array(v.tuple([v.string(), v.string()])) });
const ownFile = /^index\/[0-9a-f-]{36}\.json\.zst$/;

/** Largest first. `listed` are the objects of the catalog. */
async function readIndex(
  store: Store,
  listed: readonly StoredObject[],
): Promise<readonly IndexFile[]> {
  const wanted = new Map(listed.map((object) => [object.key, object]));
  const objects = (await Array.fromAsync(store.list("index/"))).filter(({ key }) =>
    ownFile.test(key)
  );
  const files: IndexFile[] = [];
  for (const { key, modifiedAt } of objects.sort((a, b) => b.bytes - a.bytes)) {
    const copies = decode(key, await store.get(key));
    const records = new Map(copies.filter(([name, text]) => {
      const record = wanted.get(name);
      // Records only ever grow.
      return record?.bytes === Buffer.byteLength(text) && record.modifiedAt <= modifiedAt;
    }));
    for (const name of records.keys()) wanted.delete(name);
    files.push({ key, records, outdated: copies.length - records.size });
  }
  return files;
}

/**
 * Writes one file with `added` and the content of all files that are not much larger. That keeps both the number of
 * files and the rewrites of each record logarithmic.
 */
async function extendIndex(
  store: Store,
  files: readonly IndexFile[],
  added: RecordTexts,
): Promise<void> {
  if (added.size === 0) return;
  let records = [...added];
  const absorbed: string[] = [];
  for (const file of files.toSorted((a, b) => a.records.size - b.records.size)) {
    if (file.records.size > Math.max(2 * records.length, file.outdated)) continue;
    records = [...file.records, ...records];
    absorbed.push(file.key);
  }
  // Reusing a name limits the number of files where deleting is forbidden.
  const key = absorbed.pop() ?? `index/${crypto.randomUUID()}.json.zst`;
  await store.put(key, new Uint8Array(zstdCompressSync(encodeRecord({ records }))));
  for (const key of absorbed) await store.remove(key);
}

function decode(key: string, content: Uint8Array | null): readonly (readonly [string, string])[] {
  try {
    return content === null
      ? []
      : decodeRecord(fileSchema, key, zstdDecompressSync(content)).records;
  } catch {
    // The records are read one by one, and the next extension replaces this file.
    return [];
  }
}
