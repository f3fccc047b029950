/**
 * Finds the files in a stream of GNU tar, so that they are examined as they pass. tar still creates and
 * extracts every entry; it can hand files to another program only with a process for each. Pure.
 */
import { Buffer } from "node:buffer";

export interface TarFile {
  readonly path: string;
  readonly bytes: number;
}

/** Receives the content of one file. The first piece has at least one block, unless the file is smaller. */
export interface FileObserver {
  write(piece: Uint8Array): void;
  end?(): void;
}

export const blockBytes = 512;
/** In blocks. */
export const blockingFactor = 128;
const nameBytesMax = 2 ** 16;

export class TarReader {
  /** "unknown" after an entry of another tar format, whose size may be recorded elsewhere. */
  state: "entries" | "ended" | "unknown" = "entries";
  /** The size of the entries so far, without the zeros that end an archive. */
  bytes = 0;
  #observers: readonly FileObserver[] = [];
  #left = 0;
  #longName: Uint8Array[] = [];

  constructor(readonly open: (file: TarFile) => readonly FileObserver[]) {}

  /** Takes whole blocks. Returns those that belong to entries. */
  write(chunk: Uint8Array): Uint8Array {
    let at = 0;
    while (at < chunk.length && this.state === "entries") {
      if (this.#left === 0) {
        if (!this.#begin(Buffer.from(chunk.subarray(at, at + blockBytes)))) break;
        at += blockBytes;
      } else {
        const piece = chunk.subarray(at, at + this.#left);
        for (const observer of this.#observers) observer.write(piece);
        this.#left -= piece.length;
        at += Math.ceil(piece.length / blockBytes) * blockBytes;
      }
      if (this.#left === 0) { for (const observer of this.#observers) observer.end?.(); }
    }
    this.bytes += at;
    return chunk.subarray(0, at);
  }

  #begin(header: Buffer): boolean {
    const type = header.toString("latin1", 156, 157);
    // A size of 8 GiB or more is binary.
    const bytes = header[124] === 0x80
      ? header.readUIntBE(130, 6)
      : parseInt(header.toString("latin1", 124, 136), 8);
    const isKnown = header.toString("latin1", 257, 264) === "ustar  " && bytes >= 0 &&
      (type === "L" ? bytes <= nameBytesMax : type === "0" || type === "5");
    if (!isKnown) {
      this.state = header.every((byte) => byte === 0) ? "ended" : "unknown";
      return false;
    }
    const parts = this.#longName.splice(0);
    const [path = ""] = (parts.length > 0 ? Buffer.concat(parts) : header.subarray(0, 100))
      .toString().split("\0");
    this.#left = bytes;
    if (type === "L") {
      this.#observers = [{ write: (piece) => void this.#longName.push(new Uint8Array(piece)) }];
    } else {
      this.#observers = type === "0" ? this.open({ path, bytes }) : [];
    }
    return true;
  }
}

/** Two empty blocks, and more up to a whole record. */
export function endOfArchive(entryBytes: number): Uint8Array {
  const record = blockBytes * blockingFactor;
  return new Uint8Array(Math.ceil((entryBytes + 2 * blockBytes) / record) * record - entryBytes);
}
