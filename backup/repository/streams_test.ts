import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import fc from "fast-check";
import {
  type Chunks,
  compress,
  copied,
  decompress,
  inParts,
  mapAhead,
  reusedBlocks,
  throughPrograms,
} from "./streams.ts";

const random = randomBytes(2.5 * 2 ** 20);
const text = Buffer.from(random.toString("hex"));
const contents = [random, text, new Uint8Array(random.length)];
const cat = (input: Chunks) => throughPrograms([["cat"]], input);

/** Each one returns its input. */
const pipelines: Readonly<Record<string, (input: Chunks) => Chunks>> = {
  "zstd": (input) => decompress(compress(input)),
  "zstd with a slow input": (input) => decompress(slowly(inParts(compress(input), 2 ** 16))),
  "one program": cat,
  "two programs": (input) => throughPrograms([["cat"], ["cat"]], input),
  "reused blocks": (input) => cat(throughPrograms([["cat"]], input, reusedBlocks)),
  "copied blocks": (input) => copied(throughPrograms([["cat"]], input, reusedBlocks)),
  "new blocks": (input) => throughPrograms([["cat"]], input, { bytes: 2 ** 18, reuse: false }),
  "upload and download": (input) =>
    decompress(cat(mapAhead(inParts(cat(compress(input)), 300_000), 3, (part) => delay(0, part)))),
};

async function* slowly(input: Chunks): Chunks {
  for await (const chunk of input) {
    yield chunk;
    await delay(1);
  }
}

async function collect(input: Chunks): Promise<Buffer> {
  return Buffer.concat(await Array.fromAsync(input));
}

const size = fc.oneof(fc.nat(random.length), fc.constantFrom(0, 1, 2 ** 16, 2 ** 18, 2 ** 19));
const inputs = fc.array(fc.tuple(size, fc.nat(contents.length - 1)), { maxLength: 3 });

function chunksOf(sizes: readonly (readonly [number, number])[]): Uint8Array[] {
  return sizes.map(([bytes, kind]) => contents[kind]!.subarray(0, bytes));
}

for (const [name, pipeline] of Object.entries(pipelines)) {
  Deno.test(`${name}: any input arrives unchanged at a fast or slow reader`, () =>
    fc.assert(
      fc.asyncProperty(inputs, fc.boolean(), async (sizes, slow) => {
        const output = pipeline(ReadableStream.from(chunksOf(sizes)));
        const received = await collect(slow ? slowly(output) : output);
        assert.ok(received.equals(Buffer.concat(chunksOf(sizes))));
      }),
      { numRuns: 12, endOnFailure: true },
    ));

  Deno.test(`${name}: the reader gets the error of the input`, () =>
    fc.assert(
      fc.asyncProperty(inputs, async (sizes) => {
        async function* failing() {
          yield* chunksOf(sizes);
          throw new Error("the input failed");
        }
        await assert.rejects(collect(pipeline(failing())), /the input failed/);
      }),
      { numRuns: 4, endOnFailure: true },
    ));

  Deno.test(`${name}: a reader that stops early closes the input`, () =>
    fc.assert(
      fc.asyncProperty(size, async (wanted) => {
        let closed = false;
        async function* endless() {
          try {
            while (true) yield randomBytes(2 ** 16);
          } finally {
            closed = true;
          }
        }
        for await (const chunk of pipeline(endless())) if ((wanted -= chunk.length) < 0) break;
        assert.ok(closed);
      }),
      { numRuns: 4, endOnFailure: true },
    ));
}

Deno.test("an input that fails after a complete zstd frame is an error", async () => {
  async function* failing() {
    yield* slowly(compress(ReadableStream.from([random])));
    throw new Error("the input failed");
  }
  await assert.rejects(collect(decompress(failing())), /the input failed/);
});

Deno.test("text that arrives in age's blocks of 64 kB is decompressed to its end", async () => {
  for (const bytes of [1_028_195, 1_552_856, 2_034_174, 2_092_894]) {
    const data = text.subarray(0, bytes);
    const blocks = inParts(compress(ReadableStream.from([data])), 2 ** 16);
    assert.ok(data.equals(await collect(decompress(slowly(blocks)))));
  }
});

Deno.test("changed zstd data is an error", async () => {
  const frame = await collect(compress(ReadableStream.from([random.subarray(0, 1_000)])));
  const changed = ReadableStream.from([frame.with(99, ~frame[99]!)]);
  await assert.rejects(collect(decompress(changed)), /checksum/);
});
