/**
 * Names the directories that a job creates next to the data. Those of earlier jobs are never
 * reused.
 */
import { type DataLocation, ownPrefix, separateLocations } from "./locations.ts";
import type { Directories } from "../ports.ts";

export interface JobDirectories {
  /** The holding directory for the old data. */
  readonly aside: string;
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
  places: readonly DataLocation[],
  job: number,
): Promise<JobDirectories> {
  for (let number = job; number < job + numbersMax; number++) {
    const names = { aside: `${ownPrefix}old-${number}`, work: `${ownPrefix}job-${number}` };
    if (await areFree(directories, places, names)) return names;
  }
  throw new Error(`Too many "${ownPrefix}*" directories exist: remove those that are not needed`);
}

async function areFree(
  directories: Directories,
  places: readonly DataLocation[],
  { aside, work }: JobDirectories,
): Promise<boolean> {
  for (const { folder } of separateLocations(places)) {
    for (const name of [aside, work]) {
      if (await directories.realPath(`${folder}/${name}`) !== null) return false;
    }
  }
  return true;
}
