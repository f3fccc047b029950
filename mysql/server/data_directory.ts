/** What a data folder holds, and how much more would fit. */
import { statfs } from "node:fs/promises";
import type { DiskSpace } from "../plans/plan_retention.ts";

/** The data dictionary: a file since 8.0, a folder before. */
const dictionaries = ["mysql.ibd", "mysql"];

/**
 * True when nothing of a server's dictionary is there: the files were deleted, or never made. Small
 * files do not count, as a start in an empty folder that fails leaves some.
 */
export async function holdsNoData(folder: string): Promise<boolean> {
  for (const name of dictionaries) {
    if (!await isAbsent(`${folder}/${name}`)) return false;
  }
  return true;
}

async function isAbsent(path: string): Promise<boolean> {
  try {
    await Deno.stat(path);
    return false;
  } catch (error) {
    // A file that may not be looked at may be there.
    return error instanceof Deno.errors.NotFound;
  }
}

/** Bytes that a user without special rights can still write to the disk of a folder that exists. */
export async function freeBytes(folder: string): Promise<number> {
  return (await diskSpace(folder)).freeBytes;
}

export async function diskSpace(folder: string): Promise<DiskSpace> {
  const { bavail, blocks, bsize } = await statfs(folder);
  return { freeBytes: Number(bavail) * Number(bsize), totalBytes: Number(blocks) * Number(bsize) };
}

/**
 * What a start writes: temporary tablespaces and new logs. One that finds no room stands still, and
 * looks for some once a minute only.
 */
const startBytes = 16 * 2 ** 20;

/** Of a disk that is nearly full, so much may be left: a server that grows needs it within minutes. */
const scarceBytes = 2 ** 30;
const scarceShare = 0.05;

/** True when the disk of this folder is nearly full. */
export async function isScarce(folder: string): Promise<boolean> {
  const { freeBytes, totalBytes } = await diskSpace(folder);
  return isLittle(freeBytes, totalBytes);
}

/** The first of these directories whose disk is nearly full. One that cannot be read is skipped. */
export async function firstScarce(folders: readonly string[]): Promise<string | null> {
  for (const folder of folders) if (await isScarce(folder).catch(() => false)) return folder;
  return null;
}

/** Is this too little of such a disk? */
export function isLittle(leftBytes: number, wholeBytes: number): boolean {
  return leftBytes < Math.min(scarceBytes, scarceShare * wholeBytes);
}

/** True when a server that is started on this disk would only wait for space. */
export async function isFull(folder: string): Promise<boolean> {
  return await freeBytes(folder) < startBytes;
}
