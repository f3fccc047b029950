/** Writes by root on a server that an operator or the agent has made read-only. */

import assert from "node:assert/strict";
import { DatabaseNode } from "../support/database_node.ts";
import { LabServer } from "../support/lab.ts";
import { has } from "../../../mysql/capabilities.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { pause } from "../../../lib/real_clock.ts";

const clusterUuid = "c1c1c1c1-0000-4000-8000-000000000001";
const quick = { deadlineMs: 20_000 } as const;
const endless = { signal: new AbortController().signal, isElectedProcess: () => true };

Deno.test("a read_only server is fenced by SQL, and a waiting commit is not confirmed", async () => {
  await using node = new DatabaseNode(await LabServer.start());
  const { database } = node;
  await database.prepare();
  const request = { clusterUuid, k: 0, promised: "", replicas: [node.replica], progress: () => {} };
  await database.promote({ ...request, term: 1 }, endless);
  const operator = await node.client();
  for (
    const sql of [
      "CREATE DATABASE d",
      "SET GLOBAL rpl_semi_sync_source_timeout = 4294967295",
      "SET GLOBAL rpl_semi_sync_source_enabled = ON",
      "SET GLOBAL read_only = ON",
    ]
  ) await operator.query(sql, quick);
  const heard = operator.query("CREATE TABLE d.t (i INT)", quick)
    .then(() => "committed", () => "cut off");
  await node.until("it waits", ({ semiSyncSource }) => semiSyncSource.waitSessions > 0);
  assert.deepEqual(await database.fence(5_000), { kind: "closed" });
  assert.equal(await heard, "cut off");
  const { superReadOnly, readOnly } = await node.facts();
  assert.ok(superReadOnly && readOnly);
});

Deno.test("root cannot write while a read-only primary is promoted and changes accounts", async () => {
  await using node = new DatabaseNode(await LabServer.start());
  const { database } = node;
  await database.prepare();
  const request = { clusterUuid, k: 0, promised: "", replicas: [], progress: () => {} };
  await database.promote({ ...request, term: 1 }, endless);
  await using operator = await node.client();
  for (
    const sql of [
      "CREATE DATABASE d",
      "CREATE TABLE d.t (i INT)",
      "CREATE TABLE d.`m``y` (i INT) ENGINE = MyISAM",
      "SET GLOBAL event_scheduler = ON",
      "CREATE EVENT d.e ON SCHEDULE EVERY 1 SECOND DO INSERT INTO d.t VALUES (1)",
    ]
  ) await operator.query(sql, quick);
  await database.stopWrites(quick.deadlineMs, endless, 0);
  node.leadsReadOnly = true;
  // A slow promotion disconnects all clients.
  const rows = async (sql = "SELECT i FROM d.t") => {
    await using client = await node.client();
    return (await client.query(sql, quick)).length;
  };
  const before = await rows();
  const ddl = has((await node.facts()).version, "dynamic privileges")
    ? ["CREATE TABLE d.u (i INT)", "CREATE USER u", "CREATE DATABASE e"]
    : [];
  const committed: string[] = [];
  let running = true;
  const writers = [
    "INSERT INTO d.t VALUES (2)",
    "INSERT INTO d.`m``y` VALUES (2)",
    "TRUNCATE d.t",
    ...ddl,
  ].map(async (sql) => {
    while (running) {
      await using client = await node.client();
      while (running && client.usable) {
        await client.query(sql, quick).then(() => committed.push(sql), () => pause(2));
      }
    }
  });
  try {
    for (let term = 2; term < 12; term++) {
      const replica = { ...node.replica, since: term };
      await database.promote({ ...request, term, replicas: [replica], readOnly: true }, endless);
      await database.setWaitCount({ k: 0, revoked: { replica, staying: [] } }, endless);
    }
  } finally {
    running = false;
    await Promise.all(writers);
  }
  assert.deepEqual(committed, []);
  assert.equal(await rows(), before);
  const locked = "SELECT 1 FROM mysql.user WHERE account_locked = 'Y' AND Host = '%'";
  assert.equal(await rows(locked), 10);
  await database.startWrites(0, endless);
  node.leadsReadOnly = false;
  // The scheduler stays paused until the agent reconciles the server, as it does after each poll.
  await waitFor(async () => {
    await database.reconcilePrimary({ ...request, term: 11 }, await node.facts());
    return await rows() > before;
  }, "the event does not run again");
});
