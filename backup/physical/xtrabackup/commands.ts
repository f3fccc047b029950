/**
 * Percona XtraBackup's command lines, the option file that carries the password, and parsers for
 * its output and info files. See the option reference and "xtrabackup_info" in its manual.
 */
import { format, parse } from "../../../mysql/gtid.ts";
import type { SourceTransport } from "../../../mysql/replication/source_tls.ts";
import type { Version } from "../../../mysql/version.ts";
import { positionFileName } from "../../files/first_start.ts";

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

/** The age from which a statement postpones the global read lock; see global_lock.ts. */
export const longQuerySeconds = 2;
/** Longer than the agent waits. */
const lockWaitSeconds = 540;

/**
 * The server variables that the tool gets as options. It reads the other ones that it needs from the
 * server.
 */
export const passedVariables = [
  "datadir",
  "innodb_directories",
  "innodb_flush_method",
  "innodb_undo_tablespaces",
  "open_files_limit",
  "server_id",
  "socket",
  "tmpdir",
] as const;

/** The tool reads ~/.mylogin.cnf even with --defaults-file, and its password would take precedence. */
export const toolEnvironment = { MYSQL_TEST_LOGIN_FILE: "/dev/null" } as const;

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
    `--ftwrl-wait-timeout=${lockWaitSeconds}`,
    `--ftwrl-wait-threshold=${longQuerySeconds}`,
    "--ftwrl-wait-query-type=all",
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
 * The only option file that the tool reads. The host's own files may have options for other backups,
 * such as `databases` or `compress`, and values that the running server does not use yet.
 */
export function optionFile(
  variables: ReadonlyMap<string, string>,
  password: string,
  { mode, caFile }: SourceTransport = { mode: "PREFERRED", caFile: null },
): string {
  const quoted = (value: string) => `"${value.replaceAll("\\", "\\\\").replaceAll('"', '\\"')}"`;
  const lines = [...variables].filter(([, value]) => value !== "")
    .map(([name, value]) => `${name}=${quoted(value)}`);
  return [
    "[mysqld]",
    ...lines.filter((line) => !line.startsWith("socket=")),
    "[client]",
    // For the host "localhost".
    ...lines.filter((line) => line.startsWith("socket=")),
    `password=${quoted(password)}`,
    // The default is omitted, because old versions lack this option.
    ...(mode === "PREFERRED" ? [] : [`ssl-mode=${mode}`]),
    ...(caFile === null ? [] : [`ssl-ca=${quoted(caFile)}`]),
    "",
  ].join("\n");
}

/** Why the output does not show a successful run, or null. */
export function whyUnfinished(output: string): string | null {
  const lines = output.replaceAll(quotedQuery, "").split("\n").map((line) => line.trim())
    .filter((line) => line !== "");
  const last = lines.at(-1) ?? "";
  if (/(^|\s)completed OK!$/.test(last)) return null;
  return errorsIn(lines) || `its last line is not "completed OK!": ${last || "no output"}`;
}

/** Version 8.0.6 prints this error without a time or log level. */
const ddlError = /An optimized ?\(without redo logging\) DDL/;
/** The time or prefix with which the other entries of the tool's log begin. */
const entryStart = /\d{6} [\d:]{8} |\d{4}-\d\d-\d\dT\d|(xtrabackup|InnoDB|Error): /;
/** The statement of a client, which may contain a secret. It ends without a line break. */
const quotedQuery = new RegExp(
  `Waiting for query [^]*?(?=${entryStart.source}|${ddlError.source}|$)`,
  "g",
);
/** A line such as `[ERROR] [MY-011825] [Xtrabackup] ...` or `xbstream: write failed.` */
const errorLine = /\[ERROR\]|\berror:|\bfailed\b[ :]|\bfailed\.?$/i;
const errorsMax = 3;
/** The time, thread, level and code of a log entry. A line may quote other entries. */
const logPrefix = /(\d{4}-\d\d-\d\dT\S+ \d+ )?\[(ERROR|Warning|Note)\] (\[MY-\d+\] )?/g;

/** A stack trace follows a fatal error. Other errors are followed by their consequences. */
function errorsIn(lines: readonly string[]): string {
  const fatal = lines.findIndex((line) => /\[FATAL\]|Assertion failure/.test(line));
  const errors = fatal >= 0
    ? lines.slice(fatal, fatal + 2)
    : lines.filter((line) => errorLine.test(line) || failedOnDdl(line));
  const last = errors.slice(-errorsMax);
  const cause = errors.slice(0, -errorsMax).find((line) => line.includes("[ERROR]"));
  const shown = cause === undefined ? last : [cause, ...last];
  return shown.map((line) => line.replaceAll(logPrefix, "")).join(" ");
}

