/** Replication threads that an operator stopped, an UNTIL, and "xenon mysql hold". */
import assert from "node:assert/strict";
import type { Lab } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { contains, parse } from "../../../mysql/gtid.ts";
import { describeResult } from "../../../lib/process.ts";
import { openAgents, statusLines } from "../support/agents_lab.ts";
import {
  acknowledges,
  countRows,
  patienceMs,
  primaryOf,
  replica,
  rolesOf,
  sql,
  until,
  untilStatus,
  write,
  xenon,
} from "./holds_lab.ts";
import { assertSafe, assertSameData } from "../support/safety.ts";

Deno.test("the agent leaves replication threads as an operator set them", async (test) => {
  await using lab = await openAgents(patienceMs);
  const steps = [
    ["a backup script stops the applier, and starts it again", stoppedApplier],
    ["a receiver that was stopped while the agent was down stays stopped", stoppedReceiver],
    ["a hold stops the applier, and expires", timedHold],
    ["a clean restart of MySQL is not taken for an operator's stop", cleanRestart],
    ["writes go on while both replicas are stopped, one under a backup lock", bothStopped],
    ["an UNTIL before a DROP survives restarts, a switchover and a failover", rescue],
    ["no member is promoted while only a held replica has acknowledged writes", onlyHolder],
  ] as const;
  for (const [name, step] of steps) {
    const passed = await test.step(name, async () => {
      await step(lab);
      assert.ok(await lab.waitHealthy(patienceMs), await statusLines(lab));
      await assertSameData(await rolesOf(lab));
    });
    if (!passed) return;
  }
});

async function stoppedApplier(lab: Lab): Promise<void> {
  const [a, , c] = await rolesOf(lab);
  await sql(c, "STOP REPLICA SQL_THREAD");
  const rows = await countRows(c);
  await untilStatus(lab, c, /an operator stopped the applier.*xenon mysql release/);
  await until(lab, "it stops acknowledging", async () => !await acknowledges(c));
  await write(a, 5);
  const refused = await lab.xenon(c, ["raft", "trytoleader"]);
  assert.match(describeResult(refused), /an operator stopped the applier/);
  assertSafe(await countRows(c) === rows, "the applier was started during the backup");
  await sql(c, "START REPLICA SQL_THREAD");
  await until(lab, "it acknowledges again", () => acknowledges(c));
  assert.match(
    await Deno.readTextFile(c.logPath),
    /Started the replication receiver.*had stopped it/,
  );
}

async function stoppedReceiver(lab: Lab): Promise<void> {
  const [a, , c] = await rolesOf(lab);
  c.signalAgent("SIGKILL");
  await c.agentGone();
  await sql(c, "STOP REPLICA IO_THREAD");
  await c.startAgent();
  await untilStatus(lab, c, /Following.*an operator stopped the receiver/);
  await write(a, 5);
  await until(lab, "the leader knows", async () => (await a.status())?.margin.losses === 0);
  assert.equal((await replica(c)).receiver, "No");
  await xenon(lab, c, "mysql", "release");
}

async function timedHold(lab: Lab): Promise<void> {
  const [a, , c] = await rolesOf(lab);
  const onPrimary = await lab.xenon(a, ["mysql", "hold", "--for", "1h"]);
  assert.match(describeResult(onPrimary), /only a replica can be held/);
  await xenon(lab, c, "mysql", "hold", "--for", "1h", "--reason", "nightly dump");
  assert.equal((await replica(c)).applier, "No");
  await untilStatus(lab, c, /on hold until .*nightly dump/);
  await write(a, 5);
  await xenon(lab, c, "mysql", "hold", "--for", "2s");
}

async function cleanRestart(lab: Lab): Promise<void> {
  const [, , c] = await rolesOf(lab);
  const known = (await Deno.readTextFile(c.logPath)).length;
  const logged = async () => (await Deno.readTextFile(c.logPath)).slice(known);
  await c.signalServer("SIGTERM");
  const restarted = /Started the replication applier \(SQL thread\): the server was restarted/;
  await until(lab, "the start is logged", async () => restarted.test(await logged()));
  assert.doesNotMatch(await logged(), /An operator stopped/);
}

