/**
 * The data of a differential backup: instructions that turn the tar file of its base into its own.
 * Each is a line `SKIP COPY ADD`, followed by ADD bytes. It means: skip SKIP bytes of the base, copy
 * the next COPY bytes of the base, and add these bytes. Both inputs are read once, from start to end.
 */
import { Buffer } from "node:buffer";
import { BaseBlocks, BlockSplitter } from "./block_hashes.ts";
import { ByteReader, MalformedStream } from "./byte_reader.ts";
import { type Chunks, reusedBlocks } from "./streams.ts";

/** `hashes` are those of the base. The archive may reuse its buffer. */
export async function* changesOf(archive: Chunks, hashes: Chunks): Chunks {
  await using base = new BaseBlocks(hashes);
  const splitter = new BlockSplitter();
  const instructions = new Instructions();
  for await (const chunk of archive) {
    for (const span of splitter.split(chunk)) {
      const offset = span.file === null ? null : await base.offsetOf(span);
      if (offset === null) instructions.add(span.content);
      else instructions.copy(offset, span.content.length);
    }
    // An archive ends with padding, which completes the last instruction.
    const complete = instructions.take();
    if (complete.length > 0) yield complete;
  }
}

/** Joins consecutive blocks into one instruction. */
class Instructions {
  readonly #complete: Uint8Array[] = [];
  readonly #added: Uint8Array[] = [];
  #skipped = 0;
  #copied = 0;
  /** In the base, after the current instruction. */
  #offset = 0;

  copy(offset: number, bytes: number): void {
    if (this.#added.length > 0 || offset !== this.#offset) this.#end();
    this.#skipped += offset - this.#offset;
    this.#copied += bytes;
    this.#offset = offset + bytes;
  }

  add(content: Uint8Array): void {
    this.#added.push(content);
  }

  /** Keeps no added content, so that its buffer may be reused. */
  take(): Uint8Array {
    if (this.#added.length > 0) this.#end();
    return Buffer.concat(this.#complete.splice(0));
  }

  #end(): void {
    const added = this.#added.splice(0);
    const addedBytes = added.reduce((sum, { length }) => sum + length, 0);
    if (this.#copied + addedBytes === 0) return;
    this.#complete.push(Buffer.from(`${this.#skipped} ${this.#copied} ${addedBytes}\n`), ...added);
    this.#skipped = 0;
    this.#copied = 0;
  }
}

/** The archive that `changesOf` was given, in `reusedBlocks`. */
export async function* applyChanges(baseArchive: Chunks, stored: Chunks): Chunks {
  await using base = new ByteReader(baseArchive);
  await using changes = new ByteReader(stored);
  const output = new Uint8Array(reusedBlocks.bytes);
  let filled = 0;
  async function* transfer(source: ByteReader, bytes: number): Chunks {
    while (bytes > 0) {
      const piece = await source.upTo(Math.min(bytes, output.length - filled));
      output.set(piece, filled);
      bytes -= piece.length;
      filled = (filled + piece.length) % output.length;
      if (filled === 0) yield output;
    }
  }
  for (let line; (line = await changes.line()) !== null;) {
    const instruction = /^(\d+) (\d+) (\d+)$/.exec(line);
    if (instruction === null) throw new MalformedStream("an instruction is invalid");
    const [, skipped, copied, added] = instruction;
    await base.skip(Number(skipped));
    yield* transfer(base, Number(copied));
    yield* transfer(changes, Number(added));
  }
  await base.skipRest();
  if (filled > 0) yield output.subarray(0, filled);
}
