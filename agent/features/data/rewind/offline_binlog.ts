/**
 * Reads and truncates the binary log of a stopped server. A rewind can be repeated after a crash at
 * any step: it first saves the transactions, then removes the server_uuid and the directories of
 * new schemas, and truncates last.
 */
import { makeDirectory, syncDirectory } from "../../../../backup/files/trees.ts";
import { count, formatLine, type GtidSet } from "../../../../mysql/gtid.ts";
import type { ServerDirectories } from "../../../../mysql/server/server_variables.ts";
import { has } from "../../../../mysql/capabilities.ts";
import { parseVersion, type Version } from "../../../../mysql/version.ts";
import type { OfflineBinlog } from "./rewind.ts";
import { readRewindRecord, type RewindRecord } from "../../../schemas/node.ts";
import { isWritable } from "../../../host/files.ts";
import { readdir } from "node:fs/promises";
import { basename } from "node:path";
import { openLogFile } from "../../../../mysql/binary_log/files.ts";
import { readTail, summarizeLog } from "../../../../mysql/binary_log/tail.ts";
import { unlessMissing, writeAll } from "../../../../lib/files.ts";

const directoryName = "taken-back";
const recordName = "record.json";

export interface OfflineBinlogOptions {
  readonly directories: ServerDirectories;
  /** Each rewind creates a directory below this one. */
  readonly keepIn: string;
  /** Local time in ISO format, for display. */
  readonly date: () => string;
  /**
   * Why the rewind must not proceed, or null. Checked before anything is recorded, and again right
   * before the server's files are changed.
   */
  readonly refusal: (binaryLog: string) => Promise<string | null>;
}

/** The rewinds recorded below `keepIn`, newest first. */
export async function listRewound(keepIn: string): Promise<readonly RewindRecord[]> {
  const found: RewindRecord[] = [];
  for await (const { name } of Deno.readDir(keepIn)) {
    if (!name.startsWith(directoryName)) continue;
    // An interrupted rewind may have no record yet.
    const text = await Deno.readTextFile(`${keepIn}/${name}/${recordName}`).catch(() => "");
    const record = readRewindRecord(text);
    if (record !== null) found.push(record);
  }
  found.sort((left, right) => right.at.localeCompare(left.at));
  // A rewind that was repeated after a crash has saved the same transactions twice.
  const newest = new Map(found.toReversed().map((record) => [record.gtids, record]));
  return found.filter((record) => newest.get(record.gtids) === record);
}

/** Reads the newest binary log file, or rejects with the reason. */
export async function openOfflineBinlog(
  { directories, keepIn, date, refusal }: OfflineBinlogOptions,
): Promise<OfflineBinlog> {
  const path = await newestFile(directories);
  using file = openLogFile(path);
  const version = rewindableVersion(file.serverVersion);
  const summary = await summarizeLog(file);
  const mayCut = async () => {
    const refused = await refusal(path);
    if (refused !== null) throw new Error(refused);
  };
  return {
    gtids: summary.gtids,
    end: async (transactions) => {
      using reopened = openLogFile(path);
      return await readTail(reopened, summary, transactions);
    },
    cut: async (cut, readers = []) => {
      await mayCut();
      const schemas = has(version, "recovery of schema directories") ? [] : cut.schemas;
      const created = await schemaDirectories(directories.data, schemas);
      const directory = await makeDirectory(`${keepIn}/${directoryName}`);
      try {
        await keepEnd({ path, directory }, cut.at);
        await describeKept({ path, directory, gtids: cut.gtids, date: date(), readers });
        await copyUuid(directories.data, directory);
        await syncDirectory(directory, { deep: true });
        await syncDirectory(keepIn, { deep: false });
        await mayCut();
        await forgetUuid(directories.data);
        for (const schema of created) await Deno.remove(schema);
        if (created.length > 0) await syncDirectory(directories.data, { deep: false });
      } catch (error) {
        // The server still has the transactions, so remove the record, which may also be filling
        // the disk.
        await Deno.remove(directory, { recursive: true }).catch(() => {});
        throw error;
      }
      await truncate(path, cut.at);
      return directory;
    },
  };
}

/**
 * Why the transactions at the end of `binaryLog` may be committed; null if no server has started since they
 * were written. Crash recovery commits them before it clears the log's in-use flag, so that flag misses a
 * start that was killed in between. InnoDB creates its temporary tablespace before any recovery, and each run
 * creates its binary logs after it: a tablespace that is newer than the log belongs to a later start.
 */
export async function laterStart(binaryLog: string, tablespace: string): Promise<string | null> {
  const log = await Deno.stat(binaryLog);
  const temporary = await unlessMissing(Deno.stat(tablespace));
  const name = JSON.stringify(tablespace);
  const recovery = "so a start after the crash may have committed the transactions";
  if (temporary === null) return `${name} is missing, ${recovery}`;
  // Without creation times, the last write to the tablespace is an upper bound.
  const startedAt = (temporary.birthtime ?? temporary.mtime)?.getTime() ?? Infinity;
  const writtenAt = log.mtime?.getTime() ?? -Infinity;
  const createdAt = Math.min(log.birthtime?.getTime() ?? Infinity, writtenAt);
  return startedAt <= createdAt ? null : `${name} is newer than the binary log, ${recovery}`;
}

