/**
 * The file moves of a rebuild or restore: old data to a holding directory, new data into place,
 * and the rollback. Every function can be interrupted at any point and called again.
 */
import { deviceFor } from "./work_directories.ts";
import { belongs, type DataLocation, locationFor, separateLocations } from "./locations.ts";
import type { Directories, Owner } from "./directories.ts";

/** Limits the numbered directories that repeated rollbacks create. */
const discardedMax = 1_000;

/** The part of a checkpoint that determines paths. */
export interface Layout {
  readonly locations: readonly DataLocation[];
  readonly owner: Owner;
  /** The name of the job's work directory, the same in every location. */
  readonly work: string;
  /** The name of the new data inside the work directory, unless it is "copy". */
  readonly copy?: string;
}

/** With the name of the holding directories for the old data. */
type RebuildLayout = Layout & { readonly holding: string };

/** The holding directory for a location's old entries. */
function holdingOf({ holding }: RebuildLayout, location: DataLocation): string {
  return `${location.directory}/${holding}`;
}

/** The job's work directory, removed at the end. */
export function workOf(layout: Layout): string {
  return `${dataOf(layout).directory}/${layout.work}`;
}

/** The directory that receives the copy. */
export function targetOf(layout: Layout): string {
  return `${workOf(layout)}/${layout.copy ?? "copy"}`;
}

/** The location of the data directory. */
export function dataOf({ locations }: Layout): DataLocation {
  const data = locations.find(({ role }) => role === "data");
  if (data === undefined) throw new Error("Cannot rebuild: the data directory is unknown");
  return data;
}

/** Moves the old data to the holding directories, and returns their paths. */
export async function moveOld(
  directories: Directories,
  layout: RebuildLayout,
): Promise<readonly string[]> {
  const moved: string[] = [];
  for (const location of separateLocations(layout.locations)) {
    const entries = await entriesOf(directories, location);
    if (entries.length === 0) continue;
    const holding = holdingOf(layout, location);
    await directories.make(holding, layout.owner);
    await moveAll(directories, { names: entries, from: location.directory, to: holding });
    moved.push(holding);
  }
  return moved;
}

/**
 * Copies files destined for another file system into the job's directory there, so that
 * `installCopy` only has to rename.
 */
export async function stageCopy(directories: Directories, layout: Layout): Promise<void> {
  const target = targetOf(layout);
  const data = dataOf(layout);
  const device = await directories.device(target);
  for (const name of await directories.list(target) ?? []) {
    const location = locationFor(layout.locations, name);
    if (location === data && data.kept?.includes(name)) {
      if (await directories.device(`${target}/${name}`) !== null) {
        throw new Error(
          `The copy has a schema "${name}", and "${data.directory}/${name}" holds other files: ` +
            "move them out of the data directory",
        );
      }
      await directories.removeFile(`${target}/${name}`);
    } else if (await deviceFor(directories, location.directory) !== device) {
      const staged = stagedOf(layout, location);
      for (
        const directory of [location.directory, `${location.directory}/${layout.work}`, staged]
      ) {
        await directories.make(directory, layout.owner);
      }
      await directories.copy(name, target, staged);
      await directories.removeTree(`${target}/${name}`);
    }
  }
  await directories.sync(target);
}

function stagedOf({ work }: Layout, { directory }: DataLocation): string {
  return `${directory}/${work}/staged`;
}

/** Moves the finished copy to where the server reads it. */
export async function installCopy(directories: Directories, layout: Layout): Promise<void> {
  const target = targetOf(layout);
  for (const name of await directories.list(target) ?? []) {
    const location = locationFor(layout.locations, name);
    await directories.make(location.directory, layout.owner);
    await directories.move(name, target, location.directory);
  }
  // A log directory inside the data directory moved with the old data, and the server needs it.
  for (const location of layout.locations.filter(({ role }) => role !== "tablespace")) {
    const staged = stagedOf(layout, location);
    await directories.make(location.directory, layout.owner);
    const names = await directories.list(staged) ?? [];
    await moveAll(directories, { names, from: staged, to: location.directory });
  }
  await directories.sync(target);
}

/**
 * First half of a rollback: removes the new files, while all old data is in the holding
 * directories. Its completion must be journaled before `restoreOld` starts.
 */
export async function removeCopy(directories: Directories, layout: Layout): Promise<void> {
  for (const location of separateLocations(layout.locations)) {
    await discard(directories, layout, location, await entriesOf(directories, location));
  }
}

/** Moves entries into the work directory, to be removed with it. */
export async function discard(
  directories: Directories,
  layout: Layout,
  location: DataLocation,
  names: readonly string[],
): Promise<void> {
  if (names.length === 0) return;
  const work = `${location.directory}/${layout.work}`;
  await directories.make(work, layout.owner);
  const discarded = await newDirectory(directories, `${work}/discarded`, layout.owner);
  await moveAll(directories, { names, from: location.directory, to: discarded });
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
export async function restoreOld(
  directories: Directories,
  layout: RebuildLayout,
): Promise<void> {
  for (const location of separateLocations(layout.locations)) {
    const holding = holdingOf(layout, location);
    const names = await directories.list(holding) ?? [];
    const present = await entriesOf(directories, location);
    await discard(directories, layout, location, names.filter((name) => present.includes(name)));
    await moveAll(directories, { names, from: holding, to: location.directory });
    await directories.removeTree(holding);
  }
  await removeWork(directories, layout);
}

/** Removes the job's work directories. */
export async function removeWork(directories: Directories, layout: Layout): Promise<void> {
  for (const location of separateLocations(layout.locations)) {
    await directories.removeTree(`${location.directory}/${layout.work}`);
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

/** Deletes the old data before the copy. The persisted variables belong to the host and stay. */
export async function emptyOld(directories: Directories, layout: RebuildLayout): Promise<void> {
  for (const holding of await oldDirectories(directories, layout)) {
    for (const name of await directories.list(holding) ?? []) {
      if (name !== "mysqld-auto.cnf") await directories.removeTree(`${holding}/${name}`);
    }
    await directories.sync(holding);
  }
}

/** The holding directories that currently exist. */
export async function oldDirectories(
  directories: Directories,
  layout: RebuildLayout,
): Promise<readonly string[]> {
  const found: string[] = [];
  for (const location of separateLocations(layout.locations)) {
    const holding = holdingOf(layout, location);
    if (await directories.list(holding) !== null) found.push(holding);
  }
  return found;
}

/** The server's files in this location. */
export async function entriesOf(
  directories: Directories,
  location: DataLocation,
): Promise<readonly string[]> {
  const names = await directories.list(location.directory) ?? [];
  return names.filter((name) => belongs(location, name));
}
