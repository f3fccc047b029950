/**
 * Checksums and copies the files of a backup. sha256sum and cp do the work, so the agent stays
 * responsive. They get batches that fit on a command line and allow regular progress reports.
 */
import { describeResult, run, succeeded } from "../../lib/process.ts";
import { walk } from "../files/real_directories.ts";
import type { Manifest, ManifestFile } from "./manifest.ts";
import type { CopyProgress } from "../copy_method.ts";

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

/** Copies all files of the manifest in batches, and reports progress. */
export async function copyFiles(
  { from, to, manifest }: {
    readonly from: string;
    readonly to: string;
    readonly manifest: Manifest;
  },
  control: {
    readonly signal: AbortSignal;
    readonly progress: (progress: CopyProgress) => void;
  },
): Promise<void> {
  for (const directory of manifest.folders) {
    await Deno.mkdir(`${to}/${directory}`, { recursive: true, mode: 0o750 });
  }
  let bytesDone = 0;
  for (const batch of batchesOf(manifest.files)) {
    const paths = batch.map(({ path }) => path);
    const command = ["cp", "--reflink=auto", "--parents", "-t", to, "--", ...paths];
    const { signal } = control;
    const result = await run(command, { directory: from, deadlineMs: batchMs, signal });
    signal.throwIfAborted();
    if (!succeeded(result)) throw new Error(`Cannot copy the backup: ${describeResult(result)}`);
    bytesDone += batch.reduce((sum, { bytes }) => sum + bytes, 0);
    control.progress({ bytesDone, bytesTotal: manifest.bytes });
  }
}

export interface SizedFile {
  readonly path: string;
  readonly bytes: number;
}

/** Their names must fit on one command line. */
const filesMax = 200;
const bytesMax = 2 * 1024 ** 3;

/** Keeps the order of the files. A file above the size limit gets its own batch. */
function batchesOf<File extends SizedFile>(
  files: Iterable<File>,
): readonly (readonly File[])[] {
  const batches: File[][] = [];
  let bytesInLast = 0;
  for (const file of files) {
    const last = batches.at(-1);
    if (last === undefined || last.length >= filesMax || bytesInLast + file.bytes > bytesMax) {
      batches.push([file]);
      bytesInLast = file.bytes;
    } else {
      last.push(file);
      bytesInLast += file.bytes;
    }
  }
  return batches;
}
