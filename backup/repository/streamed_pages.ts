/**
 * Checks the pages of the tablespaces in a tar stream, with one innochecksum for each page format. It
 * only confirms sound files: `checkPages` reads the others, and explains what is wrong with them.
 */
import { encryptionFlag, flagsOffset, pageBytes } from "../physical/page_checksum.ts";
import { tablespaceName } from "../physical/pages.ts";
import { findTool } from "../physical/tools.ts";
import { blockBytes, type FileObserver, type TarFile } from "./tar_reader.ts";

interface Check {
  readonly child: Deno.ChildProcess;
  readonly input: WritableStreamDefaultWriter<Uint8Array>;
}

const processesMax = 16;

export class StreamedPages implements AsyncDisposable {
  /** By the tablespace flags, which include the page size. */
  readonly #checks = new Map<number, Check>();
  /** The flags of which some file failed or was left out. */
  readonly #unconfirmed = new Set<number>();
  readonly #writes: Promise<void>[] = [];
  /** Null if nothing can be confirmed. */
  #tool: string | null;

  private constructor(tool: string | null) {
    this.#tool = tool;
  }

  /** Without `mysqld`, it confirms nothing. */
  static async open(mysqld: string | undefined): Promise<StreamedPages> {
    return new StreamedPages(mysqld === undefined ? null : await findTool(mysqld, "innochecksum"));
  }

  observe({ path, bytes }: TarFile): readonly FileObserver[] {
    if (!tablespaceName.test(path)) return [];
    // Such a file is damaged, and may have no flags.
    if (bytes < blockBytes) this.#tool = null;
    const tool = this.#tool;
    if (tool === null) return [];
    let known: number | undefined;
    const write = (piece: Uint8Array) => {
      const flags = known ??= new DataView(piece.buffer, piece.byteOffset).getUint32(flagsOffset);
      const hasProcess = this.#checks.has(flags) || this.#checks.size < processesMax;
      if (flags & encryptionFlag || bytes % pageBytes({ flags }) !== 0 || !hasProcess) {
        this.#unconfirmed.add(flags);
      }
      if (this.#unconfirmed.has(flags)) return;
      const written = this.#inputFor(tool, flags).write(piece);
      this.#writes.push(written.catch(() => void this.#unconfirmed.add(flags)));
    };
    return [{ write }];
  }

  /** Resolves once the processes have taken every piece, so that its buffer may be reused. */
  async drained(): Promise<void> {
    await Promise.all(this.#writes.splice(0));
  }

  /** For `checkPages`, after the whole stream has passed. */
  async validFlags(): Promise<readonly number[]> {
    await this[Symbol.asyncDispose]();
    if (this.#tool === null) return [];
    return [...this.#checks.keys()].filter((flags) => !this.#unconfirmed.has(flags));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.drained();
    for (const [flags, { child, input }] of this.#checks) {
      await input.close().catch(() => {});
      if (!(await child.status).success) this.#unconfirmed.add(flags);
    }
  }

  #inputFor(tool: string, flags: number): Check["input"] {
    if (!this.#checks.has(flags)) {
      const io = { stdin: "piped", stdout: "null", stderr: "null" } as const;
      const child = new Deno.Command(tool, { args: ["--strict-check=crc32", "-"], ...io }).spawn();
      this.#checks.set(flags, { child, input: child.stdin.getWriter() });
    }
    return this.#checks.get(flags)!.input;
  }
}
