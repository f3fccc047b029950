/**
 * Parses a server's command line and option files the way mysqld does. The caller supplies file
 * access. See "Using Option Files" in the MySQL manual.
 */
import { Buffer } from "node:buffer";
import type { SettingLine } from "../eligibility.ts";

/** Final values by dashed name; null for an option without a value. */
export type ServerOptions = ReadonlyMap<string, string | null>;

/** Access to option files. */
export interface OptionFiles {
  /** One character for each byte, as mysqld reads it. Null for a file that is absent or ignored. */
  readonly text: (path: string) => string | null;
  /** The entries of a directory; null if it does not exist. */
  readonly names: (directory: string) => readonly string[] | null;
}

export interface ServerStart {
  /** The command-line arguments. */
  readonly args: readonly string[];
  /** With "8.4" the group [mysqld-8.4] is read too. Null if the version is unknown. */
  readonly series: string | null;
  /** The groups of another program, in place of mysqld's. */
  readonly groups?: readonly string[];
}

/**
 * Read in this order unless the command line names another file. ~/.my.cnf is omitted, because
 * service accounts have none.
 */
const usualFiles: readonly string[] = ["/etc/my.cnf", "/etc/mysql/my.cnf"];

/** mysqld's own limit for nested includes. */
const includesMax = 10;
/** These also accept their value as the next argument. */
const needValue = /^(datadir|basedir|pid-file|socket|port|user)$/;

/** The effective options of a server started this way. */
export function readServerOptions(start: ServerStart, files: OptionFiles): ServerOptions {
  return readOptionFiles(start, files).options;
}

export interface ReadFiles {
  readonly options: ServerOptions;
  /** The files that mysqld looks for, including absent ones. */
  readonly paths: readonly string[];
  /** The !includedir directories, in order, without a trailing slash. */
  readonly directories: readonly string[];
  /** The names that mysqld must know, because they lack the prefix "loose", each with `file:line`. */
  readonly required: ReadonlyMap<string, readonly string[]>;
}

/** The options, and the directories in which further option files can be placed. */
export function readOptionFiles(start: ServerStart, files: OptionFiles): ReadFiles {
  const found = new Map<string, string | null>();
  const paths: string[] = [];
  const directories: string[] = [];
  const required = new Map<string, readonly string[]>();
  const given = commandLineOptions(start.args);
  const suffix = given.get("defaults-group-suffix") ?? "";
  const names = start.groups ??
    ["mysqld", "server", ...start.series === null ? [] : [`mysqld-${start.series}`]];
  const groups = new Set(names.flatMap((name) => [name, name + suffix.toLowerCase()]));
  for (const path of filesOf(given)) {
    readFile(path, { files, groups, found, paths, directories, required, depth: 0 });
  }
  for (const [name, value] of given) keep(found, name, value);
  return { options: found, paths, directories, required };
}

function filesOf(given: ServerOptions): readonly string[] {
  if (given.has("no-defaults")) return [];
  const only = given.get("defaults-file");
  if (only !== undefined && only !== null) return [only];
  const extra = given.get("defaults-extra-file");
  return extra === undefined || extra === null ? usualFiles : [...usualFiles, extra];
}

function commandLineOptions(args: readonly string[]): ServerOptions {
  const options = new Map<string, string | null>();
  for (const [index, token] of args.entries()) {
    const match = /^--([\w.-]+)(?:=([^]*))?$/.exec(token);
    if (match === null) continue;
    const name = nameOf(match[1] ?? "");
    const next = args[index + 1];
    const value = match[2] ?? (needValue.test(name) && next !== undefined ? next : null);
    keep(options, name, value);
  }
  return options;
}

interface Reading {
  readonly files: OptionFiles;
  readonly groups: ReadonlySet<string>;
  readonly found: Map<string, string | null>;
  readonly paths: string[];
  readonly directories: string[];
  readonly required: Map<string, readonly string[]>;
  readonly depth: number;
}

