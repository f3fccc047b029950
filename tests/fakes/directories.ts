/** An in-memory file system for tests of moves and rebuilds. */
import { ownPrefix } from "../../backup/files/locations.ts";
import type { Directories, Owner } from "../../backup/files/directories.ts";

export interface MemoryDirectories extends Directories {
  /** Every file with its text, by path. */
  readonly files: Map<string, string>;
  /** The one move that fails, counted from 1. */
  failMove: number | null;
  /** Directories changed by moves since their last sync. */
  readonly unsynced: Set<string>;
  /** Where another file system is mounted. */
  readonly mounts: Set<string>;
}

const root: Owner = { uid: 0, gid: 0 };

/** A directory exists if it contains a file or was created with `make`. */
export function memoryDirectories(files: Readonly<Record<string, string>>): MemoryDirectories {
  const known = new Map(Object.entries(files));
  const made = new Set<string>();
  const below = (directory: string) =>
    [...known.keys(), ...made].filter((path) => path.startsWith(`${directory}/`));
  const exists = (path: string) => known.has(path) || made.has(path) || below(path).length > 0;
  const deviceOf = (path: string) =>
    1 + [...disk.mounts].findIndex((one) => `${path}/`.startsWith(`${one}/`));
  const remove = (path: string) =>
    [path, ...below(path)].forEach((one) => [known.delete(one), made.delete(one)]);
  let moves = 0;
  const disk: MemoryDirectories = {
    files: known,
    failMove: null,
    unsynced: new Set(),
    mounts: new Set(),
    list: (directory) => {
      if (!made.has(directory) && below(directory).length === 0) return Promise.resolve(null);
      const names = below(directory).map((path) =>
        path.slice(directory.length + 1).split("/")[0] ?? ""
      );
      return Promise.resolve([...new Set(names)].sort());
    },
    realPath: (path) => Promise.resolve(exists(path) ? path : null),
    move: (name, from, to) => {
      moves++;
      if (moves === disk.failMove) return Promise.reject(new Error("Cannot move: disk trouble"));
      const source = `${from}/${name}`;
      const target = `${to}/${name}`;
      if (exists(target)) return Promise.reject(new Error(`Cannot move: ${target} exists`));
      if (deviceOf(from) !== deviceOf(to)) return Promise.reject(new Error("Cross-device link"));
      copyEntries(disk, made, { source, target });
      remove(source);
      made.add(from);
      disk.unsynced.add(from).add(to);
      return Promise.resolve();
    },
    rename: (source, target) => {
      copyEntries(disk, made, { source, target });
      return Promise.resolve(remove(source));
    },
    copy: (name, from, to) =>
      Promise.resolve(
        copyEntries(disk, made, { source: `${from}/${name}`, target: `${to}/${name}` }),
      ),
    sync: (directory) => Promise.resolve(void disk.unsynced.delete(directory)),
    make: (directory) => Promise.resolve(void made.add(directory)),
    makeNew: (directory) => {
      const isNew = !exists(directory);
      made.add(directory);
      return Promise.resolve(isNew);
    },
    owner: (path) => Promise.resolve(exists(path) ? root : null),
    ownerNamed: () => Promise.resolve(root),
    give: () => Promise.resolve(),
    write: (path, text) => Promise.resolve(void known.set(path, text)),
    read: (path) => Promise.resolve(known.get(path) ?? null),
    removeFile: (path) => Promise.resolve(void known.delete(path)),
    removeTree: (path) => {
      if (!path.includes(`/${ownPrefix}`)) throw new Error(`Cannot remove ${path}`);
      for (const one of [path, ...below(path)]) disk.unsynced.delete(one);
      remove(path);
      return Promise.resolve();
    },
    device: (path) =>
      Promise.resolve(made.has(path) || below(path).length > 0 ? deviceOf(path) : null),
    usedBytes: (_, names) => Promise.resolve(1e9 * names.length),
    freeBytes: () => Promise.resolve(1e12),
  };
  return disk;
}

function copyEntries(
  { files }: MemoryDirectories,
  made: Set<string>,
  { source, target }: { readonly source: string; readonly target: string },
): void {
  for (const path of [...files.keys(), ...made]) {
    if (!`${path}/`.startsWith(`${source}/`)) continue;
    const text = files.get(path);
    if (text !== undefined) files.set(target + path.slice(source.length), text);
    if (made.has(path)) made.add(target + path.slice(source.length));
  }
}
