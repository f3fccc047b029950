import assert from "node:assert/strict";
import { followerFacts, followerWith, statementsOf } from "../../tests/fakes/mysql_server.ts";
import type { ServerFacts } from "../facts/facts.ts";
import { Channel } from "./channel.ts";
import { members } from "../../tests/fakes/member_transports.ts";

const source = { host: "10.0.0.2", port: 3306 };
/** What a poll shows in the middle of a STOP REPLICA. */
const semiSyncOff = followerWith({
  semiSyncReplica: { installed: true, enabled: true, status: false },
});

/** Returns a function that plans at a given time, and lists the steps unless the plan is done. */
function planner() {
  let nowMs = 0;
  const channel = new Channel({
    replication: { password: "secret", members },
    accounts: { renews: () => false, pointed: () => {} },
    now: () => nowMs,
  });
  return (atMs: number, facts: ServerFacts, to = source) => {
    nowMs = atMs;
    const request = { source: to, acknowledge: true, replica: { id: "a", since: 0 } };
    const plan = channel.plan(request, facts, "repl");
    channel.recordApplied(plan, { ...to, user: "repl" });
    return plan.kind === "done" ? "done" : statementsOf(plan).map(({ what }) => what);
  };
}

Deno.test("a receiver that an operator may be stopping is not restarted, and not reported as configured", () => {
  const plan = planner();
  assert.deepEqual(plan(0, semiSyncOff), []);
  assert.deepEqual(plan(200, semiSyncOff), []);
  assert.deepEqual(plan(400, followerFacts), "done");
  assert.deepEqual(plan(60_000, semiSyncOff), [], "a later STOP");
});

Deno.test("a receiver that keeps running without semi-sync is restarted", () => {
  const plan = planner();
  plan(0, semiSyncOff);
  assert.deepEqual(plan(1_000, semiSyncOff), ["stop the receiver", "start the receiver"]);
  assert.deepEqual(plan(1_200, semiSyncOff), [], "the source may lack the plugin");
});

Deno.test("a change of the source does not wait for the semi-sync status", () => {
  const steps = planner()(0, semiSyncOff, { ...source, host: "10.0.0.3" });
  assert.deepEqual(steps, ["stop the receiver"]);
});
