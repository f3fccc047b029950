/**
 * Percona XtraBackup's command lines, the option file that carries the password, and parsers for
 * its output and info files. See the option reference and "xtrabackup_info" in its manual.
 */
import { format, parse } from "../../mysql/gtid.ts";
import type { SourceTransport } from "../../mysql/replication/source_tls.ts";
import type { Version } from "../../mysql/version.ts";
import { positionFileName } from "../files/first_start.ts";

/** Where the tool connects to. The password is in the option file, never among the arguments. */
export interface ServerLocation {
  readonly user: string;
  readonly host: string;
  readonly port: number;
  /** Used in place of host and port when given. */
  readonly socket: string | null;
}

export interface XtrabackupRequest {
  /** The directory of xtrabackup and xbstream. */
  readonly toolDirectory: string;
  /** See `optionFile`. */
  readonly optionFile: string;
  readonly server: ServerLocation;
  /** Where the tool keeps its small temporary files. */
  readonly workDirectory: string;
  readonly parallel: number;
  /** Chunks of 10 MB a second. */
  readonly throttle: number;
  /** False for a build without the version check, which refuses the option that turns it off. */
  readonly hasVersionCheck?: boolean;
  /** The tool stops the applier while it holds its global read lock; see `locksGlobally`. */
  readonly stopsApplier?: boolean;
}

/** The content of `xtrabackup_info`. */
export interface CopyInfo {
  /** The copy's GTID set, normalized; empty if the server has no GTIDs. */
  readonly gtidSet: string;
  readonly toolVersion: string;
  readonly serverVersion: string;
}

/** The files that xtrabackup writes last. A copy without them is incomplete. */
export const infoFileNames = ["xtrabackup_checkpoints", "xtrabackup_info"] as const;

/** Configurations in a copy that would lead `--prepare` to the keyring of the real server. */
export const keyringConfigName = /component_keyring_\w+\.cnf$/;

/**
 * Does the tool for this server always run FLUSH TABLES WITH READ LOCK? That deadlocks with parallel appliers that
 * preserve the commit order: one waits for its turn while it holds the commit lock, and its predecessor waits for
 * the global read lock.
 */
export function locksGlobally(server: Version): boolean {
  return wantedSeries(server) === "2.4";
}

/** Copies a running server to standard output. */
export function backupCommand(request: XtrabackupRequest): readonly string[] {
  const { server } = request;
  const connection = server.socket === null
    ? [`--host=${server.host}`, `--port=${server.port}`]
    : [`--socket=${server.socket}`];
  return [
    `${request.toolDirectory}/xtrabackup`,
    // xtrabackup accepts this option only as the first argument.
    `--defaults-file=${request.optionFile}`,
    ...connection,
    `--user=${server.user}`,
    "--backup",
    // The check sends the versions of this host's software to Percona.
    ...request.hasVersionCheck === false ? [] : ["--no-version-check"],
    ...request.stopsApplier === true ? ["--safe-slave-backup"] : [],
    `--throttle=${request.throttle}`,
    `--parallel=${request.parallel}`,
    "--stream=xbstream",
    `--target-dir=${request.workDirectory}`,
  ];
}

/** Makes a copy startable. It needs no server and no password. */
export function prepareCommand(
  { toolDirectory, directory, useMemory }: {
    readonly toolDirectory: string;
    readonly directory: string;
    /** Such as "2GB". */
    readonly useMemory: string;
  },
): readonly string[] {
  return [
    `${toolDirectory}/xtrabackup`,
    // Written by --backup. The option files of this host name the files of its real server.
    `--defaults-file=${directory}/backup-my.cnf`,
    `--use-memory=${useMemory}`,
    "--prepare",
    `--target-dir=${directory}`,
  ];
}

/** Unpacks standard input into an existing directory. */
export function receiveCommand(
  { toolDirectory, directory, parallel }: {
    readonly toolDirectory: string;
    readonly directory: string;
    readonly parallel: number;
  },
): readonly string[] {
  return [`${toolDirectory}/xbstream`, "-x", `--parallel=${parallel}`, "-C", directory];
}

