/**
 * Checksums and copies the files of a backup. sha256sum and cp do the work, so the agent stays
 * responsive. They get batches that fit on a command line and allow regular progress reports.
 */
import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { text as readText } from "node:stream/consumers";
import * as v from "valibot";
import { linesOf, textChunksOf } from "../../lib/lines.ts";
import { plural } from "../../lib/text.ts";
import { describeResult, run, succeeded } from "../../lib/process.ts";
import { bytesOf, walk } from "../files/trees.ts";
import {
  dataName,
  decodeManifest,
  fileSchema,
  filesKey,
  ManifestEncoder,
  type ManifestFile,
  type ManifestHead,
  manifestName,
  sealShape,
  wrongSeal,
} from "./manifest.ts";
import type { CopyControl } from "../physical/copy_method.ts";

/** A manifest whose list of files stays on disk. */
export interface StoredManifest extends ManifestHead {
  /** False for an older manifest without its own checksum. */
  readonly sealed: boolean;
  readonly files: () => Iterable<ManifestFile> | AsyncIterable<ManifestFile>;
}

const sealBytesMax = 100;
const shownMax = 5;
const batchMs = 24 * 3_600_000;
const outputBytesMax = 4 * 1024 ** 2;
/** One sha256sum can be slower than a disk. Most cores stay free for MySQL. */
const processesMax = Math.max(2, Math.min(4, Math.floor(navigator.hardwareConcurrency / 4)));

/** What a manifest says apart from the files. */
export type BackupFacts = Omit<ManifestHead, "bytes" | "folders">;

/** Fills the empty manifest of a backup, one batch of files at a time. Returns their number and size. */
export async function writeManifest(
  backup: string,
  facts: BackupFacts,
  { signal, progress }: CopyControl,
): Promise<{ readonly files: number; readonly bytes: number }> {
  const directory = `${backup}/${dataName}`;
  const { files, bytes, add, end } = await beginManifest(backup, facts);
  let bytesDone = 0;
  for await (const batch of batchesOf(filesIn(directory, []))) {
    await add(await sumsOf(directory, batch, signal));
    progress({ bytesDone: bytesDone += bytesOf(batch), bytesTotal: bytes });
  }
  await end();
  return { files, bytes };
}

/** Counts the files of a backup, which the caller then adds with their checksums. */
export async function beginManifest(backup: string, facts: BackupFacts) {
  const folders: string[] = [];
  let files = 0;
  let bytes = 0;
  for await (const file of filesIn(`${backup}/${dataName}`, folders)) {
    files++;
    bytes += file.bytes;
  }
  const path = `${backup}/${manifestName}`;
  const encoder = new ManifestEncoder();
  const append = (text: string) => Deno.writeTextFile(path, text, { append: true });
  await Deno.writeTextFile(path, encoder.begin({ ...facts, bytes, folders: folders.sort() }));
  return {
    files,
    bytes,
    add: (batch: readonly ManifestFile[]) => append(encoder.add(batch)),
    end: () => append(encoder.end()),
  };
}

/** Reads a manifest up to its list of files. */
export async function readManifestHead(backup: string): Promise<ManifestHead> {
  let text = "";
  for await (const chunk of textChunksOf(`${backup}/${manifestName}`)) {
    const end = (text += chunk).indexOf(filesKey);
    if (end >= 0) return decodeManifest(`${text.slice(0, end)}${filesKey}]}`);
  }
  return decodeManifest(text);
}

