/** Measures a job's processes. Its servers and agents are detached, so getrusage(2) omits them. */
import { readIfPossible } from "../../lib/files.ts";
import { argumentsOf, processIds } from "../../mysql/server/server_process.ts";

const ticksPerSecond = 100;

export interface Usage {
  readonly cpuSeconds: number;
  /** The most agents that ran at once. */
  readonly agents: number;
}

export interface Process {
  readonly parent: number;
  /** Includes the children that it has waited for. */
  readonly cpuSeconds: number;
  readonly isAgent: boolean;
}

/** Processes by their ID. */
export type Sample = ReadonlyMap<number, Process>;

/** Adds up samples. What a detached process uses after its last sample is not counted. */
export class UsageMeter {
  #last: Sample = new Map();
  #endedSeconds = 0;
  #agents = 0;

  add(sample: Sample): void {
    for (const [pid, { cpuSeconds }] of this.#last) {
      if (!this.#isCountedIn(sample, pid)) this.#endedSeconds += cpuSeconds;
    }
    // A launcher has the same arguments as the agent that it starts.
    const agents = [...sample.values()]
      .filter(({ isAgent, parent }) => isAgent && !sample.get(parent)?.isAgent);
    this.#agents = Math.max(this.#agents, agents.length);
    this.#last = sample;
  }

  get usage(): Usage {
    const running = this.#last.values().reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0);
    return { cpuSeconds: Math.round(this.#endedSeconds + running), agents: this.#agents };
  }

  /** The time of a process that has ended passes to its parent. */
  #isCountedIn(sample: Sample, pid: number): boolean {
    if (sample.has(pid)) return true;
    const parent = this.#last.get(pid)?.parent;
    return parent !== undefined && this.#isCountedIn(sample, parent);
  }
}

/** The processes that have inherited a job's TMPDIR. */
export function processesOf(temporary: string): readonly number[] {
  return processIds().filter((pid) => {
    const environment = readIfPossible(`/proc/${pid}/environ`)?.split("\0");
    return environment?.includes(`TMPDIR=${temporary}`);
  });
}

/** Also finds descendants with another environment, such as the services of a test's systemd. */
export function sampleOf(temporary: string): Sample {
  const sample = new Map<number, Process>();
  const pids = new Set(processesOf(temporary));
  const children = Map.groupBy(processIds(), (pid) => statOf(pid)?.parent);
  for (const pid of pids) {
    for (const child of children.get(pid) ?? []) pids.add(child);
    const stat = statOf(pid);
    if (stat !== null) sample.set(pid, { ...stat, isAgent: argumentsOf(pid).includes("agent") });
  }
  return sample;
}

/** See proc_pid_stat(5). Null if the process has ended. */
function statOf(pid: number): Omit<Process, "isAgent"> | null {
  const text = readIfPossible(`/proc/${pid}/stat`);
  if (!text) return null;
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ").map(Number);
  const ticks = fields.slice(11, 15).reduce((sum, value) => sum + value);
  return { parent: fields[1]!, cpuSeconds: ticks / ticksPerSecond };
}
