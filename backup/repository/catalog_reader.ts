/** Reads the catalog of a repository, and compares it with the objects that exist. */
import {
  type Backup,
  backupOf,
  type Catalog,
  type Damage,
  type Segment,
  segmentOf,
} from "./catalog.ts";
import {
  backupSchema,
  DamagedObject,
  drillSchema,
  historySchema,
  keys,
  type Part,
  segmentSchema,
} from "./records.ts";
import type { Repository } from "./repository.ts";
import { mapAhead } from "./streams.ts";

const requestsInFlight = 8;
const namedObjectsMax = 20;

type Entry = Partial<Catalog>;

/** Records only ever grow, so one whose size is unchanged is not read again. */
export class CatalogReader {
  readonly #repository: Repository;
  #cache = new Map<string, Entry>();

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  async read(): Promise<Catalog> {
    const objects = (await Array.fromAsync(this.#repository.store.list("catalog/")))
      .filter(({ key }) => key.endsWith(".json")).sort((a, b) => a.key < b.key ? -1 : 1);
    const read = mapAhead(objects, requestsInFlight, async ({ key, bytes }) => {
      const version = `${key} ${bytes}`;
      return [version, this.#cache.get(version) ?? await this.#entry(key)] as const;
    });
    this.#cache = new Map(await Array.fromAsync(read));
    const entries = [...this.#cache.values()];
    return {
      histories: entries.flatMap((entry) => entry.histories ?? []),
      backups: entries.flatMap((entry) => entry.backups ?? []),
      segments: entries.flatMap((entry) => entry.segments ?? []),
      drills: entries.flatMap((entry) => entry.drills ?? []),
      unreadable: entries.flatMap((entry) => entry.unreadable ?? []),
    };
  }

  /** Empty for a record that was deleted after the listing. */
  async #entry(key: string): Promise<Entry> {
    const repository = this.#repository;
    const [, kind, name = ""] = key.split("/");
    try {
      if (kind === "histories") {
        return { histories: present(await repository.read(historySchema, key)) };
      }
      if (kind === "backups") {
        return { backups: present(await repository.read(backupSchema, key)).map(backupOf) };
      }
      if (kind === "binlog") {
        return { segments: present(await repository.read(segmentSchema, key)).map(segmentOf) };
      }
      if (kind !== "drills") return {};
      const drills = present(await repository.read(drillSchema, key));
      return { drills: drills.map((drill) => ({ ...drill, name: name.replace(/\.json$/, "") })) };
    } catch (error) {
      if (error instanceof DamagedObject) return { unreadable: [key] };
      throw error;
    }
  }
}

function present<T>(value: T | null): readonly T[] {
  return value === null ? [] : [value];
}

export function readCatalog(repository: Repository): Promise<Catalog> {
  return new CatalogReader(repository).read();
}

export function directoryOf(item: Backup | Segment): string {
  return "directory" in item ? keys.backupDirectory(item) : keys.segmentDirectory(item);
}

export function recordKeyOf(item: Backup | Segment): string {
  return "directory" in item ? keys.backup(item.name) : keys.segment(item);
}

/** The data objects of a backup or segment, by key. Empty if retention has removed it since. */
export async function objectsOf(
  repository: Repository,
  item: Backup | Segment,
): Promise<readonly (readonly [string, Part])[]> {
  const keyed = (name: string, parts: readonly Part[]) =>
    parts.map((part, index) => [repository.partKey(name, index), part] as const);
  if ("directory" in item) {
    const backup = await repository.read(backupSchema, keys.backup(item.name));
    return keyed(keys.backupData(item), backup?.parts ?? []);
  }
  const segment = await repository.read(segmentSchema, keys.segment(item));
  return (segment?.pieces ?? []).slice(0, item.pieces)
    .flatMap(({ parts }, index) => keyed(keys.piece(item, index), parts));
}

/** Finds missing and truncated objects by listing, without downloading any data. */
export async function findDamage(repository: Repository, catalog: Catalog): Promise<Damage> {
  const checked = mapAhead(
    [...catalog.backups, ...catalog.segments],
    requestsInFlight,
    async (item) => {
      const sizes = new Map<string, number>();
      for await (const { key, bytes } of repository.store.list(directoryOf(item))) {
        sizes.set(key, bytes);
      }
      const total = sizes.values().reduce((sum, bytes) => sum + bytes, 0);
      const whole = sizes.size === item.objects && total === item.storedBytes;
      const expected = whole ? [] : await objectsOf(repository, item);
      const missing = expected.filter(([key, part]) => sizes.get(key) !== part.bytes);
      return { name: item.name, objects: missing.slice(0, namedObjectsMax).map(([key]) => key) };
    },
  );
  const damaged = (await Array.fromAsync(checked)).filter(({ objects }) => objects.length > 0);
  return {
    names: damaged.map(({ name }) => name),
    objects: [...catalog.unreadable, ...damaged.flatMap(({ objects }) => objects)]
      .slice(0, namedObjectsMax),
  };
}

/** Downloads every object and yields the result of comparing it with its checksum. */
export async function* verifyObjects(
  repository: Repository,
  catalog: Catalog,
): AsyncIterable<{ readonly bytes: number; readonly problem: string | null }> {
  for (const key of catalog.unreadable) {
    yield { bytes: 0, problem: new DamagedObject(key, "is damaged: it cannot be decoded").message };
  }
  for (const item of [...catalog.backups, ...catalog.segments]) {
    yield* mapAhead(await objectsOf(repository, item), 4, async ([key, part]) => {
      try {
        await repository.readPart(key, part);
        return { bytes: part.bytes, problem: null };
      } catch (error) {
        if (!(error instanceof DamagedObject)) throw error;
        const expired = await repository.store.get(recordKeyOf(item)) === null;
        return { bytes: part.bytes, problem: expired ? null : error.message };
      }
    });
  }
}
