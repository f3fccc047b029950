/**
 * The server's directories: creates those that a start needs, and checks their data and free space.
 */
import { dirname } from "node:path";
import { makeOpenDirectory, mayExist, unlessMissingSync } from "../../lib/files.ts";
import { replaceable } from "../../lib/replaceable.ts";
import type { ServerPaths } from "./server_paths.ts";
import { statfs } from "node:fs/promises";
import type { DiskSpace } from "../plans/plan_purge.ts";

/**
 * Creates the directories and the error log that mysqld needs before it starts.
 *
 * Creates the directories of the pid file, socket and log: /run is empty after a boot, and normally
 * the service creates them. They and the log get the data directory's owner, since mysqld drops
 * root.
 */
export function makeDirectories(paths: ServerPaths & { readonly errorLog: string }): void {
  const { dataDirectory, pidFile, socket, errorLog } = paths;
  const owner = ownerOf(dataDirectory) ?? ownerOf(dirname(errorLog));
  for (const path of [pidFile, socket, errorLog]) {
    if (path !== null && dirname(path) !== dataDirectory) makeDirectory(dirname(path), owner);
  }
  makeLog(errorLog, owner);
}

interface Owner {
  readonly uid: number;
  readonly gid: number;
}

function makeDirectory(path: string, owner: Owner | null): void {
  if (ownerOf(path) !== null) return;
  try {
    makeOpenDirectory(path);
  } catch (error) {
    throw new Error(`Cannot create the directory "${path}", which mysqld needs`, { cause: error });
  }
  chown(path, owner);
}

function makeLog(path: string, owner: Owner | null): void {
  try {
    Deno.openSync(path, { write: true, createNew: true, mode: 0o640 }).close();
  } catch (error) {
    if (!(error instanceof Deno.errors.AlreadyExists)) {
      throw new Error(`Cannot create the error log "${path}" of mysqld`, { cause: error });
    }
    // If log rotation recreated it for root, mysqld cannot start.
    if (owner === null || mayWrite(owner, path)) return;
  }
  chown(path, owner);
}

const groupWrites = 0o020;
const othersWrite = 0o002;

function mayWrite({ uid, gid }: Owner, path: string): boolean {
  const file = Deno.lstatSync(path);
  const mode = file.mode ?? 0;
  return !file.isFile || uid === 0 || uid === file.uid || (mode & othersWrite) !== 0 ||
    (gid === file.gid && (mode & groupWrites) !== 0);
}

function chown(path: string, owner: Owner | null): void {
  if (Deno.uid() === 0 && owner !== null) Deno.chownSync(path, owner.uid, owner.gid);
}

/** Null if the directory does not exist. */
function ownerOf(directory: string): Owner | null {
  const { uid = null, gid = null } = unlessMissingSync(() => Deno.statSync(directory)) ?? {};
  return uid === null || gid === null ? null : { uid, gid };
}

/** The data dictionary: a file since 8.0, a directory before. */
const dictionaries = ["mysql.ibd", "mysql"];

/**
 * True if the data dictionary is missing. Other files are ignored, because a failed start in an
 * empty directory leaves some behind.
 */
export async function holdsNoData(directory: string): Promise<boolean> {
  for (const name of dictionaries) {
    if (await mayExist(`${directory}/${name}`)) return false;
  }
  return true;
}

/** Bytes available to an unprivileged user on the file system of an existing directory. */
export async function freeBytes(directory: string): Promise<number> {
  return (await diskSpace(directory)).freeBytes;
}

export const diskSpace = replaceable(async (directory: string): Promise<DiskSpace> => {
  const { bavail, blocks, bsize } = await statfs(directory);
  return { freeBytes: Number(bavail) * Number(bsize), totalBytes: Number(blocks) * Number(bsize) };
});

/**
 * Space that startup needs for temporary tablespaces and new logs. Without it mysqld stalls and
 * retries only once a minute.
 */
const startBytes = 16 * 2 ** 20;

/** A disk counts as nearly full below both limits. A busy server can use this much in minutes. */
const scarceBytes = 2 ** 30;
const scarceShare = 0.05;

/** True if the directory's disk is nearly full. */
async function isNearlyFull(directory: string): Promise<boolean> {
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

export const cloneLibrary = "mysql_clone.so";

/**
 * Names the libraries that this host's plugin_dir lacks, with the remedy; null if it has all.
 * Changes nothing, and needs no running server.
 */
export async function libraryProblem(
  pluginDirectory: string | undefined,
  libraries: readonly string[] = [cloneLibrary],
): Promise<string | null> {
  if (!pluginDirectory) return null;
  const missing: string[] = [];
  for (const library of new Set(libraries)) {
    if (!await mayExist(`${pluginDirectory}/${library}`)) missing.push(library);
  }
  if (missing.length === 0) return null;
  return `plugin_dir ${JSON.stringify(pluginDirectory)} lacks ${missing.join(" and ")}: ` +
    "reinstall the package that provides it, or copy it from a host with the same MySQL version";
}
