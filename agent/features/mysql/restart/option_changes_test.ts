import assert from "node:assert/strict";
import { changedOptions, hashOptions, inferStartOptions, isInEffect } from "./option_changes.ts";

const mapOf = <T>(record: Record<string, T>) => new Map(Object.entries(record));

Deno.test("added, changed and removed options count, unless the agent sets them", () => {
  const started = hashOptions(mapOf({ same: "1", changed: "1", removed: "1" }));
  const written = mapOf({ same: "1", changed: "2", added: null, "super-read-only": "ON" });
  assert.deepEqual(changedOptions(started, written), ["changed", "removed", "added"]);
});

Deno.test("a written value is compared with the variable in MySQL's notations", () => {
  const inEffect = (value: string | null, running: string) =>
    isInEffect("a-b", mapOf({ "a-b": value }), mapOf({ a_b: running }));
  assert.ok(inEffect("1g", "1073741824") && inEffect("0.5", "0.500000") && inEffect(null, "ON"));
  assert.ok(!inEffect("2G", "1073741824") && !inEffect("0", "") && !inEffect("a", "b"));
  assert.ok(!isInEffect("removed", new Map(), mapOf({ removed: "ON" })));
});

Deno.test("without a record of the start, a differing number counts, but a rewritten path does not", () => {
  const written = mapOf({ "back-log": "9", port: "3306", datadir: "/data", "log-bin": "binlog" });
  const globals = mapOf({ back_log: "151", port: "3306", datadir: "/data/", log_bin: "ON" });
  const started = hashOptions(inferStartOptions(written, globals));
  assert.deepEqual(changedOptions(started, written), ["back-log"]);
});
