import assert from "node:assert/strict";
import { followerFacts } from "../../tests/fakes/mysql_server.ts";
import { watchHistory, wholeHistory } from "./history.ts";

const uuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562";
const { replication } = followerFacts;
assert.ok(replication !== null);
const reset = { executed: `${uuid}:60-70`, received: `${uuid}:1-70`, replication };

Deno.test("a follower whose binary logs were reset is named as soon as that is certain", () => {
  const first = watchHistory(wholeHistory, reset, 1_000);
  assert.deepEqual(first.troubles, []);
  const later = { ...reset, executed: `${uuid}:60-90`, received: `${uuid}:1-90` };
  const [trouble] = watchHistory(first.memory, later, 12_000).troubles;
  assert.equal(trouble?.name, "history_forgotten");
  assert.match(trouble?.sentence ?? "", new RegExp(`applied ${uuid}:1-59 .* rebuildme`));
});

Deno.test("what is still being applied was not forgotten", () => {
  const busy = { ...reset, replication: { ...replication, secondsBehind: 4 } };
  const { memory } = watchHistory(watchHistory(wholeHistory, reset, 0).memory, busy, 20_000);
  assert.deepEqual(watchHistory(memory, reset, 21_000).troubles, []);
});

Deno.test("what a delayed replica has not applied yet was not forgotten", () => {
  const delayed = { ...reset, replication: { ...replication, delaySeconds: 3600 } };
  const { memory } = watchHistory(wholeHistory, delayed, 0);
  assert.deepEqual(watchHistory(memory, delayed, 20_000).troubles, []);
});
