/** Reads the files that a user supplies: UTF-8 with or without a byte order mark, and of limited size. */
import { Buffer } from "node:buffer";
import { messageOf } from "./text.ts";
import { formatBytes } from "./units.ts";

/** Has room for a bundle of all public CAs, and for the state file. */
const fileBytesMax = 4 * 2 ** 20;

/** The shell's pipes, as in `<(command)`. Unlike a named pipe, they open without waiting for a writer. */
const shellPipe = /^\/(dev\/stdin|dev\/fd\/\d+|proc\/self\/fd\/\d+)$/;

/** Never quotes the content, which may be a secret. */
export class TextFileError extends Error {
  constructor(path: string, readonly reason: string) {
    super(`Cannot read ${JSON.stringify(path)}: ${reason}`);
  }
}

/** The message of an error, for a sentence that already names the file. */
export function whyUnreadable(error: unknown): string {
  return error instanceof TextFileError ? error.reason : messageOf(error);
}

/** Throws a `TextFileError`, or the runtime's error if the file does not open. */
export async function readUserText(path: string, bytesMax = fileBytesMax): Promise<string> {
  return decodeUserText(await readUserBytes(path, bytesMax), path);
}

export function readUserTextSync(path: string): string {
  return decodeUserText(readUserBytesSync(path), path);
}

/** Drops a byte order mark, and the NUL that MySQL writes after the last line of its certificates. */
export function decodeUserText(content: Uint8Array, path: string): string {
  const bytes = content.at(-1) === 0 && content.at(-2) === 0x0a ? content.subarray(0, -1) : content;
  try {
    // UTF-16 can be valid UTF-8, with zeros between the letters.
    if (!bytes.includes(0)) return new TextDecoder("utf-8", { fatal: true }).decode(bytes);
  } catch { /* Reported below. */ }
  const [valid = ""] = Buffer.from(bytes).toString().split(/[\0\ufffd]/, 1);
  throw new TextFileError(path, `line ${valid.split("\n").length} is not UTF-8 text`);
}

/** For the files of other programs, which may be in any encoding. */
export async function readUserBytes(path: string, bytesMax = fileBytesMax): Promise<Buffer> {
  const info = await Deno.stat(path);
  if (!info.isFifo || !shellPipe.test(path)) {
    checkFile(path, info, bytesMax);
    return Buffer.from(await Deno.readFile(path));
  }
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of (await Deno.open(path)).readable) {
    size += chunk.length;
    checkSize(path, size, bytesMax);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

export function readUserBytesSync(path: string): Buffer {
  checkFile(path, Deno.statSync(path), fileBytesMax);
  return Buffer.from(Deno.readFileSync(path));
}

/** A directory is left to the runtime's error, which callers recognize. */
function checkFile(path: string, info: Deno.FileInfo, bytesMax: number): void {
  if (info.isFile) checkSize(path, info.size, bytesMax);
  else if (!info.isDirectory) throw new TextFileError(path, "it is not a regular file");
}

function checkSize(path: string, size: number, bytesMax: number): void {
  if (size <= bytesMax) return;
  throw new TextFileError(path, `it is too large; the limit is ${formatBytes(bytesMax)}`);
}
