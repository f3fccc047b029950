/** Decides whether a copy is stored as a differential backup, and on which full backup. */
import { timeOfName } from "../local/directory.ts";
import { type Backup, baseOf, type Catalog, isFull, isUnreadable } from "./catalog.ts";
import { CatalogReader, isSampleIntact, missingObjectsOf } from "./catalog_reader.ts";
import { changedShare, type Copy } from "./changed_share.ts";
import { withPlausibleTimes } from "./clock_jumps.ts";
import { type BackupRecord, backupSchema, keys } from "./records.ts";
import type { Repository } from "./repository.ts";
import type { Chunks } from "./streams.ts";

/** A week, less a margin for daylight saving time. */
const baseAgeMsMax = (7 * 24 - 2) * 3_600_000;
const changedShareMax = 0.5;

type NewBackup = Pick<BackupRecord, "name" | "history" | "source" | "serverUuid" | "recipients">;

/** Why a backup has to be a full one. The catalog stores it unencrypted. */
type FullReason = string;

export interface Base {
  readonly name: string;
  readonly changedShare: number;
  readonly hashes: () => Chunks;
}

/**
 * The base, or the reason for a full backup. The base is protected from retention for as long as
 * `directory` exists.
 */
export async function reserveBase(
  repository: Repository,
  backup: NewBackup & Copy & Pick<BackupRecord, "directory">,
): Promise<Base | FullReason> {
  if (!repository.wantsDifferentials) {
    return 'differential backups are off; "xenon backup differential on" enables them';
  }
  const reader = new CatalogReader(repository);
  const read = async () => {
    const catalog = await reader.read();
    return withPlausibleTimes(catalog, Math.max(Date.now(), timeOfName(backup.name)));
  };
  const full = chooseBase(await read(), backup);
  if (typeof full === "string") return full;
  const { name } = full;
  // A full backup reads no earlier data, so it can succeed whatever the cause is.
  const base = await compareWith(repository, full, backup)
    .catch(() => `the record, data or block hashes of ${name} cannot be read`);
  if (typeof base === "string") return base;
  if (base.changedShare > changedShareMax) return describeChanges(base);

  // Retention removes a base only after it has read a newer full backup, and then looks for this
  // object. So it finds the object, or the check below finds that backup.
  const reservation = keys.baseReservation({ directory: backup.directory, base: name });
  await repository.store.put(reservation, new Uint8Array());
  const newest = newestFull(await read(), backup.history);
  return newest?.name === name ? base : `another backup has just replaced the full backup ${name}`;
}

/** The part of the decision that reads the objects of the full backup. */
async function compareWith(
  repository: Repository,
  full: Backup,
  copy: Copy,
): Promise<Base | FullReason> {
  const { name } = full;
  if ((await missingObjectsOf(repository, full)).length > 0) return damaged(full);
  const { hashes: parts } = await repository.require(backupSchema, keys.backup(name));
  if (parts === undefined) return `the full backup ${name} has no block hashes`;
  if (!await isSampleIntact(repository, full)) return damaged(full);
  const hashes = () => repository.download(keys.blockHashes(full), parts);
  return { name, hashes, changedShare: await changedShare(copy, hashes()) };
}

export function describeChanges({ name, changedShare }: Base): string {
  return `about ${Math.round(100 * changedShare)}% of the data differs from ${name}`;
}

/** The part of the decision that needs only the catalog. */
function chooseBase(catalog: Catalog, backup: NewBackup): Backup | FullReason {
  const base = newestFull(catalog, backup.history);
  if (base === undefined) return "there is no earlier one to compare with";
  const { name, source, serverUuid, takenAt } = base;
  if (isUnreadable(catalog, base)) return damaged(base);
  const orphan = catalog.backups.find((other) =>
    baseOf(catalog, other) === undefined && other.history === base.history &&
    other.takenAt > takenAt
  );
  if (orphan !== undefined) return `the full backup ${orphan.base} is missing`;
  // With equal keys, whatever decrypts a differential backup also decrypts its base.
  if (new Set(base.recipients).symmetricDifference(new Set(backup.recipients)).size > 0) {
    return `the keys have changed since the full backup ${name}`;
  }
  const ageMs = timeOfName(backup.name) - timeOfName(name);
  if (ageMs > baseAgeMsMax) return `the full backup ${name} is a week old`;
  if (ageMs < -baseAgeMsMax) return `the clock has gone back since the full backup ${name}`;
  if (source !== backup.source) return `the full backup ${name} is from another member, ${source}`;
  if (serverUuid !== backup.serverUuid) {
    return `${source} was rebuilt after the full backup ${name}`;
  }
  const drill = catalog.drills.findLast(({ applier }) => !applier);
  if (drill?.ok === false && drill.endedAt > takenAt) return "the last restore drill failed";
  return base;
}

function newestFull({ backups }: Catalog, history: number): Backup | undefined {
  return backups.filter((backup) => backup.history === history && isFull(backup))
    .sort((a, b) => a.takenAt - b.takenAt).at(-1);
}

function damaged({ name }: Backup): string {
  return `the full backup ${name} is damaged`;
}
