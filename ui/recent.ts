/** Selects the jobs and the changes of primary that the pages show. */
import type { History, Job } from "../agent/api/schemas.ts";

export type Change = History["changes"][number];

const recentMs = 24 * 3_600_000;
const endedJobsMax = 10;
/** The cause of a switchover in the records of the former primary, and of its successor. */
const switchovers = ["handed_over", "named"];
/** The primary was stopped on request, and no member could take over. */
const stopped = "successor_missing";

function isReal({ dryRun }: Job): boolean {
  return !dryRun;
}

/**
 * The running jobs, then the newest that have ended, without dry runs. `running` comes from the
 * event stream, and is more current than `listed`.
 */
export function jobsToShow(running: readonly Job[], listed: readonly Job[] = []): readonly Job[] {
  const ended = listed.filter((job) =>
    isReal(job) && job.state !== "running" &&
    !running.some(({ node, number }) => node === job.node && number === job.number)
  ).toSorted((a, b) => Date.parse(b.startedAt) - Date.parse(a.startedAt));
  return [...running.filter(isReal), ...ended.slice(0, endedJobsMax)];
}

/**
 * Each member's last rebuild, if it failed within a day. One that was refused has not left the checks, which
 * are step S1, and does not count. Each member lists its newest job first.
 */
export function failedRebuilds(jobs: readonly Job[], now: number): readonly Job[] {
  const rebuilds = jobs.filter((job) =>
    isReal(job) && job.kind === "rebuild" && !["", "S1"].includes(job.step)
  );
  return rebuilds.filter((job) =>
    job === rebuilds.find(({ node }) => node === job.node) && job.state === "failed" &&
    now - Date.parse(job.endedAt ?? "") < recentMs
  );
}

export function kindOf({ previous, primary, cause }: Change) {
  if (cause.name === "founding") return "Bootstrap";
  if (previous === null || previous === primary || cause.name === stopped) return "Election";
  return switchovers.includes(cause.name) ? "Switchover" : "Failover";
}

/** The failovers of the last day, including those in which the same member was elected again. */
export function recentFailovers(changes: readonly Change[], now: number): readonly Change[] {
  return changes.filter(({ previous, cause, at }) =>
    previous !== null && !["founding", stopped, ...switchovers].includes(cause.name) &&
    now - Date.parse(at) < recentMs
  );
}
