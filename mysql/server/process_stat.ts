/**
 * Parses /proc/PID/stat to determine whether mysqld is alive.
 *
 * A crash shows there about 100 ms before the sockets close, because the kernel releases the
 * process's memory first.
 */

/** The fields of /proc/PID/stat that are needed here. See proc_pid_stat(5). */
export interface ProcessStat {
  readonly pid: number;
  readonly parent: number;
  /** The pid of the session leader. */
  readonly session: number;
  /** One letter: R, S, D, T, t, Z, X, I and a few more. */
  readonly state: string;
  readonly flags: number;
  /** Remaining threads, including the main one. */
  readonly threads: number;
  /** Clock ticks after boot. Distinguishes processes that reuse a pid. */
  readonly startTime: string;
  /** SIGKILL is pending: the process runs no more code but has not exited yet. */
  readonly killed: boolean;
}

export type Liveness =
  /** Running or sleeping. */
  | "running"
  /** Stopped by SIGSTOP or a debugger. */
  | "stopped"
  /** Its main thread is in an uninterruptible wait, mostly for a disk; short ones are normal. */
  | "uninterruptible"
  /** Exited or exiting, or the pid was reused. */
  | "dead";

/** The kernel sets this flag when a process has begun to exit. */
const exitingFlag = 0x4;
const kernelThreadFlag = 0x200000;
/** SIGKILL in a set of signals. */
const killBit = 1 << 8;

/** Parses the content of /proc/PID/stat; undefined if it is malformed. */
export function parseProcessStat(text: string): ProcessStat | undefined {
  // The second field is a name in parentheses that may itself hold spaces and parentheses.
  const nameEnd = text.lastIndexOf(")");
  if (nameEnd < 0) return undefined;
  const pid = Number.parseInt(text, 10);
  const fields = text.slice(nameEnd + 2).split(" ");
  const state = fields[0];
  const parent = Number(fields[1]);
  const session = Number(fields[3]);
  const flags = Number(fields[6]);
  const threads = Number(fields[17]);
  const startTime = fields[19];
  if (!Number.isSafeInteger(pid) || !Number.isSafeInteger(flags)) return undefined;
  if (state === undefined || state === "" || startTime === undefined) return undefined;
  const killed = (Number(fields[28]) & killBit) !== 0;
  return { pid, parent, session, state, flags, threads, startTime: startTime.trim(), killed };
}

/** The state of the process that started at `startTime`. */
export function livenessOf(stat: ProcessStat | undefined, startTime: string): Liveness {
  if (stat === undefined || stat.startTime !== startTime) return "dead";
  if ((stat.flags & exitingFlag) !== 0) return "dead";
  switch (stat.state) {
    case "Z":
    case "X":
    case "x":
      return "dead";
    case "T":
    case "t":
      return "stopped";
    case "D":
      return "uninterruptible";
    default:
      return "running";
  }
}

/**
 * Whether the process has released its memory, files and locks, so that a new server can start.
 * Also true for a zombie without remaining threads.
 */
export function isReleased(stat: ProcessStat | undefined, startTime: string): boolean {
  if (stat === undefined || stat.startTime !== startTime) return true;
  return "ZXx".includes(stat.state) && stat.threads <= 1;
}

/**
 * True if the process is exiting or was killed. The pending SIGKILL is visible before the process
 * is scheduled to exit.
 */
export function isEnding(stat: ProcessStat): boolean {
  return stat.killed || livenessOf(stat, stat.startTime) === "dead";
}

/**
 * Whether a process with an empty argument list may be in the middle of exec. On a busy machine
 * that window lasts up to 20 ms.
 */
export function mayBecomeServer(stat: ProcessStat): boolean {
  return (stat.flags & kernelThreadFlag) === 0 && !isEnding(stat);
}
