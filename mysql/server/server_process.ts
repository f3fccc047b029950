/**
 * Finds and inspects mysqld processes through /proc. A server is identified by its working
 * directory.
 */

import { cacheLast } from "../../lib/cache_last.ts";
import {
  isEnding,
  type Liveness,
  livenessOf,
  mayBecomeServer,
  parseProcessStat,
  type ProcessStat,
} from "./process_stat.ts";
import type { ProcessUse } from "./process_use.ts";
import { findStart } from "./server_location.ts";
import { pause } from "../../lib/real_clock.ts";
import { type Candidate, chooseServer, serverArguments } from "./choose_process.ts";
import { readIfPossible, unlessInaccessible, unlessMissingSync } from "../../lib/files.ts";

/** One mysqld process. Every start is a new incarnation, even if the pid is reused. */
export interface ServerProcess {
  readonly pid: number;
  /** Clock ticks after boot, as /proc/PID/stat writes them. */
  readonly startTime: string;
  readonly bootId: string;
  /** `bootId/pid/startTime`, unique to this process. */
  readonly incarnation: string;
}

/** The paths that distinguish a server from others on the host. */
export interface ServerFiles {
  readonly dataDirectory: string;
  readonly pidFile: string;
}

/** The process in a data directory. A `foreignServer` is a foreign process, which prevents a start. */
export type Holder =
  | ServerProcess
  | { readonly foreignServer: string; readonly pid: number }
  | null;

const retryMs = 5;
/** How long to wait for a process that is in the middle of exec. */
const execMs = 500;
/** Well before this, mysqld has entered its data directory or exited with an option error. */
const startingMs = 3_000;

/** The running server with these files, even if it has only just started. */
export async function findServer(files: ServerFiles): Promise<Holder> {
  const begunAt = performance.now();
  /** When a scan first found no server but a process that may be in the middle of exec. */
  let undecidedAt: number | null = null;
  while (true) {
    const scannedAt = performance.now();
    const { candidates, undecided } = readCandidates(files);
    const choice = chooseServer(candidates);
    if (choice.kind === "ours") return livingProcess(choice.pid);
    if (choice.kind === "foreignServer") return { foreignServer: choice.reason, pid: choice.pid };
    if (choice.kind === "starting") {
      if (scannedAt - begunAt >= startingMs) return livingProcess(choice.pid);
      undecidedAt = null;
    } else {
      undecidedAt ??= performance.now();
      if (!undecided || scannedAt - undecidedAt >= execMs) return null;
    }
    await pause(retryMs);
  }
}

/** The main thread's file. For /proc/PID/stat the kernel adds up the times of all threads. */
const statPath = (pid: number) => `/proc/${pid}/task/${pid}/stat`;

/** Undefined if no process has this pid. @throws {Error} if that is unknown. */
export function readStat(pid: number): ProcessStat | undefined {
  return parseProcessStat(readIfPossible(statPath(pid)) ?? "");
}

/** A process whose state cannot be read counts as running for as long as its pid exists. */
export function readLiveness(process: ServerProcess, read = readStat): Liveness {
  try {
    return livenessOf(read(process.pid), process.startTime);
  } catch {
    // This needs no file descriptor.
    return statOrNull(`/proc/${process.pid}`) === null ? "dead" : "running";
  }
}

/** The CPU time and disk traffic of a process. See proc_pid_stat(5) and proc_pid_io(5). */
export function readUse(pid: number): ProcessUse {
  // Empty if the process has exited, or belongs to another user.
  const read = (name: string) => readIfPossible(`/proc/${pid}/${name}`) ?? "";
  const stat = read("stat");
  const ticks = stat.slice(stat.lastIndexOf(")") + 2).split(" ").slice(11, 13);
  const bytes = read("io").match(/(?<=^(?:read|write)_bytes: )\d+/gm) ?? [];
  const sum = (values: readonly string[]) =>
    values.reduce((total, value) => total + Number(value), 0);
  return { cpuMs: 10 * sum(ticks), diskBytes: sum(bytes) };
}

/** Checks one process repeatedly. Keeping its stat file open halves the cost. */
export class ProcessCheck {
  #file: { readonly pid: number; readonly stat: Deno.FsFile } | null = null;
  readonly #text = new Uint8Array(4_096);
  readonly #parse = cacheLast(parseProcessStat);

  /** Like `readStat`. */
  readonly read = (pid: number): ProcessStat | undefined => {
    if (this.#file?.pid !== pid) this.#close();
    const length = unlessInaccessible(() => {
      this.#file ??= { pid, stat: Deno.openSync(statPath(pid)) };
      this.#file.stat.seekSync(0, Deno.SeekMode.Start);
      return this.#file.stat.readSync(this.#text) ?? 0;
    });
    if (length !== null) return this.#parse(decoder.decode(this.#text.subarray(0, length)));
    // The process is gone. The open file never refers to a later process with the same pid.
    this.#close();
    return undefined;
  };

  #close(): void {
    this.#file?.stat.close();
    this.#file = null;
  }
}

const decoder = new TextDecoder();