/** Whether the tool failed because DDL wrote an index without redo logging. */
export function failedOnDdl(output: string): boolean {
  return ddlError.test(output);
}

/** The file that this line of the tool's output reports as damaged, if any. */
export function damagedFileIn(line: string): string | undefined {
  return /failed to read page after \d+ retries\. File (.+) seems to be corrupted/.exec(line)
    ?.[1] ??
    /Checksum mismatch in datafile: (.+?), Space ID/.exec(line)?.[1];
}

/** The files that this line of the tool's output reports for one tablespace, if any. */
export function duplicateFilesIn(line: string): string | undefined {
  return /Tablespace ID: \d+ = \[(.{1,2000})\]/.exec(line)?.[1];
}

/** The session whose statement the tool waits for, according to this line of its output. */
export function awaitedSessionIn(line: string): string | undefined {
  return /Waiting for query (\d+) /.exec(line)?.[1];
}

/** The locks that stop writes outside InnoDB. Only Percona Server has "backup". */
export type TableLock = "global" | "backup";

export function tableLockIn(line: string): TableLock | undefined {
  if (lockStageIn(line) === "locking") return "global";
  return line.includes("Executing LOCK TABLES FOR BACKUP") ? "backup" : undefined;
}

/** With this line, the tool requests the lock that stops DDL until the copy ends. */
export function locksInstance(line: string): boolean {
  return line.includes("Executing LOCK INSTANCE FOR BACKUP");
}

/** The tool writes this line after any `TableLock` is granted. */
export function startsOtherEngines(line: string): boolean {
  return line.includes("Starting to backup non-InnoDB tables and files");
}

/** The tool writes this line shortly before it releases its `TableLock`. */
export function endsOtherEngines(line: string): boolean {
  return line.includes("Finished backing up non-InnoDB tables and files");
}

export type LockStage = "waiting" | "locking" | "unlocked";

/** The stage of the global read lock that this line of the tool's output reports, if any. */
export function lockStageIn(line: string): LockStage | undefined {
  if (line.includes("All tables unlocked")) return "unlocked";
  if (line.includes("Executing FLUSH TABLES WITH READ LOCK")) return "locking";
  return /Waiting (for query |\d+ seconds for queries )/.test(line) ? "waiting" : undefined;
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

/**
 * Parses `xtrabackup --version`; undefined for the output of another program. Up to 8.0.14, the
 * tool's number differs from that of the server whose code it has, so that one is added.
 */
export function readToolVersion(output: string): string | undefined {
  const tool = /\bxtrabackup version (\d+\.\d+\.\d+\S*)/.exec(output)?.[1];
  const base = /based on MySQL server (8\.0\.\d+)/.exec(output)?.[1];
  return base === undefined || tool?.startsWith(base) !== false ? tool : `${tool} (MySQL ${base})`;
}

/** Why this version of the tool cannot copy this server; null when it can. */
export function toolVersionProblem(tool: string, server: Version): string | null {
  const wanted = wantedSeries(server);
  const cannot = `xtrabackup ${tool} cannot copy MySQL ${server.text}`;
  if (!tool.startsWith(`${wanted}.`)) return `${cannot}: install Percona XtraBackup ${wanted}`;
  const patch = Number([...tool.matchAll(/\b\d+\.\d+\.(\d+)/g)].at(-1)?.[1]);
  if (wanted !== "8.0" || patch >= newerServersFrom || patch >= server.patch) return null;
  const release = Number(/^8\.0\.(\d+)/.exec(tool)?.[1]);
  if (release >= oldestRelease && server.patch < redoFormatChange) return null;
  return `${cannot}, which is newer: install Percona XtraBackup 8.0.${newerServersFrom} or newer`;
}

/**
 * Earlier 8.0 releases may not know the redo log format of a server with a later patch level; see
 * "supported versions" in the manual.
 */
const newerServersFrom = 34;
/** Percona documents the first incompatible format at MySQL 8.0.20. Release 8.0.6 has copied 8.0.19. */
const redoFormatChange = 20;
const oldestRelease = 6;

/** The series of the tool is that of the server, except before MySQL 8. */
function wantedSeries(server: Version): string {
  return server.major >= 8 ? `${server.major}.${server.minor}` : "2.4";
}

function shown(text: string): string {
  return JSON.stringify(text.slice(0, 80));
}
