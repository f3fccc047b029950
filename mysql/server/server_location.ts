/** Reads from this host's disk where a server keeps its files, before it runs or while it does not answer. */

import {
  type OptionFiles,
  type ReadFiles,
  readOptionFiles,
  readServerOptions,
} from "./option_files.ts";
import { describeResult, run, succeeded } from "../../lib/process.ts";
import { pathsOf, type ServerHost, type ServerPaths } from "./server_paths.ts";
import { readHelpVariables, type ServerVariables } from "./server_variables.ts";

/** How a server is started: its program, and the words behind it. */
export interface StartedBy {
  readonly mysqld: string;
  readonly words: readonly string[];
}

const helpMs = 10_000;
const variablesMs = 30_000;
const publicWrite = 0o002;

/** What the program of a distribution's package has compiled in. */
const packaged = { dataFolder: "/var/lib/mysql", basedir: "/usr", series: null, socket: null };
type BuiltIn = Pick<ServerHost, "dataFolder" | "basedir"> & {
  readonly series: string | null;
  readonly socket: string | null;
};
const known = new Map<string, Promise<BuiltIn>>();

/** The paths of a server that is started so, by its options and by what its program makes of the rest. */
export async function readPaths({ mysqld, words }: StartedBy): Promise<ServerPaths> {
  const written = readServerOptions({ words, series: null }, files).get("datadir") ?? "";
  // The program takes half a second for an answer, so it is asked only for what no file says.
  const builtIn = written.startsWith("/") ? packaged : await askProgram(mysqld);
  return pathsBy(words, builtIn);
}

/** Command-line options that choose option files or move files. Others, such as --daemonize, would act. */
const placeOption =
  /^--(no-defaults$|(defaults-|basedir|datadir|log[-_]|relay[-_]log|innodb[-_])[\w-]*=)/;

/** The settings that the server would start with, as its own program reads them. */
export async function readVariables({ mysqld, words }: StartedBy): Promise<ServerVariables> {
  const command = [
    mysqld,
    ...words.filter((word) => placeOption.test(word)),
    "--verbose",
    "--help",
  ];
  const result = await run(command, { deadlineMs: variablesMs });
  if (!succeeded(result)) {
    throw new Error(`Cannot read the options of the server: ${describeResult(result)}`);
  }
  const values = new Map(readHelpVariables(result.stdoutTail));
  const { options } = readWritten(words);
  // A configured index name is relative to the data directory, even if it equals the default name.
  for (const name of ["log_bin_index", "relay_log_index"]) {
    const index = options.get(name.replaceAll("_", "-")) ?? "";
    if (index !== "" && index === values.get(name) && !index.includes("/")) {
      values.set(name, `./${index}`);
    }
  }
  return values;
}

/** Where its socket is if no option says so; null where the program does not tell. */
export async function usualSocket(mysqld: string): Promise<string | null> {
  return (await askProgram(mysqld)).socket;
}

/** What a command line says of a server, as far as the files say it. */
export interface ServerStart {
  readonly paths: ServerPaths;
  readonly port: number;
}

const usualPort = 3306;

/** The libraries that a server with this command line loads by its options, as they are written there. */
export function namedLibraries(words: readonly string[]): string {
  const options = readServerOptions({ words, series: null }, files);
  return ["plugin-load", "plugin-load-add"].map((name) => options.get(name) ?? "").join(";");
}

/** All that the option files say to a server with this command line, and the folders that they include. */
export function readWritten(words: readonly string[]): ReadFiles {
  return readOptionFiles({ words, series: null }, files);
}

/** Reads where a server with this command line works; it takes no more than reading the option files. */
export function findStart(words: readonly string[]): ServerStart {
  const port = readServerOptions({ words, series: null }, files).get("port");
  return { paths: pathsBy(words, packaged), port: Number(port ?? usualPort) };
}

function pathsBy(words: readonly string[], { series, ...folders }: BuiltIn): ServerPaths {
  const options = readServerOptions({ words, series }, files);
  return pathsOf(options, { hostname: Deno.hostname(), ...folders });
}

function askProgram(mysqld: string): Promise<BuiltIn> {
  const asked = known.get(mysqld) ?? readBuiltIn(mysqld);
  known.set(mysqld, asked);
  return asked;
}

async function readBuiltIn(mysqld: string): Promise<BuiltIn> {
  const command = [mysqld, "--no-defaults", "--verbose", "--help"];
  const result = await run(command, { deadlineMs: helpMs });
  const values = readHelpVariables(result.stdoutTail);
  const dataFolder = values.get("datadir");
  // Once is enough for a program that cannot say it too: whoever looks for a server looks often.
  if (!succeeded(result) || dataFolder === undefined) return packaged;
  const series = /\bVer (\d+\.\d+)/.exec(result.stdoutTail)?.[1] ?? null;
  const socket = values.get("socket") ?? null;
  return { dataFolder, basedir: values.get("basedir") ?? packaged.basedir, series, socket };
}

/** A server ignores files that everybody may write. */
const files: OptionFiles = {
  text(path) {
    try {
      const { mode } = Deno.statSync(path);
      return mode !== null && (mode & publicWrite) !== 0 ? null : Deno.readTextFileSync(path);
    } catch {
      // Absent, or not for this account: the server itself says so when it starts.
      return null;
    }
  },
  names(folder) {
    try {
      return Array.from(Deno.readDirSync(folder), ({ name }) => name);
    } catch {
      return [];
    }
  },
};
