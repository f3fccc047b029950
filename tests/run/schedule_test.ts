import assert from "node:assert/strict";
import { schedule } from "./schedule.ts";

/** For each start of a job, the jobs that run then. They end in the order of their starts. */
async function together(lanes: number, ...names: readonly string[]): Promise<string[]> {
  const jobs = names.map((
    name,
  ) => ({ name: `tests/live/${name}`, part: "live", paths: [] } as const));
  const running = new Map<number, string>();
  const starts: string[] = [];
  await schedule(jobs, lanes, async ({ name }, slot) => {
    assert.ok(!running.has(slot));
    running.set(slot, name.slice(-1));
    starts.push([...running.values()].join(""));
    await new Promise((resolve) => setTimeout(resolve));
    running.delete(slot);
  });
  return starts;
}

Deno.test("a small job runs beside two clusters, but a third cluster waits", async () => {
  const starts = await together(2, "backup/a", "backup/b", "backup/c", "mysql/d");
  assert.deepEqual(starts.slice(0, 3), ["a", "ab", "abd"]);
  assert.match(starts[3]!, /^[^a]*c$/);
});

Deno.test("two large jobs do not share two lanes", async () => {
  assert.deepEqual(await together(2, "sites/a", "sites/b"), ["a", "b"]);
});

Deno.test("one lane runs one job at a time, of any size", async () => {
  assert.deepEqual(await together(1, "mysql/a", "mysql/b", "sites/c"), ["a", "b", "c"]);
});
