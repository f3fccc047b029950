/**
 * The file moves of a rebuild: old data to a holding directory, new data into place, and the
 * rollback. Every function can be interrupted at any point and called again.
 */
import { deviceFor } from "./file_systems.ts";
import type { RebuildCheckpoint } from "../rebuild/checkpoint.ts";
import { belongs, type DataLocation, locationFor, separateLocations } from "./locations.ts";
import type { Directories, Owner } from "../ports.ts";

/** Limits the numbered directories that repeated rollbacks create. */
const discardedMax = 1_000;

/** The part of a checkpoint that determines paths. */
export type Moved = Pick<RebuildCheckpoint, "places" | "work" | "owner">;

/** The holding directory for a location's old entries. */
function asideOf({ aside }: RebuildCheckpoint, place: DataLocation): string {
  return `${place.folder}/${aside}`;
}

/** The job's work directory, removed at the end. */
export function workOf(checkpoint: Moved): string {
  return `${dataOf(checkpoint).folder}/${checkpoint.work}`;
}

/** The directory that receives the copy. */
export function targetOf(checkpoint: Moved): string {
  return `${workOf(checkpoint)}/copy`;
}

/** The location of the data directory. */
export function dataOf({ places }: Moved): DataLocation {
  const data = places.find(({ role }) => role === "data");
  if (data === undefined) throw new Error("Cannot rebuild: the data directory is unknown");
  return data;
}

/** Moves the old data to the holding directories, and returns their paths. */
export async function moveAside(
  directories: Directories,
  checkpoint: RebuildCheckpoint,
): Promise<readonly string[]> {
  const moved: string[] = [];
  for (const place of separateLocations(checkpoint.places)) {
    const entries = await entriesOf(directories, place);
    if (entries.length === 0) continue;
    const aside = asideOf(checkpoint, place);
    await directories.make(aside, checkpoint.owner);
    await moveAll(directories, { names: entries, from: place.folder, to: aside });
    moved.push(aside);
  }
  return moved;
}

/**
 * Copies files destined for another file system into the job's directory there, so that
 * `putInPlace` only has to rename.
 */
export async function stageCopy(directories: Directories, checkpoint: Moved): Promise<void> {
  const target = targetOf(checkpoint);
  const data = dataOf(checkpoint);
  const device = await directories.device(target);
  for (const name of await directories.list(target) ?? []) {
    const place = locationFor(checkpoint.places, name);
    if (place === data && data.kept?.includes(name)) {
      if (await directories.device(`${target}/${name}`) !== null) {
        throw new Error(
          `The copy has a schema "${name}", and "${data.folder}/${name}" holds other files: ` +
            "move them out of the data directory",
        );
      }
      await directories.removeFile(`${target}/${name}`);
    } else if (await deviceFor(directories, place.folder) !== device) {
      const staged = stagedOf(checkpoint, place);
      for (const directory of [place.folder, `${place.folder}/${checkpoint.work}`, staged]) {
        await directories.make(directory, checkpoint.owner);
      }
      await directories.copy(name, target, staged);
      await directories.removeTree(`${target}/${name}`);
    }
  }
  await directories.sync(target);
}

function stagedOf({ work }: Moved, { folder }: DataLocation): string {
  return `${folder}/${work}/staged`;
}

/** Moves the finished copy to where the server reads it. */
export async function putInPlace(directories: Directories, checkpoint: Moved): Promise<void> {
  const target = targetOf(checkpoint);
  for (const name of await directories.list(target) ?? []) {
    const place = locationFor(checkpoint.places, name);
    await directories.make(place.folder, checkpoint.owner);
    await directories.move(name, target, place.folder);
  }
  // A log directory inside the data directory moved with the old data, and the server needs it.
  for (const place of checkpoint.places.filter(({ role }) => role !== "tablespace")) {
    const staged = stagedOf(checkpoint, place);
    await directories.make(place.folder, checkpoint.owner);
    const names = await directories.list(staged) ?? [];
    await moveAll(directories, { names, from: staged, to: place.folder });
  }
  await directories.sync(target);
}