/** Throws if the manifest is invalid or its checksum does not match. */
export async function openManifest(backup: string): Promise<StoredManifest> {
  const path = `${backup}/${manifestName}`;
  const { size } = await Deno.stat(path);
  const start = Math.max(0, size - sealBytesMax);
  const seal = sealShape.exec(await readText(createReadStream(path, { start })));
  if (seal === null) {
    const manifest = decodeManifest(await Deno.readTextFile(path));
    return { ...manifest, sealed: false, files: () => manifest.files };
  }
  const hash = createHash("sha256");
  const end = size - seal[0].length - 1;
  for await (const chunk of createReadStream(path, { end })) hash.update(chunk);
  if (hash.digest("hex") !== seal[1]) throw new SyntaxError(wrongSeal);
  return {
    ...await readManifestHead(backup),
    sealed: true,
    async *files() {
      for await (const line of linesOf(path, /^ {4}\{"/m)) {
        yield v.parse(fileSchema, JSON.parse(line.replace(/,$/, "")));
      }
    },
  };
}

/** Adds the subdirectories to `folders`. */
async function* filesIn(directory: string, folders: string[]): AsyncGenerator<SizedFile> {
  for await (const { path, entry } of walk(directory)) {
    const name = path.slice(directory.length + 1);
    if (entry.isDirectory) folders.push(name);
    else if (entry.isFile) yield { path: name, bytes: (await Deno.lstat(path)).size };
    else throw new Error(`Cannot back up "${path}": it is not a regular file or a directory`);
  }
}

/** Keeps the order of the files. The largest are distributed first, each to the process with the least work. */
async function sumsOf(
  directory: string,
  batch: readonly SizedFile[],
  signal: AbortSignal,
): Promise<readonly ManifestFile[]> {
  const shares = Array.from(
    { length: Math.min(processesMax, batch.length) },
    (): SizedFile[] => [],
  );
  for (const file of batch.toSorted((one, other) => other.bytes - one.bytes)) {
    shares.sort((one, other) => bytesOf(one) - bytesOf(other) || one.length - other.length);
    shares[0]!.push(file);
  }
  const results = await Promise.allSettled(shares.map((one) => runSums(directory, one, signal)));
  const sums = new Map(results.flatMap((result) => {
    if (result.status === "rejected") throw result.reason;
    return result.value.map((file) => [file.path, file] as const);
  }));
  return batch.map(({ path }) => sums.get(path)!);
}

async function runSums(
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

/** Copies all files of the manifest, and verifies the copies against it. Returns their number. */
export async function copyFiles(
  { backup, to, manifest }: {
    readonly backup: string;
    readonly to: string;
    readonly manifest: StoredManifest;
  },
  control: CopyControl,
): Promise<number> {
  for (const directory of manifest.folders) {
    await Deno.mkdir(`${to}/${directory}`, { recursive: true, mode: 0o750 });
  }
  const from = `${backup}/${dataName}`;
  let files = 0;
  let bytesDone = 0;
  for await (const batch of batchesOf(manifest.files())) {
    const paths = batch.map(({ path }) => path);
    const command = ["cp", "--reflink=auto", "--parents", "-t", to, "--", ...paths];
    const { signal } = control;
    const result = await run(command, { directory: from, deadlineMs: batchMs, signal });
    signal.throwIfAborted();
    if (!succeeded(result)) throw new Error(`Cannot copy the backup: ${describeResult(result)}`);
    const sums = await sumsOf(to, batch, signal);
    const wrong = paths.filter((_, at) => sums[at]?.sha256 !== batch[at]?.sha256);
    if (wrong.length > 0) {
      const found = plural(wrong.length, "file differs", "files differ");
      const shown = wrong.slice(0, shownMax).join(", ");
      throw new Error(
        `The backup "${backup}" is damaged, at least ${found}: ${shown}`,
      );
    }
    files += batch.length;
    bytesDone += bytesOf(batch);
    control.progress({ bytesDone, bytesTotal: manifest.bytes });
  }
  if (bytesDone >= manifest.bytes) return files;
  throw new Error(`The backup "${backup}" is damaged: its manifest does not list all files`);
}

export interface SizedFile {
  readonly path: string;
  readonly bytes: number;
}

/** Their names must fit on one command line. */
const filesMax = 200;
const bytesMax = 2 * 1024 ** 3;

/** Keeps the order of the files. A file above the size limit gets its own batch. */
async function* batchesOf<File extends SizedFile>(
  files: Iterable<File> | AsyncIterable<File>,
): AsyncGenerator<readonly File[]> {
  const batch: File[] = [];
  for await (const file of files) {
    const isFull = batch.length >= filesMax || bytesOf(batch) + file.bytes > bytesMax;
    if (isFull && batch.length > 0) yield batch.splice(0);
    batch.push(file);
  }
  if (batch.length > 0) yield batch;
}
