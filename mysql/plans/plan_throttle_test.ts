import assert from "node:assert/strict";
import { throttleCommits, throttleMicros } from "./plan_throttle.ts";

const sqlFor = (commitDelayMicros: number, wanted: boolean) =>
  throttleCommits({ commitDelayMicros }, wanted).map(({ sql }) => sql);

Deno.test("the throttle is turned on and off only if it differs", () => {
  assert.deepEqual(sqlFor(0, true), ["SET GLOBAL binlog_group_commit_sync_delay = 50020"]);
  assert.deepEqual(sqlFor(throttleMicros, false), [
    "SET GLOBAL binlog_group_commit_sync_delay = 0",
  ]);
  assert.deepEqual([...sqlFor(throttleMicros, true), ...sqlFor(0, false)], []);
});

Deno.test("an operator's own delay is neither raised nor removed", () => {
  for (const own of [100, 50_000]) {
    assert.deepEqual([...sqlFor(own, true), ...sqlFor(own, false)], []);
  }
});