/** The process with this pid, or null if it is gone or exiting. */
export function livingProcess(pid: number): ServerProcess | null {
  const stat = pid > 0 ? readStat(pid) : undefined;
  if (stat === undefined || isEnding(stat)) return null;
  const bootId = readBootId();
  const { startTime } = stat;
  return { pid, startTime, bootId, incarnation: `${bootId}/${pid}/${startTime}` };
}

/** The pid in a pid file, or 0. */
export function readPidFile(path: string): number {
  // Absent while the server is down or still recovering.
  const pid = Number(readIfPossible(path));
  return Number.isSafeInteger(pid) && pid > 0 ? pid : 0;
}

const argumentBytes = new Uint8Array(128 * 1_024);

/**
 * The argument list of a process, from /proc; empty when it has ended. It is read in one call,
 * because an exec between two reads would mix two lists.
 */
export function argumentsOf(pid: number): readonly string[] {
  return unlessInaccessible(() => {
    using file = Deno.openSync(`/proc/${pid}/cmdline`);
    const length = file.readSync(argumentBytes) ?? 0;
    return decoder.decode(argumentBytes.subarray(0, length)).split("\0");
  }) ?? [];
}

/** All mysqld processes. `undecided` if some process has no arguments yet. */
function readCandidates(
  files: ServerFiles,
): { readonly candidates: readonly Candidate[]; readonly undecided: boolean } {
  const candidates: Candidate[] = [];
  const named = readPidFile(files.pidFile);
  let undecided = false;
  for (const pid of processIds()) {
    const argumentList = argumentsOf(pid);
    const args = serverArguments(argumentList);
    const stat = args === null && argumentList.join("") !== "" ? undefined : readStat(pid);
    if (stat === undefined || isEnding(stat)) continue;
    if (args === null) {
      undecided ||= mayBecomeServer(stat);
      continue;
    }
    const home = homeOf(pid);
    const directory = classifyCwd(pid, files.dataDirectory, home);
    candidates.push({
      pid,
      startedAt: Number(stat.startTime),
      args,
      home,
      directory,
      named: pid === named,
      // Read its option files only if the working directory is inconclusive.
      bound: (directory === "none" || directory === "hidden") &&
        findStart(args).paths.dataDirectory === files.dataDirectory,
    });
  }
  return { candidates, undecided };
}

/** Compares inodes, because a container or a symbolic link can give the directory another path. */
function classifyCwd(
  pid: number,
  dataDirectory: string,
  home: Candidate["home"],
): Candidate["directory"] {
  const link = `/proc/${pid}/cwd`;
  try {
    const removed = Deno.readLinkSync(link) === `${dataDirectory} (deleted)`;
    if (removed && home === "here" || isSame(link, dataDirectory)) return "ours";
    if (!removed && !holdsFiles(link)) return "none";
    // A starting server may have entered the directory since the first comparison.
    return isSame(link, dataDirectory) ? "ours" : "another";
  } catch (error) {
    // NotFound: the process has exited.
    return error instanceof Deno.errors.NotFound ? "none" : "hidden";
  }
}

/** Classifies a process by its namespaces, relative to the agent. */
export function homeOf(pid: number): Candidate["home"] {
  if (depthOf(String(pid)) !== depthOf("self")) return "container";
  try {
    const [theirs, own] = [`${pid}`, "self"].map((process) =>
      Deno.readLinkSync(`/proc/${process}/ns/mnt`)
    );
    if (theirs === own) return "here";
    return isSame(`/proc/${pid}/root/.`, "/") ? "service" : "container";
  } catch {
    // The kernel hides this for another user's process.
    return "here";
  }
}

export function readBootId(): string {
  return Deno.readTextFileSync("/proc/sys/kernel/random/boot_id").trim();
}

/** Whether `pid` is `ancestor` or its descendant. A wrapper script may supervise mysqld. */
export function isBelow(pid: number, ancestor: number): boolean {
  for (let current = pid; ancestor > 0 && current > 1; current = readStat(current)?.parent ?? 0) {
    if (current === ancestor) return true;
  }
  return false;
}

/** The nesting depth of a process's PID namespace. */
function depthOf(pid: string): number {
  const status = readIfPossible(`/proc/${pid}/status`);
  if (status === null) return 0;
  return (/^NSpid:(.*)$/m.exec(status)?.[1] ?? "").trim().split(/\s+/).length;
}

function isSame(one: string, other: string): boolean {
  const [a, b] = [one, other].map(statOrNull);
  return a !== null && b !== null && a?.dev === b?.dev && a?.ino === b?.ino;
}

function statOrNull(path: string): Deno.FileInfo | null {
  return unlessMissingSync(() => Deno.statSync(path));
}

/** True for a directory that a server uses as its data directory. */
function holdsFiles(directory: string): boolean {
  return ["mysql.ibd", "ibdata1", "auto.cnf"].some((name) => statOrNull(`${directory}/${name}`));
}

export function processIds(): readonly number[] {
  return Array.from(Deno.readDirSync("/proc"), ({ name }) => Number(name)).filter((pid) => pid > 0);
}
