/** Reads lines and counted bytes from a stream. */
import { Buffer } from "node:buffer";
import type { Chunks } from "./streams.ts";

const newline = 10;
const lineBytesMax = 2 ** 17;

/** The content of a stream does not have the expected structure. */
export class MalformedStream extends Error {
  override readonly name = "MalformedStream";
}

/** The input may reuse its buffer, so a result is valid only until the next call. */
export class ByteReader implements AsyncDisposable {
  readonly #input: AsyncIterator<Uint8Array>;
  #rest: Uint8Array = new Uint8Array();

  constructor(input: Chunks) {
    this.#input = input[Symbol.asyncIterator]();
  }

  /** Without its line feed. Null at the end of the stream. */
  async line(): Promise<string | null> {
    if (!await this.#fill()) return null;
    for (let line = Buffer.alloc(0); line.length < lineBytesMax;) {
      await this.#fill();
      line = Buffer.concat([line, await this.upTo(this.#rest.indexOf(newline) + 1 || Infinity)]);
      if (line.at(-1) === newline) return line.toString("utf8", 0, line.length - 1);
    }
    throw new MalformedStream("a line is too long");
  }

  /** At least one byte. */
  async upTo(bytes: number): Promise<Uint8Array> {
    if (!await this.#fill()) throw new MalformedStream("the data ends early");
    const piece = this.#rest.subarray(0, bytes);
    this.#rest = this.#rest.subarray(piece.length);
    return piece;
  }

  async exactly(bytes: number): Promise<Uint8Array> {
    const piece = await this.upTo(bytes);
    if (piece.length === bytes) return piece;
    return Buffer.concat([new Uint8Array(piece), await this.exactly(bytes - piece.length)]);
  }

  async skip(bytes: number): Promise<void> {
    while (bytes > 0) bytes -= (await this.upTo(bytes)).length;
  }

  /** Lets the input report an error in the part that was not needed. */
  async skipRest(): Promise<void> {
    while (await this.#fill()) await this.upTo(Infinity);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#input.return?.();
  }

  /** False at the end of the stream. */
  async #fill(): Promise<boolean> {
    while (this.#rest.length === 0) {
      const next = await this.#input.next();
      if (next.done) return false;
      this.#rest = next.value;
    }
    return true;
  }
}
