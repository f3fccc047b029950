import assert from "node:assert/strict";
import { followerFacts, followerWith, statementsOf } from "../../tests/fakes/mysql_server.ts";
import { persistReadOnly, preparePlan } from "./plan_prepare.ts";

const { semiSyncSource, semiSyncReplica } = followerFacts;

Deno.test("preparePlan() persists a read-only start and shortens replica_net_timeout", () => {
  const ran = statementsOf(preparePlan(followerFacts)).map(({ sql }) => sql);
  assert.deepEqual(ran, [
    "SET PERSIST_ONLY skip_replica_start = ON",
    "SET PERSIST_ONLY super_read_only = ON",
    "RESET PERSIST IF EXISTS read_only",
    "SET GLOBAL replica_net_timeout = 4",
  ]);
});

Deno.test("persistReadOnly() changes only the next start of a running primary", () => {
  const old = followerWith({ version: { major: 8, minor: 0, patch: 21, text: "8.0.21" } });
  // This may be refused for lack of a privilege, so a persisted read_only must stay.
  assert.deepEqual(persistReadOnly(old).map(({ sql }) => sql), [
    "SET PERSIST_ONLY super_read_only = ON",
  ]);
  assert.deepEqual(persistReadOnly(followerFacts).map(({ sql }) => sql), [
    "SET PERSIST_ONLY skip_replica_start = ON",
    "SET PERSIST_ONLY super_read_only = ON",
    "RESET PERSIST IF EXISTS read_only",
  ]);
});

Deno.test("preparePlan() installs both semi-sync plugins and restores super_read_only", () => {
  const bare = followerWith({
    semiSyncSource: { ...semiSyncSource, installed: false },
    semiSyncReplica: { ...semiSyncReplica, installed: false },
  });
  const ran = statementsOf(preparePlan(bare)).map(({ sql }) => sql);
  assert.deepEqual(ran.slice(-6), [
    "SET GLOBAL super_read_only = OFF",
    "SET SESSION sql_log_bin = (SELECT 0 AS `xenon`)",
    "DELETE FROM mysql.plugin WHERE name IN ('rpl_semi_sync_master', 'rpl_semi_sync_source', " +
    "'rpl_semi_sync_slave', 'rpl_semi_sync_replica')",
    "INSTALL PLUGIN rpl_semi_sync_source SONAME 'semisync_source.so'",
    "INSTALL PLUGIN rpl_semi_sync_replica SONAME 'semisync_replica.so'",
    "SET GLOBAL super_read_only = ON",
  ]);
});

Deno.test("preparePlan() removes only the missing plugin's entries, without binary logging", () => {
  const half = followerWith({
    version: { major: 8, minor: 0, patch: 40, text: "8.0.40" },
    semiSyncReplica: { ...semiSyncReplica, installed: false },
  });
  const ran = statementsOf(preparePlan(half)).filter(({ connection }) => connection === "marker");
  assert.deepEqual(ran.map(({ sql }) => sql), [
    "SET SESSION sql_log_bin = (SELECT 0 AS `xenon`)",
    "DELETE FROM mysql.plugin WHERE name IN ('rpl_semi_sync_slave', 'rpl_semi_sync_replica')",
  ]);
  const old = { ...half, version: { major: 8, minor: 0, patch: 25, text: "8.0.25" } };
  assert.ok(statementsOf(preparePlan(old)).every(({ sql }) => !sql.startsWith("DELETE")));
});

Deno.test("preparePlan() refuses a writable server", () => {
  assert.equal(preparePlan(followerWith({ superReadOnly: false })).kind, "refuse");
});
