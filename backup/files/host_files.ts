/**
 * Entries of a data directory that belong to the host and not to the data: TLS files, a keyring and its
 * configuration, log files, ssh keys, scripts. A rebuild and a restore leave them where they are.
 */
import type { ServerVariables } from "../../mysql/server/server_variables.ts";
import { belongs, type DataLocation } from "./locations.ts";
import type { Directories } from "./directories.ts";

export interface HostFiles {
  /** Names that stay in place. */
  readonly kept: readonly string[];
  /** Those of `kept` that are usual in a data directory, or that a server variable names. */
  readonly expected: readonly string[];
  /** Symbolic links to data. They are replaced by real files and directories. */
  readonly links: readonly string[];
}

/**
 * Files that hold data, or that describe one particular set of data files. Examples are ibdata1,
 * auto.cnf, t.ibd and binlog.000001.
 */
const dataFile = new RegExp(
  [
    /^(#|ib_|ibdata|ibtmp|undo_?\d|xtrabackup_|xb_doublewrite|mysql_upgrade_|mysqld-auto\.cnf)/,
    /^(auto\.cnf|backup-my\.cnf|tc\.log|(master|relay-log|worker-relay-log)\.info.*)$/,
    /\.(ib[dut]|isl|sdi|frm|opt|par|MY[DI]|MRG|CS[VM]|AR[ZM]|TR[GN]|sst|b?dblwr)$/,
    /\.(\d{6,}|index|index_crash_safe|~rec~|pid|sock|sock\.lock)$/,
  ].map(({ source }) => source).join("|"),
);
/** Such as .bashrc, server-key.pem, db1.err, and the core dump of a server that lost its files. */
const usualFile = /^\.|keyring|^core(\.\d+)?$|\.(pem|crt|cer|key|my|cnf|err|log)$/;
/** Variables that name a path, such as ssl_ca, slow_query_log_file and innodb_tmpdir. */
const pathVariable = /ssl_(ca|capath|cert|key|crl|crlpath)$|_key_path$|_file(_data)?$|tmpdir$/;
const depthMax = 4;

/** Classifies the entries of the data directory, which is the first location. */
export async function findHostFiles(
  directories: Directories,
  locations: readonly DataLocation[],
  variables: ServerVariables,
): Promise<HostFiles> {
  const [data, ...others] = locations;
  if (data === undefined) return { kept: [], expected: [], links: [] };
  const named = namedEntries(variables, data.directory);
  const system = (variables.get("innodb_data_file_path") ?? "").split(/[;:]/);
  const kept: string[] = [];
  const links: string[] = [];
  for (const name of await directories.list(data.directory) ?? []) {
    if (!belongs(data, name)) continue;
    const path = `${data.directory}/${name}`;
    const real = await directories.realPath(path) ?? path;
    const isLink = real !== path;
    const isLocation = others.some(({ directory }) => `${directory}/`.startsWith(`${real}/`));
    // The server reaches a log directory through such a link; its content is replaced separately.
    const stays = isLocation ? isLink : !system.includes(name) && !dataFile.test(name) &&
      await holdsHostFiles(directories, real, named.has(name));
    if (stays) kept.push(name);
    else if (isLink) links.push(`${path} -> ${real}`);
    if (stays && isLocation) named.add(name);
  }
  return { kept, links, expected: kept.filter((name) => named.has(name) || usualFile.test(name)) };
}

/** The same locations, with these entries of the data directory excluded from every move. */
export function keeping(
  locations: readonly DataLocation[],
  kept: readonly string[],
): readonly DataLocation[] {
  return locations.map((location) => location.role === "data" ? { ...location, kept } : location);
}

/** An empty directory is a schema without tables, unless a variable names it. */
async function holdsHostFiles(
  directories: Directories,
  path: string,
  named: boolean,
): Promise<boolean> {
  if (await directories.device(path) === null) return true;
  const names = await directories.list(path) ?? [];
  return names.length === 0 ? named : !await holdsData(directories, path, depthMax);
}

async function holdsData(
  directories: Directories,
  directory: string,
  depth: number,
): Promise<boolean> {
  const names = await directories.list(directory) ?? [];
  if (names.some((name) => dataFile.test(name))) return true;
  for (const name of depth === 0 ? [] : names) {
    const path = `${directory}/${name}`;
    const isDirectory = await directories.device(path) !== null;
    if (isDirectory && await holdsData(directories, path, depth - 1)) return true;
  }
  return false;
}

/** The first path components below the data directory that server variables name. */
function namedEntries(variables: ServerVariables, real: string): Set<string> {
  const written = (variables.get("datadir") ?? real).replace(/\/+$/, "");
  const names = new Set<string>();
  for (const [variable, value] of variables) {
    if (!pathVariable.test(variable) && !["secure_file_priv", "log_error"].includes(variable)) {
      continue;
    }
    const root = [written, real, "."].find((prefix) => value.startsWith(`${prefix}/`));
    names.add(value.slice(root === undefined ? 0 : root.length + 1).split("/")[0] ?? "");
  }
  return names;
}
