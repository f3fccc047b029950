/** Inspects the binary log files directly, which works even if the server does not respond. */
import { basename, dirname, isAbsolute, join } from "node:path";
import { isLaterLog, LogFile } from "./log_file.ts";
import { unlessMissing } from "../../lib/files.ts";

export function openLogFile(path: string): LogFile {
  return new LogFile(path, Deno.openSync(path));
}

/**
 * The name and size of the newest file, and the number of files, which falls during a purge.
 * performance_schema also counts the writes, but its instruments may be disabled.
 *
 * @param base the path of the files without their numbers, as in `log_bin_basename`.
 * @throws {Error} if the files are missing or inaccessible.
 */
export async function newestLogFile(base: string): Promise<string> {
  const paths = await sharedListing(base);
  const newest = paths.at(-1);
  if (newest === undefined) throw new Error(`Cannot find the files of the binary log ${base}`);
  const { size } = await Deno.stat(newest);
  return `${basename(newest)}:${size} of ${paths.length}`;
}

interface Listing {
  readonly paths: Promise<readonly string[]>;
  /** The directory's modification time for which it is valid. */
  validFor: number | "pending" | null;
}

const listings = new Map<string, Listing>();
/** A change within this time of the previous one may leave the modification time as it is. */
const timeResolutionMs = 2_000;

/** Every late poll asks for the files. Listing a year's each time would make the next poll late too. */
async function sharedListing(base: string): Promise<readonly string[]> {
  const changedAt = (await Deno.stat(dirname(base))).mtime?.getTime() ?? NaN;
  const known = listings.get(base);
  if (known?.validFor === "pending" || known?.validFor === changedAt) return await known.paths;
  const isSettled = Date.now() - changedAt > timeResolutionMs;
  const listing: Listing = { paths: listLogFiles(base), validFor: "pending" };
  listings.set(base, listing);
  const paths = await listing.paths.finally(() => listing.validFor = null);
  if (isSettled) listing.validFor = changedAt;
  return paths;
}

/** The paths of a binary log's or relay log's files, oldest first. */
export async function listLogFiles(base: string): Promise<readonly string[]> {
  const paths: string[] = [];
  const directory = dirname(base);
  const stem = `${basename(base)}.`;
  for await (const { name } of Deno.readDir(directory)) {
    const isLog = name.startsWith(stem) && /^\d+$/.test(name.slice(stem.length));
    if (isLog) paths.push(`${directory}/${name}`);
  }
  return paths.sort((left, right) => isLaterLog(left, right) ? 1 : -1);
}

/**
 * The path of a running server's index. MySQL reports log_bin_index with the extension .index even
 * if the option has another, and a file of the reported name may be left from before.
 */
export async function realIndex(reported: string, option: string): Promise<string> {
  if (!/\.(?!index$)[^./]+$/.test(option)) return reported;
  const configured = join(dirname(reported), basename(option));
  const sizeOf = (path: string) => Deno.stat(path).then(({ size }) => size, () => 0);
  // The option may have been changed since the start.
  return await sizeOf(configured) === 0 && await sizeOf(reported) > 0 ? reported : configured;
}

export interface DeletedLogs {
  readonly kind: "index" | "current" | "older";
  /** The newest file that is missing. */
  readonly path: string;
}

/** MySQL limits a file name to 512 characters. */
const lastEntriesLength = 1_536;
/** Each rotation starts a search, and opening a year's files at once would take a second of CPU time. */
const filesPerCall = 200;

/** Finds files that were deleted or emptied behind the server, which goes on writing to them. */
export class DeletedLogFinder {
  /** The state of the directory when the last search of the older files began. */
  #searchedAt = "";
  /** How many of the newest files that search has passed; null when it has ended. */
  #passed: number | null = null;
  #missing: string | undefined;
  /** The index that was read last. log_bin_index can differ from the real name in its extension. */
  #index = "";

  /** `base` is log_bin_basename. Rejects if the agent may not read the files. */
  async find(index: string, base: string): Promise<DeletedLogs | null> {
    const list = await unlessMissing(Deno.readTextFile(index));
    if (list === null && this.#index !== index) return null;
    this.#index = index;
    // This runs every second, and the index may have many thousand lines.
    const pathsIn = (text: string, from: number, count: number) =>
      text.split("\n").filter(Boolean).reverse().slice(from, from + count)
        .map((name) => isAbsolute(name) ? name : join(dirname(base), basename(name)));
    const [current, previous = ""] = pathsIn(list?.slice(-lastEntriesLength) ?? "", 0, 2);
    if (current === undefined || reusesNumber(current, previous)) {
      return { kind: "index", path: index };
    }
    if (!await isLog(current)) return { kind: "current", path: current };
    const key = `${(await Deno.stat(dirname(current))).mtime?.getTime()} ${list?.length}`;
    if (this.#passed === null && key !== this.#searchedAt) {
      [this.#searchedAt, this.#passed] = [key, 1];
    }
    const passed = this.#passed;
    if (passed !== null) await this.#search(passed, pathsIn(list ?? "", passed, filesPerCall));
    const path = this.#missing;
    return path && list?.includes(`${basename(path)}\n`) ? { kind: "older", path } : null;
  }

  async #search(passed: number, paths: readonly string[]): Promise<void> {
    // An error ends the search too.
    this.#passed = null;
    let missing: string | undefined;
    for (const path of paths) missing ??= await isLog(path) ? undefined : path;
    if (missing !== undefined || paths.length < filesPerCall) this.#missing = missing;
    else this.#passed = passed + paths.length;
  }
}

/**
 * Creates an empty file in place of the deleted current one. MySQL numbers the next file after those
 * in the directory, and would otherwise start again at 1.
 */
export async function keepLogNumber(path: string): Promise<void> {
  if (await unlessMissing(Deno.stat(path))) return;
  await Deno.writeTextFile(path, "", { createNew: true, mode: 0o644 });
}

function reusesNumber(current: string, previous: string): boolean {
  const stem = (path: string) => path.replace(/\d+$/, "");
  return stem(current) === stem(previous) && !isLaterLog(current, previous);
}

/** Plain and encrypted files differ in the first byte of their magic number. */
async function isLog(path: string): Promise<boolean> {
  using file = await unlessMissing(Deno.open(path));
  const magic = new Uint8Array(4);
  await file?.read(magic);
  return new TextDecoder().decode(magic.subarray(1)) === "bin";
}
