/**
 * SHA-256 of all files in a directory tree. sha256sum computes them, so the agent stays responsive.
 */
import { describeResult, run, succeeded } from "../../lib/process.ts";
import { batchesOf, type SizedFile } from "./batches.ts";
import { walk } from "./directory.ts";
import type { ManifestFile } from "../local/manifest.ts";

export interface Contents {
  readonly folders: readonly string[];
  readonly files: readonly ManifestFile[];
}

const batchMs = 6 * 3_600_000;
const outputBytesMax = 4 * 1024 ** 2;

/** Lists the tree, with the checksum of every file. */
export async function contentsOf(
  directory: string,
  control: { readonly signal: AbortSignal; readonly progress: (bytesDone: number) => void },
): Promise<Contents> {
  const directories: string[] = [];
  const sized: SizedFile[] = [];
  for await (const { path, entry } of walk(directory)) {
    const name = path.slice(directory.length + 1);
    if (entry.isDirectory) directories.push(name);
    else if (entry.isFile) {
      sized.push({ path: name, bytes: (await Deno.lstat(path)).size });
    } else throw new Error(`Cannot back up "${path}": it is not a regular file or a directory`);
  }
  const files: ManifestFile[] = [];
  let bytesDone = 0;
  for (const batch of batchesOf(sized)) {
    files.push(...await sumsOf(directory, batch, control.signal));
    bytesDone += batch.reduce((sum, { bytes }) => sum + bytes, 0);
    control.progress(bytesDone);
  }
  return { folders: directories.sort(), files: files.sort((a, b) => a.path < b.path ? -1 : 1) };
}

async function sumsOf(
  directory: string,
  batch: readonly SizedFile[],
  signal: AbortSignal,
): Promise<readonly ManifestFile[]> {
  // With -z names are not escaped and lines end in NUL.
  const command = ["sha256sum", "-b", "-z", "--", ...batch.map(({ path }) => path)];
  const result = await run(command, {
    directory,
    signal,
    deadlineMs: batchMs,
    stdoutBytesMax: outputBytesMax,
  });
  signal.throwIfAborted();
  if (!succeeded(result)) {
    throw new Error(`Cannot compute checksums in "${directory}": ${describeResult(result)}`);
  }
  const sums = result.stdoutTail.split("\0").filter((line) => line !== "");
  return batch.map(({ path, bytes }, index) => {
    const [, sha256 = "", name] = /^([0-9a-f]{64}) \*([\s\S]*)$/.exec(sums[index] ?? "") ?? [];
    if (name !== path) {
      throw new Error(`Cannot compute the checksum of "${path}" in "${directory}"`);
    }
    return { path, bytes, sha256 };
  });
}