/**
 * The server's options followed by the password. With --defaults-file xtrabackup reads only one
 * file, so this one includes the server's.
 */
export function optionFile(
  serverFile: string,
  password: string,
  { mode, caFile }: SourceTransport = { mode: "PREFERRED", caFile: null },
): string {
  const quoted = (value: string) => `"${value.replaceAll("\\", "\\\\").replaceAll('"', '\\"')}"`;
  return [
    `!include ${serverFile}`,
    "[client]",
    `password=${quoted(password)}`,
    // The default is omitted, because old versions lack this option.
    ...(mode === "PREFERRED" ? [] : [`ssl-mode=${mode}`]),
    ...(caFile === null ? [] : [`ssl-ca=${quoted(caFile)}`]),
    "",
  ].join("\n");
}

/** Why the output does not show a successful run, or null. */
export function whyUnfinished(output: string): string | null {
  const lines = output.split("\n").map((line) => line.trim()).filter((line) => line !== "");
  const last = lines.at(-1) ?? "";
  if (/(^|\s)completed OK!$/.test(last)) return null;
  const marker = 'its last line is not "completed OK!"';
  return last === "" ? `${marker}: no output` : `${marker}: ${lastError(lines) ?? last}`;
}

/** xtrabackup keeps logging after an error, so the last line is often uninformative. */
function lastError(lines: readonly string[]): string | undefined {
  return lines.findLast((line) => /\[ERROR\]|\berror:|\bfailed\b/i.test(line));
}

/**
 * Parses `xtrabackup_binlog_info`: file, position and GTID set, separated by tabs. A set with
 * several UUIDs continues on the following lines.
 */
export function readPosition(text: string): string {
  const fields = text.trimEnd().split("\t");
  if (fields.length < 2 || !/^\d+$/.test(fields[1] ?? "")) {
    throw new SyntaxError(`Cannot read ${positionFileName}: it begins with ${shown(text)}`);
  }
  return format(parse(fields.slice(2).join("")));
}

/** Parses `xtrabackup_info`: `name = value` lines. The position can span several lines. */
export function readInfo(text: string): CopyInfo {
  const value = (name: string) => new RegExp(`^${name} = (.*)$`, "m").exec(text)?.[1]?.trim() ?? "";
  const serverVersion = value("server_version");
  if (serverVersion === "") {
    throw new SyntaxError(`Cannot read xtrabackup_info: it begins with ${shown(text)}`);
  }
  const set = /GTID of the last change '([^']*)'/.exec(text)?.[1] ?? "";
  return { gtidSet: format(parse(set)), toolVersion: value("tool_version"), serverVersion };
}

/** Parses `xtrabackup --version`; undefined for the output of another program. */
export function readToolVersion(output: string): string | undefined {
  return /\bxtrabackup version (\d+\.\d+\.\d+\S*)/.exec(output)?.[1];
}

/** Why this version of the tool cannot copy this server; null when it can. */
export function toolVersionProblem(tool: string, server: Version): string | null {
  const wanted = wantedSeries(server);
  const cannot = `xtrabackup ${tool} cannot copy MySQL ${server.text}`;
  if (!tool.startsWith(`${wanted}.`)) return `${cannot}: install Percona XtraBackup ${wanted}`;
  const patch = Number(/^\d+\.\d+\.(\d+)/.exec(tool)?.[1]);
  if (wanted !== "8.0" || patch >= newerServersFrom || patch >= server.patch) return null;
  return `${cannot}, which is newer: install Percona XtraBackup 8.0.${newerServersFrom} or newer`;
}

/**
 * Earlier 8.0 releases refuse a server with a later patch level; see "supported versions" in the
 * manual.
 */
const newerServersFrom = 34;

/** The series of the tool is that of the server, except before MySQL 8. */
function wantedSeries(server: Version): string {
  return server.major >= 8 ? `${server.major}.${server.minor}` : "2.4";
}

function shown(text: string): string {
  return JSON.stringify(text.slice(0, 80));
}
