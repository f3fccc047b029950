/**
 * Prepares copied data for its first start, in a rebuild and in both kinds of restore. The server
 * gets a new server_uuid, is read-only and does not replicate, even if systemd starts it instead of
 * the agent.
 */
import { basename } from "node:path";
import { dialectOf } from "../../mysql/sql/dialect.ts";
import { has } from "../../mysql/capabilities.ts";
import { parsePersisted, skipStartNames } from "../../mysql/server/next_start.ts";
import type { LogLocation, ServerVariables } from "../../mysql/server/server_variables.ts";
import { parseVersion, type Version } from "../../mysql/version.ts";
import type { Directories } from "./directories.ts";
import { type Layout, targetOf } from "./moves.ts";

/** In a copy by xtrabackup: its binary log position. */
export const positionFileName = "xtrabackup_binlog_info";

export interface FirstStart {
  /** The version of the server that wrote the data. */
  readonly version: string;
  /** The directory whose persisted variables are kept, if any. */
  readonly persistedIn: string | null;
  /** Where this host's server keeps its binary log; null if it has none. */
  readonly binaryLog: LogLocation | null;
  readonly timestampMs: number;
}

/** Runs before `stageCopy` and `installCopy`. */
export async function prepareFirstStart(
  directories: Directories,
  layout: Layout,
  { version, persistedIn, binaryLog, timestampMs }: FirstStart,
): Promise<void> {
  const target = targetOf(layout);
  const owner = layout.owner;
  await directories.removeFile(`${target}/auto.cnf`);
  const read = parseVersion(version);
  const before = persistedIn === null
    ? null
    : await directories.read(`${persistedIn}/mysqld-auto.cnf`);
  const text = read.ok ? persistedSettings(before, { version: read.version, timestampMs }) : null;
  if (text !== null) await directories.write(`${target}/mysqld-auto.cnf`, text, owner);
  await adoptBinaryLog(directories, layout, binaryLog);
  await directories.give(target, owner);
}

/**
 * xtrabackup 8.0 and later includes a binary log in a copy. The server reads its GTID set from that
 * file, but the file has the donor's base name and the index has the donor's path. This renames it
 * and writes a matching index. Other copies stay as they are.
 */
async function adoptBinaryLog(
  directories: Directories,
  layout: Layout,
  log: LogLocation | null,
): Promise<void> {
  const target = targetOf(layout);
  const owner = layout.owner;
  const position = await directories.read(`${target}/${positionFileName}`);
  const base = /([^/\t]+)\.\d+\t/.exec(position ?? "")?.[1];
  if (base === undefined) return;
  const names = await directories.list(target) ?? [];
  for (const name of names) {
    if (name.endsWith(".index")) await directories.removeFile(`${target}/${name}`);
  }
  const numbers = names.filter((name) => name.startsWith(`${base}.`))
    .map((name) => name.slice(base.length)).filter((number) => /^\.\d{6,}$/.test(number));
  if (log === null || numbers.length === 0) return;
  for (const number of base === log.base ? [] : numbers) {
    await directories.rename(`${target}/${base}${number}`, `${target}/${log.base}${number}`);
  }
  const index = numbers.map((number) => `${log.directory}/${log.base}${number}\n`).join("");
  await directories.write(`${target}/${basename(log.index)}`, index, owner);
}

/** An entry as SET PERSIST writes it. The server ignores entries without a user or a timestamp. */
interface Entry {
  readonly Value: string;
  readonly Metadata: { readonly Host: string; readonly User: string; readonly Timestamp: number };
}

type Entries = Readonly<Record<string, Entry>>;
type Document = Readonly<Record<string, unknown>>;

/**
 * The text of mysqld-auto.cnf. Settings that an operator persisted in the old file (`before`) are kept.
 * Null if the version has no SET PERSIST; the command line or my.cnf must then set both options.
 */
export function persistedSettings(
  before: string | null,
  { version, timestampMs }: { readonly version: Version; readonly timestampMs: number },
): string | null {
  if (!has(version, "SET PERSIST")) return null;
  const old = parsePersisted(before ?? "");
  // The later of read_only and super_read_only wins.
  const Timestamp = Math.max(timestampMs * 1_000, (old?.get("read_only")?.at ?? 0) + 1);
  const on: Entry = { Value: "ON", Metadata: { Host: "localhost", User: "xenon", Timestamp } };
  const skip = dialectOf(version).variables.skipReplicaStart;
  const skipStart: Entries = Object.fromEntries(
    skipStartNames.filter((name) => name === skip || old?.has(name)).map((name) => [name, on]),
  );
  const readOnly: Entries = { super_read_only: on };
  // A scheduler that starts before super_read_only is applied could run the enabled events.
  const scheduler: Entry = { ...on, Metadata: { ...on.Metadata, Timestamp: Timestamp + 1 } };
  const kept = parse(before, old?.get("event_scheduler")?.value === "ON" ? scheduler : null);
  // Newer servers also read format 1, and convert it at the next SET PERSIST.
  const isFirst = kept === null ? !has(version, "mysqld-auto.cnf format 2") : kept["Version"] === 1;
  return JSON.stringify(
    isFirst ? firstForm(kept, skipStart, readOnly) : secondForm(kept, skipStart, readOnly),
  );
}

/** A message if a server of this version would be writable at its first start on copied data. */
export function whyWritable(text: string, here: ServerVariables): string | null {
  const read = parseVersion(text);
  const readOnly = /^(ON|TRUE|1)$/i.test(here.get("super_read_only") ?? "");
  if (!read.ok || has(read.version, "SET PERSIST") || readOnly) return null;
  return `MySQL ${read.version.text} would accept writes as soon as it starts on the new data: add ` +
    "super_read_only = ON and skip_slave_start to the option file on this host";
}

function firstForm(kept: Document | null, skipStart: Entries, readOnly: Entries): Document {
  const server = part(kept, "mysql_server");
  const fixed = "mysql_server_static_options";
  const fixedSettings = { ...part(server, fixed), ...skipStart };
  return {
    Version: 1,
    mysql_server: {
      ...server,
      ...readOnly,
      ...Object.keys(fixedSettings).length === 0 ? {} : { [fixed]: fixedSettings },
    },
  };
}

function secondForm(kept: Document | null, skipStart: Entries, readOnly: Entries): Document {
  return {
    ...kept,
    Version: 2,
    mysql_static_variables: { ...part(kept, "mysql_static_variables"), ...skipStart },
    mysql_dynamic_variables: { ...part(kept, "mysql_dynamic_variables"), ...readOnly },
  };
}

function part(document: Document | null, name: string): Document {
  const found = document?.[name];
  return typeof found === "object" && found !== null ? found as Document : {};
}

/** `scheduler` replaces the entry of event_scheduler. */
function parse(text: string | null, scheduler: Entry | null): Document | null {
  try {
    const document = JSON.parse(
      text ?? "null",
      (name, value) => name === "event_scheduler" ? scheduler ?? value : value,
    );
    return document?.Version === 1 || document?.Version === 2 ? document : null;
  } catch {
    // A damaged file would prevent startup. The original remains with the old data.
    return null;
  }
}