async function bothStopped(lab: Lab): Promise<void> {
  const [a, b, c] = await rolesOf(lab);
  const old = (await c.status())?.mysql.version.startsWith("5.");
  await using backup = await c.root(patienceMs);
  await sql(c, "STOP REPLICA SQL_THREAD");
  const lock = old ? "FLUSH TABLES WITH READ LOCK" : "LOCK INSTANCE FOR BACKUP";
  await backup.query(lock, { deadlineMs: patienceMs });
  await untilStatus(lab, c, /an operator stopped the applier/);
  await write(a, 5);
  await sql(b, "STOP REPLICA SQL_THREAD");
  await untilStatus(lab, b, /an operator stopped the applier/);
  await write(a, 5);
  await backup.query(old ? "UNLOCK TABLES" : "UNLOCK INSTANCE", { deadlineMs: patienceMs });
  for (const node of [b, c]) {
    assert.equal((await replica(node)).applier, "No");
    await sql(node, "START REPLICA");
  }
}

async function rescue(lab: Lab): Promise<void> {
  const [a, b, c] = await rolesOf(lab);
  await sql(c, "STOP REPLICA SQL_THREAD");
  await sql(a, "CREATE TABLE xenon_demo.orders (id INT PRIMARY KEY)");
  await sql(a, "INSERT INTO xenon_demo.orders VALUES (1), (2), (3)");
  const [dropped] = await sql(
    a,
    "SET @before = @@GLOBAL.gtid_executed",
    "DROP TABLE xenon_demo.orders",
    "SELECT GTID_SUBTRACT(@@GLOBAL.gtid_executed, @before) AS gtid",
  );
  const drop = String(dropped?.["gtid"]);
  await write(a, 5);
  await sql(c, `START REPLICA SQL_THREAD UNTIL SQL_BEFORE_GTIDS = '${drop}'`);
  await untilStatus(lab, c, /stopped at an operator's UNTIL SQL_BEFORE_GTIDS/);
  const stillRescued = async (source: LabNode) => {
    await until(lab, `the relay log has the DROP, from ${source.id}`, async () => {
      const now = await replica(c);
      return now.source === source.mysql && contains(parse(now.received), parse(drop));
    });
    assertSafe((await replica(c)).applier === "No", "the applier was started");
    assertSafe(await countRows(c, "xenon_demo.orders") === 3, "the rescued rows are gone");
  };

  await c.end();
  await c.startAgent();
  await untilStatus(lab, c, /Following.*an operator stopped the applier/);
  await until(lab, "it receives", async () => (await replica(c)).receiver === "Yes");
  await stillRescued(a);

  await xenon(lab, b, "raft", "trytoleader");
  await write(b, 5);
  await untilStatus(lab, c, new RegExp(`Following ${b.id}.*it keeps its relay log`));
  await stillRescued(a);

  // Writes need its acknowledgement now, so it fetches its relay log again from the new primary.
  await b.end();
  assert.equal(await primaryOf(lab), a);
  await write(a, 5);
  await b.startAgent();
  await until(lab, "b follows", async () => (await b.status())?.mysql.receiverRunning === true);
  await until(lab, "b is enough", async () => !await acknowledges(c));
  await a.end();
  assert.equal(await primaryOf(lab), b);
  await write(b, 5);
  await stillRescued(b);
  await a.startAgent();
  await xenon(lab, c, "mysql", "release");
}

async function onlyHolder(lab: Lab): Promise<void> {
  const [a, b, c] = await rolesOf(lab);
  await sql(c, "STOP REPLICA SQL_THREAD");
  await until(lab, "it stops acknowledging", async () => !await acknowledges(c));
  await b.end();
  await write(a, 20);
  const rows = await countRows(a);
  await a.end();
  await b.startAgent();
  await untilStatus(lab, b, /not elected: .*the voter may have acknowledged/);
  await untilStatus(lab, c, /no member is promoted until .*"xenon mysql release"/);
  assertSafe((await replica(c)).applier === "No", "the applier was started");
  await xenon(lab, c, "mysql", "release");
  assertSafe(await countRows(await primaryOf(lab)) === rows, "acknowledged rows were lost");
  await a.startAgent();
}
