/** Checks of the data directory: whether it contains data, and how much disk space is free. */
import { statfs } from "node:fs/promises";
import type { DiskSpace } from "../plans/plan_retention.ts";

/** The data dictionary: a file since 8.0, a directory before. */
const dictionaries = ["mysql.ibd", "mysql"];

/**
 * True if the data dictionary is missing. Other files are ignored, because a failed start in an
 * empty directory leaves some behind.
 */
export async function holdsNoData(directory: string): Promise<boolean> {
  for (const name of dictionaries) {
    if (!await isAbsent(`${directory}/${name}`)) return false;
  }
  return true;
}

async function isAbsent(path: string): Promise<boolean> {
  try {
    await Deno.stat(path);
    return false;
  } catch (error) {
    // A file that cannot be accessed may still exist.
    return error instanceof Deno.errors.NotFound;
  }
}

/** Bytes available to an unprivileged user on the file system of an existing directory. */
export async function freeBytes(directory: string): Promise<number> {
  return (await diskSpace(directory)).freeBytes;
}

export async function diskSpace(directory: string): Promise<DiskSpace> {
  const { bavail, blocks, bsize } = await statfs(directory);
  return { freeBytes: Number(bavail) * Number(bsize), totalBytes: Number(blocks) * Number(bsize) };
}

/**
 * Space that startup needs for temporary tablespaces and new logs. Without it mysqld stalls and
 * retries only once a minute.
 */
const startBytes = 16 * 2 ** 20;

/** A disk counts as nearly full below both limits. A busy server can use this much in minutes. */
const scarceBytes = 2 ** 30;
const scarceShare = 0.05;

/** True if the directory's disk is nearly full. */
export async function isNearlyFull(directory: string): Promise<boolean> {
  const { freeBytes, totalBytes } = await diskSpace(directory);
  return isLittle(freeBytes, totalBytes);
}

/** The first of these directories whose disk is nearly full. One that cannot be read is skipped. */
export async function firstNearlyFull(directories: readonly string[]): Promise<string | null> {
  for (const directory of directories) {
    if (await isNearlyFull(directory).catch(() => false)) return directory;
  }
  return null;
}

/** Whether this much free space counts as nearly full. */
export function isLittle(leftBytes: number, wholeBytes: number): boolean {
  return leftBytes < Math.min(scarceBytes, scarceShare * wholeBytes);
}

/** True if a server started on this disk would stall for lack of space. */
export async function isFull(directory: string): Promise<boolean> {
  return await freeBytes(directory) < startBytes;
}
