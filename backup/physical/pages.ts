/**
 * Checks InnoDB page checksums of files. A clone copies files without checking them, and a server
 * starts on a damaged page and crashes only when it reads it. MySQL's innochecksum is faster, so this
 * process reads only the files that it does not confirm.
 */
import { unlessMissing } from "../../lib/files.ts";
import { run, succeeded } from "../../lib/process.ts";
import { pause } from "../../lib/real_clock.ts";
import { plural } from "../../lib/text.ts";
import { type CopyControl, DamagedPages } from "./copy_method.ts";
import {
  encryptionFlag,
  flagsOffset,
  hasValidSizes,
  isDoublewritePage,
  pageBytes,
  stateOfPage,
} from "./page_checksum.ts";
import { findTool } from "./tools.ts";
import { bytesOf } from "../files/trees.ts";

export interface PageRequest {
  readonly mysqld: string;
  readonly directories: readonly string[];
  /** A server is writing to the files. */
  readonly running?: boolean;
  /** Checks only the file with this relative name. */
  readonly only?: string;
  /** The files with these tablespace flags have passed `StreamedPages`, and are not read again. */
  readonly validFlags?: readonly number[];
}

interface Tablespace {
  readonly path: string;
  /** Relative to its directory in the request. */
  readonly name: string;
  readonly bytes: number;
  readonly flags: number;
}

/** Such as shop/orders.ibd, ibdata1 and undo_001. */
export const tablespaceName = /\.ib[du]$|(^|\/)(ibdata1|undo_?\d+)$/;
/** Other engines have no page checksums, and later system tablespace files have no header. */
const otherDataName = /\.(MYD|ARZ)$|(^|\/)ibdata\d+$/;
const systemName = /(^|\/)ibdata1$/;
const filesMax = 200;
const bytesMax = 2 ** 30;
const batchMs = 24 * 3_600_000;
const rereadMs = 1_000;
/** The event loop waits while these are checked. */
const readBytes = 2 ** 20;

/** Throws `DamagedPages` at the first damaged file. False if a directory was unreadable, or nothing was checked. */
export async function checkPages(request: PageRequest, control: CopyControl): Promise<boolean> {
  const tool = await findTool(request.mysqld, "innochecksum");
  control.report(`Checking the page checksums of ${request.running ? "this server" : "the copy"}`);
  const check = new PageCheck(tool, request, control);
  for (const directory of request.directories) await check.directory(directory);
  return await check.finish();
}

class PageCheck {
  /** By their flags, which include the page size. */
  readonly #batches: Record<number, Tablespace[]> = {};
  /** By reason, with the first file as an example. */
  readonly #skipped = new Map<string, { readonly name: string; readonly count: number }>();
  #files = 0;
  #bytesDone = 0;
  #isDenied = false;

  constructor(
    readonly tool: string | null,
    readonly request: PageRequest,
    readonly control: CopyControl,
  ) {}

