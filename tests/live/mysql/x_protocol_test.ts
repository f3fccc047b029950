/** Fencing with X Protocol clients, whose sockets KILL does not close. */

import assert from "node:assert/strict";
import { findFreePorts } from "../../../sandbox/sandbox.ts";
import { pause } from "../../../lib/real_clock.ts";
import { DatabaseNode } from "../support/database_node.ts";
import { LabServer } from "../support/lab.ts";
import { XSession } from "./x_session.ts";

const clusterUuid = "c1c1c1c1-0000-4000-8000-000000000001";
const quick = { deadlineMs: 20_000 } as const;
const endless = { signal: new AbortController().signal, isElectedProcess: () => true };
const fenceMs = 5_000;

Deno.test("a fence tolerates idle X sessions, and requires SIGKILL if one waits in a commit", async () => {
  const [port = 0] = findFreePorts(1);
  const lines = ["loose_mysqlx=1", `mysqlx_port=${port}`, "mysqlx_socket=x.sock"];
  await using node = new DatabaseNode(await LabServer.start(1, lines));
  const { database } = node;
  const socket = `${node.lab.sandbox.dataDirectory}/x.sock`;
  const request = { clusterUuid, k: 0, promised: "", replicas: [node.replica], progress: () => {} };
  await database.prepare();
  await database.promote({ ...request, term: 1 }, endless);
  using idle = await XSession.open(socket);
  assert.equal(await idle.sql("CREATE DATABASE d"), "done");
  assert.equal(await idle.sql("CREATE TABLE d.t (i INT AUTO_INCREMENT PRIMARY KEY)"), "done");

  await commitsWait(node);
  using _second = await XSession.open(socket);
  assert.deepEqual(await database.fence(fenceMs), { kind: "closed" });
  await database.promote({ ...request, term: 2 }, endless);

  await commitsWait(node);
  // With this setting the process list does not mark plugin sessions.
  await setGlobal(node, "performance_schema_show_processlist = ON");
  using session = await XSession.open(socket);
  const heard = session.sql("INSERT INTO d.t () VALUES ()");
  await node.until("it waits", ({ semiSyncSource }) => semiSyncSource.waitSessions > 0);
  const fenced = await database.fence(fenceMs);
  assert.equal(fenced.kind, "unsafe");
  assert.match(fenced.kind === "unsafe" ? fenced.reason : "", /X Protocol.*commit.*KILL/);
  assert.equal(await Promise.race([heard, pause(500)]), undefined);
  const pid = Number(await Deno.readTextFile(node.lab.sandbox.pidFile));
  Deno.kill(pid, "SIGKILL");
  assert.equal(await heard, "closed");
});

/** No replica acknowledges. */
async function commitsWait(node: DatabaseNode): Promise<void> {
  await setGlobal(node, "rpl_semi_sync_source_timeout = 4294967295");
  await setGlobal(node, "rpl_semi_sync_source_enabled = ON");
}

async function setGlobal(node: DatabaseNode, setting: string): Promise<void> {
  const client = await node.client();
  await client.query(`SET GLOBAL ${setting}`, quick);
  await client.close();
}
