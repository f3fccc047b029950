/** Moves full backups into and out of a repository. The stored tar file holds an ordinary backup directory. */
import { dataName, decodeManifest, manifestName } from "../local/manifest.ts";
import { removeDirectory } from "./expire.ts";
import { type BackupRecord, backupSchema, keys } from "./records.ts";
import type { Repository } from "./repository.ts";

export interface Upload {
  /** A backup that `takeBackup` has verified. */
  readonly path: string;
  readonly name: string;
  readonly history: number;
  readonly server?: BackupRecord["server"];
  readonly onPart: (storedBytes: number) => void;
}

/** Null if the repository already has a backup of this name, which makes a scheduled backup unique. */
export async function uploadBackup(
  repository: Repository,
  { path, name, history, server, onPart }: Upload,
): Promise<BackupRecord | null> {
  const manifest = decodeManifest(await Deno.readTextFile(`${path}/${manifestName}`));
  const directory = `${name}.${crypto.randomUUID().slice(0, 8)}`;
  const discard = () => removeDirectory(repository, keys.backupDirectory({ directory }));
  const tar = [
    "tar",
    "--create",
    "--blocking-factor=128",
    "--file=-",
    "--directory",
    path,
    manifestName,
    dataName,
  ];
  const parts = await repository.uploadOutput(keys.backupData({ directory }), tar, onPart).catch(
    async (error) => {
      // This frees a full repository at once. If it fails too, retention removes the parts later.
      await discard().catch(() => {});
      throw error;
    },
  );
  const { gtids, source, method, serverVersion, bytes, settings = null, excluded } = manifest;
  const takenAt = Date.parse(manifest.endedAt);
  const origin = { source, method, serverVersion, settings, server, excluded };
  const record = { name, history, directory, gtids, takenAt, ...origin, bytes, parts };
  if (await repository.writeOnce(keys.backup(name), record)) return record;
  await discard();
  return null;
}

/** Unpacks a backup into an existing directory, as `manifest.json` and `data/`. */
export async function downloadBackup(
  repository: Repository,
  { name, into, onPart }: {
    readonly name: string;
    readonly into: string;
    readonly onPart: (storedBytes: number) => void;
  },
): Promise<void> {
  const backup = await repository.require(backupSchema, keys.backup(name));
  const command = [
    "tar",
    "--extract",
    "--no-same-owner",
    "--blocking-factor=128",
    "--read-full-records",
  ];
  const data = { name: keys.backupData(backup), parts: backup.parts };
  await repository.downloadInto([...command, "--file=-", "--directory", into], data, onPart);
}
