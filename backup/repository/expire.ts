/** Deletes expired backups and binary logs, old drill results, and the remains of interrupted uploads. */
import type { Backup, Catalog, Segment } from "./catalog.ts";
import { recordKeyOf, storeDirectoryOf } from "./catalog_reader.ts";
import { type PackedRows, sortRows } from "./packed_rows.ts";
import { backupSchema, keys } from "./records.ts";
import type { Repository } from "./repository.ts";
import { recordsOf } from "./segments.ts";
import { abandonedMs, ageOf, type Clocks } from "./reservations.ts";
import { markerKey } from "./store.ts";
import { mapAhead } from "./streams.ts";

const drillsKept = 50;
const renewMs = 6 * 3_600_000;
const requestsInFlight = 8;

export async function removeItems(
  repository: Repository,
  items: Iterable<Backup | Segment>,
): Promise<void> {
  for (const item of recordsOf(items)) {
    // The record goes first, so that a half-deleted backup is not listed.
    await repository.store.remove(recordKeyOf(item));
    await removeDirectory(repository, storeDirectoryOf(item));
  }
}

/** Precedes the removal of the binary logs after these backups, which would otherwise look like a gap. */
export async function markMonthly(
  repository: Repository,
  backups: readonly Backup[],
): Promise<void> {
  for (const { name, monthly } of backups) {
    const record = monthly ? null : await repository.read(backupSchema, keys.backup(name));
    if (record !== null) await repository.write(keys.backup(name), { ...record, monthly: true });
  }
}

/** In a `shared` repository the drill results stay, because they do not name their cluster. */
export async function removeLeftovers(
  repository: Repository,
  catalog: Catalog,
  { shared, ...clocks }: Clocks & { readonly shared: boolean },
): Promise<void> {
  const failed = new Set(catalog.drills.filter(({ ok }) => !ok).map(({ backup }) => backup));
  const disputed = catalog.backups.filter(({ name }) => failed.has(name));
  for (const { name, backup, base } of shared ? [] : catalog.drills.slice(0, -drillsKept)) {
    // These results decide which ranges of the backup are listed.
    if (disputed.some((listed) => listed.name === backup || listed.name === base)) continue;
    await repository.store.remove(keys.drill(name));
  }
  // The data of an unreadable record would look abandoned.
  if (catalog.unreadable.length === 0) await removeAbandoned(repository, catalog, clocks);
}

/** Writes the oldest records again. A lifecycle rule would delete them first, and every restore needs them. */
export async function renew({ store }: Repository, now: number): Promise<void> {
  const histories = await Array.fromAsync(store.list("catalog/histories/"));
  if (histories.every(({ modifiedAt }) => now - modifiedAt < renewMs)) return;
  for (const key of [markerKey, ...histories.map(({ key }) => key)]) {
    const content = await store.get(key);
    if (content !== null) await store.put(key, content);
  }
}

export async function removeDirectory({ store }: Repository, directory: string): Promise<void> {
  const removals = mapAhead(
    store.list(directory),
    requestsInFlight,
    ({ key }) => store.remove(key),
  );
  for await (const _ of removals);
}

/** Names that xenon gives to data directories. The location may hold other files, which are left alone. */
const ownDirectory = /^(?:backups\/[\dTZ-]{20}\.(?:diff-)?|binlog\/\d{6}\/\d{15,}-)[0-9a-f]{8}\//;

async function removeAbandoned(
  repository: Repository,
  catalog: Catalog,
  clocks: Clocks,
): Promise<void> {
  const listed = await listedDirectories(catalog);
  const isListed = (key: string) => listed.find(ownDirectory.exec(key)?.[0] ?? "") !== undefined;
  const lastWrites = new Map<string, number>();
  for (const prefix of ["backups/", "binlog/"]) {
    for await (const { key, modifiedAt } of repository.store.list(prefix, isListed)) {
      const directory = ownDirectory.exec(key)?.[0];
      if (directory === undefined || listed.find(directory)) continue;
      lastWrites.set(directory, Math.max(modifiedAt, lastWrites.get(directory) ?? 0));
    }
  }
  for (const [directory, modifiedAt] of lastWrites) {
    if (ageOf(modifiedAt, clocks) > abandonedMs) await removeDirectory(repository, directory);
  }
}

function listedDirectories(catalog: Catalog): Promise<PackedRows<readonly [directory: string]>> {
  const items = recordsOf([...catalog.backups, ...catalog.segments, ...catalog.superseded]);
  return sortRows(items.map((item) => [storeDirectoryOf(item)] as const));
}
