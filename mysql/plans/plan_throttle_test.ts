import assert from "node:assert/strict";
import { throttleCommits, throttleMicros, throttleSteps } from "./plan_throttle.ts";

const sql = (commitDelayMicros: number, micros: number) =>
  throttleCommits({ commitDelayMicros }, micros).map(({ sql }) => sql);

Deno.test("the delay is set only if it differs", () => {
  assert.deepEqual(sql(0, throttleMicros), ["SET GLOBAL binlog_group_commit_sync_delay = 50020"]);
  assert.deepEqual([...sql(throttleMicros, throttleMicros), ...sql(0, 0)], []);
});

Deno.test("every step is recognized as the agent's own, and is a multiple of ten", () => {
  for (const step of throttleSteps.slice(1)) {
    assert.deepEqual(sql(step, 0), ["SET GLOBAL binlog_group_commit_sync_delay = 0"]);
    assert.equal(step % 10, 0);
  }
});

Deno.test("an operator's delay is neither raised nor removed", () => {
  for (const own of [100, 1_000, 50_000]) {
    assert.deepEqual([...sql(own, throttleMicros), ...sql(own, 0)], []);
  }
});
