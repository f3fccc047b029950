/** Dumps and loads the local server's buffer pool through a file beside the operator's own dump. */
import { open, statfs } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { unlessMissing } from "../../lib/files.ts";
import { pause } from "../../lib/real_clock.ts";
import { has } from "../capabilities.ts";
import { integer, type Query, text } from "../sql/rows.ts";
import { parseVersion } from "../version.ts";
import { fingerprint } from "./fingerprint.ts";
import { type PageSet, parseDump } from "./page_set.ts";
import { type Journal, TemporaryVariables } from "./temporary_variables.ts";

const fileName = "xenon_buffer_pool";
const startMs = 1_000;
const requestsMax = 10;
/** About ten times the size of a line in the dump. */
const freeBytesPerPage = 128;

export async function readPoolStatus(query: Query) {
  const rows = await query(
    "SHOW GLOBAL STATUS WHERE Variable_name LIKE 'Innodb_buffer_pool%' OR Variable_name LIKE 'Innodb_rows%'",
  );
  const row = Object.fromEntries(rows.map((row) => [text(row, "Variable_name"), row["Value"]]));
  const number = (name: string) => integer(row, `Innodb_${name}`);
  const dump = text(row, "Innodb_buffer_pool_dump_status");
  const load = text(row, "Innodb_buffer_pool_load_status");
  return {
    dump,
    load,
    /** One thread runs all dumps and loads, including the load at startup. */
    busy: /^Dumping buffer/.test(dump) || /^(Loading buffer|Loaded \d)/.test(load),
    dataPages: number("buffer_pool_pages_data"),
    freePages: number("buffer_pool_pages_free"),
    dataBytes: number("buffer_pool_bytes_data"),
    /** The applier reads each row that it updates or deletes. */
    rowsSelected: number("rows_read") - number("rows_updated") - number("rows_deleted"),
  };
}

async function readSettings(query: Query) {
  const [row = {}] = await query(
    "SELECT @@version AS version, @@datadir AS datadir, @@innodb_data_home_dir AS home, " +
      "@@innodb_page_size AS pageBytes, @@innodb_io_capacity AS ioCapacity",
  );
  const parsed = parseVersion(text(row, "version"));
  if (!parsed.ok) throw new Error(parsed.reason);
  return {
    version: parsed.version,
    dataDirectory: text(row, "datadir"),
    path: resolve(text(row, "datadir"), text(row, "home", ""), fileName),
    pageBytes: integer(row, "pageBytes"),
    ioCapacity: integer(row, "ioCapacity"),
  };
}

export class BufferPool {
  private constructor(
    readonly variables: TemporaryVariables,
    readonly settings: Awaited<ReturnType<typeof readSettings>>,
    readonly signal: AbortSignal,
  ) {}

  static async open(query: Query, journal: Journal, signal: AbortSignal): Promise<BufferPool> {
    const variables = new TemporaryVariables(query, journal);
    return new BufferPool(variables, await readSettings(query), signal);
  }

  /** Also undoes the changes of an earlier session or agent process. */
  async close(): Promise<void> {
    await this.#removeFile();
    if (Object.keys(this.variables.journal.read()).length > 0) await this.variables.restoreAll();
  }

  status() {
    return readPoolStatus(this.variables.query);
  }

  /** Paths by tablespace ID, without the system, dictionary, undo and temporary tablespaces. */
  async dataFiles(): Promise<ReadonlyMap<number, string>> {
    const prefix = has(this.settings.version, "the table INNODB_SYS_TABLESPACES") ? "SYS_" : "";
    const rows = await this.variables.query(
      `SELECT SPACE AS id, PATH AS path FROM information_schema.INNODB_${prefix}DATAFILES`,
    );
    return new Map(
      rows.filter((row) => /^(?!(\.\/)?mysql[./]|.*\/#sql).*\.ibd$/.test(text(row, "path", "")))
        .map((row) => [integer(row, "id"), text(row, "path")]),
    );
  }

  async filePages(path: string): Promise<number> {
    const { dataDirectory, pageBytes } = this.settings;
    const file = await unlessMissing(Deno.stat(resolve(dataDirectory, path)));
    return Math.floor((file?.size ?? 0) / pageBytes);
  }

  async fingerprint(path: string, page: number): Promise<string | null> {
    const { dataDirectory, pageBytes } = this.settings;
    this.signal.throwIfAborted();
    using file = await unlessMissing(Deno.open(resolve(dataDirectory, path)));
    const bytes = new Uint8Array(pageBytes);
    await file?.seek(page * pageBytes, Deno.SeekMode.Start);
    await file?.read(bytes);
    return fingerprint(bytes, page);
  }

  /** The most recently used pages. */
  async dump(pagesMax = Infinity): Promise<PageSet> {
    const { path } = this.settings;
    const { dataPages } = await this.#requireIdle();
    const { bavail, bsize } = await statfs(dirname(path));
    if (bavail * bsize < dataPages * freeBytesPerPage) throw new Error("the disk is nearly full");
    await this.#removeFile();
    // Not 100, which could not be told from a change by the operator.
    const percent = Math.min(99, Math.ceil(100 * pagesMax / dataPages));
    await this.variables.set("innodb_buffer_pool_dump_pct", String(percent));
    await this.#run("dump", async () => await unlessMissing(Deno.lstat(path)) !== null);
    await this.variables.restore("innodb_buffer_pool_dump_pct");
    const pages = await parseDump((await Deno.open(path)).readable);
    // The file appears before the status changes.
    if ((await this.status()).busy) await pause(startMs);
    return pages;
  }

  async load(lines: readonly string[]): Promise<void> {
    // Two loads within a second end with the same status, so an empty load separates them.
    for (const content of ["", lines.join("")]) {
      const completed = content === "" ? /was empty\)$/ : /load completed at [\d :]+$/;
      if (completed.test((await this.#requireIdle()).load)) continue;
      await this.#writeFile(content);
      await this.#run("load", async () => {
        const { load } = await this.status();
        if (content !== "" && /load aborted/.test(load)) throw new Error("the load was aborted");
        return completed.test(load);
      });
    }
  }

  async #requireIdle() {
    const status = await this.status();
    if (status.busy) throw new Error("MySQL is running another buffer pool dump or load");
    return status;
  }

  /** InnoDB misses a request that arrives while its thread finishes the previous one. */
  async #run(action: "dump" | "load", isDone: () => Promise<boolean>): Promise<void> {
    const request = () => this.variables.query(`SET GLOBAL innodb_buffer_pool_${action}_now = ON`);
    await this.variables.set("innodb_buffer_pool_filename", fileName);
    await request();
    for (let requests = 1, waitedMs = 0;;) {
      const ms = 5 + waitedMs / 5;
      await pause(ms);
      const status = (waitedMs += ms) < startMs ? null : await this.status();
      if (await isDone()) return await this.variables.restore("innodb_buffer_pool_filename");
      this.signal.throwIfAborted();
      if (status === null) continue;
      waitedMs = status.busy ? startMs / 2 : 0;
      if (status.busy) continue;
      if (++requests > requestsMax) throw new Error(`the ${action} failed: ${status[action]}`);
      await request();
    }
  }

  /** The directory belongs to mysqld's user, so no call here may follow a symbolic link. */
  async #writeFile(content: string): Promise<void> {
    await this.#removeFile();
    await using file = await open(this.settings.path, "wx");
    await file.chmod(0o644);
    await file.writeFile(content);
  }

  async #removeFile(): Promise<void> {
    await unlessMissing(Deno.remove(this.settings.path));
  }
}
