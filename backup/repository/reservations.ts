/**
 * Protects the backups that are in use from retention. A reservation is an empty object in a backup's
 * directory, and lapses unless the process that needs it keeps writing.
 */
import { Periodic } from "../../lib/periodic.ts";
import { after } from "../../lib/real_clock.ts";
import { messageOf } from "../../lib/text.ts";
import type { Backup, Catalog } from "./catalog.ts";
import { keys } from "./records.ts";
import type { Repository } from "./repository.ts";

/** An upload that has written nothing for this long was interrupted. */
export const abandonedMs = 86_400_000;
const restoreLapseMs = 3_600_000;
const restoreRenewalMs = restoreLapseMs / 6;

export interface Clocks {
  readonly now: number;
  /** By the clock of the storage, which dates its objects. */
  readonly storeNow?: number | undefined;
  /** The time since both clocks were read. */
  readonly elapsedMs?: () => number;
}

/** An object is old only if both clocks say so. One that is far ahead of both would never lapse, so it counts as old. */
export function ageOf(modifiedAt: number, { now, storeNow, elapsedMs }: Clocks): number {
  if (storeNow === undefined) return now - modifiedAt;
  const latest = Math.max(now, storeNow) + (elapsedMs?.() ?? 0);
  return Math.max(Math.min(now, storeNow) - modifiedAt, modifiedAt - latest);
}

/**
 * Keeps a backup, its base and the binary logs after it until the result is disposed. A failure is only
 * a warning, because a restore must also work with read-only access.
 */
export async function reserveForRestore(
  { store }: Pick<Repository, "store">,
  backup: Backup,
  warn: (message: string) => void,
): Promise<AsyncDisposable> {
  const key = keys.restoreReservation(backup, crypto.randomUUID());
  const write = async () => {
    // The object would create the directory of a deleted backup again, perhaps for another user.
    if (await store.get(keys.backupRecord(backup)) !== null) await store.put(key, new Uint8Array());
  };
  const onError = (error: unknown) =>
    warn(
      `retention may delete the backup ${backup.name} if it expires during the restore, ` +
        `because it cannot be reserved: ${messageOf(error)}`,
    );
  const reservation = new AsyncDisposableStack();
  try {
    await write();
  } catch (error) {
    onError(error);
    return reservation;
  }
  // An object that cannot be removed lapses.
  reservation.defer(() => store.remove(key).catch(() => {}));
  const renewals = { clock: { after }, run: write, intervalMs: restoreRenewalMs, onError };
  reservation.use(new Periodic(renewals).start());
  return reservation;
}

/** The names of the backups that running uploads and restores need. Call it after reading the catalog. */
export async function reservedBackups(
  { store }: Pick<Repository, "store">,
  catalog: Catalog,
  clocks: Clocks,
): Promise<readonly string[]> {
  const finished = new Map(catalog.backups.map(({ directory, name }) => [directory, name]));
  const uploading = new Set<string>();
  const restoring = new Set<string>();
  const bases = new Map<string, string>();
  const isFinished = (key: string) => finished.has(key.split("/")[1] ?? "");
  for await (const { key, modifiedAt } of store.list("backups/", isFinished)) {
    const [, directory = "", object = ""] = key.split("/");
    const ageMs = ageOf(modifiedAt, clocks);
    if (!finished.has(directory) && ageMs <= abandonedMs) uploading.add(directory);
    if (object.startsWith("restore.") && ageMs <= restoreLapseMs) restoring.add(directory);
    const [, base] = /^base\.(.+)/.exec(object) ?? [];
    if (base !== undefined) bases.set(directory, base);
  }
  return [
    ...[...uploading].flatMap((directory) => bases.get(directory) ?? []),
    ...[...restoring].flatMap((directory) => finished.get(directory) ?? []),
  ];
}
