/** The private files of an undo, which hold row values. */
import { statfsSync } from "node:fs";
import { realDirectories } from "../files/real_directories.ts";
import type { Owner } from "../files/directories.ts";
import type { RestoreHost } from "../restore/restore_checks.ts";
import { lockRestoreDirectory, makeSharedDirectory } from "../restore/restore_state.ts";
import { ownerFor } from "../restore/run_restore.ts";
import { killServerIn } from "../temporary/server.ts";

export interface WorkDirectory {
  readonly path: string;
  readonly owner: Owner;
}

const emptyServerBytes = 128 * 2 ** 20;

/** Removes what a killed run has left in `directory`. */
export async function openWorkDirectory(
  directory: string,
  host: RestoreHost,
  resources: AsyncDisposableStack,
): Promise<WorkDirectory> {
  makeSharedDirectory(directory);
  resources.use(await lockRestoreDirectory(directory));
  const path = `${await Deno.realPath(directory)}/.xenon-undo`;
  const remove = async () => {
    await killServerIn(path);
    await realDirectories.removeTree(path);
  };
  await remove();
  resources.defer(remove);
  const owner = await ownerFor({ directory, host, result: "server" });
  await realDirectories.make(path, owner);
  await Deno.chmod(path, 0o700);
  return { path, owner };
}

/** Each step copies the files of the step before it, and MySQL may use the same disk. */
export function checkSpaceForCopy(directory: string, writtenBytes: number): void {
  const { bavail, bsize } = statfsSync(directory);
  if (bavail * bsize >= emptyServerBytes + writtenBytes) return;
  throw new Error(`${directory} has too little free space: name another place with --dir`);
}

export function createPrivateFile(path: string): Deno.FsFile {
  return Deno.openSync(path, { write: true, createNew: true, mode: 0o600 });
}

/** Throws unless a file of this name can be created. */
export function checkNewFile(path: string): void {
  createPrivateFile(path).close();
  Deno.removeSync(path);
}
