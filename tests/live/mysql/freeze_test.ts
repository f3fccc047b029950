/** `freeze` on a server that has changed since the last poll. */

import assert from "node:assert/strict";
import { contains, parse, subtract } from "../../../mysql/gtid.ts";
import { DatabaseNode } from "../support/database_node.ts";
import { LabServer } from "../support/lab.ts";
import { waitFor } from "../../../sandbox/wait.ts";

const clusterUuid = "c1c1c1c1-0000-4000-8000-000000000001";
const quick = { deadlineMs: 20_000 } as const;
const endless = { signal: new AbortController().signal, isElectedProcess: () => true };

Deno.test("freeze() includes received but unapplied transactions", async (test) => {
  const labs = await Promise.all([1, 2].map((id) => LabServer.start(id)));
  await using a = new DatabaseNode(labs[0]!);
  await using b = new DatabaseNode(labs[1]!);
  for (const node of [a, b]) await node.database.prepare();
  const replicas = [a.replica, b.replica];
  const request = { clusterUuid, term: 1, k: 0, promised: "", replicas, progress: () => {} };
  await a.database.promote(request, endless);
  await b.followUntilSettled(a);
  await test.step("right after the channel is created", () => afterFirstPointing(a, b));
  await test.step("while the applier is in a transaction", () => amidTransaction(a, b));
});

async function afterFirstPointing(a: DatabaseNode, b: DatabaseNode): Promise<void> {
  await using writer = await a.client();
  await using replica = await b.client();
  await writer.query("CREATE DATABASE d", quick);
  for (const sql of ["STOP REPLICA", "RESET REPLICA ALL"]) await replica.query(sql, quick);
  const forgot = await b.facts();
  assert.equal(forgot.replication, null);
  const following = { source: a.address, acknowledge: true, replica: b.replica };
  await b.database.follow(following, forgot);
  await replica.query("STOP REPLICA SQL_THREAD", quick);
  const before = parse((await a.facts()).executed);
  await writer.query("CREATE DATABASE received_only", quick);

  const status = async () => (await replica.query("SHOW REPLICA STATUS", quick))[0]!;
  const received = async () => parse(String((await status())["Retrieved_Gtid_Set"]));
  const last = subtract(parse((await a.facts()).executed), before);
  await waitFor(async () => contains(await received(), last));
  const held = await b.database.stopReceiver({ until: "", untilMs: 2_000 });
  assert.ok(contains(parse(held), await received()), `freeze() returned ${held}`);
  assert.ok(contains(parse(held), last), `freeze() returned ${held}`);
}

async function amidTransaction(a: DatabaseNode, b: DatabaseNode): Promise<void> {
  await using writer = await a.client();
  await using reader = await b.client();
  await writer.query("CREATE TABLE d.t (id INT PRIMARY KEY)", quick);
  await b.followUntilSettled(a);
  const made = parse((await a.facts()).executed);
  await b.until("the table is there", ({ executed }) => contains(parse(executed), made));
  await reader.query("LOCK TABLES d.t READ", quick);
  await writer.query("INSERT INTO d.t VALUES (1)", quick);
  const { owned, semiSyncSource } = await b.until("it applies", ({ owned }) => owned !== "");
  const holdsIt = async () => {
    const held = await b.database.stopReceiver({ until: "", untilMs: 2_000 });
    assert.ok(contains(parse(held), parse(owned)), `freeze() returned ${held}`);
  };
  await holdsIt();
  // freeze() queries a variable of this plugin.
  await using root = await b.client();
  const removal = `UNINSTALL PLUGIN rpl_semi_sync_${semiSyncSource.spelling}`;
  await reader.query("UNLOCK TABLES", quick);
  await b.until("it is applied", ({ owned }) => owned === "");
  for (
    const sql of ["SET GLOBAL super_read_only = OFF", removal, "SET GLOBAL super_read_only = ON"]
  ) {
    await root.query(sql, quick);
  }
  await holdsIt();
}
