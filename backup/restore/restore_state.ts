/** The working directory of a restore, and the record in it that makes the restore resumable. */
import * as v from "valibot";
import { realDirectories } from "../files/real_directories.ts";
import { killServerIn } from "../temporary/server.ts";
import { writeAtomically } from "../../lib/files.ts";
import { locationSchema } from "../files/locations.ts";
import { defects } from "./defects.ts";
import { excludedSchema } from "../local/manifest.ts";

export const workName = ".xenon-restore";

const stateSchema = v.object({
  repository: v.string(),
  /** The options that define the restore. Only the same ones continue it. */
  request: v.string(),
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
  phase: v.picklist(["downloading", "replaying", "moving", "done"]),
});

export type RestoreState = Readonly<v.InferOutput<typeof stateSchema>>;

export async function readState(work: string): Promise<RestoreState | null> {
  const text = await realDirectories.read(`${work}/restore.json`);
  return text === null ? null : v.parse(stateSchema, JSON.parse(text));
}

export async function writeState(work: string, state: RestoreState): Promise<RestoreState> {
  await writeAtomically(`${work}/restore.json`, JSON.stringify(state));
  return state;
}

/** The kernel releases the lock when its process ends. */
export async function lockRestoreDirectory(directory: string): Promise<Disposable> {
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
