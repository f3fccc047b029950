/** Reads text of any size line by line, in bounded memory. */
import { createReadStream } from "node:fs";
import { pipeline } from "node:stream";
import { createGunzip } from "node:zlib";

const lineLengthMax = 65_536;

/** The lines that match `pattern`, which must not be global. Long ones may be cut. Unpacks a .gz file. */
export async function* linesOf(path: string, pattern = /./, start = 0): AsyncGenerator<string> {
  let rest = "";
  for await (const chunk of textChunksOf(path, start)) {
    const text = rest + chunk;
    const end = text.lastIndexOf("\n") + 1;
    rest = text.slice(end, end + lineLengthMax);
    if (pattern.test(text)) {
      yield* text.slice(0, end).split("\n").filter((line) => pattern.test(line));
    }
  }
  if (pattern.test(rest)) yield rest;
}

/** A file's text in parts. Unpacks a .gz file. The file is closed when the caller's loop ends. */
export async function* textChunksOf(path: string, start = 0): AsyncGenerator<string> {
  const file = createReadStream(path, { start });
  const closed = new Promise<void>((resolve) => file.once("close", resolve));
  // The loop receives the errors of both streams.
  const chunks = path.endsWith(".gz")
    ? pipeline(file, createGunzip({ chunkSize: lineLengthMax }), () => {})
    : file;
  const decoder = new TextDecoder();
  try {
    for await (const chunk of chunks) yield decoder.decode(chunk, { stream: true });
  } finally {
    // The stream reads ahead, so a loop that ends early leaves a read in progress.
    file.destroy();
    await closed;
  }
}
