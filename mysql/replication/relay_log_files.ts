/** Makes what a server has written to its relay log durable, without its help. */
import { dirname } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { unlessMissing } from "../../lib/files.ts";
import { listLogFiles } from "../binary_log/files.ts";
import { isLaterLog } from "../binary_log/log_file.ts";

/** At the first sync, and after a reset. The kernel has had time to write older files. */
const recentFiles = 4;

export class RelayLogFiles {
  readonly #base: string;
  readonly #index: string;
  /** The newest file, and its state before the last sync that succeeded. */
  #synced: { readonly path: string; readonly state: FileState } | null = null;
  /** The same for the index, which a rotation or a purge replaces. */
  #syncedIndex: FileState | null = null;

  /** Takes relay_log_basename and relay_log_index. */
  constructor(base: string, index: string) {
    this.#base = base;
    this.#index = index;
  }

  /** Returns the synced paths. Without a change, it only reads the attributes of two files. */
  async sync(): Promise<readonly string[]> {
    const { paths, state } = await this.#findChanges();
    const newest = paths.at(-1);
    if (newest === undefined || state === null) return [];
    // MySQL writes to a new file only after it has renamed the index, and syncs no directory for that.
    const index = this.#index === "" ? null : await stateOf(this.#index);
    const listing = this.#index === "" ? [] : [this.#index, dirname(this.#index)];
    const hasOnlyGrown = state.file === this.#synced?.state.file && newest === this.#synced.path &&
      index !== null && isDeepStrictEqual(index, this.#syncedIndex);
    const others = hasOnlyGrown ? [] : [...new Set([dirname(this.#base), ...listing])];
    const syncFiles = async () => {
      for (const path of paths) await syncPath(path);
    };
    // All calls must end before the next begin, because a stalled disk blocks a thread for each.
    for (const result of await Promise.allSettled([syncFiles(), ...others.map(syncPath)])) {
      if (result.status === "rejected") throw result.reason;
    }
    this.#synced = { path: newest, state };
    this.#syncedIndex = index;
    return [...paths, ...others];
  }

  /** The files to sync, oldest first, and the state of the last. */
  async #findChanges(): Promise<{ paths: readonly string[]; state: FileState | null }> {
    const synced = this.#synced;
    if (synced !== null) {
      const [state, next] = await Promise.all([synced.path, nextOf(synced.path)].map(stateOf));
      if (state?.file === synced.state.file && next === null) {
        return { paths: state.content === synced.state.content ? [] : [synced.path], state };
      }
    }
    // The directory may have thousands of schemas, so it is listed only after a rotation or a reset.
    const paths = (await listLogFiles(this.#base)).filter((path, index, all) =>
      index >= all.length - recentFiles || synced !== null && !isLaterLog(synced.path, path)
    );
    const newest = paths.at(-1);
    return { paths, state: newest === undefined ? null : await stateOf(newest) };
  }
}

interface FileState {
  /** A reset can create a file with the same name and inode number. */
  readonly file: string;
  readonly content: string;
}

async function stateOf(path: string): Promise<FileState | null> {
  const info = await unlessMissing(Deno.stat(path));
  return info && {
    file: `${info.ino} ${info.birthtime?.getTime()}`,
    content: `${info.size} ${info.mtime?.getTime()}`,
  };
}

function nextOf(path: string): string {
  return path.replace(/\d+$/, (number) => String(Number(number) + 1).padStart(number.length, "0"));
}

const calls = {
  open: { parameters: ["buffer", "i32"], result: "i32", nonblocking: true },
  fsync: { parameters: ["i32"], result: "i32", nonblocking: true },
  close: { parameters: ["i32"], result: "i32", nonblocking: true },
} as const;
const readOnlyClosedOnExec = 0o2000000;

/**
 * Uses libc, because Deno closes files on the main thread. If the applier has deleted a file meanwhile,
 * that call frees up to a gigabyte, and would delay heartbeats.
 */
async function syncPath(path: string): Promise<void> {
  const library = Deno.dlopen("libc.so.6", calls);
  using _loaded = { [Symbol.dispose]: () => library.close() };
  const { open, fsync, close } = library.symbols;
  const handle = await open(new TextEncoder().encode(`${path}\0`), readOnlyClosedOnExec);
  if (handle < 0) {
    // The error number is lost on the other thread, so a second attempt finds the cause.
    using file = await unlessMissing(Deno.open(path));
    return await file?.sync();
  }
  const result = await fsync(handle);
  await close(handle);
  if (result < 0) throw new Error(`fsync failed for ${path}`);
}
