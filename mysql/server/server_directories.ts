/** Creates the directories and the error log that mysqld needs before it starts. */
import { makeOpenDirectory } from "../../lib/directories.ts";
import type { ServerPaths } from "./server_paths.ts";

/**
 * Creates the directories of the pid file, socket and log: /run is empty after a boot, and normally
 * the service creates them. They and the log get the data directory's owner, since mysqld drops
 * root.
 */
export function makeDirectories(paths: ServerPaths & { readonly errorLog: string }): void {
  const { dataDirectory, pidFile, socket, errorLog } = paths;
  const owner = ownerOf(dataDirectory) ?? ownerOf(parentOf(errorLog));
  for (const path of [pidFile, socket, errorLog]) {
    if (path !== null && parentOf(path) !== dataDirectory) makeDirectory(parentOf(path), owner);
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
export function ownerOf(directory: string): Owner | null {
  try {
    const { uid, gid } = Deno.statSync(directory);
    return uid === null || gid === null ? null : { uid, gid };
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return null;
    throw error;
  }
}

function parentOf(path: string): string {
  return path.replace(/\/[^/]*$/, "") || "/";
}
