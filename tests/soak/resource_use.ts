/** Computes the agents' resource use over time from samples of /proc. No I/O. */
import { type Meter, processorIn, residentMbIn } from "../../bench/process_use.ts";
import { median } from "../../sandbox/ledger.ts";

/** One sample of an agent process; see proc_pid_status(5) and proc_pid_stat(5). */
export interface Sample {
  readonly id: string;
  /** systemd's ID of this start of the agent. A pid can repeat after a reboot. */
  readonly invocation: string;
  /** Monotonic milliseconds. */
  readonly at: number;
  readonly statusText: string;
  readonly statText: string;
  /** Null if the agent did not respond. */
  readonly role: string | null;
  readonly withChildren: Pick<Meter, "processorMs" | "residentMb">;
}

/** The resource use of one agent process. */
export interface Use {
  readonly id: string;
  readonly minutes: number;
  /** Resident memory in MB, the median of each quarter of its life. */
  readonly memoryMb: readonly number[];
  /** Share of one core in percent, in each quarter. */
  readonly processorPercent: readonly number[];
  /** True if the last quarter used much more than the second. The first quarter is warm-up. */
  readonly grows: boolean;
}

/** Memory grows during the first five minutes, so a younger process cannot be judged. */
const leastMinutes = 8;
const growthMax = 1.25;

/** One result per process that lived long enough, longest-lived first. */
export function usesOf(samples: readonly Sample[]): readonly Use[] {
  const byProcess = Map.groupBy(samples, ({ invocation }) => invocation);
  return [...byProcess.values()].map(useOf).filter(({ minutes }) => minutes >= leastMinutes)
    .sort((left, right) => right.minutes - left.minutes);
}

/** One line for the report. */
export function describeUse({ id, minutes, memoryMb, processorPercent, grows }: Use): string {
  const memory = memoryMb.map((mb) => mb.toFixed(0)).join(", ");
  const processor = processorPercent.map((percent) => percent.toFixed(1)).join(", ");
  return `${id}: ${minutes.toFixed(1)} minutes; by quarters ${memory} MB and ${processor} % of a ` +
    `core${grows ? "; it grows" : ""}`;
}

/** One line for every five minutes, with the largest sample of each host. */
export function memoryOverTime(samples: readonly Sample[]): readonly string[] {
  const startedAt = samples[0]?.at ?? 0;
  const periods = Map.groupBy(samples, ({ at }) => 5 * Math.floor((at - startedAt) / 300_000));
  return [...periods].map(([minute, period]) => {
    const sizes = [...Map.groupBy(period, ({ id }) => id)].map(([id, own]) => {
      const megabytes = Math.max(...own.map(({ statusText }) => residentMbIn(statusText)));
      return `${id} ${megabytes.toFixed(0)} MB`;
    });
    return `Agent memory from minute ${minute}: ${sizes.join(", ")}`;
  });
}

/** One line for each role, from the intervals that a process both began and ended in that role. */
export function useByRole(samples: readonly Sample[]): readonly string[] {
  const intervals = samples.flatMap(({ invocation, role, at, withChildren }, index) => {
    const before = samples.slice(0, index).findLast((other) => other.invocation === invocation);
    if (role === null || before?.role !== role) return [];
    const processorMs = withChildren.processorMs - before.withChildren.processorMs;
    return [{ role, ms: at - before.at, processorMs, residentMb: withChildren.residentMb }];
  });
  return [...Map.groupBy(intervals, ({ role }) => role)].map(([role, own]) => {
    const total = (part: "ms" | "processorMs") => own.reduce((sum, one) => sum + one[part], 0);
    const minutes = (total("ms") / 60_000).toFixed(1);
    const percent = (100 * total("processorMs") / total("ms")).toFixed(1);
    const megabytes = median(own.map(({ residentMb }) => residentMb)).toFixed(0);
    return `${role} with child processes: ${minutes} minutes, ${percent} % of a core, ${megabytes} MB`;
  });
}

function useOf(all: readonly Sample[]): Use {
  const first = all[0];
  const last = all.at(-1);
  const quarters = [0, 1, 2, 3].map((index) =>
    all.slice(Math.floor(index * all.length / 4), Math.floor((index + 1) * all.length / 4) + 1)
  );
  const memoryMb = quarters.map((quarter) =>
    median(quarter.map(({ statusText }) => residentMbIn(statusText)))
  );
  return {
    id: first?.id ?? "",
    minutes: ((last?.at ?? 0) - (first?.at ?? 0)) / 60_000,
    memoryMb,
    processorPercent: quarters.map(processorOf),
    grows: (memoryMb[3] ?? 0) > growthMax * (memoryMb[1] ?? 0),
  };
}

function processorOf(quarter: readonly Sample[]): number {
  const first = quarter[0];
  const last = quarter.at(-1);
  if (first === undefined || last === undefined || first === last) return NaN;
  const ms = processorIn(last.statText).ownMs - processorIn(first.statText).ownMs;
  return 100 * ms / (last.at - first.at);
}