  /** Hidden directories hold old data, and those with "#" logs and temporary files. */
  async directory(root: string, below = ""): Promise<void> {
    try {
      for await (const entry of Deno.readDir(`${root}/${below}`)) {
        const name = below + entry.name;
        if (/^[.#]|^lost\+found$/.test(entry.name)) continue;
        if (entry.isDirectory) await this.directory(root, `${name}/`);
        else if (name !== (this.request.only ?? name)) continue;
        else if (tablespaceName.test(name)) await unlessMissing(this.#add(`${root}/${name}`, name));
        else if (otherDataName.test(name)) this.#skip("not supported", name);
      }
    } catch (error) {
      if (error instanceof Deno.errors.NotFound) return;
      if (!(error instanceof Deno.errors.PermissionDenied)) throw error;
      this.#isDenied = true;
      this.#skip("permission denied", `${root}/${below}`);
    }
  }

  async finish(): Promise<boolean> {
    for (const batch of Object.values(this.#batches)) await this.#check(batch);
    this.control.report(`The page checksums of ${plural(this.#files, "file")} are valid`, "detail");
    for (const [reason, { name, count }] of this.#skipped) {
      this.control.report(
        `Pages not checked (${reason}): ${name}${count > 1 ? ` and ${count - 1} more` : ""}`,
      );
    }
    return !this.#isDenied && this.#files > 0;
  }

  async #add(path: string, name: string): Promise<void> {
    const [{ size: bytes }, flags] = await Promise.all([
      Deno.stat(path),
      flagsOf(path),
    ]);
    if (this.request.validFlags?.includes(flags)) return void this.#files++;
    // After a failure, the files of a batch are read again.
    const batch = bytes >= bytesMax ? [] : this.#batches[flags] ??= [];
    batch.push({ path, name, bytes, flags });
    if (batch.length >= filesMax || bytesOf(batch) >= bytesMax) await this.#check(batch.splice(0));
  }

  async #check(batch: readonly Tablespace[]): Promise<void> {
    if (batch.length === 0) return;
    const isValid = this.tool !== null && await this.#confirm(this.tool, batch);
    for (const file of batch) {
      const isWhole = isValid || await unlessMissing(this.#read(file));
      if (isWhole === false || file.flags & encryptionFlag) this.#skip("encrypted", file.name);
      else if (isWhole) this.#files++;
      this.control.progress({ bytesDone: this.#bytesDone += file.bytes, bytesTotal: null });
    }
  }

  /** False if some pages are encrypted, as they are for a while after encryption is turned off. */
  async #read(file: Tablespace): Promise<boolean> {
    const { name, flags } = file;
    const { running = false } = this.request;
    if (!hasValidSizes(flags)) throw new DamagedPages(`${name} (page 0)`);
    const size = pageBytes(file);
    // The first page is never encrypted. Its checksum confirms the flag.
    const end = flags & encryptionFlag ? size : file.bytes;
    if (!running && (file.bytes === 0 || file.bytes % size !== 0)) throw new DamagedPages(name);
    using handle = await Deno.open(file.path);
    const buffer = new Uint8Array(Math.min(readBytes, end));
    let isWhole = true;
    for (let start = 0; start < end; start += buffer.length) {
      this.control.signal.throwIfAborted();
      const chunk = await readAt(handle, start, buffer);
      for (let at = 0; at + size <= chunk.length; at += size) {
        const number = (start + at) / size;
        if (systemName.test(name) && isDoublewritePage(number, size)) continue;
        let state = stateOfPage(chunk.subarray(at, at + size), flags);
        if (state === "invalid" && running) {
          // The server may have been writing this page, or truncating the file.
          await pause(rereadMs);
          const page = await readAt(handle, start + at, new Uint8Array(size));
          state = page.length < size ? "valid" : stateOfPage(page, flags);
        }
        if (state === "invalid") throw new DamagedPages(`${name} (page ${number})`);
        if (state === "encrypted") isWhole = false;
      }
    }
    return isWhole;
  }

  /** Whether all pages have a valid CRC32. Accepting older algorithms would multiply the CPU time. */
  async #confirm(tool: string, batch: readonly Tablespace[]): Promise<boolean> {
    const { signal } = this.control;
    const isEncrypted = batch[0]!.flags & encryptionFlag;
    const options = ["--strict-check=crc32", ...isEncrypted ? ["--page=0"] : []];
    // The tool refuses a file that a server has locked, but reads its standard input. It checks
    // each page by itself, so one process can read many files.
    const reader = `"$0" ${options.join(" ")} -`;
    const script = isEncrypted || batch.length === 1
      ? `for file; do ${reader} <"$file" || exit; done`
      : `cat -- "$@" | ${reader}`;
    const command = this.request.running
      ? ["bash", "-o", "pipefail", "-c", script, tool]
      : [tool, ...options];
    const paths = batch.map(({ path }) => path);
    const result = await run([...command, ...paths], {
      deadlineMs: batchMs,
      ownSession: true,
      signal,
    });
    signal.throwIfAborted();
    return succeeded(result);
  }

  #skip(reason: string, file: string): void {
    const { name = file, count = 0 } = this.#skipped.get(reason) ?? {};
    this.#skipped.set(reason, { name, count: count + 1 });
  }
}

/** Fills the buffer, and returns less of it only at the end of the file. */
async function readAt(file: Deno.FsFile, offset: number, buffer: Uint8Array): Promise<Uint8Array> {
  file.seekSync(offset, Deno.SeekMode.Start);
  let length = 0;
  while (length < buffer.length) {
    const count = await file.read(buffer.subarray(length));
    if (count === null) break;
    length += count;
  }
  return buffer.subarray(0, length);
}

/** 0 in a file that is too short. */
async function flagsOf(path: string): Promise<number> {
  using file = await Deno.open(path);
  const bytes = new Uint8Array(4);
  await readAt(file, flagsOffset, bytes);
  return new DataView(bytes.buffer).getUint32(0);
}
