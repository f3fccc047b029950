import assert from "node:assert/strict";
import { dueRun, scheduleProblem } from "./schedule.ts";

const due = (cron: string, last: string, now: string) => {
  const at = dueRun({ cron, timeZone: "Europe/Berlin" }, Date.parse(last), Date.parse(now));
  return at === null ? null : new Date(at).toISOString().slice(0, 16);
};

Deno.test("a schedule follows its time zone", () => {
  assert.equal(due("0 2 * * *", "2026-07-01T00:00Z", "2026-07-01T23:59Z"), null);
  assert.equal(due("0 2 * * *", "2026-07-01T00:00Z", "2026-07-02T00:00Z"), "2026-07-02T00:00");
});

Deno.test("only the newest of several missed runs is due", () => {
  assert.equal(due("* * * * *", "2020-01-01T00:00Z", "2026-07-02T10:30:20Z"), "2026-07-02T10:30");
});

Deno.test("a daily backup runs once on each day of a clock change", () => {
  for (const start of ["2026-03-28T12:00Z", "2026-10-24T12:00Z"]) {
    const runs: number[] = [];
    for (let now = Date.parse(start); now < Date.parse(start) + 86_400_000; now += 300_000) {
      const at = dueRun(
        { cron: "30 2 * * *", timeZone: "Europe/Berlin" },
        runs.at(-1) ?? Date.parse(start),
        now,
      );
      if (at !== null) runs.push(at);
    }
    assert.equal(runs.length, 1, `${start}: ${runs.map((at) => new Date(at).toISOString())}`);
  }
});

Deno.test("invalid schedules are explained", () => {
  for (const cron of ["daily", "61 * * * *", "0 0 31 2 *", "2026-01-01T00:00:00"]) {
    assert.notEqual(scheduleProblem({ cron, timeZone: "UTC" }), null, cron);
  }
  assert.notEqual(scheduleProblem({ cron: "0 2 * * *", timeZone: "Berlin" }), null);
  for (const cron of ["", "@daily", "0 */6 * * 1-5"]) {
    assert.equal(scheduleProblem({ cron, timeZone: "UTC" }), null);
  }
});
