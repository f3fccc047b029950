/**
 * Old files are renamed, never copied, so they must stay on their file system: the entries of each place
 * go aside beside it. Checked before anything is copied.
 */
import { belongs, type DataLocation } from "./locations.ts";
import type { Directories } from "../ports.ts";

const shownMax = 3;

/** Why the old entries of a place cannot be moved aside within its folder; null when they can. */
export async function whyNotAside(
  folders: Directories,
  place: DataLocation,
): Promise<string | null> {
  const device = await folders.device(place.folder);
  const mounted: string[] = [];
  for (const name of await folders.list(place.folder) ?? []) {
    const path = `${place.folder}/${name}`;
    if (!belongs(place, name)) continue;
    // A file has none, and neither has what is gone by now: a running server makes and removes files.
    const own = await folders.device(path);
    if (own !== null && own !== device) mounted.push(path);
  }
  if (mounted.length === 0) return null;
  const shown = mounted.slice(0, shownMax).join(", ");
  return `"${place.folder}" cannot be moved aside as other file systems are mounted in it (${shown}): ` +
    "mount them elsewhere";
}

/** Of a folder that may have to be made first. */
export async function deviceFor(folders: Directories, path: string): Promise<number | null> {
  const device = await folders.device(path || "/");
  if (device !== null || path === "") return device;
  return await deviceFor(folders, path.slice(0, path.lastIndexOf("/")));
}
