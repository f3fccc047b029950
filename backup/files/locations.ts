/**
 * The locations of a server's files: the data directory, and log or tablespace directories outside
 * it. Decides which entries belong to the server.
 *
 * A directory is moved or emptied only if the server named it, its path is absolute and deep
 * enough, and it contains server files.
 */
import * as v from "valibot";
import { basename, dirname } from "node:path";
import type { LogLocation, ServerDirectories } from "../../mysql/server/server_variables.ts";
import type { Directories } from "./directories.ts";

/** A directory and which of its entries belong to the server. */
export const locationSchema = v.object({
  /** The first location of a server is always "data". */
  role: v.picklist(["data", "system", "redo", "undo", "binaryLog", "relayLog", "tablespace"]),
  /** An absolute path, such as /var/lib/mysql. */
  directory: v.string(),
  /** Patterns of whole names; null means everything. */
  names: v.nullable(v.pipe(v.array(v.string()), v.readonly())),
  /** Entries that belong to the host and are never moved; see host_files.ts. */
  kept: v.exactOptional(v.pipe(v.array(v.string()), v.readonly())),
});

export type DataLocation = Readonly<v.InferOutput<typeof locationSchema>>;

/** The prefix of directories that jobs create. MySQL ignores hidden directories. */
export const ownPrefix = ".xenon-";

const redoNames = ["#innodb_redo", "ib_logfile\\d+"];
/** Without the underscore until 8.0. */
const undoNames = ["undo_?\\d+", ".*\\.ibu"];

/** The data directory, followed by every location that differs from it. */
export function locationsOf(directories: ServerDirectories): readonly DataLocation[] {
  const { data, redo, undo, system, systemFiles, binaryLog, relayLog } = directories;
  const all: DataLocation[] = [
    { role: "data", directory: data, names: null },
    { role: "system", directory: system, names: systemFiles.map(quoted) },
    { role: "redo", directory: redo, names: redoNames },
    { role: "undo", directory: undo, names: undoNames },
    ...logLocations("binaryLog", binaryLog),
    ...logLocations("relayLog", relayLog),
  ];
  return all.filter(({ role, directory }) => role === "data" || directory !== data);
}

function logLocations(
  role: "binaryLog" | "relayLog",
  log: LogLocation | null,
): readonly DataLocation[] {
  if (log === null) return [];
  const indexDirectory = dirname(log.index);
  const indexName = basename(log.index);
  const numbered = `${quoted(log.base)}\\.\\d{6,}`;
  if (indexDirectory === log.directory) {
    return [{ role, directory: log.directory, names: [numbered, quoted(indexName)] }];
  }
  return [
    { role, directory: log.directory, names: [numbered] },
    { role, directory: indexDirectory, names: [quoted(indexName)] },
  ];
}

/** Whether an entry belongs to the server. Job directories never do. */
export function belongs(location: DataLocation, name: string): boolean {
  if (name.startsWith(ownPrefix) || name === "lost+found") return false;
  // Each run of mysqld, even with --help, creates this file and removes it at once.
  if (name.toLowerCase().endsWith(".lower-test")) return false;
  if (location.kept?.includes(name)) return false;
  return location.names === null || matches(location.names, name);
}

/**
 * Files without transactions that a running server creates again after its data was deleted, such as
 * mysqld-auto.cnf.backup, ib_buffer_pool, ibtmp1, undo_1_trunc.log and binlog.~rec~.
 */
const transientFiles =
  /^(mysqld-auto\.cnf.*|ib_buffer_pool.*|ibtmp\d+|undo_\d+_trunc\.log|.*\.(index_crash_safe|~rec~))$/;
/** Files left by a start in an empty directory, such as auto.cnf and binlog.index. */
const debris = /^(auto\.cnf|.*\.index)$/;

/** Whether an entry can contain transactions. */
export function mayHoldData(location: DataLocation, name: string): boolean {
  return belongs(location, name) && !debris.test(name) && !transientFiles.test(name);
}

/**
 * The destination of a copied entry: the first location that matches its name, or the data
 * directory.
 */
export function locationFor(locations: readonly DataLocation[], name: string): DataLocation {
  const found =
    locations.find(({ role, names }) =>
      role !== "tablespace" && names !== null && matches(names, name)
    ) ?? locations[0];
  if (found === undefined) {
    throw new Error("Cannot install the new data: the data directory is unknown");
  }
  return found;
}

