/**
 * Packs a backup directory into a tar stream, and unpacks it. Each file is read once: checksums, page
 * checks and compression share that stream.
 */
import { createHash } from "node:crypto";
import { type beginManifest, openManifest } from "../local/backup_files.ts";
import { dataName, type ManifestFile, manifestName } from "../local/manifest.ts";
import { findCompressedPage, restoreHoles } from "./holes.ts";
import { sha256Of } from "./records.ts";
import { StreamedPages } from "./streamed_pages.ts";
import { type Chunks, reusedBlocks, throughPrograms } from "./streams.ts";
import {
  blockingFactor,
  endOfArchive,
  type FileObserver,
  type TarFile,
  TarReader,
} from "./tar_reader.ts";

export type OpenManifest = Awaited<ReturnType<typeof beginManifest>>;

export interface Unpacking {
  readonly into: string;
  readonly mysqld?: string | undefined;
  readonly signal?: AbortSignal;
}

export interface Unpacked {
  /** For `checkPages`. */
  readonly validFlags: readonly number[];
  /** The names, sizes or checksums of the files are not those of the manifest. */
  readonly differs: boolean;
}

const tar = ["tar", `--blocking-factor=${blockingFactor}`, "--file=-"];
const create = [...tar, "--create", "--format=gnu", "--hard-dereference", "--sort=name"];
const extract = [...tar, "--extract", "--no-same-owner", "--read-full-records"];

/** The manifest is the last entry, because it has the checksums of the others. */
export async function* archiveOf(
  path: string,
  manifest: OpenManifest,
  pages: StreamedPages,
): Chunks {
  const chunksOf = (name: string) =>
    throughPrograms([[...create, "--directory", path, name]], undefined, reusedBlocks);
  const summed: ManifestFile[] = [];
  const data = dataReader((file) => pages.observe(file), (file) => summed.push(file));
  let files = 0;
  for await (const chunk of chunksOf(dataName)) {
    yield data.write(chunk);
    await pages.drained();
    files += summed.length;
    if (summed.length > 0) await manifest.add(summed.splice(0));
  }
  await manifest.end();
  const last = new TarReader(() => []);
  for await (const chunk of chunksOf(manifestName)) yield last.write(chunk);
  if (data.state !== "ended" || last.state !== "ended" || files !== manifest.files) {
    throw new Error(`tar has archived ${files} of the ${manifest.files} files in ${path}`);
  }
  yield endOfArchive(data.bytes + last.bytes);
}

/** Creates `manifest.json` and `data/` in an existing directory. */
export async function unpackArchive(
  archive: Chunks,
  { into, mysqld, signal }: Unpacking,
): Promise<Unpacked> {
  await using pages = await StreamedPages.open(mysqld);
  let unpacked = 0n;
  const compressed: string[] = [];
  const reader = dataReader(
    (
      file,
    ) => [...pages.observe(file), ...findCompressedPage(file, (path) => compressed.push(path))],
    (file) => unpacked += fingerprintOf(file),
  );
  async function* observed(): Chunks {
    for await (const chunk of archive) {
      reader.write(chunk);
      yield chunk;
      await pages.drained();
    }
  }
  await Array.fromAsync(throughPrograms([[...extract, "--directory", into]], observed()));
  for (const name of compressed) await restoreHoles(into, name, signal);
  // Up to xenon 0.5.0, the format was the default of the host's tar.
  if (reader.state === "unknown") return { validFlags: [], differs: false };
  let listed = 0n;
  for await (const file of (await openManifest(into)).files()) listed += fingerprintOf(file);
  const hasChecksums = listed !== 0n;
  return { validFlags: await pages.validFlags(), differs: hasChecksums && listed !== unpacked };
}

/** Observes each file below `data/`, and computes its checksum. */
function dataReader(observe: TarReader["open"], onFile: (file: ManifestFile) => void): TarReader {
  const checksum = ({ path, bytes }: TarFile): FileObserver => {
    const hash = createHash("sha256");
    const end = () =>
      onFile({ path: path.slice(dataName.length + 1), bytes, sha256: hash.digest("hex") });
    return { write: (piece) => hash.update(piece), end };
  };
  return new TarReader((file) =>
    file.path.startsWith(`${dataName}/`) ? [...observe(file), checksum(file)] : []
  );
}

/** The sums of these compare two lists of files in any order, without keeping either in memory. */
function fingerprintOf({ path, bytes, sha256 }: ManifestFile): bigint {
  return BigInt(`0x${sha256Of(`${sha256} ${bytes} ${path}`)}`);
}
