/**
 * Moves backups into and out of a repository. A full backup is a tar file of an ordinary backup
 * directory. A differential backup is the difference between such a file and that of its base.
 */
import { createReadStream } from "node:fs";
import { unlessMissing } from "../../lib/files.ts";
import { formatLine, parse } from "../../mysql/gtid.ts";
import type { CopyControl } from "../physical/copy_method.ts";
import { type BackupFacts, beginManifest } from "../local/backup_files.ts";
import { backupName, timeOfName } from "../local/directory.ts";
import { dataName } from "../local/manifest.ts";
import { checkPages } from "../physical/pages.ts";
import { archiveOf, type OpenManifest, unpackArchive, type Unpacking } from "./backup_archive.ts";
import { recordingHashes } from "./block_hashes.ts";
import { MalformedStream } from "./byte_reader.ts";
import { applyChanges, changesOf } from "./changes.ts";
import { type Base, describeChanges, reserveBase } from "./choose_base.ts";
import { removeDirectory } from "./expire.ts";
import { type BackupRecord, backupSchema, DamagedObject, keys } from "./records.ts";
import type { Repository } from "./repository.ts";
import { StreamedPages } from "./streamed_pages.ts";
import type { Chunks } from "./streams.ts";

export interface Upload
  extends Pick<BackupRecord, "name" | "history" | "server" | "serverUuid" | "takenBy"> {
  /** Holds the data on which `takeBackup` has started a server. */
  readonly path: string;
  readonly facts: BackupFacts;
  /** Rules out a differential backup. */
  readonly full?: boolean | undefined;
  /** Locates innochecksum. Without this field, the pages are not checked. */
  readonly mysqld?: string | undefined;
  readonly onPart: (storedBytes: number) => void;
}

export interface Uploaded {
  /** Null if the history already has a backup of this name, which makes a scheduled backup unique. */
  readonly record: BackupRecord | null;
  /** The result of `checkPages`. */
  readonly isChecked: boolean;
}

interface Kind extends Pick<BackupRecord, "directory" | "fullReason"> {
  readonly base?: Base;
}

/** Writes the manifest meanwhile. Throws `DamagedPages` instead of recording a damaged backup. */
export async function uploadBackup(
  repository: Repository,
  upload: Upload,
  control: CopyControl,
): Promise<Uploaded> {
  const { path, facts, name, history, server, serverUuid, takenBy } = upload;
  const manifest = await beginManifest(path, facts);
  const kind = await chooseKind(repository, upload, manifest);
  const { directory, base, fullReason } = kind;
  control.report(
    base === undefined
      ? `Full backup: ${fullReason}`
      : `Differential backup: ${describeChanges(base)}`,
  );
  const discard = () => removeDirectory(repository, keys.backupDirectory(kind));
  const { isChecked, ...stored } = await storeData(
    repository,
    { ...upload, ...kind, manifest },
    control,
  )
    .catch(async (error) => {
      // This frees a full repository at once. If it fails too, retention removes the parts later.
      await discard().catch(() => {});
      throw error;
    });
  const { source, method, serverVersion, settings = null, excluded } = facts;
  const origin = { source, takenBy, serverUuid, method, serverVersion, settings, server, excluded };
  const record: BackupRecord = {
    name,
    history,
    directory,
    base: base?.name,
    fullReason,
    gtids: formatLine(parse(facts.gtids)),
    takenAt: Date.parse(facts.endedAt),
    ...origin,
    recipients: repository.recipients,
    bytes: manifest.bytes,
    ...stored,
  };
  for (let free; (free = await freeBackupName(repository, name, history)) !== null;) {
    const named = { ...record, name: free };
    if (await repository.writeOnce(keys.backupRecord(named), named)) {
      return { record: named, isChecked };
    }
  }
  await discard();
  return { record: null, isChecked };
}

async function chooseKind(
  repository: Repository,
  upload: Upload,
  { bytes }: OpenManifest,
): Promise<Kind> {
  const { name, full, facts: { source } } = upload;
  const { recipients } = repository;
  const random = crypto.randomUUID().slice(0, 8);
  const directory = `${name}.diff-${random}`;
  const base = full
    ? "it was requested"
    : await reserveBase(repository, { ...upload, source, recipients, directory, bytes });
  return typeof base === "string"
    ? { directory: `${name}.${random}`, fullReason: base }
    : { directory, base };
}

