/**
 * Checks InnoDB page checksums with MySQL's innochecksum. A clone copies files without checking
 * them, and a server starts on a damaged page and crashes only when it reads it.
 */
import { unlessMissing } from "../../lib/files.ts";
import { describeResult, type ProcessResult, run, succeeded } from "../../lib/process.ts";
import { pause } from "../../lib/real_clock.ts";
import { plural } from "../../lib/text.ts";
import { type CopyControl, DamagedPages } from "./copy_method.ts";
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

export const tablespaceName = /\.ib[du]$|(^|\/)(ibdata1|undo_?\d+)$/;
/** Other engines have no page checksums, and later system tablespace files have no header. */
const otherDataName = /\.(MYD|ARZ)$|(^|\/)ibdata\d+$/;
const filesMax = 200;
const bytesMax = 2 ** 30;
const batchMs = 24 * 3_600_000;
const rereadMs = 1_000;
export const flagsOffset = 54;
export const encryptionFlag = 1 << 13;
export const pageTypeOffset = 24;
const encryptedPageTypes = [15, 16, 17];
const invalidPage = /page (\d+) invalid/;
const invalidFile = /decompress failed|match page size|minimum page size|Assertion failure/;

/** Throws `DamagedPages` at the first damaged file. False if the tool is missing, failed or checked nothing. */
export async function checkPages(request: PageRequest, control: CopyControl): Promise<boolean> {
  const tool = await findTool(request.mysqld, "innochecksum");
  if (tool === null) {
    control.report(
      "warning: page checksums were not checked: install MySQL's innochecksum, " +
        `which is neither beside ${request.mysqld}, nor in its installation's bin directory, nor on the PATH`,
    );
    return false;
  }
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
  #strict = true;
  #files = 0;
  #bytesDone = 0;
  #failure: string | null = null;

  constructor(
    readonly tool: string,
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
        else if (otherDataName.test(name)) this.#skip("not supported by innochecksum", name);
      }
    } catch (error) {
      if (error instanceof Deno.errors.NotFound) return;
      if (!(error instanceof Deno.errors.PermissionDenied)) throw error;
      this.#skip(this.#failure ??= "permission denied", `${root}/${below}`);
    }
  }

  async finish(): Promise<boolean> {
    for (const batch of Object.values(this.#batches)) await this.#check(batch);
    this.control.report(`The page checksums of ${plural(this.#files, "file")} are valid`, "detail");
    for (const [reason, { name, count }] of this.#skipped) {
      this.control.report(
        `Not checked (${reason}): ${name}${count > 1 ? ` and ${count - 1} more` : ""}`,
      );
    }
    return this.#failure === null && this.#files > 0;
  }

  async #add(path: string, name: string): Promise<void> {
    const [{ size: bytes }, flags] = await Promise.all([
      Deno.stat(path),
      wordAt(path, flagsOffset),
    ]);
    if (this.request.validFlags?.includes(flags)) return void this.#files++;
    // After a failure, the files of a batch are read several times.
    const batch = bytes >= bytesMax ? [] : this.#batches[flags] ??= [];
    batch.push({ path, name, bytes, flags });
    if (batch.length >= filesMax || bytesOf(batch) >= bytesMax) await this.#check(batch.splice(0));
  }

  async #check(batch: readonly Tablespace[]): Promise<void> {
    const [first] = batch;
    if (first === undefined) return;
    const result = await this.#run(batch);
    if (!succeeded(result) && batch.length > 1) {
      // The output does not name the file.
      const half = batch.length >> 1;
      await this.#check(batch.slice(0, half));
      return await this.#check(batch.slice(half));
    }
    if (!succeeded(result)) await this.#explain(first, result);
    else if (first.flags & encryptionFlag) {
      for (const { name } of batch) this.#skip("encrypted", name);
    } else this.#files += batch.length;
    this.control.progress({ bytesDone: this.#bytesDone += bytesOf(batch), bytesTotal: null });
  }

  async #explain(file: Tablespace, result: ProcessResult): Promise<void> {
    const page = invalidPage.exec(result.stderrTail)?.[1];
    if (page === undefined) {
      // The tool may crash on an impossible page size.
      if (!hasValidSizes(file)) throw new DamagedPages(`${file.name} (page 0)`);
      if (!this.request.running && invalidFile.test(result.stderrTail)) {
        throw new DamagedPages(file.name);
      }
      return this.#skip(
        this.#failure ??= describeResult({ ...result, command: [this.tool] }),
        file.name,
      );
    }
    // Encrypted pages remain for a while after encryption is turned off.
    const type = await wordAt(file.path, Number(page) * pageBytes(file) + pageTypeOffset) >>> 16;
    if (encryptedPageTypes.includes(type)) return this.#skip("encrypted", file.name);
    if (this.request.running) {
      // The server may have been writing this page.
      await pause(rereadMs);
      const again = await this.#run([file]);
      if (succeeded(again)) return void this.#files++;
      if (invalidPage.exec(again.stderrTail)?.[1] !== page) return this.#skip("in use", file.name);
    }
    throw new DamagedPages(`${file.name} (page ${page})`);
  }

  /** Accepting only CRC32 takes a fraction of the CPU time, but pages of MySQL 5.6 use another algorithm. */
  async #run(batch: readonly Tablespace[]): Promise<ProcessResult> {
    const strict = this.#strict ? await this.#runWith(batch, ["--strict-check=crc32"]) : null;
    if (strict !== null && succeeded(strict)) return strict;
    this.#strict = false;
    return await this.#runWith(batch, []);
  }

  async #runWith(batch: readonly Tablespace[], given: readonly string[]): Promise<ProcessResult> {
    const { signal } = this.control;
    const isEncrypted = batch[0]!.flags & encryptionFlag;
    // The first page is never encrypted. Its checksum confirms the flag.
    const options = [...given, ...isEncrypted ? ["--page=0"] : []];
    // The tool refuses a file that a server has locked, but reads its standard input. It checks
    // each page by itself, so one process can read many files.
    const reader = `"$0" ${options.join(" ")} -`;
    const script = isEncrypted || batch.length === 1
      ? `for file; do ${reader} <"$file" || exit; done`
      : `cat -- "$@" | ${reader}`;
    const command = this.request.running
      ? ["bash", "-o", "pipefail", "-c", script, this.tool]
      : [this.tool, ...options];
    const paths = batch.map(({ path }) => path);
    const result = await run([...command, ...paths], {
      deadlineMs: batchMs,
      ownSession: true,
      signal,
    });
    signal.throwIfAborted();
    return result;
  }

  #skip(reason: string, file: string): void {
    const { name = file, count = 0 } = this.#skipped.get(reason) ?? {};
    this.#skipped.set(reason, { name, count: count + 1 });
  }
}

/** The flags hold the compressed and the uncompressed page size as shifts; 0 means 16 kB. */
export function pageBytes({ flags }: Pick<Tablespace, "flags">): number {
  return 512 << ((flags >> 1) & 15 || (flags >> 6) & 15 || 5);
}

function hasValidSizes({ flags }: Tablespace): boolean {
  return ((flags >> 1) & 15) <= 5 && [0, 3, 4, 5, 6, 7].includes((flags >> 6) & 15);
}

/** Four bytes in InnoDB's byte order; 0 beyond the end of the file. */
async function wordAt(path: string, offset: number): Promise<number> {
  using file = await Deno.open(path);
  const bytes = new Uint8Array(4);
  file.seekSync(offset, Deno.SeekMode.Start);
  await file.read(bytes);
  return new DataView(bytes.buffer).getUint32(0);
}
