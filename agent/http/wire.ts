/** One connection that carries HTTP messages, read head by head and body by body. */
import type { BodyReader } from "../rpc/body.ts";
import { bodyStart } from "./head.ts";

/** Heartbeats and their answers have some hundred bytes. */
const usualBytes = 4 * 1024;
const partBytesMax = 64 * 1024;

/** The part of `Deno.Conn` that is used. */
export type Connection = Pick<Deno.Conn, "read" | "write" | "close">;

export class HttpWire {
  readonly #connection: Connection;
  #buffer = new Uint8Array(usualBytes);
  /** What was read and not taken yet is between the two. */
  #begin = 0;
  #end = 0;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Waits for the first byte of a message; false where the other side closes instead. */
  async begins(): Promise<boolean> {
    return this.#begin < this.#end || await this.#fill();
  }

  /** Is what has come so far the beginning of this text, or of something that begins with it? */
  startsLike(text: string): boolean {
    const held = this.#buffer.subarray(this.#begin, Math.min(this.#end, this.#begin + text.length));
    return text.startsWith(decoder.decode(held));
  }

  /** Whatever speaks HTTP begins with a letter. */
  get beginsWithLetter(): boolean {
    const byte = this.#buffer[this.#begin] ?? 0;
    return byte >= letterA && byte <= letterZ;
  }

  /** The next head; null where it is longer than `bytesMax`. Rejects where the connection ends before it. */
  async head(bytesMax: number): Promise<string | null> {
    for (;;) {
      const held = this.#buffer.subarray(this.#begin, this.#end);
      const length = bodyStart(held);
      if (length > bytesMax || length < 0 && held.length >= bytesMax) return null;
      if (length >= 0) {
        this.#begin += length;
        return decoder.decode(held.subarray(0, length));
      }
      if (!await this.#fill()) throw new Error(brokenOff);
    }
  }

  /** The next line without its end, of at most so many bytes. */
  async line(bytesMax: number): Promise<string> {
    for (;;) {
      const held = this.#buffer.subarray(this.#begin, this.#end);
      const length = held.indexOf(lineFeed);
      if (length > bytesMax || length < 0 && held.length > bytesMax) throw new Error(tooLong);
      if (length >= 0) {
        this.#begin += length + 1;
        return decoder.decode(held.subarray(0, length)).replace(/\r$/, "");
      }
      if (!await this.#fill()) throw new Error(brokenOff);
    }
  }

  /** A body that is here already; null where some of it is still to come. */
  held(bytes: number): Uint8Array | null {
    if (this.#end - this.#begin < bytes) return null;
    const body = this.#buffer.slice(this.#begin, this.#begin + bytes);
    this.#begin += bytes;
    return body;
  }

  /** The body that follows a head. */
  body(bytes: number): HttpBody {
    return new HttpBody((bytesMax) => this.#part(bytesMax), bytes);
  }

  async write(bytes: Uint8Array): Promise<void> {
    for (let done = 0; done < bytes.length;) {
      done += await this.#connection.write(done === 0 ? bytes : bytes.subarray(done));
    }
  }

  /** Ends what is read or written at this moment too. */
  close(): void {
    try {
      this.#connection.close();
    } catch {
      // It is closed already.
    }
  }

  async #part(bytesMax: number): Promise<Uint8Array | null> {
    if (this.#begin < this.#end) {
      const end = Math.min(this.#end, this.#begin + bytesMax);
      const part = this.#buffer.slice(this.#begin, end);
      this.#begin = end;
      return part;
    }
    const part = new Uint8Array(Math.min(bytesMax, partBytesMax));
    const length = await this.#connection.read(part);
    return length === null ? null : part.subarray(0, length);
  }

  async #fill(): Promise<boolean> {
    if (this.#begin === this.#end) this.#begin = this.#end = 0;
    if (this.#end === this.#buffer.length) {
      const held = this.#buffer.subarray(this.#begin, this.#end);
      // Twice as much room, unless half of it is free again.
      const room = held.length * 2 > this.#buffer.length ? 2 : 1;
      const buffer = new Uint8Array(this.#buffer.length * room);
      buffer.set(held);
      [this.#buffer, this.#begin, this.#end] = [buffer, 0, held.length];
    }
    const length = await this.#connection.read(this.#buffer.subarray(this.#end));
    if (length === null) return false;
    this.#end += length;
    return true;
  }
}

const letterA = 65;
const letterZ = 90;
const lineFeed = 10;
const tooLong = "a line is too long";
const decoder = new TextDecoder();
const brokenOff = "the connection broke off";

/** A body of known length, or up to the end of the connection. Read once. */
export class HttpBody implements BodyReader {
  readonly #part: (bytesMax: number) => Promise<Uint8Array | null>;
  readonly #canceled = Promise.withResolvers<null>();
  #left: number;
  #over = false;

  constructor(part: (bytesMax: number) => Promise<Uint8Array | null>, bytes: number) {
    this.#part = part;
    this.#left = bytes;
  }

  /** Was it read to its end? Then another message may follow. */
  get whole(): boolean {
    return this.#left === 0;
  }

  getReader(): BodyReader {
    return this;
  }

  async read(): Promise<{ readonly done: boolean; readonly value?: Uint8Array }> {
    if (this.#left === 0 || this.#over) return { done: true };
    const reading = this.#part(this.#left);
    // Whoever wants no more closes the connection, which ends it.
    reading.catch(() => {});
    const value = await Promise.race([reading, this.#canceled.promise]);
    if (this.#over) return { done: true };
    if (value !== null) {
      this.#left -= value.length;
      return { done: false, value };
    }
    if (this.#left !== Infinity) throw new Error(brokenOff);
    this.#over = true;
    return { done: true };
  }

  cancel(): Promise<void> {
    this.#over = true;
    this.#canceled.resolve(null);
    return Promise.resolve();
  }
}
