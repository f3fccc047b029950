/** A body in chunks (RFC 9112, 7.1), as programs send it that do not know its length beforehand. */
import type { BodyReader } from "../rpc/body.ts";
import type { HttpBody, HttpWire } from "./wire.ts";

/** A length, and extensions that nobody uses. */
const lineBytesMax = 256;
/** Lines after the last chunk. */
const trailersMax = 32;

/** Read once. */
export class ChunkedBody implements BodyReader {
  readonly #wire: HttpWire;
  #chunk: HttpBody | null = null;
  #whole = false;

  constructor(wire: HttpWire) {
    this.#wire = wire;
  }

  /** Was it read to its end? */
  get whole(): boolean {
    return this.#whole;
  }

  getReader(): BodyReader {
    return this;
  }

  async read(): Promise<{ readonly done: boolean; readonly value?: Uint8Array }> {
    if (this.#whole) return { done: true };
    if (this.#chunk?.whole === true) {
      await this.#emptyLine();
      this.#chunk = null;
    }
    this.#chunk ??= await this.#next();
    if (this.#chunk !== null) return await this.#chunk.read();
    this.#whole = true;
    return { done: true };
  }

  async cancel(): Promise<void> {
    await this.#chunk?.cancel();
  }

  /** Null after the last one. */
  async #next(): Promise<HttpBody | null> {
    const [, digits] = /^([0-9a-f]{1,8})\s*(?:;.*)?$/i.exec(await this.#wire.line(lineBytesMax)) ??
      [];
    if (digits === undefined) throw new Error("a chunk has no length");
    const bytes = parseInt(digits, 16);
    if (bytes > 0) return this.#wire.body(bytes);
    for (let line = 0; line < trailersMax; line++) {
      if (await this.#wire.line(lineBytesMax) === "") return null;
    }
    throw new Error("too many lines follow the last chunk");
  }

  async #emptyLine(): Promise<void> {
    if (await this.#wire.line(lineBytesMax) !== "") throw new Error("a chunk is too long");
  }
}
