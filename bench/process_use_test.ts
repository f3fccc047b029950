import assert from "node:assert/strict";
import { type Meter, readMeter, readTreeMeter, useOf } from "./process_use.ts";

const meter = (at: number, meter: Partial<Meter>): Meter => {
  return { at, processorMs: 0, wakeUps: new Map(), residentMb: 80, ...meter };
};

Deno.test("useOf() counts the wake-ups of threads that come and go", () => {
  const use = useOf([
    meter(0, { processorMs: 500, wakeUps: new Map([["1", 100], ["2", 7]]) }),
    meter(1_000, { processorMs: 520, wakeUps: new Map([["1", 110], ["2", 9], ["3", 3]]) }),
    meter(2_000, { processorMs: 540, wakeUps: new Map([["1", 115], ["3", 4]]), residentMb: 81 }),
  ]);
  assert.deepEqual(use, { processorPercent: 2, wakeUpsPerSecond: 10.5, residentMb: 81 });
});

Deno.test("useOf() rejects a single sample", () => {
  assert.throws(() => useOf([meter(0, {})]), RangeError);
});

Deno.test("readMeter() reads the current process", () => {
  const { processorMs, wakeUps, residentMb } = readMeter(Deno.pid);
  assert.ok(processorMs > 0);
  assert.ok([...wakeUps.values()].some((count) => count > 0));
  assert.ok(residentMb > 10 && residentMb < 10_000);
});

Deno.test("readTreeMeter() includes a running child", async () => {
  await using child = new Deno.Command("sleep", { args: ["600"] }).spawn();
  assert.ok(readTreeMeter(Deno.pid).wakeUps.has(String(child.pid)));
});
