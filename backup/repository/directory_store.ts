/** A repository in a directory, normally a network file system that every member mounts. */
import { lchown } from "node:fs/promises";
import { dirname } from "node:path";
import { isOutOfSpace } from "../../lib/errno.ts";
import { syncPath, unlessMissing, writeAtomically } from "../../lib/files.ts";
import { type Bytes, markerKey, type PutOptions, type Store, type StoredObject } from "./store.ts";
import { mapAhead } from "./streams.ts";

/** On a network file system, each may take a round trip. */
const statsInFlight = 8;

export class DirectoryStore implements Store {
  readonly #root: string;

  constructor(root: string) {
    this.#root = root;
  }

  get(key: string): Promise<Bytes | null> {
    return unlessMissing(Deno.readFile(`${this.#root}/${key}`));
  }

  async put(key: string, content: Bytes, { ifAbsent = false }: PutOptions = {}): Promise<boolean> {
    // Without this check, an unmounted repository would continue on the local disk.
    const required = key === markerKey ? this.#root : `${this.#root}/${markerKey}`;
    const found = await unlessMissing(Deno.stat(required));
    if (found === null) {
      throw new Error(`${required} does not exist: create or mount the repository's directory`);
    }
    const path = `${this.#root}/${key}`;
    // Root may run a command for agents of another user, or write their lost marker again.
    const model = key === markerKey
      ? await unlessMissing(Deno.stat(`${this.#root}/catalog`))
      : found;
    const owner = Deno.uid() === 0 && model?.uid ? { uid: model.uid, gid: null } : null;
    try {
      await makeDirectory(dirname(path), owner?.uid);
      await writeAtomically(path, content, { replace: !ifAbsent, ...owner && { owner } });
      return true;
    } catch (error) {
      if (error instanceof Deno.errors.AlreadyExists) return false;
      if (!isOutOfSpace(error)) throw error;
      const fix = "enlarge it, or lower repository.keep-count, keep-days and keep-months";
      throw new Error(`No space is left in the repository ${this.#root}: ${fix}`, { cause: error });
    }
  }

  async *list(prefix: string, isKnown?: (key: string) => boolean): AsyncIterable<StoredObject> {
    const files = mapAhead(this.#keysBelow(prefix), statsInFlight, async (key) => {
      if (isKnown !== undefined && /\.\d{6,}$/.test(key) && isKnown(key)) return null;
      const file = await unlessMissing(Deno.stat(`${this.#root}/${key}`));
      return file && { key, bytes: file.size, modifiedAt: file.mtime?.getTime() ?? 0 };
    });
    for await (const file of files) if (file !== null) yield file;
  }

  async *#keysBelow(prefix: string): AsyncIterable<string> {
    try {
      for await (const { name, isDirectory } of Deno.readDir(`${this.#root}/${prefix}`)) {
        if (isDirectory) yield* this.#keysBelow(`${prefix}${name}/`);
        else yield `${prefix}${name}`;
      }
    } catch (error) {
      if (!(error instanceof Deno.errors.NotFound)) throw error;
    }
  }

  async remove(key: string): Promise<void> {
    const path = `${this.#root}/${key}`;
    await unlessMissing(Deno.remove(path));
    // Succeeds only for the last object of a directory.
    if (key.includes("/")) await Deno.remove(dirname(path)).catch(() => {});
  }
}

async function makeDirectory(path: string, uid?: number): Promise<void> {
  if (await unlessMissing(Deno.stat(path)) !== null) return;
  await makeDirectory(dirname(path), uid);
  await Deno.mkdir(path, { recursive: true, mode: 0o700 });
  if (uid !== undefined && (await Deno.stat(path)).uid !== uid) await lchown(path, uid, -1);
  await syncPath(dirname(path));
}
