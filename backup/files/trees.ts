/**
 * Operations on directory trees: size, ownership, sync and removal. Symbolic links are never
 * followed.
 */
import { lchown } from "node:fs/promises";
import { pollFor } from "../../lib/real_clock.ts";
import { syncPath } from "../../lib/files.ts";

export const directoryMode = 0o750;
export const fileMode = 0o640;

const numbersMax = 1_000;
const removeMs = 20_000;
const removeEveryMs = 200;

/** Creates a private directory, with a numeric suffix if the name is taken. Returns its path. */
export async function makeDirectory(wanted: string): Promise<string> {
  for (let number = 1; number <= numbersMax; number++) {
    const path = number === 1 ? wanted : `${wanted}-${number}`;
    try {
      await Deno.mkdir(path, { mode: 0o700 });
      return path;
    } catch (error) {
      if (!(error instanceof Deno.errors.AlreadyExists)) throw error;
    }
  }
  throw new Error(
    `Cannot create "${wanted}": ${numbersMax} directories of that name exist; remove some`,
  );
}

/** Total size of the files in a tree, in bytes. */
export async function sizeOf(directory: string): Promise<number> {
  let bytes = 0;
  for await (const { path, entry } of walk(directory)) {
    if (entry.isFile) bytes += (await Deno.lstat(path)).size;
  }
  return bytes;
}

/**
 * Gives a tree to the server's OS user and makes it group-readable. Only root changes the owner.
 */
export async function chownTree(
  directory: string,
  owner: { readonly uid: number; readonly gid: number },
): Promise<void> {
  const apply = async (path: string, mode: number) => {
    if (Deno.uid() === 0) await lchown(path, owner.uid, owner.gid);
    await Deno.chmod(path, mode);
  };
  await apply(directory, directoryMode);
  for await (const { path, entry } of walk(directory)) {
    if (!entry.isSymlink) await apply(path, entry.isDirectory ? directoryMode : fileMode);
  }
}

/** Syncs a directory to disk, and with `deep` everything below it. */
export async function syncDirectory(
  directory: string,
  { deep }: { readonly deep: boolean },
): Promise<void> {
  if (deep) {
    for await (const { path, entry } of walk(directory)) if (!entry.isSymlink) await syncPath(path);
  }
  await syncPath(directory);
}

/** Removes a tree, retrying while a stopped process may still write to it. False on timeout. */
export async function removeSoon(directory: string): Promise<boolean> {
  const remove = () =>
    Deno.remove(directory, { recursive: true }).then(
      () => true,
      (error) => error instanceof Deno.errors.NotFound,
    );
  return await pollFor({ everyMs: removeEveryMs, limitMs: removeMs }, remove) ?? false;
}

/** Yields all entries of a tree, each directory before its content. */
export async function* walk(
  directory: string,
): AsyncGenerator<{ readonly path: string; readonly entry: Deno.DirEntry }> {
  for await (const entry of Deno.readDir(directory)) {
    const path = `${directory}/${entry.name}`;
    yield { path, entry };
    if (entry.isDirectory) yield* walk(path);
  }
}

export function bytesOf(files: readonly { readonly bytes: number }[]): number {
  return files.reduce((sum, { bytes }) => sum + bytes, 0);
}
