/**
 * A server's variables, and the directories that they define. They come from the running server, or
 * from `mysqld --verbose --help`, which reads the option files.
 */
import { basename, dirname } from "node:path";

/** Values by name, written with underscores as SHOW VARIABLES does. */
export type ServerVariables = ReadonlyMap<string, string>;

/** Reads the table at the end of `mysqld --verbose --help`. */
export function readHelpVariables(text: string): ServerVariables {
  const values = new Map<string, string>();
  const begin = text.search(/^-{5,}/m);
  for (const line of text.slice(Math.max(0, begin)).split("\n")) {
    const match = /^([a-z][a-z0-9-]*)\s+(\S.*)$/.exec(line);
    if (match === null) continue;
    const [, name = "", value = ""] = match;
    if (value !== "(No default value)") values.set(name.replaceAll("-", "_"), value.trim());
  }
  return values;
}

/** Absolute directories without a trailing slash. */
export interface ServerDirectories {
  readonly data: string;
  readonly redo: string;
  readonly undo: string;
  /** Of the system tablespace. */
  readonly system: string;
  /** Files of the system tablespace. */
  readonly systemFiles: readonly string[];
  /** Null when there is no binary log. */
  readonly binaryLog: LogLocation | null;
  readonly relayLog: LogLocation | null;
}

/** Numbered files `BASE.000001` and the file that lists them. */
export interface LogLocation {
  readonly directory: string;
  readonly base: string;
  /** Absolute path. */
  readonly index: string;
}

/** The directories that these variables define; null if datadir is unknown. */
export function directoriesOf(values: ServerVariables): ServerDirectories | null {
  const data = trimmed(values.get("datadir") ?? "");
  if (data === "") return null;
  const below = (name: string) => resolve(data, values.get(name) ?? "");
  const files = values.get("innodb_data_file_path") ?? "ibdata1";
  return {
    data,
    redo: below("innodb_log_group_home_dir"),
    undo: below("innodb_undo_directory"),
    system: below("innodb_data_home_dir"),
    systemFiles: files.split(";").map((file) => file.split(":")[0] ?? "").filter((file) =>
      file !== ""
    ),
    binaryLog: logLocation(data, {
      base: values.get("log_bin_basename") ?? values.get("log_bin") ?? "",
      index: values.get("log_bin_index") ?? "",
    }),
    relayLog: logLocation(data, {
      base: values.get("relay_log_basename") ?? values.get("relay_log") ?? "",
      index: values.get("relay_log_index") ?? "",
    }),
  };
}

function logLocation(
  data: string,
  log: { readonly base: string; readonly index: string },
): LogLocation | null {
  // A running server reports log_bin as ON or OFF, whereas an option file gives a name.
  if (log.base === "" || /^(on|off|0|1|true|false)$/i.test(log.base)) return null;
  const path = resolve(data, log.base);
  const directory = dirname(path);
  const base = basename(path).replace(/\.[^.]*$/, "");
  // `mysqld --help` prints the default index without its directory, which is that of the log.
  if (log.index === "" || log.index === `${base}.index`) {
    return { directory, base, index: `${directory}/${base}.index` };
  }
  const index = resolve(data, log.index);
  return { directory, base, index: basename(index).includes(".") ? index : `${index}.index` };
}

/** Every directory in which a full disk stops commits, the data directory first. */
export function writtenDirectories(values: ServerVariables): readonly string[] {
  const directories = directoriesOf(values);
  if (directories === null) return [];
  const { data, redo, undo, system, binaryLog, relayLog } = directories;
  return [
    ...new Set([
      data,
      redo,
      undo,
      system,
      binaryLog?.directory ?? data,
      relayLog?.directory ?? data,
    ]),
  ];
}

/** The first file of InnoDB's temporary tablespace, which every start creates again. */
export function temporaryTablespace(
  values: ServerVariables,
  { system }: ServerDirectories,
): string {
  const [name = ""] = (values.get("innodb_temp_data_file_path") ?? "ibtmp1").split(/[:;]/);
  return resolve(system, name);
}

/** Resolves a path against the data directory. */
function resolve(data: string, path: string): string {
  const bare = trimmed(path).replace(/^(\.\/)+/, "");
  if (bare === "" || bare === ".") return data;
  return bare.startsWith("/") ? bare : `${data}/${bare}`;
}

function trimmed(path: string): string {
  return path.length > 1 ? path.replace(/\/+$/, "") : path;
}
