/** The files for the rows of an undo and their state, so that its memory does not depend on their number. */
import { writeAllSync } from "../../lib/files.ts";
import { NumberPages, type PageFile } from "./number_pages.ts";
import { RowFile } from "./row_file.ts";
import type { Storage } from "./rows.ts";
import { Units } from "./units.ts";
import { checkSpaceForCopy } from "./work_files.ts";

const cacheBytes = 16 * 2 ** 20;
const spaceCheckBytes = 2 ** 20;

export function openStorage(directory: string, resources: AsyncDisposableStack): Storage {
  const open = (name: string) => resources.use(new UnlinkedFile(directory, name));
  const pages = new NumberPages(open("numbers"), cacheBytes);
  return {
    rows: new RowFile(open("rows"), (bytes) => checkSpaceForCopy(directory, bytes)),
    pages,
    units: new Units(pages),
  };
}

/** It has no name, so it also disappears if the command is killed. */
class UnlinkedFile implements PageFile, Disposable {
  readonly #directory: string;
  readonly #file: Deno.FsFile;
  #size = 0;
  #uncheckedBytes = 0;

  constructor(directory: string, name: string) {
    const path = `${directory}/${name}`;
    this.#directory = directory;
    this.#file = Deno.openSync(path, { read: true, write: true, createNew: true, mode: 0o600 });
    Deno.removeSync(path);
  }

  [Symbol.dispose](): void {
    this.#file.close();
  }

  read(offset: number, bytes: Uint8Array): void {
    if (offset >= this.#size) return void bytes.fill(0);
    this.#file.seekSync(offset, Deno.SeekMode.Start);
    for (let done = 0; done < bytes.length;) {
      const read = this.#file.readSync(bytes.subarray(done));
      if (read === null) throw new Error(`a file in ${this.#directory} was truncated`);
      done += read;
    }
  }

  write(offset: number, bytes: Uint8Array): void {
    this.#uncheckedBytes += bytes.length;
    if (this.#uncheckedBytes >= spaceCheckBytes) {
      checkSpaceForCopy(this.#directory, 0);
      this.#uncheckedBytes = 0;
    }
    this.#file.seekSync(offset, Deno.SeekMode.Start);
    writeAllSync(this.#file, bytes);
    this.#size = Math.max(this.#size, offset + bytes.length);
  }
}
