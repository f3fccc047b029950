/** Reads a process's CPU time, wake-ups and memory from /proc. */

/** Cumulative counters at one point in time; see proc_pid_stat(5) and proc_pid_status(5). */
export interface Meter {
  /** Monotonic milliseconds. */
  readonly at: number;
  /** Includes child processes that have exited. */
  readonly processorMs: number;
  /** Voluntary context switches, by thread. */
  readonly wakeUps: ReadonlyMap<string, number>;
  readonly residentMb: number;
}

/** Resource use over an interval. */
export interface Use {
  readonly processorPercent: number;
  readonly wakeUpsPerSecond: number;
  readonly residentMb: number;
}

const tickMs = 10;

/** Throws when the process is gone. */
export function readMeter(pid: number, proc = "/proc"): Meter {
  const { ownMs, endedMs } = processorIn(Deno.readTextFileSync(`${proc}/${pid}/stat`));
  const wakeUps = new Map<string, number>();
  for (const { name } of Deno.readDirSync(`${proc}/${pid}/task`)) {
    const status = readTextOrNull(`${proc}/${pid}/task/${name}/status`);
    if (status !== null) wakeUps.set(name, numberIn(status, "voluntary_ctxt_switches"));
  }
  return {
    at: performance.now(),
    processorMs: ownMs + endedMs,
    wakeUps,
    residentMb: residentMbIn(Deno.readTextFileSync(`${proc}/${pid}/status`)),
  };
}

/** The sum of a process and all below it. Memory that they share is counted for each. */
export function readTreeMeter(root: number, proc = "/proc"): Meter {
  const children = descendantsOf(root, proc).slice(1);
  const meters = [readMeter(root, proc)];
  for (const { pid } of children) {
    try {
      meters.push(readMeter(pid, proc));
    } catch {
      // It has exited, which adds its CPU time to that of its parent.
    }
  }
  return {
    at: performance.now(),
    processorMs: meters.reduce((sum, { processorMs }) => sum + processorMs, 0),
    wakeUps: new Map(meters.flatMap(({ wakeUps }) => [...wakeUps])),
    // A zombie reports no memory.
    residentMb: meters.reduce((sum, { residentMb }) => sum + (residentMb || 0), 0),
  };
}

/** User and system time of a process and its exited children. */
export function processorIn(stat: string): { readonly ownMs: number; readonly endedMs: number } {
  // The process name before these fields may contain spaces.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ").map(Number);
  const [user = NaN, system = NaN, endedUser = NaN, endedSystem = NaN] = fields.slice(11, 15);
  return { ownMs: (user + system) * tickMs, endedMs: (endedUser + endedSystem) * tickMs };
}

export function residentMbIn(status: string): number {
  return numberIn(status, "VmRSS") / 1_024;
}

/** Use between the first and last sample. Threads that live only between two samples are missed. */
export function useOf(meters: readonly Meter[]): Use {
  const first = meters[0];
  const last = meters.at(-1);
  if (first === undefined || last === undefined || last.at <= first.at) {
    throw new RangeError("At least two samples are required");
  }
  let wakeUps = 0;
  for (const [index, { wakeUps: now }] of meters.entries()) {
    const before = meters[index - 1]?.wakeUps;
    if (before === undefined) continue;
    for (const [thread, count] of now) wakeUps += count - (before.get(thread) ?? 0);
  }
  const seconds = (last.at - first.at) / 1_000;
  return {
    processorPercent: (last.processorMs - first.processorMs) / (10 * seconds),
    wakeUpsPerSecond: wakeUps / seconds,
    residentMb: last.residentMb,
  };
}

/** A process, followed by all below it. */
export function descendantsOf(root: number, proc = "/proc") {
  const all = [...Deno.readDirSync(proc)].filter(({ name }) => /^\d+$/.test(name)).map(
    (entry) => {
      const stat = readTextOrNull(`${proc}/${entry.name}/stat`) ?? "";
      const [, name = "", parent] = /\((.*)\) \S (\d+)/.exec(stat) ?? [];
      return { pid: Number(entry.name), parent: Number(parent), name, stat };
    },
  );
  const found = all.filter(({ pid }) => pid === root);
  for (const { pid } of found) found.push(...all.filter(({ parent }) => parent === pid));
  return found.map(({ pid, name, stat }) => {
    const { ownMs, endedMs } = processorIn(stat);
    const peakMb = numberIn(readTextOrNull(`${proc}/${pid}/status`) ?? "", "VmHWM") / 1_024 || 0;
    return { pid, name, processorMs: ownMs + endedMs, peakMb };
  });
}

function readTextOrNull(path: string): string | null {
  try {
    return Deno.readTextFileSync(path);
  } catch {
    // The thread exited after the directory was listed.
    return null;
  }
}

function numberIn(status: string, name: string): number {
  return Number(new RegExp(`^${name}:\\s+(\\d+)`, "m").exec(status)?.[1] ?? NaN);
}