function readFile(path: string, reading: Reading): void {
  const { files, groups, depth } = reading;
  const read = depth > includesMax ? null : files.text(path);
  // mysqld does not start with a byte order mark here, but a running one must still be found.
  const text = depth === 0 ? read?.replace(/^\xef\xbb\xbf/, "") : read;
  reading.paths.push(path);
  let group: string | undefined;
  for (const [index, raw] of (text ?? "").split("\n").entries()) {
    const line = trim(raw.replace(/\0.*/s, ""));
    if (/^([#;]|$)/.test(line)) continue;
    const [, token, place] = /^![\t-\r \xa0]*(include|includedir)[\t-\r \xa0]+(.+)$/s.exec(line) ??
      [];
    const header = /^\[([^\]]*)\]/.exec(line)?.[1];
    // Text before the first group, such as a byte order mark, is an error too.
    let isError = false;
    if (place !== undefined) isError = !include(token === "includedir", decode(place), reading);
    else if (header !== undefined) group = decode(trimEnd(header)).toLowerCase();
    else if (line.startsWith("[")) isError = true;
    else if (group === undefined) isError = !line.startsWith("!");
    else if (groups.has(group)) keepLine(line, `${path}:${index + 1}`, reading);
    // mysqld abandons an included file at its first error, and still starts.
    if (isError && depth > 0) return;
  }
}

/** False for a missing directory. A missing file is no error. */
function include(isDirectory: boolean, place: string, reading: Reading): boolean {
  const directory = place.replace(/\/+$/, "");
  if (isDirectory) reading.directories.push(directory);
  const paths = isDirectory ? filesIn(directory, reading.files) : [place];
  for (const path of paths ?? []) readFile(path, { ...reading, depth: reading.depth + 1 });
  return paths !== undefined;
}

/** mysqld's spaces are those of Latin-1, whatever the file's encoding is. */
function trim(bytes: string): string {
  return trimEnd(bytes).replace(/^[\t-\r \xa0]+/, "");
}

function trimEnd(bytes: string): string {
  return bytes.replace(/(?<![\t-\r \xa0])[\t-\r \xa0]+$/, "");
}

function decode(bytes: string): string {
  return Buffer.from(bytes, "latin1").toString();
}

function filesIn(directory: string, files: OptionFiles): readonly string[] | undefined {
  const names = files.names(directory)?.filter((name) => name.endsWith(".cnf"));
  return names?.toSorted().map((name) => `${directory}/${name}`);
}

function keepLine(line: string, location: string, { found, required }: Reading): void {
  const [, token, value] = /^([A-Za-z][\w.-]*)\s*(?:=(.*))?$/s.exec(withoutComment(line)) ?? [];
  if (token === undefined) return;
  const name = nameOf(token);
  keep(found, name, value === undefined ? null : plain(value));
  if (!/^loose[-_]/.test(token)) required.set(name, [...required.get(name) ?? [], location]);
}

/**
 * A later option replaces an earlier one. plugin-load-add accumulates until plugin-load resets it.
 */
function keep(found: Map<string, string | null>, name: string, value: string | null): void {
  if (name === "plugin-load") found.delete("plugin-load-add");
  const earlier = name === "plugin-load-add" ? found.get(name) : undefined;
  found.set(name, typeof earlier === "string" ? `${earlier};${value ?? ""}` : value);
}

/** Case matters, dashes and underscores are equivalent, and any option may have the prefix "loose". */
function nameOf(token: string): string {
  return token.replaceAll("_", "-").replace(/^loose-/, "");
}

/** "#" starts a comment outside quotes. A backslash escapes only inside them, and they may stay open. */
function withoutComment(line: string): string {
  return /^(?:[^#"']+|(["'])(?:\\.|(?!\1).)*\1?)*/s.exec(line)?.[0] ?? "";
}

const escapes: Readonly<Record<string, string>> = { b: "\b", t: "\t", n: "\n", r: "\r", s: " " };

function plain(value: string): string {
  const bare = decode(trim(value)).replace(/^(["'])([^]*)\1$/, "$2");
  return bare.replace(
    /\\([btnrs\\"'])/g,
    (_all, character: string) => escapes[character] ?? character,
  );
}

/** Marks the file as xenon's. Released versions recognize it by this exact line. */
const ownFileHeader =
  "# Written by xenon doctor --fix, which may write it anew: put lines of yours elsewhere.";

/** Null if xenon did not write the file. */
export function readOwnLines(text: string): readonly SettingLine[] | null {
  if (!text.startsWith(ownFileHeader)) return null;
  return [...text.matchAll(/^(\w+) = (.*)$/gm)].map(([, name = "", value = ""]) => {
    return { name, value };
  });
}

/** The text of xenon's option file, sorted by name. */
export function ownFileText(before: readonly SettingLine[], added: readonly SettingLine[]): string {
  const lines = new Map([...before, ...added].map(({ name, value }) => [name, value]));
  const sorted = [...lines].toSorted(([one], [other]) => one < other ? -1 : 1);
  return [ownFileHeader, "[mysqld]", ...sorted.map(([name, value]) => `${name} = ${value}`), ""]
    .join("\n");
}

export interface OptionSources {
  /** The dashed names in the option files, except those with the prefix "loose". */
  readonly written: readonly string[];
  /** The output of `mysqld --verbose --help`. */
  readonly help: { readonly stdoutTail: string; readonly stderrTail: string };
  /** The names of the running server's variables and plugins. */
  readonly running: readonly string[];
}

/** Never includes a value, which may be a secret. */
export interface OptionError {
  readonly kind: "unknown" | "value";
  readonly option: string;
  /** `file:line` of each occurrence. */
  readonly locations?: readonly string[] | undefined;
}

/** The prefixes of an option's name, as in `skip-log-bin` or `maximum-sort-buffer-size`. */
const modifier = /^(?:(?:skip|disable|enable|maximum)-)?(?:plugin-)?/;
/**
 * `Error while setting value 'x' to 'sql_mode'`, or `option '--port' requires an argument`. One
 * group is the name.
 */
const invalidValue =
  /Error while setting value '.*' to '(.+?)'|option '--(.+?)' (?:requires|cannot take) an argument/g;

/**
 * Finds options that would stop the next start of mysqld. `mysqld --validate-config` cannot do
 * this: it rejects the options of installed plugins, and before 8.0.16 it starts InnoDB.
 */
export function optionErrors({ written, help, running }: OptionSources): readonly OptionError[] {
  const invalid = [...help.stderrTail.matchAll(invalidValue)].map(([, one, other]) =>
    dashed(one ?? other ?? "")
  );
  const listed = help.stdoutTail.match(/(?<=^ {2}(?:-., )?--)[\w-]+/gm) ?? [];
  const known = new Set([...listed, ...running].map(dashed));
  // A dot marks the variable of a component or of a named key cache.
  const unknown = listed.length === 0 || invalid.length > 0
    ? []
    : written.filter((name) =>
      !name.includes(".") && !known.has(name) && !known.has(name.replace(modifier, ""))
    );
  return [
    ...[...new Set(invalid)].map((option) => ({ kind: "value" as const, option })),
    ...unknown.map((option) => ({ kind: "unknown" as const, option })),
  ];
}

function dashed(name: string): string {
  return name.toLowerCase().replaceAll("_", "-");
}
