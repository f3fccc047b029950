/** File system helpers, and the atomic file writer. */
import { Buffer } from "node:buffer";
import { chmodSync, existsSync, mkdirSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { isInaccessible } from "./errno.ts";

/**
 * Creates directories that mysqld, which runs as another user, must be able to enter. New ones get
 * mode 0755 whatever the umask is. Existing ones are left as they are. Returns the new ones, innermost first.
 */
export function makeOpenDirectory(path: string): readonly string[] {
  const missing: string[] = [];
  for (let at = resolve(path); !existsSync(at); at = dirname(at)) missing.push(at);
  mkdirSync(path, { recursive: true });
  for (const created of missing) chmodSync(created, 0o755);
  return missing;
}

/** Null instead of a "not found" error. */
export async function unlessMissing<T>(work: Promise<T>): Promise<T | null> {
  try {
    return await work;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return null;
    throw error;
  }
}

export function unlessMissingSync<T>(work: () => T): T | null {
  try {
    return work();
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return null;
    throw error;
  }
}

/** Null if the path is missing or closed to this user, as in /proc for a process that has exited. */
export function unlessInaccessible<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if (isInaccessible(error)) return null;
    throw error;
  }
}

export function readIfPossible(path: string): string | null {
  return unlessInaccessible(() => Deno.readTextFileSync(path));
}

/** Empty for a directory that is missing or closed to this user. */
export function namesIn(directory: string): readonly string[] {
  return unlessInaccessible(() => Array.from(Deno.readDirSync(directory), ({ name }) => name)) ??
    [];
}

/** A path that cannot be inspected may exist. */
export function mayExist(path: string): Promise<boolean> {
  return Deno.stat(path).then(() => true, (error) => !(error instanceof Deno.errors.NotFound));
}

export async function writeAll(file: Deno.FsFile, bytes: Uint8Array): Promise<void> {
  for (let done = 0; done < bytes.length;) done += await file.write(bytes.subarray(done));
}

// Atomic, durable writes: a temporary file is written, synced and renamed, and its directory is
// synced. After a crash or power loss, the file has either its old or its new content.

export interface AtomicWriteOptions {
  /** Applied whatever the umask is. Default: readable by the owner only. */
  readonly mode?: number;
  readonly owner?: { readonly uid: number | null; readonly gid: number | null };
  /** False rejects with `AlreadyExists` if the file exists. */
  readonly replace?: boolean;
  /**
   * The temporary file, which is overwritten. Default: a unique hidden name. With a fixed name,
   * crashes leave at most one file behind, but the caller must serialize its writes.
   */
  readonly temporary?: string;
}

const privateMode = 0o600;
const modeBits = 0o7777;
const byteOrderMark = "\ufeff";

export async function writeAtomically(
  path: string,
  content: string | Uint8Array,
  options: AtomicWriteOptions = {},
): Promise<void> {
  const { replace = true, temporary = `${dirname(path)}/.xenon-${crypto.randomUUID()}` } = options;
  const bytes = typeof content === "string" ? new TextEncoder().encode(content) : content;
  try {
    await writeSynced(temporary, bytes, options);
    // Unlike a rename, a link fails if the name exists, also on NFS.
    await (replace ? Deno.rename(temporary, path) : Deno.link(temporary, path));
  } catch (error) {
    // On a full disk, a partial file would take the space that the next write needs.
    await Deno.remove(temporary).catch(() => {});
    throw error;
  }
  if (!replace) await Deno.remove(temporary);
  await syncPath(dirname(path));
}

/** Makes a file's content, or a directory's entries, durable. */
export async function syncPath(path: string): Promise<void> {
  using file = await Deno.open(path);
  await file.sync();
}

/**
 * Replaces an existing file, or the target of a symbolic link. It keeps the mode and owner, and for
 * text the byte order mark, which readers drop.
 */
export async function replaceInPlace(link: string, content: string | Uint8Array): Promise<void> {
  const path = await Deno.realPath(link);
  const { mode, uid, gid } = await Deno.stat(path);
  const lacksMark = typeof content === "string" && !content.startsWith(byteOrderMark) &&
    await hasByteOrderMark(path);
  await writeAtomically(path, lacksMark ? byteOrderMark + content : content, {
    mode: (mode ?? privateMode) & modeBits,
    owner: { uid, gid },
  });
}

async function hasByteOrderMark(path: string): Promise<boolean> {
  using file = await Deno.open(path);
  const start = Buffer.alloc(3);
  await file.read(start);
  return start.toString() === byteOrderMark;
}

async function writeSynced(path: string, bytes: Uint8Array, { mode, owner }: AtomicWriteOptions) {
  using file = await Deno.open(path, {
    write: true,
    create: true,
    truncate: true,
    mode: privateMode,
  });
  await writeAll(file, bytes);
  if (owner !== undefined) {
    const { uid, gid } = await file.stat();
    if (uid !== owner.uid || gid !== owner.gid) await Deno.chown(path, owner.uid, owner.gid);
  }
  if (mode !== undefined) await Deno.chmod(path, mode);
  await file.sync();
}

/** A file or pipe may take fewer bytes than it is offered. */
export function writeAllSync(output: Pick<Deno.FsFile, "writeSync">, bytes: Uint8Array): void {
  for (let done = 0; done < bytes.length;) done += output.writeSync(bytes.subarray(done));
}
