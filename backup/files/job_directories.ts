/**
 * Names the directories that a job creates next to the data. Those of earlier jobs are never
 * reused.
 */
import { type DataLocation, ownPrefix, separateLocations } from "./locations.ts";
import type { Directories } from "../ports.ts";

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
