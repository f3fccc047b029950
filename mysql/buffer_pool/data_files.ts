/** Lists and reads the files of the local server's tablespaces. */
import { resolve } from "node:path";
import { unlessMissing } from "../../lib/files.ts";
import { has } from "../capabilities.ts";
import type { Version } from "../version.ts";
import { fingerprint } from "./fingerprint.ts";
import { type TreePage, type TreeWalk, walkClusteredIndex } from "./index_tree.ts";

/** Smaller files are assumed not to be compressed, which saves a read for each. */
const smallFileBytes = 2 ** 20;
const flagsOffset = 54;

export function dataFilesQuery(version: Version): string {
  const table = has(version, "the table INNODB_TABLESPACES")
    ? "INNODB_DATAFILES"
    : "INNODB_SYS_DATAFILES";
  return `SELECT SPACE AS id, PATH AS path FROM information_schema.${table}`;
}

export class DataFiles {
  constructor(
    readonly settings: { readonly dataDirectory: string; readonly pageBytes: number },
    readonly signal: AbortSignal,
  ) {}

  async pageCount(path: string): Promise<number> {
    const { size = 0 } =
      await unlessMissing(Deno.stat(resolve(this.settings.dataDirectory, path))) ?? {};
    const { pageBytes } = size > smallFileBytes ? await this.#format(path) : this.settings;
    return Math.floor(size / pageBytes);
  }

  async fingerprint(path: string, page: number): Promise<string | null> {
    const { pageBytes, isCompressed } = await this.#format(path);
    return fingerprint(await this.#read(path, page * pageBytes, pageBytes), isCompressed);
  }

  /** Walks the clustered index of an uncompressed file-per-table tablespace. */
  async *walk(path: string, accept: (page: TreePage) => boolean): TreeWalk {
    const { pageBytes, isCompressed, isShared } = await this.#format(path);
    if (isCompressed || isShared) return;
    yield* walkClusteredIndex((page) => this.#read(path, page * pageBytes, pageBytes), accept);
  }

  /** Bits 1 to 4 of the flags give the KEY_BLOCK_SIZE, and bit 11 marks a general tablespace. */
  async #format(path: string) {
    const flags = new DataView((await this.#read(path, flagsOffset, 4)).buffer).getUint32(0);
    const shift = flags >> 1 & 15;
    const pageBytes = shift === 0 ? this.settings.pageBytes : 512 << shift;
    return { pageBytes, isCompressed: shift > 0, isShared: (flags >> 11 & 1) > 0 };
  }

  /** What the file lacks is read as zeros. */
  async #read(path: string, offset: number, length: number): Promise<Uint8Array> {
    this.signal.throwIfAborted();
    using file = await unlessMissing(Deno.open(resolve(this.settings.dataDirectory, path)));
    const bytes = new Uint8Array(length);
    await file?.seek(offset, Deno.SeekMode.Start);
    await file?.read(bytes);
    return bytes;
  }
}
