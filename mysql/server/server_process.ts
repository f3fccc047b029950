/** The process of a server, as /proc shows it: found by the folder that it works in. */

import { isEnding, mayBecomeServer, parseProcessStat, type ProcessStat } from "./process_stat.ts";
import { findStart } from "./server_location.ts";
import { pause } from "../../lib/real_clock.ts";
import { type Candidate, chooseServer, serverArguments } from "./which_process.ts";

/** One life of a server: another start is another incarnation, also with the same process id. */
export interface ServerProcess {
  readonly pid: number;
  /** Clock ticks after boot, as /proc/PID/stat writes them. */
  readonly startTime: string;
  readonly bootId: string;
  /** `bootId/pid/startTime`: equal only for the same life of the same server. */
  readonly incarnation: string;
}

/** What tells a server from all others of the machine. */
export interface ServerFiles {
  readonly dataFolder: string;
  readonly pidFile: string;
}

/** What runs in a data folder. A stranger is none of ours, and nothing can be started beside it. */
export type Holder = ServerProcess | { readonly stranger: string } | null;

const lookAgainMs = 5;
/** A process that takes up its program for longer is not waited for. */
const programMs = 500;
/** A server enters its folder long before this, or ends as its options are wrong. */
const startingMs = 3_000;

/** The server with these files that runs now, also one that was started this very moment. */
export async function findServer(files: ServerFiles): Promise<Holder> {
  const begunAt = performance.now();
  while (true) {
    const { candidates, undecided } = readCandidates(files);
    const choice = chooseServer(candidates);
    if (choice.kind === "ours") return livingProcess(choice.pid);
    if (choice.kind === "stranger") return { stranger: choice.because };
    const waitedMs = performance.now() - begunAt;
    if (choice.kind === "starting") {
      if (waitedMs >= startingMs) return livingProcess(choice.pid);
    } else if (!undecided || waitedMs >= programMs) return null;
    await pause(lookAgainMs);
  }
}

/** What /proc says of a process now; undefined where none has this id. */
export function readStat(pid: number): ProcessStat | undefined {
  try {
    return parseProcessStat(Deno.readTextFileSync(`/proc/${pid}/stat`));
  } catch {
    // No such process. Nothing else makes this file unreadable.
    return undefined;
  }
}

/** Looks at one process again and again, through a file that stays open: that takes half of the time. */
export class ProcessCheck {
  #file: { readonly pid: number; readonly stat: Deno.FsFile } | null = null;
  readonly #text = new Uint8Array(4_096);

