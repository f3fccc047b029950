import assert from "node:assert/strict";
import { describeUse, memoryOverTime, type Sample, useByRole, usesOf } from "./resource_use.ts";

function sample(minute: number, kb: number): Sample {
  const ticks = 60 * minute;
  return {
    id: "a:1",
    invocation: "first",
    at: 60_000 * minute,
    statusText: `Name:\tdeno\nVmRSS:\t  ${kb} kB\n`,
    statText: `7 (a (b) c) S 1 7 7 0 -1 0 0 0 0 0 ${ticks} ${ticks} 0 0 20 0 9 0 42`,
    role: minute < 5 ? "LEADER" : "FOLLOWER",
    withChildren: { processorMs: 3_000 * minute, residentMb: minute < 5 ? 240 : 150 },
  };
}

const minutes = Array.from({ length: 9 }, (_, minute) => minute);

Deno.test("usesOf() distinguishes a steady agent from a growing one", () => {
  const [steady] = usesOf(minutes.map((minute) => sample(minute, minute === 0 ? 60_000 : 102_400)));
  assert.deepEqual(steady?.memoryMb, [100, 100, 100, 100]);
  assert.equal(steady?.grows, false);
  // 120 ticks a minute are 1.2 seconds of 60.
  assert.equal(
    describeUse(steady),
    "a:1: 8.0 minutes; by quarters 100, 100, 100, 100 MB and 2.0, 2.0, 2.0, 2.0 % of a core",
  );
  const [leaking] = usesOf(minutes.map((minute) => sample(minute, 50_000 + 10_000 * minute)));
  assert.equal(leaking?.grows, true);
});

Deno.test("usesOf() omits a process that is too short-lived to judge", () => {
  assert.deepEqual(usesOf([sample(0, 1), sample(7, 1)]), []);
});

Deno.test("memoryOverTime() has the largest sample of every five minutes", () => {
  assert.deepEqual(memoryOverTime(minutes.map((minute) => sample(minute, 1_024 * minute))), [
    "Agent memory from minute 0: a:1 4 MB",
    "Agent memory from minute 5: a:1 8 MB",
  ]);
});

Deno.test("useByRole() omits the intervals with a change of role or a restart", () => {
  const restarted = { ...sample(9, 1), invocation: "second" };
  assert.deepEqual(useByRole([...minutes.map((minute) => sample(minute, 1)), restarted]), [
    "LEADER with child processes: 4.0 minutes, 5.0 % of a core, 240 MB",
    "FOLLOWER with child processes: 3.0 minutes, 5.0 % of a core, 150 MB",
  ]);
});
