/**
 * Moves full backups into and out of a repository. The stored tar file holds an ordinary backup
 * directory. Each file is read once: checksums, page checks and compression share that stream.
 */
import { createHash } from "node:crypto";
import { formatLine, parse } from "../../mysql/gtid.ts";
import type { CopyControl } from "../physical/copy_method.ts";
import { type BackupFacts, beginManifest } from "../local/backup_files.ts";
import { backupName, timeOfName } from "../local/directory.ts";
import { dataName, type ManifestFile, manifestName } from "../local/manifest.ts";
import { checkPages } from "../physical/pages.ts";
import { removeDirectory } from "./expire.ts";
import { type BackupRecord, backupSchema, keys } from "./records.ts";
import type { Repository } from "./repository.ts";
import { StreamedPages } from "./streamed_pages.ts";
import { type Chunks, reusedBlocks, throughPrograms } from "./streams.ts";
import {
  blockingFactor,
  endOfArchive,
  type FileObserver,
  type TarFile,
  TarReader,
} from "./tar_reader.ts";

export interface Upload {
  /** Holds the data on which `takeBackup` has started a server. */
  readonly path: string;
  readonly facts: BackupFacts;
  readonly name: string;
  readonly history: number;
  readonly server?: BackupRecord["server"];
  /** Its innochecksum checks the pages. Without it, they are not checked. */
  readonly mysqld?: string | undefined;
  readonly onPart: (storedBytes: number) => void;
}

export interface Uploaded {
  /** Null if the history already has a backup of this name, which makes a scheduled backup unique. */
  readonly record: BackupRecord | null;
  /** The result of `checkPages`. */
  readonly isChecked: boolean;
}

const tar = ["tar", `--blocking-factor=${blockingFactor}`, "--file=-"];

/** Writes the manifest meanwhile. Throws `DamagedPages` instead of recording a damaged backup. */
export async function uploadBackup(
  repository: Repository,
  upload: Upload,
  control: CopyControl,
): Promise<Uploaded> {
  const { facts, name, history, server } = upload;
  const directory = `${name}.${crypto.randomUUID().slice(0, 8)}`;
  const discard = () => removeDirectory(repository, keys.backupDirectory({ directory }));
  const key = keys.backupData({ directory });
  const { bytes, parts, isChecked } = await storeData(repository, { ...upload, key }, control)
    .catch(async (error) => {
      // This frees a full repository at once. If it fails too, retention removes the parts later.
      await discard().catch(() => {});
      throw error;
    });
  const { source, method, serverVersion, settings = null, excluded } = facts;
  const gtids = formatLine(parse(facts.gtids));
  const takenAt = Date.parse(facts.endedAt);
  const origin = { source, method, serverVersion, settings, server, excluded };
  const { recipients } = repository;
  const record = { name, history, directory, gtids, takenAt, ...origin, recipients, bytes, parts };
  for (let free; (free = await freeBackupName(repository, name, history)) !== null;) {
    const named = { ...record, name: free };
    if (await repository.writeOnce(keys.backup(free), named)) return { record: named, isChecked };
  }
  await discard();
  return { record: null, isChecked };
}

async function storeData(
  repository: Repository,
  { key, path, facts, mysqld, onPart }: Upload & { readonly key: string },
  control: CopyControl,
) {
  await using pages = await StreamedPages.open(mysqld);
  const manifest = await beginManifest(path, facts);
  const parts = await repository.uploadLarge(key, archiveOf(path, manifest, pages), onPart);
  const request = { directories: [`${path}/${dataName}`], validFlags: await pages.validFlags() };
  const isChecked = mysqld !== undefined && await checkPages({ ...request, mysqld }, control);
  return { bytes: manifest.bytes, parts, isChecked };
}

/** The manifest is the last entry, because it has the checksums of the others. */
async function* archiveOf(
  path: string,
  manifest: Awaited<ReturnType<typeof beginManifest>>,
  pages: StreamedPages,
): Chunks {
  const create = [...tar, "--create", "--format=gnu", "--hard-dereference", "--directory", path];
  const chunksOf = (name: string) => throughPrograms([[...create, name]], undefined, reusedBlocks);
  const summed: ManifestFile[] = [];
  const checksum = ({ path, bytes }: TarFile): FileObserver => {
    const hash = createHash("sha256");
    const end = () =>
      summed.push({ path: path.slice(dataName.length + 1), bytes, sha256: hash.digest("hex") });
    return { write: (piece) => hash.update(piece), end };
  };
  const data = new TarReader((file) => [...pages.observe(file), checksum(file)]);
  let files = 0;
  for await (const chunk of chunksOf(dataName)) {
    yield data.write(chunk);
    await pages.drained();
    files += summed.length;
    if (summed.length > 0) await manifest.add(summed.splice(0));
  }
  await manifest.end();
  const last = new TarReader(() => []);
  for await (const chunk of chunksOf(manifestName)) yield last.write(chunk);
  if (data.state !== "ended" || last.state !== "ended" || files !== manifest.files) {
    throw new Error(`tar has archived ${files} of the ${manifest.files} files in ${path}`);
  }
  yield endOfArchive(data.bytes + last.bytes);
}

/** Null if the history has this backup. A name that another history has taken moves on by a second. */
export async function freeBackupName(
  repository: Repository,
  name: string,
  history: number,
): Promise<string | null> {
  const existing = await repository.read(backupSchema, keys.backup(name));
  if (existing === null) return name;
  if (existing.history === history) return null;
  return await freeBackupName(repository, backupName(new Date(timeOfName(name) + 1_000)), history);
}

/** Unpacks a backup into an existing directory, as `manifest.json` and `data/`. Returns `validFlags` for `checkPages`. */
export async function downloadBackup(
  repository: Repository,
  { name, into, cache, mysqld, onPart }: Pick<Upload, "name" | "mysqld" | "onPart"> & {
    readonly into: string;
    /** An existing directory that keeps the downloaded parts for another attempt. */
    readonly cache?: string | undefined;
  },
): Promise<readonly number[]> {
  const backup = await repository.require(backupSchema, keys.backup(name));
  await using pages = await StreamedPages.open(mysqld);
  const reader = new TarReader((file) => pages.observe(file));
  const data = { name: keys.backupData(backup), parts: backup.parts, cache };
  async function* observed(): Chunks {
    for await (const chunk of repository.downloadLarge(data, onPart)) {
      reader.write(chunk);
      yield chunk;
      await pages.drained();
    }
  }
  const extract = [...tar, "--extract", "--no-same-owner", "--read-full-records"];
  await Array.fromAsync(throughPrograms([[...extract, "--directory", into]], observed()));
  return reader.state === "ended" ? await pages.validFlags() : [];
}
