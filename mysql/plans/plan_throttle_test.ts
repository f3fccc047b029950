import assert from "node:assert/strict";
import { throttleCommits, throttleMicros } from "./plan_throttle.ts";

const said = (commitDelayMicros: number, wanted: boolean) =>
  throttleCommits({ commitDelayMicros }, wanted).map(({ sql }) => sql);

Deno.test("the brake goes on and off, and nothing is said where it is as wanted", () => {
  assert.deepEqual(said(0, true), ["SET GLOBAL binlog_group_commit_sync_delay = 50020"]);
  assert.deepEqual(said(throttleMicros, false), ["SET GLOBAL binlog_group_commit_sync_delay = 0"]);
  assert.deepEqual([...said(throttleMicros, true), ...said(0, false)], []);
});

Deno.test("a delay of the operator's own is neither raised nor removed", () => {
  for (const own of [100, 50_000]) assert.deepEqual([...said(own, true), ...said(own, false)], []);
});
