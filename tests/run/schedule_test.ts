import assert from "node:assert/strict";
import type { Cost } from "./costs.ts";
import { predictSeconds, schedule } from "./schedule.ts";
import { exclusive } from "./suite.ts";

const quietCluster = { seconds: 100, cpuSeconds: 40, agents: 3 };
const busyCluster = { seconds: 100, cpuSeconds: 90, agents: 3 };
const twoSites = { seconds: 100, cpuSeconds: 90, agents: 6 };
const simulation = { seconds: 100, cpuSeconds: 120, agents: 0 };

/** For each start of a job, the jobs that run then. They end in the order of their starts. */
async function together(lanes: number, costs: Readonly<Record<string, Cost>>): Promise<string[]> {
  const jobs = Object.entries(costs).map(([name, cost]) => ({ name, cost }));
  const running = new Map<number, string>();
  const starts: string[] = [];
  await schedule(jobs, lanes, async ({ name }, slot) => {
    assert.ok(!running.has(slot));
    running.set(slot, name);
    starts.push([...running.values()].join(""));
    await new Promise((resolve) => setTimeout(resolve));
    running.delete(slot);
  });
  return starts;
}

Deno.test("a simulation runs beside two quiet clusters, but a third cluster waits", async () => {
  const costs = { a: simulation, b: quietCluster, c: quietCluster, d: quietCluster };
  const starts = await together(2, costs);
  assert.deepEqual(starts.slice(0, 3), ["b", "bc", "bca"]);
  assert.match(starts[3]!, /^[^b]*d$/);
});

Deno.test("a simulation waits while two clusters use the cores", async () => {
  const starts = await together(2, { a: busyCluster, b: busyCluster, c: simulation });
  assert.match(starts[2]!, /^[^a]*c$/);
});

Deno.test("two lanes take two jobs that could each use more than a core", async () => {
  assert.deepEqual(await together(2, { a: simulation, b: simulation }), ["a", "ab"]);
});

Deno.test("two large jobs do not share two lanes", async () => {
  assert.deepEqual(await together(2, { a: twoSites, b: twoSites }), ["a", "b"]);
});

Deno.test("one lane runs one job at a time, of any size", async () => {
  const costs = { a: twoSites, b: quietCluster, c: simulation };
  assert.deepEqual(await together(1, costs), ["a", "b", "c"]);
});

Deno.test("the predicted time has the exclusive jobs first, and the others in lanes", async () => {
  const jobs = [exclusive[0]!, "a", "b", "c", "d"].map((name) =>
    ({ name, part: "live", paths: [name], cost: busyCluster, thorough: true }) as const
  );
  assert.equal(await predictSeconds(jobs, 2), 300);
  assert.equal(await predictSeconds(jobs, 1), 500);
});
