/**
 * Determines a server's paths and settings from its option files and executable, without a
 * connection.
 */

import { existsSync } from "node:fs";
import {
  type OptionError,
  optionErrors,
  type OptionFiles,
  type ReadFiles,
  readOptionFiles,
  readServerOptions,
  type ServerOptions,
} from "./option_files.ts";
import { namesIn, unlessInaccessible } from "../../lib/files.ts";
import { describeResult, run, succeeded } from "../../lib/process.ts";
import { pathsOf, type ServerHost, type ServerPaths } from "./server_paths.ts";
import { readHelpVariables, type ServerVariables } from "./server_variables.ts";
import { readUserBytesSync } from "../../lib/text_file.ts";

/** A server's executable and arguments. */
export interface StartedBy {
  readonly mysqld: string;
  readonly args: readonly string[];
}

const helpMs = 10_000;
const variablesMs = 30_000;
const publicWrite = 0o002;

/** The compiled-in defaults of distribution packages. */
const packaged = { dataDirectory: "/var/lib/mysql", basedir: "/usr", series: null, socket: null };
type BuiltIn = Pick<ServerHost, "dataDirectory" | "basedir"> & {
  readonly series: string | null;
  readonly socket: string | null;
};
const known = new Map<string, Promise<BuiltIn>>();

/** The paths of a server started this way, from its options and compiled-in defaults. */
export async function readPaths({ mysqld, args }: StartedBy): Promise<ServerPaths> {
  const written = readServerOptions({ args, series: null }, files).get("datadir") ?? "";
  // mysqld --help takes half a second, so it runs only if the files give no absolute datadir.
  const builtIn = written.startsWith("/") ? packaged : await builtInDefaults(mysqld);
  return pathsBy(args, builtIn);
}

/**
 * Options that select option files or set paths. Others, such as --daemonize, would have side
 * effects.
 */
const pathOption =
  /^--(no-defaults$|(defaults-|basedir|datadir|log[-_]|relay[-_]log|innodb[-_])[\w-]*=)/;

function runHelp({ mysqld, args }: StartedBy) {
  const command = [mysqld, ...args.filter((arg) => pathOption.test(arg)), "--verbose", "--help"];
  return run(command, { deadlineMs: variablesMs });
}

/** `running` has the names of the running server's variables and plugins. Empty if mysqld cannot run. */
export async function findOptionErrors(
  start: StartedBy,
  running: readonly string[],
): Promise<readonly OptionError[]> {
  const help = await runHelp(start);
  const { required } = readOptionFiles({ ...start, series: seriesIn(help.stdoutTail) }, files);
  return optionErrors({ written: [...required.keys()], help, running })
    .map((error) => ({ ...error, locations: required.get(error.option) }));
}

function seriesIn(help: string): string | null {
  return /\bVer (\d+\.\d+)/.exec(help)?.[1] ?? null;
}

/** The settings that the server would start with, from `mysqld --verbose --help`. */
export async function readStartVariables({ mysqld, args }: StartedBy): Promise<ServerVariables> {
  const result = await runHelp({ mysqld, args });
  if (!succeeded(result)) {
    // The last line says only that mysqld aborted.
    const stderrTail = /\[ERROR\].*/.exec(result.stderrTail)?.[0] ?? result.stderrTail;
    const cause = describeResult({ ...result, stderrTail });
    throw new Error(`Cannot read the options of the server: ${cause}`);
  }
  const values = new Map(readHelpVariables(result.stdoutTail));
  const { options } = readWritten(args);
  // A configured index name is relative to the data directory, even if it equals the default name.
  for (const name of ["log_bin_index", "relay_log_index"]) {
    const index = options.get(name.replaceAll("_", "-")) ?? "";
    if (index !== "" && index === values.get(name) && !index.includes("/")) {
      values.set(name, `./${index}`);
    }
  }
  return values;
}

/** The compiled-in socket path, or null if unknown. */
export async function usualSocket(mysqld: string): Promise<string | null> {
  return (await builtInDefaults(mysqld)).socket;
}

/** The paths and the port that a command line and its option files specify. */
export interface ServerStart {
  readonly paths: ServerPaths;
  readonly port: number;
}

const usualPort = 3306;

/** The plugin libraries that the options load, as written there. */
export function namedLibraries(args: readonly string[]): string {
  const options = readServerOptions({ args, series: null }, files);
  return ["plugin-load", "plugin-load-add"].map((name) => options.get(name) ?? "").join(";");
}

/** The options for this command line, and the included directories. */
export function readWritten(args: readonly string[], series: string | null = null): ReadFiles {
  return readOptionFiles({ args, series }, files);
}

/** The options of another program in this file and those that it includes. */
export function readGroup(file: string, group: string): ServerOptions {
  const args = [`--defaults-file=${file}`];
  return readServerOptions({ args, series: null, groups: [group] }, files);
}

/** Reads only the option files; does not run mysqld. */
export function findStart(args: readonly string[]): ServerStart {
  const port = readServerOptions({ args, series: null }, files).get("port");
  return { paths: pathsBy(args, packaged), port: Number(port ?? usualPort) };
}

function pathsBy(args: readonly string[], { series, ...directories }: BuiltIn): ServerPaths {
  const options = readServerOptions({ args, series }, files);
  return pathsOf(options, { hostname: Deno.hostname(), ...directories });
}

function builtInDefaults(mysqld: string): Promise<BuiltIn> {
  const asked = known.get(mysqld) ?? readBuiltIn(mysqld);
  known.set(mysqld, asked);
  return asked;
}

async function readBuiltIn(mysqld: string): Promise<BuiltIn> {
  const command = [mysqld, "--no-defaults", "--verbose", "--help"];
  const result = await run(command, { deadlineMs: helpMs });
  const values = readHelpVariables(result.stdoutTail);
  const dataDirectory = values.get("datadir");
  // A failure is cached too, because the server search calls this often.
  if (!succeeded(result) || dataDirectory === undefined) return packaged;
  const series = seriesIn(result.stdoutTail);
  const socket = values.get("socket") ?? null;
  return { dataDirectory, basedir: values.get("basedir") ?? packaged.basedir, series, socket };
}

/** One character for each byte. mysqld ignores a world-writable file, and /dev/null has no options. */
export function readOptionFile(path: string): string | null {
  const { mode, isFile } = Deno.statSync(path);
  const isIgnored = !isFile || ((mode ?? 0) & publicWrite) !== 0;
  return isIgnored ? null : readUserBytesSync(path).toString("latin1");
}

/** mysqld reports unreadable files itself when it starts. */
const files: OptionFiles = {
  text: (path) => unlessInaccessible(() => readOptionFile(path)),
  names: (directory) => existsSync(directory) ? namesIn(directory) : null,
};