/**
 * First half of a rollback: removes the new files, while all old data is in the holding
 * directories. Its completion must be journaled before `putBack` starts.
 */
export async function takeOut(directories: Directories, checkpoint: Moved): Promise<void> {
  for (const place of separateLocations(checkpoint.places)) {
    await discard(directories, checkpoint, { place, names: await entriesOf(directories, place) });
  }
}

/** Moves entries into the work directory, to be removed with it. */
async function discard(
  directories: Directories,
  checkpoint: Moved,
  { place, names }: { readonly place: DataLocation; readonly names: readonly string[] },
): Promise<void> {
  if (names.length === 0) return;
  const work = `${place.folder}/${checkpoint.work}`;
  await directories.make(work, checkpoint.owner);
  const discarded = await newDirectory(directories, `${work}/discarded`, checkpoint.owner);
  await moveAll(directories, { names, from: place.folder, to: discarded });
}

/** Durable on return, because the caller then writes a checkpoint or removes the other copy. */
async function moveAll(
  directories: Directories,
  { names, from, to }: {
    readonly names: readonly string[];
    readonly from: string;
    readonly to: string;
  },
): Promise<void> {
  for (const name of names) await directories.move(name, from, to);
  await directories.sync(to);
  await directories.sync(from);
}

/** A new numbered directory, since a retry may discard the same names again. */
async function newDirectory(
  directories: Directories,
  wanted: string,
  owner: Owner,
): Promise<string> {
  for (let number = 1; number <= discardedMax; number++) {
    const directory = `${wanted}-${number}`;
    if (await directories.makeNew(directory, owner)) return directory;
  }
  throw new Error(`Cannot create "${wanted}-N": too many exist; remove them`);
}

/**
 * Second half of a rollback: moves the old entries back. An entry that collides with an old one was
 * left by a server started in the empty directory, and is discarded.
 */
export async function putBack(
  directories: Directories,
  checkpoint: RebuildCheckpoint,
): Promise<void> {
  for (const place of separateLocations(checkpoint.places)) {
    const aside = asideOf(checkpoint, place);
    const names = await directories.list(aside) ?? [];
    const present = await entriesOf(directories, place);
    await discard(directories, checkpoint, {
      place,
      names: names.filter((name) => present.includes(name)),
    });
    await moveAll(directories, { names, from: aside, to: place.folder });
    await directories.removeTree(aside);
  }
  await removeWork(directories, checkpoint);
}

/** Removes the job's work directories. */
export async function removeWork(directories: Directories, checkpoint: Moved): Promise<void> {
  for (const place of separateLocations(checkpoint.places)) {
    await directories.removeTree(`${place.folder}/${checkpoint.work}`);
  }
}

/** Permanently deletes the old data, and returns the removed paths. */
export async function removeOld(
  directories: Directories,
  checkpoint: RebuildCheckpoint,
): Promise<readonly string[]> {
  const removed: string[] = [];
  for (const place of separateLocations(checkpoint.places)) {
    const aside = asideOf(checkpoint, place);
    if (await directories.list(aside) === null) continue;
    await directories.removeTree(aside);
    removed.push(aside);
  }
  return removed;
}

/** The holding directories that currently exist. */
export async function oldDirectories(
  directories: Directories,
  checkpoint: RebuildCheckpoint,
): Promise<readonly string[]> {
  const found: string[] = [];
  for (const place of separateLocations(checkpoint.places)) {
    const aside = asideOf(checkpoint, place);
    if (await directories.list(aside) !== null) found.push(aside);
  }
  return found;
}

async function entriesOf(
  directories: Directories,
  place: DataLocation,
): Promise<readonly string[]> {
  const names = await directories.list(place.folder) ?? [];
  return names.filter((name) => belongs(place, name));
}
