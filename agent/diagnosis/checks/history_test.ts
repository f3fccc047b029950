import assert from "node:assert/strict";
import { followerFacts } from "../../../tests/fakes/mysql_server.ts";
import { describe } from "../registry/finding.ts";
import { ReplicationChecks } from "./replication.ts";

const uuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562";
const { replication } = followerFacts;
assert.ok(replication !== null);
const reset = { executed: `${uuid}:60-70`, received: `${uuid}:1-70`, owned: "", replication };

Deno.test("a replica whose binary logs were reset is reported once that is certain", () => {
  const checks = new ReplicationChecks();
  assert.deepEqual(checks.history(reset, 1_000), []);
  const later = { ...reset, executed: `${uuid}:60-90`, received: `${uuid}:1-90` };
  const [finding] = checks.history(later, 12_000);
  assert.equal(finding?.name, "history_forgotten");
  assert.match(describe(finding), new RegExp(`applied ${uuid}:1-59, .* rebuildme`));
});

Deno.test("transactions that are still being applied are not reported", () => {
  const checks = new ReplicationChecks();
  checks.history(reset, 0);
  checks.history({ ...reset, replication: { ...replication, lagSeconds: 4 } }, 20_000);
  assert.deepEqual(checks.history(reset, 21_000), []);
});

Deno.test("transactions that a delayed replica has not applied yet are not reported", () => {
  const checks = new ReplicationChecks();
  const delayed = { ...reset, replication: { ...replication, delaySeconds: 3600 } };
  checks.history(delayed, 0);
  assert.deepEqual(checks.history(delayed, 20_000), []);
});

Deno.test("a blocked applier that reports no lag, as on MySQL 5.7, is not reported", () => {
  const checks = new ReplicationChecks();
  const blocked = { ...reset, executed: `${uuid}:1-68`, owned: `${uuid}:69` };
  checks.history(blocked, 0);
  assert.deepEqual(checks.history(blocked, 20_000), []);
});
