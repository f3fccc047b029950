/**
 * The file moves of a rebuild or restore: old data to a holding directory, new data into place,
 * and the rollback. Every function can be interrupted at any point and called again.
 */
import { deviceFor } from "./file_systems.ts";
import { belongs, type DataLocation, locationFor, separateLocations } from "./locations.ts";
import type { Directories, Owner } from "../ports.ts";

/** Limits the numbered directories that repeated rollbacks create. */
const discardedMax = 1_000;

/** The part of a checkpoint that determines paths. */
export interface Layout {
  readonly places: readonly DataLocation[];
  readonly owner: Owner;
  /** The name of the job's work directory, the same in every location. */
  readonly work: string;
  /** The name of the new data inside the work directory, unless it is "copy". */
  readonly copy?: string;
}

/** With the name of the holding directories for the old data. */
type RebuildLayout = Layout & { readonly aside: string };

/** The holding directory for a location's old entries. */
function asideOf({ aside }: RebuildLayout, place: DataLocation): string {
  return `${place.folder}/${aside}`;
}

/** The job's work directory, removed at the end. */
export function workOf(layout: Layout): string {
  return `${dataOf(layout).folder}/${layout.work}`;
}

/** The directory that receives the copy. */
export function targetOf(layout: Layout): string {
  return `${workOf(layout)}/${layout.copy ?? "copy"}`;
}

/** The location of the data directory. */
export function dataOf({ places }: Layout): DataLocation {
  const data = places.find(({ role }) => role === "data");
  if (data === undefined) throw new Error("Cannot rebuild: the data directory is unknown");
  return data;
}

/** Moves the old data to the holding directories, and returns their paths. */
export async function moveAside(
  directories: Directories,
  layout: RebuildLayout,
): Promise<readonly string[]> {
  const moved: string[] = [];
  for (const place of separateLocations(layout.places)) {
    const entries = await entriesOf(directories, place);
    if (entries.length === 0) continue;
    const aside = asideOf(layout, place);
    await directories.make(aside, layout.owner);
    await moveAll(directories, { names: entries, from: place.folder, to: aside });
    moved.push(aside);
  }
  return moved;
}

/**
 * Copies files destined for another file system into the job's directory there, so that
 * `putInPlace` only has to rename.
 */
export async function stageCopy(directories: Directories, layout: Layout): Promise<void> {
  const target = targetOf(layout);
  const data = dataOf(layout);
  const device = await directories.device(target);
  for (const name of await directories.list(target) ?? []) {
    const place = locationFor(layout.places, name);
    if (place === data && data.kept?.includes(name)) {
      if (await directories.device(`${target}/${name}`) !== null) {
        throw new Error(
          `The copy has a schema "${name}", and "${data.folder}/${name}" holds other files: ` +
            "move them out of the data directory",
        );
      }
      await directories.removeFile(`${target}/${name}`);
    } else if (await deviceFor(directories, place.folder) !== device) {
      const staged = stagedOf(layout, place);
      for (const directory of [place.folder, `${place.folder}/${layout.work}`, staged]) {
        await directories.make(directory, layout.owner);
      }
      await directories.copy(name, target, staged);
      await directories.removeTree(`${target}/${name}`);
    }
  }
  await directories.sync(target);
}

function stagedOf({ work }: Layout, { folder }: DataLocation): string {
  return `${folder}/${work}/staged`;
}

/** Moves the finished copy to where the server reads it. */
export async function putInPlace(directories: Directories, layout: Layout): Promise<void> {
  const target = targetOf(layout);
  for (const name of await directories.list(target) ?? []) {
    const place = locationFor(layout.places, name);
    await directories.make(place.folder, layout.owner);
    await directories.move(name, target, place.folder);
  }
  // A log directory inside the data directory moved with the old data, and the server needs it.
  for (const place of layout.places.filter(({ role }) => role !== "tablespace")) {
    const staged = stagedOf(layout, place);
    await directories.make(place.folder, layout.owner);
    const names = await directories.list(staged) ?? [];
    await moveAll(directories, { names, from: staged, to: place.folder });
  }
  await directories.sync(target);
}

/**
 * First half of a rollback: removes the new files, while all old data is in the holding
 * directories. Its completion must be journaled before `putBack` starts.
 */
export async function takeOut(directories: Directories, layout: Layout): Promise<void> {
  for (const place of separateLocations(layout.places)) {
    await discard(directories, layout, { place, names: await entriesOf(directories, place) });
  }
}

/** Moves entries into the work directory, to be removed with it. */
export async function discard(
  directories: Directories,
  layout: Layout,
  { place, names }: { readonly place: DataLocation; readonly names: readonly string[] },
): Promise<void> {
  if (names.length === 0) return;
  const work = `${place.folder}/${layout.work}`;
  await directories.make(work, layout.owner);
  const discarded = await newDirectory(directories, `${work}/discarded`, layout.owner);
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
  layout: RebuildLayout,
): Promise<void> {
  for (const place of separateLocations(layout.places)) {
    const aside = asideOf(layout, place);
    const names = await directories.list(aside) ?? [];
    const present = await entriesOf(directories, place);
    await discard(directories, layout, {
      place,
      names: names.filter((name) => present.includes(name)),
    });
    await moveAll(directories, { names, from: aside, to: place.folder });
    await directories.removeTree(aside);
  }
  await removeWork(directories, layout);
}

/** Removes the job's work directories. */
export async function removeWork(directories: Directories, layout: Layout): Promise<void> {
  for (const place of separateLocations(layout.places)) {
    await directories.removeTree(`${place.folder}/${layout.work}`);
  }
}

/** Permanently deletes the old data, and returns the removed paths. */
export async function removeOld(
  directories: Directories,
  layout: RebuildLayout,
): Promise<readonly string[]> {
  const old = await oldDirectories(directories, layout);
  for (const directory of old) await directories.removeTree(directory);
  return old;
}

/** The holding directories that currently exist. */
export async function oldDirectories(
  directories: Directories,
  layout: RebuildLayout,
): Promise<readonly string[]> {
  const found: string[] = [];
  for (const place of separateLocations(layout.places)) {
    const aside = asideOf(layout, place);
    if (await directories.list(aside) !== null) found.push(aside);
  }
  return found;
}

/** The server's files in this location. */
export async function entriesOf(
  directories: Directories,
  place: DataLocation,
): Promise<readonly string[]> {
  const names = await directories.list(place.folder) ?? [];
  return names.filter((name) => belongs(place, name));
}
