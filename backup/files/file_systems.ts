/**
 * File system checks. Old data is renamed, never copied, so it must stay on its file system: each
 * location has its own holding directory.
 */
import { belongs, type DataLocation } from "./locations.ts";
import type { Directories } from "../ports.ts";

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
  return `Cannot move the data in "${location.directory}" reason other file systems are mounted in it ` +
    `(${shown}): mount them elsewhere`;
}

/** The device of a directory or, if it does not exist yet, of its nearest ancestor. */
export async function deviceFor(directories: Directories, path: string): Promise<number | null> {
  const device = await directories.device(path || "/");
  if (device !== null || path === "") return device;
  return await deviceFor(directories, path.slice(0, path.lastIndexOf("/")));
}
