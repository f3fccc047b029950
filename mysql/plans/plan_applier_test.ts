import assert from "node:assert/strict";
import { followerWith } from "../../tests/fakes/mysql_server.ts";
import { parseVersion } from "../version.ts";
import { applierChanges, mayResize, resizeApplier, restoreApplier } from "./plan_applier.ts";

const current = { replica_preserve_commit_order: "1", replica_parallel_workers: "4" };
const old = {
  slave_parallel_type: "DATABASE",
  slave_preserve_commit_order: "0",
  slave_parallel_workers: "0",
};

function settings(values: Record<string, string>, ...explicit: string[]) {
  return { values, explicit: new Set(explicit), hasTemporaryTables: false };
}

function changes(release: string, ...given: Parameters<typeof settings>) {
  const read = parseVersion(release);
  assert.ok(read.ok);
  return applierChanges(read.version, settings(...given), 16);
}

Deno.test("a running applier is restarted with more workers", () => {
  const statements = resizeApplier(followerWith({}), changes("9.7.4", current));
  assert.deepEqual(statements.map(({ sql }) => sql), [
    "STOP REPLICA SQL_THREAD FOR CHANNEL ''",
    "SET GLOBAL replica_parallel_workers = 16",
    "START REPLICA SQL_THREAD FOR CHANNEL ''",
  ]);
});

Deno.test("before 8.0.27 the commit order is set before the workers", () => {
  for (const release of ["5.7.44", "8.0.20"]) {
    const statements = resizeApplier(followerWith({ replication: null }), changes(release, old));
    assert.deepEqual(statements.map(({ sql }) => sql), [
      "SET GLOBAL slave_parallel_type = 'LOGICAL_CLOCK'",
      "SET GLOBAL slave_preserve_commit_order = 1",
      "SET GLOBAL slave_parallel_workers = 16",
    ]);
  }
});

Deno.test("an operator's choice is left alone", () => {
  const unordered = { ...current, replica_preserve_commit_order: "0" };
  assert.deepEqual([
    ...changes("9.7.4", current, "replica_parallel_workers"),
    ...changes("9.7.4", current, "slave_parallel_workers"),
    ...changes("9.7.4", unordered, "replica_preserve_commit_order"),
    ...changes("5.7.44", old, "slave_parallel_type"),
    ...changes("5.7.44", old, "slave_parallel_workers"),
    ...changes("5.7.44", { ...old, slave_parallel_workers: "2" }),
    ...changes("5.7.18", old),
  ], []);
  assert.equal(changes("9.7.4", current, "replica_preserve_commit_order").length, 1);
});

Deno.test("a held or delayed replica is not resized", () => {
  const free = { receiver: false, applier: false, hold: null, delaySeconds: 0 };
  const holds = [{ receiver: true }, { applier: true }, { hold: { until: "", reason: "" } }];
  for (const hold of holds) assert.ok(!mayResize(followerWith({ operator: { ...free, ...hold } })));
  assert.ok(!mayResize(followerWith({ replication: { delaySeconds: 60 } })));
  assert.ok(mayResize(followerWith({ operator: free })));
});

Deno.test("only the agent's own values are restored, without a restart", () => {
  const made = changes("5.7.44", old);
  const sized = Object.fromEntries(made.map(({ name, to }) => [name, to]));
  const undo = (values: Record<string, string>, facts = followerWith({})) =>
    restoreApplier(facts, settings(values), made).map(({ sql }) => sql);
  assert.deepEqual(undo(sized), ["SET GLOBAL slave_parallel_workers = 0"]);
  assert.equal(undo(sized, followerWith({ replication: null })).length, 3);
  assert.deepEqual(undo({ ...sized, slave_parallel_workers: "8" }), []);
});
