/**
 * The directories that a job creates next to the data. Those of earlier jobs are never reused. Old
 * data is renamed, never copied, so it must stay on its file system: each location has its own
 * holding directory.
 */
import { dirname } from "node:path";
import { belongs, type DataLocation, ownPrefix, separateLocations } from "./locations.ts";
import type { Directories } from "./directories.ts";

export interface JobDirectories {
  /** The holding directory for the old data. */
  readonly holding: string;
  /** For the copy and its temporary files. */
  readonly work: string;
}

const numbersMax = 1_000;

/**
 * Uses the job number, or the next number that is free in every location. An agent that lost its
 * journal counts from 1 again, and a directory with that number may hold kept data.
 */
export async function jobDirectories(
  directories: Directories,
  locations: readonly DataLocation[],
  job: number,
): Promise<JobDirectories> {
  for (let number = job; number < job + numbersMax; number++) {
    const names = { holding: `${ownPrefix}old-${number}`, work: `${ownPrefix}job-${number}` };
    if (await areFree(directories, locations, names)) return names;
  }
  throw new Error(`Too many "${ownPrefix}*" directories exist: remove those that are not needed`);
}

async function areFree(
  directories: Directories,
  locations: readonly DataLocation[],
  { holding, work }: JobDirectories,
): Promise<boolean> {
  for (const { directory } of separateLocations(locations)) {
    for (const name of [holding, work]) {
      if (await directories.realPath(`${directory}/${name}`) !== null) return false;
    }
  }
  return true;
}

const shownMax = 3;

/** Why a location's entries cannot be renamed into a subdirectory, or null. */
export async function mountPointProblem(
  directories: Directories,
  location: DataLocation,
): Promise<string | null> {
  const device = await directories.device(location.directory);
  const mounted: string[] = [];
  for (const name of await directories.list(location.directory) ?? []) {
    const path = `${location.directory}/${name}`;
    if (!belongs(location, name)) continue;
    // Null for files, and for entries that the running server has removed since the listing.
    const own = await directories.device(path);
    if (own !== null && own !== device) mounted.push(path);
  }
  if (mounted.length === 0) return null;
  const shown = mounted.slice(0, shownMax).join(", ");
  return `Cannot move the data in "${location.directory}" because other file systems are mounted in it ` +
    `(${shown}): mount them elsewhere`;
}

/** The device of a directory or, if it does not exist yet, of its nearest ancestor. */
export async function deviceFor(directories: Directories, path: string): Promise<number | null> {
  const device = await directories.device(path);
  if (device !== null || path === dirname(path)) return device;
  return await deviceFor(directories, dirname(path));
}
