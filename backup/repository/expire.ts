/** Deletes expired backups and binary logs, old drill results, and the remains of interrupted uploads. */
import { type Catalog, type Damage, withDamage } from "./catalog.ts";
import { directoryOf, findDamage, readCatalog, recordKeyOf } from "./catalog_reader.ts";
import { keys } from "./records.ts";
import type { Repository } from "./repository.ts";
import { expiredIn, replacedIn, type RetentionPolicy } from "./retention.ts";
import { markerKey } from "./store.ts";
import { mapAhead } from "./streams.ts";

const drillsKept = 50;
/** An upload that has written nothing for this long was interrupted. */
const abandonedMs = 86_400_000;
const renewMs = 6 * 3_600_000;
const requestsInFlight = 8;

export interface Maintained {
  readonly damage: Damage;
  /** The names of the deleted backups. */
  readonly expired: readonly string[];
}

export async function maintain(
  repository: Repository,
  options: { readonly history: number; readonly policy: RetentionPolicy; readonly now: number },
): Promise<Maintained> {
  const listed = await readCatalog(repository);
  const damage = await findDamage(repository, listed);
  const catalog = withDamage(listed, damage);
  const history = catalog.histories.find(({ number }) => number === options.history);
  const expired = [
    ...new Set([
      ...history === undefined ? [] : expiredIn(catalog, { ...options, history }),
      ...replacedIn(catalog),
    ]),
  ];
  for (const item of expired) {
    // The record goes first, so that a half-deleted backup is not listed.
    await repository.store.remove(recordKeyOf(item));
    await removeDirectory(repository, directoryOf(item));
  }
  for (const { name } of catalog.drills.slice(0, -drillsKept)) {
    await repository.store.remove(keys.drill(name));
  }
  // The data of an unreadable record would look abandoned.
  if (catalog.unreadable.length === 0) await removeAbandoned(repository, catalog, options.now);
  await renew(repository, options.now);
  const gone = expired.some(({ damaged }) => damaged);
  return {
    damage: gone ? await findDamage(repository, await readCatalog(repository)) : damage,
    expired: expired.filter((item) => "directory" in item).map(({ name }) => name),
  };
}

/** Writes the oldest records again. A lifecycle rule would delete them first, and every restore needs them. */
async function renew({ store }: Repository, now: number): Promise<void> {
  const histories = await Array.fromAsync(store.list("catalog/histories/"));
  if (histories.every(({ modifiedAt }) => now - modifiedAt < renewMs)) return;
  for (const key of [markerKey, ...histories.map(({ key }) => key)]) {
    const content = await store.get(key);
    if (content !== null) await store.put(key, content);
  }
}

export async function removeDirectory({ store }: Repository, directory: string): Promise<void> {
  const objects = await Array.fromAsync(store.list(directory));
  await Array.fromAsync(mapAhead(objects, requestsInFlight, ({ key }) => store.remove(key)));
}

/** Names that xenon gives to data directories. The location may hold other files, which are left alone. */
const ownDirectory = /^(?:backups\/[\dTZ-]{20}\.|binlog\/\d{6}\/\d{15,}-)[0-9a-f]{8}\//;

async function removeAbandoned(
  repository: Repository,
  catalog: Catalog,
  now: number,
): Promise<void> {
  const listed = new Set([...catalog.backups, ...catalog.segments].map(directoryOf));
  const lastWrites = new Map<string, number>();
  for (const prefix of ["backups/", "binlog/"]) {
    for await (const { key, modifiedAt } of repository.store.list(prefix)) {
      const directory = ownDirectory.exec(key)?.[0];
      if (directory === undefined || listed.has(directory)) continue;
      lastWrites.set(directory, Math.max(modifiedAt, lastWrites.get(directory) ?? 0));
    }
  }
  for (const [directory, modifiedAt] of lastWrites) {
    if (now - modifiedAt > abandonedMs) await removeDirectory(repository, directory);
  }
}