/** The data directory and the locations outside it. Those inside move with it. */
export function separateLocations(locations: readonly DataLocation[]): readonly DataLocation[] {
  const data = locations.find(({ role }) => role === "data");
  return locations.filter(({ role, directory }) =>
    role === "data" || !directory.startsWith(`${data?.directory}/`)
  );
}

/** Directories that a rebuild never touches, whatever the configuration. */
const systemDirectories =
  /^\/(bin|boot|dev(?!\/shm\/)|etc|lib|lib64|proc|root|run|sbin|sys|usr(?!\/local\/[^/]*mysql))(\/|$)/;

/** Why a server directory must not be moved, or null. */
export function pathProblem(path: string, role: DataLocation["role"] = "data"): string | null {
  const refuse = (why: string) =>
    `Refusing to replace the contents of ${JSON.stringify(path)}: ${why}`;
  if (!path.startsWith("/")) return refuse("it is not an absolute path");
  const parts = path.split("/").slice(1);
  if (parts.some((part) => part === "" || part === "." || part === "..")) {
    return refuse('the path contains ".", ".." or an empty component');
  }
  // In other locations only files with server file names are moved.
  if (parts.length < 2 && role === "data") return refuse("it is a top-level directory");
  if (/\p{Cc}/u.test(path)) return refuse("the path contains control characters");
  return systemDirectories.test(path) ? refuse("it is a system directory") : null;
}

/** Files that only a data directory has, such as ibdata1, mysql.ibd and #innodb_redo. */
const serverFiles =
  /^(ibdata\d+|mysql\.ibd|(mysqld-)?auto\.cnf|#innodb_(redo|temp)|#ib_\d+_\d+\.dblwr|#clone|ib_logfile\d+|undo_?\d+)$/;

/** A running replica also creates these again, such as master.info and db1-relay-bin.000002. */
const replicaFiles = /^(master\.info|(worker-)?relay-log\.info(\.\d+)?|.*relay.*\.(\d{6,}|index))$/;
/** Such as binlog.000001 and binlog.index. */
const logFiles = /\.(\d{6,}|index)$/;

/** Binary logs alone do not count, because they may be a backup, unless their index is the server's. */
function wasEmptiedWhileRunning(names: readonly string[], isIndex: (name: string) => boolean) {
  const others = names.filter((name) =>
    !replicaFiles.test(name) && !transientFiles.test(name) && !isIndex(name)
  );
  return others.length < names.length && others.every((name) => logFiles.test(name));
}

/**
 * A message if a data directory is not empty and contains no MySQL files. `logIndex` is the path of
 * the server's binary log index.
 */
export function contentProblem(
  directory: string,
  names: readonly string[],
  logIndex?: string,
): string | null {
  const entries = names.filter((name) => !name.startsWith(ownPrefix) && name !== "lost+found");
  if (entries.length === 0 || entries.some((name) => serverFiles.test(name))) return null;
  if (wasEmptiedWhileRunning(entries, (name) => `${directory}/${name}` === logIndex)) return null;
  const shown = entries.slice(0, 5).join(", ");
  return `The data directory ${JSON.stringify(directory)} contains files, but no MySQL data ` +
    `(${shown}): empty it, or correct datadir in the option file`;
}

function matches(names: readonly string[], name: string): boolean {
  return names.some((pattern) => new RegExp(`^(?:${pattern})$`).test(name));
}

function quoted(name: string): string {
  return name.replace(/[.*+?^${}()|[\]\\]/g, "\\$&");
}

/** Resolves symbolic links, and drops locations that turn out to be the data directory. */
export async function realLocations(
  directories: Directories,
  locations: readonly DataLocation[],
): Promise<readonly DataLocation[]> {
  const real: DataLocation[] = [];
  for (const location of locations) {
    const directory = await realPathOf(directories, location.directory);
    if (directory !== real[0]?.directory) real.push({ ...location, directory });
  }
  return real;
}

/** Where a path is, or will be when it is created: a link above it may lead elsewhere. */
export async function realPathOf(directories: Directories, path: string): Promise<string> {
  const real = await directories.realPath(path);
  if (real !== null || path === "") return real ?? path;
  const slash = path.lastIndexOf("/");
  return `${await realPathOf(directories, path.slice(0, slash))}${path.slice(slash)}`;
}

export function isWithin(path: string, directory: string): boolean {
  return `${path}/`.startsWith(`${directory}/`);
}
