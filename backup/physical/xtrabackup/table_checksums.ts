/**
 * Compares the tables outside InnoDB in a copy with the donor's, by the checksums of their files. They
 * have no redo log, and XtraBackup 8 neither flushes nor locks them unless a MyISAM table exists.
 *
 * A checksum must describe the file at the copy's GTID position. That holds for a file that is read
 * under the tool's lock, and for a flushed one that does not change during the whole copy.
 */
import { crc32 } from "node:zlib";
import * as v from "valibot";
import { unlessMissing } from "../../../lib/files.ts";
import type { EngineTable } from "../../../mysql/facts/engines.ts";
import { isMyisamFile, isTableFile, tableFinder } from "../table_files.ts";
import { packTableList, unpackTableList } from "../table_list.ts";
import type { TableLock } from "./commands.ts";

export interface ChecksumParts {
  readonly dataDirectory: string;
  /** Flushes the ARCHIVE and CSV tables, and returns those that were in use. */
  readonly flush: () => Promise<readonly EngineTable[]>;
  readonly signal: AbortSignal;
}

interface FileVersion {
  readonly state: string;
  /** Null if the content at the copy's position is unknown. */
  readonly checksum: string | null;
}

const chunkBytes = 256 * 1024;
const entrySchema = v.tuple([v.string(), v.nullish(v.string(), null)]);

/** The donor's side. Call `beforeCopy`, then `underLock` if the tool locks, then `afterCopy`. */
export class DonorChecksums {
  readonly #parts: ChecksumParts;
  readonly #before = new Map<string, FileVersion>();
  readonly #atPosition = new Map<string, string | null>();
  #lock: TableLock | null = null;

  constructor(parts: ChecksumParts) {
    this.#parts = parts;
  }

  get hasMyisam(): boolean {
    return this.#before.keys().some(isMyisamFile);
  }

  /** Reads every file now, so that only the changed ones extend the lock. */
  async beforeCopy(): Promise<void> {
    const { dataDirectory, signal } = this.#parts;
    for (const { path, state, isFlushed } of await this.#flushedFiles()) {
      const checksum = isFlushed ? await checksumOf(`${dataDirectory}/${path}`, signal) : null;
      this.#before.set(path, { state, checksum });
    }
  }

  /** The tool must keep its lock until this returns. */
  async underLock(lock: TableLock): Promise<void> {
    const { dataDirectory, signal } = this.#parts;
    this.#lock = lock;
    for (const path of await tableFilesIn(dataDirectory)) {
      // Percona Server's lock flushes nothing, which suffices only for MyISAM.
      if (lock === "backup" && !isMyisamFile(path)) continue;
      signal.throwIfAborted();
      const file = `${dataDirectory}/${path}`;
      const known = this.#ifUnchanged(path, await stateOf(file));
      this.#atPosition.set(path, known ?? await checksumOf(file, signal));
    }
  }

  /** Returns the packed list for `unverifiedFiles`. */
  async afterCopy(): Promise<string> {
    const remaining = this.#lock === "global" ? [] : await this.#flushedFiles();
    for (const { path, state, isFlushed } of remaining) {
      // A new table may have been created after the copy's position.
      if (this.#atPosition.has(path) || !this.#before.has(path)) continue;
      this.#atPosition.set(path, isFlushed ? this.#ifUnchanged(path, state) : null);
    }
    return packTableList([...this.#atPosition].map((entry) => JSON.stringify(entry)));
  }

  #ifUnchanged(path: string, state: string): string | null {
    const before = this.#before.get(path);
    return before?.state === state ? before.checksum : null;
  }

  async #flushedFiles() {
    const { dataDirectory, flush, signal } = this.#parts;
    const paths = await tableFilesIn(dataDirectory);
    const inUse = tableFinder(paths.every(isMyisamFile) ? [] : await flush());
    const files = [];
    for (const path of paths) {
      signal.throwIfAborted();
      const state = await stateOf(`${dataDirectory}/${path}`);
      files.push({ path, state, isFlushed: inUse(path).length === 0 });
    }
    return files;
  }
}

/** The recipient's side: the files that are missing, differ, or have no checksum from the donor. */
export async function unverifiedFiles(
  copy: string,
  packed: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const donor = new Map(
    unpackTableList(packed).map((entry) => v.parse(entrySchema, JSON.parse(entry))),
  );
  const paths = new Set([...donor.keys().filter(isTableFile), ...await tableFilesIn(copy)]);
  const unverified: string[] = [];
  for (const path of paths) {
    const wanted = donor.get(path) ?? null;
    if (wanted === null || wanted !== await checksumOf(`${copy}/${path}`, signal)) {
      unverified.push(path);
    }
  }
  return unverified.sort();
}

/** Paths relative to the data directory. */
export async function tableFilesIn(dataDirectory: string): Promise<readonly string[]> {
  const paths: string[] = [];
  for await (const schema of Deno.readDir(dataDirectory)) {
    // MySQL encodes all other characters, so that "lost+found" is no schema.
    if (schema.isFile || !/^[\w@]+$/.test(schema.name)) continue;
    try {
      for await (const { name } of Deno.readDir(`${dataDirectory}/${schema.name}`)) {
        const path = `${schema.name}/${name}`;
        if (isTableFile(path)) paths.push(path);
      }
    } catch (error) {
      const { NotFound, NotADirectory } = Deno.errors;
      if (!(error instanceof NotFound || error instanceof NotADirectory)) throw error;
    }
  }
  return paths;
}

async function stateOf(path: string): Promise<string> {
  const info = await unlessMissing(Deno.stat(path));
  return JSON.stringify([info?.ino, info?.size, info?.ctime]);
}

/** Null for a missing file. CRC-32 is used for its speed, because writes may be waiting. */
async function checksumOf(path: string, signal: AbortSignal): Promise<string | null> {
  using file = await unlessMissing(Deno.open(path));
  if (file === null) return null;
  const chunk = new Uint8Array(chunkBytes);
  let sum = 0;
  let bytes = 0;
  for (let length = await file.read(chunk); length !== null; length = await file.read(chunk)) {
    signal.throwIfAborted();
    sum = crc32(chunk.subarray(0, length), sum);
    bytes += length;
  }
  return `${bytes}:${sum}`;
}
