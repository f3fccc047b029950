/** Makes what a server needs before it can start, with the owner that it needs. */
import type { ServerPaths } from "./server_paths.ts";

/**
 * The folders of its pid file, socket and log: /run is empty after a boot, and only a service fills it.
 * They and the log belong to whom the data belongs, as the server changes its user.
 */
export function makeDirectories(paths: ServerPaths & { readonly errorLog: string }): void {
  const { dataFolder, pidFile, socket, errorLog } = paths;
  const owner = ownerOf(dataFolder) ?? ownerOf(parentOf(errorLog));
  for (const path of [pidFile, socket, errorLog]) {
    if (path !== null && parentOf(path) !== dataFolder) makeFolder(parentOf(path), owner);
  }
  makeLog(errorLog, owner);
}

interface Owner {
  readonly uid: number;
  readonly gid: number;
}

function makeFolder(path: string, owner: Owner | null): void {
  if (ownerOf(path) !== null) return;
  try {
    Deno.mkdirSync(path, { recursive: true, mode: 0o755 });
  } catch (error) {
    throw new Error(`Cannot make the folder "${path}", which mysqld needs`, { cause: error });
  }
  give(path, owner);
}

function makeLog(path: string, owner: Owner | null): void {
  try {
    Deno.openSync(path, { write: true, createNew: true, mode: 0o640 }).close();
  } catch (error) {
    if (!(error instanceof Deno.errors.AlreadyExists)) {
      throw new Error(`Cannot create the error log "${path}" of mysqld`, { cause: error });
    }
    // A rotation that made it anew for root keeps mysqld from starting.
    if (owner === null || mayWrite(owner, path)) return;
  }
  give(path, owner);
}

const groupWrites = 0o020;
const othersWrite = 0o002;

function mayWrite({ uid, gid }: Owner, path: string): boolean {
  const file = Deno.lstatSync(path);
  const mode = file.mode ?? 0;
  return !file.isFile || uid === 0 || uid === file.uid || (mode & othersWrite) !== 0 ||
    (gid === file.gid && (mode & groupWrites) !== 0);
}

function give(path: string, owner: Owner | null): void {
  if (Deno.uid() === 0 && owner !== null) Deno.chownSync(path, owner.uid, owner.gid);
}

/** Null where there is no such folder. */
export function ownerOf(folder: string): Owner | null {
  try {
    const { uid, gid } = Deno.statSync(folder);
    return uid === null || gid === null ? null : { uid, gid };
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return null;
    throw error;
  }
}

function parentOf(path: string): string {
  return path.replace(/\/[^/]*$/, "") || "/";
}
