/** Streaming steps with bounded memory: zstd, external programs, fixed-size parts and read-ahead. */
import { Buffer } from "node:buffer";
import { once } from "node:events";
import type { Transform } from "node:stream";
import { finished } from "node:stream/promises";
import { constants, createZstdCompress, createZstdDecompress } from "node:zlib";
import type { Bytes } from "./store.ts";
import { quoteShell } from "../../lib/text.ts";

export type Chunks = AsyncIterable<Uint8Array>;

const chunkSize = 2 ** 18;

export function compress(input: Chunks): Chunks {
  const params = { [constants.ZSTD_c_checksumFlag]: 1 };
  return transform(createZstdCompress({ chunkSize, params }), input);
}

export function decompress(input: Chunks): Chunks {
  return transform(createZstdDecompress({ chunkSize }), input);
}

/**
 * The output of zstd can end before its input side has finished. The default iterator would destroy the stream at
 * that point, and `pipeline` of node:stream would report an abort.
 */
async function* transform(stream: Transform, input: Chunks): Chunks {
  const closed = new AbortController();
  const write = async () => {
    for await (const chunk of input) {
      if (stream.destroyed) return;
      // The reader below reports the errors of the stream.
      if (!stream.write(chunk)) await once(stream, "drain", closed).catch(() => {});
    }
    stream.end();
  };
  const written = write().catch((error) => void stream.destroy(error));
  const ended = finished(stream);
  ended.catch(() => {});
  try {
    yield* stream.iterator({ destroyOnReturn: false });
    await ended;
  } finally {
    stream.destroy();
    closed.abort();
    await written;
  }
}

export type Command = readonly string[];

/** The size of all chunks but the last. A new buffer for each read of a pipe costs more CPU time than zstd. */
interface Blocks {
  readonly bytes: number;
  /** A chunk is then valid only until the next one is requested. */
  readonly reuse: boolean;
}

export const reusedBlocks: Blocks = { bytes: 2 ** 20, reuse: true };

export async function isInstalled(program: string): Promise<boolean> {
  return await Array.fromAsync(throughPrograms([[program, "--version"]])).then(
    () => true,
    () => false,
  );
}

/** The output of a pipeline. Throws if a program or the input fails, and ends the programs when abandoned. */
export async function* throughPrograms(
  commands: readonly Command[],
  input?: Chunks,
  blocks?: Blocks,
): Chunks {
  const [first, second] = commands;
  if (first === undefined) return yield* input ?? [];
  const script = commands.map((words) => words.map(quoteShell).join(" ")).join(" | ");
  const command = second === undefined ? first : ["bash", "-o", "pipefail", "-c", script];
  const child = spawn(command, input !== undefined);
  const errors = new Response(child.stderr).text();
  const fed = input === undefined ? Promise.resolve() : feed(child, input);
  fed.catch(() => {});
  let complete = false;
  try {
    yield* blocks === undefined ? child.stdout : readBlocks(child.stdout, blocks);
    complete = true;
  } finally {
    if (!complete) stop(child);
    await Promise.allSettled([child.status, errors, fed]);
  }
  // A failed input also fails the program, and is the better explanation.
  await fed;
  if ((await child.status).success) return;
  const [reason = ""] = (await errors).trim().split("\n");
  throw new Error(
    `${commands.map(([program]) => program).join(" | ")} failed: ${reason || "it was terminated"}`,
  );
}

/** With a smaller `min`, it yields the data as it arrives. */
export async function* readBlocks(
  stream: ReadableStream<Uint8Array>,
  { bytes, reuse }: Blocks,
  min = bytes,
): Chunks {
  const reader = stream.getReader({ mode: "byob" });
  try {
    for (let buffer = new ArrayBuffer(bytes);;) {
      const { value, done } = await reader.read(new Uint8Array(buffer), { min });
      if (value?.length) yield value;
      if (done) return;
      buffer = reuse ? value.buffer : new ArrayBuffer(bytes);
    }
  } finally {
    await reader.cancel();
  }
}

function spawn([program = "", ...args]: readonly string[], reads: boolean): Deno.ChildProcess {
  try {
    const stdin = reads ? "piped" : "null";
    return new Deno.Command(program, { args, stdin, stdout: "piped", stderr: "piped" }).spawn();
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
    throw new Error(`${program} is not installed: install the package ${program.split("-")[0]}`);
  }
}

async function feed(child: Deno.ChildProcess, input: Chunks): Promise<void> {
  const writer = child.stdin.getWriter();
  try {
    for await (const chunk of input) {
      // A program that closes its input early reports the reason in its exit status.
      if (!await writer.write(chunk).then(() => true, () => false)) return;
    }
  } catch (error) {
    stop(child);
    throw error;
  } finally {
    await writer.close().catch(() => {});
  }
}

function stop(child: Deno.ChildProcess): void {
  try {
    child.kill("SIGKILL");
  } catch {
    // It has already exited.
  }
}

/** For a reader that keeps chunks whose buffer may be reused. */
export async function* copied(input: Chunks): Chunks {
  for await (const chunk of input) yield new Uint8Array(chunk);
}

/** Regroups a stream into parts of `size` bytes; the last one may be shorter. */
export async function* inParts(input: Chunks, size: number): AsyncIterable<Bytes> {
  let pending: Uint8Array[] = [];
  let bytes = 0;
  for await (let chunk of input) {
    while (bytes + chunk.length >= size) {
      const rest = chunk.subarray(size - bytes);
      const last = chunk.subarray(0, size - bytes) as Bytes;
      yield bytes === 0 ? last : Buffer.concat([...pending, last]);
      pending = [];
      bytes = 0;
      chunk = rest;
    }
    pending.push(chunk);
    bytes += chunk.length;
  }
  if (bytes > 0) yield Buffer.concat(pending);
}

/** Runs `work` on up to `width` items at a time, and yields the results in order. */
export async function* mapAhead<Item, Result>(
  items: Iterable<Item> | AsyncIterable<Item>,
  width: number,
  work: (item: Item, index: number) => Promise<Result>,
): AsyncGenerator<Result> {
  const running: Promise<Result>[] = [];
  let index = 0;
  try {
    for await (const item of items) {
      const result = work(item, index++);
      result.catch(() => {});
      running.push(result);
      if (running.length >= width) yield await running.shift()!;
    }
    while (running.length > 0) yield await running.shift()!;
  } finally {
    await Promise.allSettled(running);
  }
}
