/** The working directory of a restore, and the record in it that makes the restore resumable. */
import { accessSync, constants, lchownSync } from "node:fs";
import { dirname } from "node:path";
import * as v from "valibot";
import { realDirectories } from "../files/real_directories.ts";
import { killServerIn } from "../temporary/server.ts";
import {
  makeOpenDirectory,
  namesIn,
  unlessInaccessible,
  writeAtomically,
} from "../../lib/files.ts";
import { quoteShell } from "../../lib/text.ts";
import type { Owner } from "../files/directories.ts";
import { locationSchema } from "../files/locations.ts";
import { defects } from "./defects.ts";
import { excludedSchema } from "../local/manifest.ts";

export const workName = ".xenon-restore";

const stateSchema = v.object({
  /** The ID in its marker. */
  repository: v.string(),
  /** The options that define the restore. Only the same ones continue it. */
  request: v.string(),
  /** The planned history, the name of the backup, and the GTID set of the result. */
  history: v.number(),
  backup: v.string(),
  gtids: v.string(),
  /** The transactions that were committed as empty ones. */
  skipped: v.optional(v.string()),
  /** In "moving": where the files go. Up to 0.3.0, all went into the directory of the restore. */
  locations: v.optional(v.pipe(v.array(locationSchema), v.readonly())),
  /** In "done": the tables whose rows the backup lacks. */
  excluded: v.optional(excludedSchema),
  /** Why the data is known to be incomplete. The warnings of the restore have the details. */
  defects: v.optional(v.pipe(v.array(v.picklist(defects)), v.readonly())),
  /**
   * "downloading" is planned again, and "replaying" continues. "moving" installs a data directory.
   * "done" is a finished restore into a temporary server.
   */
  phase: v.picklist(["downloading", "replaying", "moving", "done"]),
});

export type RestoreState = Readonly<v.InferOutput<typeof stateSchema>>;

export async function readState(work: string): Promise<RestoreState | null> {
  checkOwner(dirname(work));
  const text = await realDirectories.read(`${work}/restore.json`);
  return text === null ? null : v.parse(stateSchema, JSON.parse(text));
}

export async function writeState(work: string, state: RestoreState): Promise<RestoreState> {
  await writeAtomically(`${work}/restore.json`, JSON.stringify(state));
  return state;
}

/**
 * Creates the directory of restores or undos. If root does that below a directory of the agents' user,
 * that user gets it, and can run the next one.
 */
export function makeSharedDirectory(directory: string): void {
  const created = makeOpenDirectory(directory);
  const outermost = created.at(-1);
  if (outermost === undefined || Deno.uid() !== 0) return;
  const { uid, gid } = Deno.statSync(dirname(outermost));
  for (const path of created) {
    if (uid && Deno.statSync(path).uid === 0) lchownSync(path, uid, gid ?? 0);
  }
}

/** Gives the server's user what root has created, so that it can continue or remove the restore. */
export async function shareWork(work: string, owner: Owner): Promise<void> {
  if (Deno.uid() !== 0 || owner.uid === 0) return;
  for (const path of entriesOfRoot(work)) {
    if (Deno.lstatSync(path).isDirectory) await realDirectories.give(path, owner);
    else lchownSync(path, owner.uid, owner.gid);
  }
}

function entriesOfRoot(work: string): readonly string[] {
  return namesIn(work).map((name) => `${work}/${name}`)
    .filter((path) => unlessInaccessible(() => Deno.lstatSync(path))?.uid === 0);
}

/** Throws if root has left the directory unusable, for example because its restore was killed. */
export function checkOwner(directory: string): void {
  if (Deno.uid() === 0) return;
  const info = unlessInaccessible(() => Deno.statSync(directory));
  const isClosed = info?.uid === 0 && !mayWrite(directory);
  const path = isClosed ? directory : `${directory}/${workName}`;
  if (!isClosed && entriesOfRoot(path).every(mayWrite)) return;
  throw new Error(
    `Root has created files in ${path}: repeat the command as root, or run ` +
      `"sudo chown ${isClosed ? "" : "-R "}${Deno.uid()} ${quoteShell(path)}"`,
  );
}

function mayWrite(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/** The kernel releases the lock when its process ends. */
export async function lockRestoreDirectory(directory: string): Promise<Disposable> {
  checkOwner(directory);
  const lock = await Deno.open(directory);
  if (await lock.tryLock(true)) return lock;
  lock.close();
  throw new Error(`Another restore is running in ${directory}: wait for it or interrupt it`);
}

/** Ends the temporary server in a directory and deletes its data. False if there was none. */
export async function removeRestore(directory: string): Promise<boolean> {
  const work = await realDirectories.realPath(`${directory}/${workName}`);
  if (work === null) return false;
  using _lock = await lockRestoreDirectory(directory);
  await killServerIn(work);
  await realDirectories.removeTree(work);
  return true;
}
