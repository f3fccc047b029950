import assert from "node:assert/strict";
import { KilledAppliers } from "./killed_appliers.ts";
import { applierHasFailed } from "../facts/facts.ts";
import { followerFacts, followerWith } from "../../tests/fakes/mysql_server.ts";

const torn = followerWith({ replication: { applier: "stopped", applierErrorNumber: 13121 } });
const running = followerWith({ replication: { applier: "running" } });

function gaveUp(facts: typeof torn): boolean {
  return facts.replication !== null && applierHasFailed(facts.replication);
}

Deno.test("the error of an applier that the agent killed is ignored until it runs again", () => {
  const ended = new KilledAppliers();
  assert.equal(gaveUp(ended.withoutKillError(torn)), true, "nobody ended it");
  ended.note(0);
  assert.equal(gaveUp(ended.withoutKillError(torn)), true);
  ended.note(2);
  // A poll that started before the kill.
  ended.withoutKillError(running);
  assert.equal(gaveUp(ended.withoutKillError(torn)), false);
  assert.equal(gaveUp(ended.withoutKillError(torn)), false);
  ended.withoutKillError(running);
  assert.equal(gaveUp(ended.withoutKillError(torn)), true, "another run of the applier");
});

Deno.test("the error is not ignored if received transactions remain unapplied", () => {
  const ended = new KilledAppliers();
  ended.note(1);
  const received = followerFacts.executed.replace("-10", "-11");
  assert.equal(gaveUp(ended.withoutKillError({ ...torn, received })), true);
});
