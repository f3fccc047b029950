/**
 * Finds data in an archive storage class such as Glacier, which must be retrieved before it can be
 * read. It is not damaged. Some servers read these classes at once, and a retrieved object keeps its
 * class, so the listing only selects the objects that the server is asked about.
 */
import type { Backup, Catalog, ColdCandidates, Segment } from "./catalog.ts";
import { storeDirectoryOf } from "./catalog_reader.ts";
import { isRestoredPart } from "./records.ts";
import { recordsOf } from "./segments.ts";
import type { Store } from "./store.ts";
import { mapAhead } from "./streams.ts";

const requestsInFlight = 8;

export interface ColdData {
  /** Below the repository. */
  readonly directory: string;
  readonly storageClass: string;
}

export interface ColdListing {
  /** By the name of the backup. The directory may be that of its base. */
  readonly backups: ReadonlyMap<string, ColdData>;
  /** The commit times between which some binary logs are affected. */
  readonly logs: ColdData & { readonly from: number; readonly to: number } | null;
}

/** Asks about one object of each backup, and of the oldest and the newest binary logs. */
export async function sampleColdData(
  store: Store,
  catalog: Catalog,
  { backups, logs }: ColdCandidates,
): Promise<ColdListing> {
  const sample = (item: Backup | Segment) => coldDataOf(store, item, { objectsMax: 1 });
  const sampled = new Map(
    await Array.fromAsync(
      mapAhead(
        backups,
        requestsInFlight,
        async (backup) => [backup.name, await sample(backup)] as const,
      ),
    ),
  );
  const affected = catalog.backups.flatMap(({ name, base = name }) => {
    const data = sampled.get(name) ?? sampled.get(base);
    return data ? [[name, data] as const] : [];
  });
  const data = logs && (await sample(logs.oldest) ?? await sample(logs.newest));
  return {
    backups: new Map(affected),
    logs: data && { ...data, from: logs.oldest.firstAt, to: logs.newest.lastAt },
  };
}

/** Asks about every object. Returns each affected backup, and the first affected binary logs. */
export async function coldDataIn(
  store: Store,
  needed: { readonly backups: readonly Backup[]; readonly segments: Iterable<Segment> },
  { backups, logs }: ColdCandidates,
): Promise<readonly ColdData[]> {
  const found: (ColdData | null)[] = [];
  for (const backup of needed.backups) {
    const isCandidate = backups.some(({ name }) => name === backup.name);
    if (isCandidate) found.push(await coldDataOf(store, backup));
  }
  if (logs !== null) {
    const candidates = recordsOf(needed.segments).filter(({ lastAt }) =>
      logs.oldest.lastAt <= lastAt && lastAt <= logs.newest.lastAt
    );
    found.push(await firstResult(candidates, (segment) => coldDataOf(store, segment)));
  }
  return found.filter((data) => data !== null);
}

async function coldDataOf(
  store: Store,
  item: Backup | Segment,
  { objectsMax = Infinity } = {},
): Promise<ColdData | null> {
  const directory = storeDirectoryOf(item);
  async function* candidates() {
    for await (const object of store.list(directory)) {
      if (object.coldClass === undefined || !isRestoredPart(object.key)) continue;
      yield object;
      if (--objectsMax === 0) return;
    }
  }
  return await firstResult(
    candidates(),
    async (object) =>
      await store.needsRetrieval?.(object) ? { directory, storageClass: object.coldClass! } : null,
  );
}

async function firstResult<Item, Result>(
  items: Iterable<Item> | AsyncIterable<Item>,
  work: (item: Item) => Promise<Result | null>,
): Promise<Result | null> {
  for await (const result of mapAhead(items, requestsInFlight, work)) {
    if (result !== null) return result;
  }
  return null;
}
