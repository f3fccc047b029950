/**
 * Decides which jobs run together, from their recorded costs. A lane is a core, and takes one job with
 * a cluster: a cluster's load comes in bursts, and an overload causes real failovers. Jobs without
 * one fill the CPU time that the clusters leave.
 */
import { FakeClock, settle } from "../fakes/clock.ts";
import type { Cost } from "./costs.ts";
import { exclusive, type Job } from "./suite.ts";

/** Two lanes take six agents beside three, but not five beside five. */
const agentsPerLane = 4.5;

/** The most jobs that run at once. */
export function slotCount(lanes: number): number {
  return 2 * lanes - 1;
}

/** Runs the exclusive jobs one by one, and then the others in lanes. */
export async function scheduleAll(
  jobs: readonly Job[],
  lanes: number,
  run: (job: Job, slot: number) => Promise<void>,
): Promise<void> {
  const alone = jobs.filter(({ name }) => exclusive.includes(name));
  await schedule(alone, 1, run);
  await schedule(jobs.filter((job) => !alone.includes(job)), lanes, run);
}

/** How long the jobs take together if each takes its recorded time. */
export async function predictSeconds(jobs: readonly Job[], lanes: number): Promise<number> {
  const clock = new FakeClock();
  const startedAt = clock.now();
  const run = ({ cost }: Job) =>
    new Promise<void>((resolve) => clock.after(cost.seconds * 1000, resolve));
  const finished = scheduleAll(jobs, lanes, run);
  do await settle(); while (clock.runNext());
  await finished;
  return (clock.now() - startedAt) / 1000;
}

/** Starts the first jobs that fit. Jobs that run together have different slots, counted from 0. */
export async function schedule<Task extends { readonly cost: Cost }>(
  jobs: readonly Task[],
  lanes: number,
  run: (job: Task, slot: number) => Promise<void>,
): Promise<void> {
  // The clusters determine the length of a run, so each free slot is offered to them first.
  const waiting = new Set([...jobs.filter(({ cost }) => hasCluster(cost)), ...jobs]);
  const running = new Map<Task, Promise<void>>();
  const slots = Array.from({ length: slotCount(lanes) }, (_, slot) => slot);
  while (waiting.size + running.size > 0) {
    for (const job of waiting) {
      if (!fits(job.cost, [...running.keys()].map(({ cost }) => cost), lanes)) continue;
      const slot = slots.shift();
      if (slot === undefined) break;
      waiting.delete(job);
      const finished = run(job, slot).then(() => {
        running.delete(job);
        slots.push(slot);
      });
      running.set(job, finished);
    }
    await Promise.race(running.values());
  }
}

function fits(cost: Cost, running: readonly Cost[], lanes: number): boolean {
  const all = [cost, ...running];
  if (!hasCluster(cost)) return sum(all.map(coresOf)) <= lanes;
  const clusters = all.filter(hasCluster);
  if (clusters.length === 1) return true;
  const agents = sum(clusters.map(({ agents }) => agents));
  return clusters.length <= lanes && agents <= lanes * agentsPerLane;
}

function hasCluster({ agents }: Cost): boolean {
  return agents > 1;
}

/** At most one, so that every lane can always take a job. */
function coresOf({ cpuSeconds, seconds }: Cost): number {
  return Math.min(1, cpuSeconds / Math.max(1, seconds));
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
