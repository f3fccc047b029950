/** Fences a server on which an operator set read_only, while a commit by root is waiting. */

import assert from "node:assert/strict";
import { DatabaseNode } from "../support/database_node.ts";
import { LabServer } from "../support/lab.ts";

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