/** The newest binary log, after checking that a rewind has the access that it needs. Changes nothing. */
export async function checkLogAccess(directories: ServerDirectories): Promise<string> {
  const path = await newestFile(directories);
  (await Deno.open(path, { read: true, write: true })).close();
  if (!await isWritable(directories.data)) throw new Error(`cannot write in ${directories.data}`);
  return path;
}

async function newestFile({ binaryLog }: ServerDirectories): Promise<string> {
  if (binaryLog === null) throw new Error("the server has no binary log");
  const index = await Deno.readTextFile(binaryLog.index);
  const last = index.trim().split("\n").at(-1)?.trim() ?? "";
  if (last === "") throw new Error(`${JSON.stringify(binaryLog.index)} names no file`);
  if (last.startsWith("/")) return last;
  // MySQL looks for a relative entry in the directory of log_bin, so that logs can be moved there.
  return `${binaryLog.directory}/${basename(last)}`;
}

/** Before 8.0.17 there is no way to verify after the start that a transaction was rolled back. */
function rewindableVersion(text: string): Version {
  const read = parseVersion(text);
  if (read.ok && has(read.version, "GTIDs in the undo log")) return read.version;
  throw new Error(`the binary log is from MySQL ${text}, and a rewind needs 8.0.17 or later`);
}

/**
 * The directories that crash recovery would leave behind, and that would fail the next CREATE
 * DATABASE. That statement also fails if the directory exists, so these come from the logged ones.
 */
async function schemaDirectories(data: string, schemas: readonly string[]): Promise<string[]> {
  const paths: string[] = [];
  for (const schema of schemas) {
    // Such a name is found by a pattern. Once an interrupted rewind has removed its directory, only
    // another schema's could match.
    if (/\P{ASCII}/u.test(schema) && !await unlessMissing(Deno.stat(`${data}/${uuidFile}`))) {
      throw new Error(`the directory of the new schema ${JSON.stringify(schema)} is not known`);
    }
    const entry = `${data}/${await entryOf(data, schema)}`;
    // MySQL adds this suffix to the names of Windows devices, such as "aux".
    for (const path of [entry, `${entry}@@@`]) {
      const files = await unlessMissing(Array.fromAsync(Deno.readDir(path)));
      if (files?.length) throw new Error(`the new schema's directory ${path} is not empty`);
      if (files !== null) paths.push(path);
    }
  }
  return paths;
}

/** MySQL encodes a character as "@" and its code, but many non-ASCII letters as "@" and two characters. */
async function entryOf(directory: string, name: string): Promise<string> {
  const encoded = name.replace(
    /\W/g,
    (character) => `@${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
  const pattern = encoded.replace(/@(?!00[0-7])..../g, "($&|@..)");
  if (pattern === encoded) return encoded;
  const expression = new RegExp(`^${pattern}$`);
  const found = (await readdir(directory)).filter((entry) => expression.test(entry));
  if (found.length !== 1) throw new Error(`${found.length} files match "${name}"`);
  return found[0]!;
}

interface Kept {
  /** The binary log. */
  readonly path: string;
  /** The directory for the saved transactions. */
  readonly directory: string;
}

/** Copies the file header that mysqlbinlog needs, and everything from `at` on. */
async function keepEnd({ path, directory }: Kept, at: number): Promise<void> {
  using from = openLogFile(path);
  using kept = await Deno.open(`${directory}/${basename(path)}`, {
    write: true,
    createNew: true,
    mode: 0o600,
  });
  await writeAll(kept, from.header);
  for (const bytes of from.copy(at, from.size)) await writeAll(kept, bytes);
}

/** Writes a README, and the record for `xenon mysql rewound`. */
async function describeKept(
  { path, directory, gtids, date, readers }: Kept & {
    readonly gtids: GtidSet;
    readonly date: string;
    readonly readers: readonly string[];
  },
): Promise<void> {
  const record: RewindRecord = {
    at: date,
    gtids: formatLine(gtids),
    transactions: Number(count(gtids)),
    file: `${directory}/${basename(path)}`,
    ...readers.length === 0 ? {} : { readers },
  };
  const texts = {
    README: readme(basename(path), record.gtids),
    [recordName]: JSON.stringify(record),
  };
  for (const [file, text] of Object.entries(texts)) {
    await Deno.writeTextFile(`${directory}/${file}`, text, { mode: 0o600 });
  }
}

const uuidFile = "auto.cnf";

/** An interrupted rewind may already have removed the file. */
async function copyUuid(data: string, directory: string): Promise<void> {
  await unlessMissing(Deno.copyFile(`${data}/${uuidFile}`, `${directory}/${uuidFile}`));
}

/**
 * The server would reuse the rewound GTIDs while another server may still have the old
 * transactions. A new server_uuid prevents that.
 */
async function forgetUuid(data: string): Promise<void> {
  await unlessMissing(Deno.remove(`${data}/${uuidFile}`));
  await syncDirectory(data, { deep: false });
}

async function truncate(path: string, at: number): Promise<void> {
  using file = await Deno.open(path, { write: true });
  await file.truncate(at);
  await file.sync();
}

function readme(name: string, gtids: string): string {
  return [
    "This server wrote these transactions as the primary, and no replica acknowledged them:",
    gtids,
    "",
    "No client saw them committed. They were rewound, and the cluster continued without them.",
    `To read them, run: mysqlbinlog --verbose ${name}`,
    "To apply any of them as new transactions, omit their GTIDs (mysqlbinlog --skip-gtids).",
    "",
  ].join("\n");
}
