/**
 * The SHA-256 of every 16 kB block of a full backup, with which later copies are compared. Each file
 * has a line with the JSON `[path, offset in the tar file, size]`, and then 32 bytes for each block.
 * All backups list their files in the same order, so a comparison reads the hashes as a stream.
 */
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { writeAllSync } from "../../lib/files.ts";
import { ByteReader } from "./byte_reader.ts";
import type { Chunks } from "./streams.ts";
import { type FileObserver, type TarFile, TarReader } from "./tar_reader.ts";

/** InnoDB's default page size. */
export const hashedBytes = 16_384;
const hashBytes = 32;
const zeros = Buffer.alloc(hashedBytes);
const hashOfZeros = createHash("sha256").update(zeros).digest("hex");

export interface Block {
  readonly file: TarFile;
  readonly index: number;
  /** The last block of a file may be shorter. */
  readonly content: Uint8Array;
}

/** A block of a file, or tar's headers and padding. */
type Span = Block | { readonly file: null; readonly content: Uint8Array };

/** Cuts a tar stream at the block boundaries of its files. */
export class BlockSplitter {
  readonly #reader = new TarReader((file) => [this.#observe(file)]);
  readonly #spans: Span[] = [];
  /** What remains of the current chunk. */
  #rest: Uint8Array = new Uint8Array();

  /** The spans share the chunk's buffer. An incomplete block is held back until the next chunk. */
  split(chunk: Uint8Array): readonly Span[] {
    this.#rest = chunk;
    this.#reader.write(chunk);
    this.#addFraming(this.#rest.length);
    return this.#spans.splice(0);
  }

  #observe(file: TarFile): FileObserver {
    let index = 0;
    let held: Uint8Array | null = null;
    const write = (piece: Uint8Array) => {
      this.#addFraming(piece.byteOffset - this.#rest.byteOffset);
      this.#rest = this.#rest.subarray(piece.length);
      while (piece.length > 0) {
        const size = Math.min(hashedBytes, file.bytes - index * hashedBytes);
        const taken = piece.subarray(0, size - (held?.length ?? 0));
        piece = piece.subarray(taken.length);
        const content = held === null ? taken : Buffer.concat([held, taken]);
        held = content.length < size ? new Uint8Array(content) : null;
        if (held === null) this.#spans.push({ file, index: index++, content });
      }
    };
    return { write };
  }

  #addFraming(bytes: number): void {
    if (bytes > 0) this.#spans.push({ file: null, content: this.#rest.subarray(0, bytes) });
    this.#rest = this.#rest.subarray(bytes);
  }
}

/** Passes a tar stream on, and writes its hashes to a file. */
export async function* recordingHashes(archive: Chunks, path: string): Chunks {
  using output = await Deno.open(path, { write: true, createNew: true, mode: 0o600 });
  const splitter = new BlockSplitter();
  let offset = 0;
  for await (const chunk of archive) {
    let hex = "";
    for (const span of splitter.split(chunk)) {
      if (span.file !== null) {
        const { file, index, content } = span;
        if (index === 0) {
          hex += Buffer.from(`${JSON.stringify([file.path, offset, file.bytes])}\n`).toHex();
        }
        hex += hashOf(content);
      }
      offset += span.content.length;
    }
    const bytes = Uint8Array.fromHex(hex);
    writeAllSync(output, bytes);
    yield chunk;
  }
}

/** Reads the hashes of a full backup. */
export class BaseBlocks implements AsyncDisposable {
  readonly #reader: ByteReader;
  /** Null after the last one. `read` counts the hashes that were read or skipped. */
  #file: { path: string; offset: number; blocks: number; read: number } | null = {
    path: "",
    offset: 0,
    blocks: 0,
    read: 0,
  };
  #sought = "";

  constructor(hashes: Chunks) {
    this.#reader = new ByteReader(hashes);
  }

  /**
   * The offset of a block in the base's tar file, or null if the base has other content at that place
   * in the file. Blocks must come in the order of the archive; one that does not counts as changed.
   */
  async offsetOf({ file: { path }, index, content }: Block): Promise<number | null> {
    if (path !== this.#sought) await this.#seek(path);
    const file = this.#file;
    if (file?.path !== path || index < file.read || index >= file.blocks) return null;
    await this.#reader.skip((index - file.read) * hashBytes);
    file.read = index + 1;
    const isSame = hashOf(content) === (await this.#reader.exactly(hashBytes)).toHex();
    return isSame ? file.offset + index * hashedBytes : null;
  }

  /** Throws if the remaining hashes are damaged. */
  skipRest(): Promise<void> {
    return this.#reader.skipRest();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#reader[Symbol.asyncDispose]();
  }

  async #seek(sought: string): Promise<void> {
    this.#sought = sought;
    while (this.#file !== null && comparePaths(this.#file.path, sought) < 0) {
      await this.#reader.skip((this.#file.blocks - this.#file.read) * hashBytes);
      this.#file = null;
      const line = await this.#reader.line();
      if (line === null) return;
      const [path, offset, bytes]: [string, number, number] = JSON.parse(line);
      this.#file = { path, offset, blocks: Math.ceil(bytes / hashedBytes), read: 0 };
    }
  }
}

/** The order of `tar --sort=name`: by bytes, with the content of a directory directly after it. */
export function comparePaths(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a.replaceAll("/", "\0")), Buffer.from(b.replaceAll("/", "\0")));
}

/** In hexadecimal, because a string costs less CPU time than a buffer. */
function hashOf(content: Uint8Array): string {
  // Unused pages and redo logs are zeros, and a comparison is much faster than a hash.
  const isEmpty = content[0] === 0 && zeros.equals(content);
  return isEmpty ? hashOfZeros : createHash("sha256").update(content).digest("hex");
}