  /** What /proc says of it now; undefined where no process has this id any more. */
  read(pid: number): ProcessStat | undefined {
    if (this.#file?.pid !== pid) this.#close();
    try {
      this.#file ??= { pid, stat: Deno.openSync(`/proc/${pid}/stat`) };
      this.#file.stat.seekSync(0, Deno.SeekMode.Start);
      const length = this.#file.stat.readSync(this.#text) ?? 0;
      return parseProcessStat(decoder.decode(this.#text.subarray(0, length)));
    } catch {
      // The process is gone. Its file tells of no later one with the same id.
      this.#close();
      return undefined;
    }
  }

  #close(): void {
    this.#file?.stat.close();
    this.#file = null;
  }
}

const decoder = new TextDecoder();

/** The process with this id as one life of a server, or null where none lives on. */
export function livingProcess(pid: number): ServerProcess | null {
  const stat = pid > 0 ? readStat(pid) : undefined;
  if (stat === undefined || isEnding(stat)) return null;
  const bootId = readBootId();
  const { startTime } = stat;
  return { pid, startTime, bootId, incarnation: `${bootId}/${pid}/${startTime}` };
}

/** The id in a pid file, or 0 where there is none. */
export function readPidFile(path: string): number {
  try {
    const pid = Number(Deno.readTextFileSync(path).trim());
    return Number.isSafeInteger(pid) && pid > 0 ? pid : 0;
  } catch {
    // Absent while the server is down or still recovering.
    return 0;
  }
}

/** The argument list of a process, from /proc; empty when it has ended. */
export function argumentsOf(pid: number): readonly string[] {
  try {
    return Deno.readTextFileSync(`/proc/${pid}/cmdline`).split("\0");
  } catch {
    // It ended meanwhile.
    return [];
  }
}

/** Everything that runs a server program; undecided while a process has no arguments yet. */
function readCandidates(
  files: ServerFiles,
): { readonly candidates: readonly Candidate[]; readonly undecided: boolean } {
  const candidates: Candidate[] = [];
  const named = readPidFile(files.pidFile);
  let undecided = false;
  for (const { name } of Deno.readDirSync("/proc")) {
    if (!/^\d+$/.test(name)) continue;
    const pid = Number(name);
    const argumentList = argumentsOf(pid);
    const words = serverArguments(argumentList);
    const stat = words === null && argumentList.join("") !== "" ? undefined : readStat(pid);
    if (stat === undefined || isEnding(stat)) continue;
    if (words === null) {
      undecided ||= mayBecomeServer(stat);
      continue;
    }
    const home = homeOf(pid);
    const folder = whereItWorks(pid, files.dataFolder, home);
    candidates.push({
      pid,
      startedAt: Number(stat.startTime),
      words,
      home,
      folder,
      named: pid === named,
      // Its files need reading only while nothing better tells.
      bound: (folder === "none" || folder === "hidden") &&
        findStart(words).paths.dataFolder === files.dataFolder,
    });
  }
  return { candidates, undecided };
}

/** The folder itself is compared: a container or a link may have another name for it. */
function whereItWorks(
  pid: number,
  dataFolder: string,
  home: Candidate["home"],
): Candidate["folder"] {
  const link = `/proc/${pid}/cwd`;
  try {
    const removed = Deno.readLinkSync(link) === `${dataFolder} (deleted)`;
    if (removed && home === "here" || isSame(link, dataFolder)) return "ours";
    return removed || holdsFiles(link) ? "another" : "none";
  } catch (error) {
    // One that has ended meanwhile works nowhere.
    return error instanceof Deno.errors.NotFound ? "none" : "hidden";
  }
}

/** Does it live where we do? */
export function homeOf(pid: number): Candidate["home"] {
  if (depthOf(String(pid)) !== depthOf("self")) return "container";
  try {
    const [its, own] = [`${pid}`, "self"].map((one) => Deno.readLinkSync(`/proc/${one}/ns/mnt`));
    if (its === own) return "here";
    return isSame(`/proc/${pid}/root/.`, "/") ? "service" : "container";
  } catch {
    // Another account's, so the kernel does not say it.
    return "here";
  }
}

export function readBootId(): string {
  return Deno.readTextFileSync("/proc/sys/kernel/random/boot_id").trim();
}

/** Is this process the other one, or was it started by it? A script may look after a server. */
export function isBelow(pid: number, ancestor: number): boolean {
  for (let one = pid; ancestor > 0 && one > 1; one = readStat(one)?.parent ?? 0) {
    if (one === ancestor) return true;
  }
  return false;
}

/** How many ids a process has: one more in each PID namespace between here and there. */
function depthOf(pid: string): number {
  try {
    const ids = /^NSpid:(.*)$/m.exec(Deno.readTextFileSync(`/proc/${pid}/status`))?.[1] ?? "";
    return ids.trim().split(/\s+/).length;
  } catch {
    return 0; // It ended meanwhile.
  }
}

function isSame(one: string, other: string): boolean {
  const [a, b] = [one, other].map(statOrNull);
  return a !== null && b !== null && a?.dev === b?.dev && a?.ino === b?.ino;
}

function statOrNull(path: string): Deno.FileInfo | null {
  try {
    return Deno.statSync(path);
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return null;
    throw error;
  }
}

/** True for a folder in which a server has begun to work: it locks one of these there. */
function holdsFiles(folder: string): boolean {
  return ["mysql.ibd", "ibdata1", "auto.cnf"].some((name) => statOrNull(`${folder}/${name}`));
}