async function storeData(
  repository: Repository,
  upload: Upload & Kind & { readonly manifest: OpenManifest },
  control: CopyControl,
) {
  const { path, manifest, mysqld, base } = upload;
  await using pages = await StreamedPages.open(mysqld);
  const archive = withProgress(archiveOf(path, manifest, pages), manifest.bytes, control);
  const stored = await storeArchive(repository, upload, archive);
  const request = { directories: [`${path}/${dataName}`], validFlags: await pages.validFlags() };
  const isChecked = mysqld !== undefined && await checkPages({ ...request, mysqld }, control);
  // The reservation of an upload that has stalled for a day is removed.
  if (base !== undefined) await repository.require(backupSchema, keys.backup(base.name));
  return { ...stored, isChecked };
}

/** Counts what is read, because a differential backup may store nothing for hours. */
async function* withProgress(archive: Chunks, bytesTotal: number, control: CopyControl): Chunks {
  let bytesDone = 0;
  for await (const chunk of archive) {
    control.signal.throwIfAborted();
    bytesDone = Math.min(bytesTotal, bytesDone + chunk.length);
    control.progress({ bytesDone, bytesTotal });
    yield chunk;
  }
}

async function storeArchive(
  repository: Repository,
  { path, directory, base, onPart }: Upload & Kind,
  archive: Chunks,
): Promise<Pick<BackupRecord, "parts" | "hashes">> {
  const store = (data: Chunks) =>
    repository.uploadLarge(keys.backupData({ directory, base: base?.name }), data, onPart);
  if (base !== undefined) return { parts: await store(changesOf(archive, base.hashes())) };
  if (!repository.wantsDifferentials) return { parts: await store(archive) };
  const hashFile = `${path}/${directory}.hashes`;
  try {
    const parts = await store(recordingHashes(archive, hashFile));
    const key = keys.blockHashes({ directory });
    return { parts, hashes: await repository.uploadLarge(key, createReadStream(hashFile), onPart) };
  } finally {
    await unlessMissing(Deno.remove(hashFile));
  }
}

/** Null if the history has this backup. A name that another history has taken moves on by a second. */
export async function freeBackupName(
  repository: Repository,
  name: string,
  history: number,
): Promise<string | null> {
  const existing = await readBackup(repository, name);
  if (existing === null) return name;
  if (existing.history === history) return null;
  return await freeBackupName(repository, backupName(new Date(timeOfName(name) + 1_000)), history);
}

async function readBackup(repository: Repository, name: string): Promise<BackupRecord | null> {
  return await repository.read(backupSchema, keys.backup(name)) ??
    await repository.read(backupSchema, keys.differential(name));
}

interface Download extends Unpacking, Pick<Upload, "name" | "onPart"> {
  /** An existing directory that keeps the downloaded parts for another attempt. */
  readonly cache?: string | undefined;
  /** With it, files that differ from the manifest cause a warning instead of an error. */
  readonly warn?: ((message: string) => void) | undefined;
}

/** Unpacks a backup into an existing directory, as `manifest.json` and `data/`. Returns `validFlags` for `checkPages`. */
export async function downloadBackup(
  repository: Repository,
  download: Download,
): Promise<readonly number[]> {
  const { name, cache, onPart, warn } = download;
  const backup = await readBackup(repository, name);
  if (backup === null) throw new DamagedObject(keys.backup(name), "is missing");
  const dataOf = (record: BackupRecord) =>
    repository.downloadLarge({ name: keys.backupData(record), parts: record.parts, cache }, onPart);
  const damage = (problem: string) =>
    new DamagedObject(keys.backupData(backup), `is damaged: ${problem}`);
  let archive = dataOf(backup);
  if (backup.base !== undefined) {
    const base = await repository.require(backupSchema, keys.backup(backup.base));
    archive = applyChanges(dataOf(base), archive);
  }
  const { validFlags, differs } = await unpackArchive(archive, download).catch((error) => {
    throw error instanceof MalformedStream ? damage(error.message) : error;
  });
  if (differs) {
    const error = damage("its files do not have the checksums in its manifest");
    if (warn === undefined) throw error;
    warn(error.message);
  }
  return validFlags;
}
