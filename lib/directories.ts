/** File system helpers. */
import { chmodSync, existsSync, mkdirSync } from "node:fs";
import { dirname, resolve } from "node:path";

/**
 * Creates directories that mysqld, which runs as another user, must be able to enter. New ones get
 * mode 0755 whatever the umask is. Existing ones are left as they are.
 */
export function makeOpenDirectory(path: string): void {
  const missing: string[] = [];
  for (let at = resolve(path); !existsSync(at); at = dirname(at)) missing.push(at);
  mkdirSync(path, { recursive: true });
  for (const created of missing) chmodSync(created, 0o755);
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

export async function writeAll(file: Deno.FsFile, bytes: Uint8Array): Promise<void> {
  for (let done = 0; done < bytes.length;) done += await file.write(bytes.subarray(done));
}

