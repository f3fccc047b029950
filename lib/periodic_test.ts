import assert from "node:assert/strict";
import { FakeClock } from "../tests/fakes/clock.ts";
import { wait } from "./clock.ts";
import { alignedDelayMs, Periodic } from "./periodic.ts";

Deno.test("a run can choose the next delay, and an error does not end the task", async () => {
  const clock = new FakeClock();
  const origin = clock.now();
  const times: number[] = [];
  const errors: unknown[] = [];
  const run = () => {
    times.push(clock.now() - origin);
    if (times.length === 2) throw new Error("broken");
    return times.length === 1 ? 30 : undefined;
  };
  const task = new Periodic({ clock, run, intervalMs: 100, onError: (e) => errors.push(e) });
  task.start(5);
  await clock.advance(300);
  assert.deepEqual(times, [5, 35, 135, 235]);
  assert.deepEqual(errors, [new Error("broken")]);
  task.stop();
  assert.equal(clock.waiting, 0);
});

Deno.test("runNow() never overlaps runs, and does nothing before start or after stop", async () => {
  const clock = new FakeClock();
  let runs = 0;
  const run = () => {
    runs++;
    return wait(clock, 50);
  };
  const task = new Periodic({ clock, run, intervalMs: null });
  task.runNow();
  task.start();
  await clock.advance(1_000);
  assert.equal(runs, 0);
  for (let call = 0; call < 3; call++) task.runNow();
  assert.equal(runs, 1);
  await clock.advance(1_000);
  assert.equal(runs, 2);
  task.runNow();
  task.runNow();
  task.stop();
  await clock.advance(1_000);
  task.runNow();
  assert.equal(runs, 3);
});

Deno.test("aligned tasks run together, and never later than their interval", () => {
  const dueAt = (now: number, intervalMs: number) =>
    now + alignedDelayMs({ now: () => now }, intervalMs);
  assert.deepEqual([dueAt(800, 200), dueAt(803.5, 200), dueAt(7, 1_000)], [1_000, 1_000, 1_000]);
});
