/** States in which a server has all the data, and writes must return or a printed command must work. */
import assert from "node:assert/strict";
import { assertSafe, assertSameData } from "../../../lab/safety.ts";
import { startCluster } from "../../../lab/start_cluster.ts";
import { succeeded } from "../../../lib/process.ts";

const createTable = ["CREATE DATABASE shop", "CREATE TABLE shop.t (n INT PRIMARY KEY, v INT)"];

for (const role of ["primary", "replica"]) {
  Deno.test(`beside a witness, a lost ${role} is evicted and replaced`, async () => {
    await using cluster = await startCluster({ size: 2 });
    const witness = await cluster.startNode({ witness: true });
    const primary = await cluster.waitForPrimary();
    const replica = cluster.nodes.find((node) => node !== primary)!;
    await primary.xenonOk("cluster", "add", witness.id, "--wait");
    const { cluster: id } = await primary.waitForStatus(({ margin }) => margin.losses === 1);
    assert.match(await primary.xenonOk("cluster", "status"), /writes wait while 1 server is down/);
    const workload = cluster.startWorkload({ everyMs: 20 });
    await workload.waitForWrites();

    const [lost, survivor] = role === "primary" ? [primary, replica] : [replica, primary];
    await lost.kill();
    await survivor.waitForStatus(({ role, sentence }) =>
      role === "LEADER" && /writes wait/.test(sentence)
    );
    const { advice } = JSON.parse((await survivor.xenon(["why", "-o", "json"])).stdoutTail);
    const { fix } = advice.find(({ name }: { name: string }) => name === "servers_gone");
    const command = fix.split(" ").slice(1);
    assert.match(await survivor.xenonOk(...command, "--dry-run"), /ASYNC/);
    await survivor.xenonOk(...command, "--cluster", id ?? "");
    await workload.waitForWrites();

    const replacement = await cluster.startNode();
    await replacement.waitUntilReady();
    await replacement.xenonOk("mysql", "rebuildme", `--from=${survivor.id}`);
    await survivor.xenonOk("cluster", "add", replacement.id, "--wait");
    await survivor.waitForStatus((status) =>
      status.witness === witness.id && status.margin.losses === 1
    );
    await workload.waitForWrites();
    await cluster.assertNothingLost();
    await assertSameData([survivor, replacement]);
  });
}

Deno.test("a replica whose applier has failed acknowledges for the next primary", async () => {
  await using cluster = await startCluster();
  const { primary, replica, other } = await cluster.roles();
  await primary.sql(...createTable, "INSERT shop.t VALUES (1, 0)");
  await other.catchUp(await primary.executed());
  // The agent would fence the server while it is writable.
  other.signalAgent("SIGSTOP");
  await other.sql(
    "SET sql_log_bin = 0",
    "SET GLOBAL super_read_only = OFF",
    "DELETE FROM shop.t",
    "SET GLOBAL super_read_only = ON",
  );
  other.signalAgent("SIGCONT");
  const workload = cluster.startWorkload({ everyMs: 20 });
  await primary.sql("UPDATE shop.t SET v = 1");
  await other.waitForStatus(({ unfit, mysql }) =>
    /1032/.test(unfit?.sentence ?? "") && !mysql.semiSync.replica && mysql.receiverRunning
  );
  await workload.waitForWrites();
  assert.match((await primary.xenon(["why"])).stdoutTail, new RegExp(`${replica.id} takes over`));

  await primary.kill();
  assert.equal(await cluster.waitForPrimary({ except: primary }), replica);
  await workload.waitForWrites();

  await primary.startAgent();
  await primary.waitForStatus(({ mysql }) => mysql.receiverRunning && mysql.applierRunning);
  await other.xenonOk("mysql", "rebuildme");
  await cluster.waitHealthy();
  await cluster.assertNothingLost();
});

Deno.test("rows that reused GTIDs after a reset on the primary are kept", async () => {
  await using cluster = await startCluster();
  const { replica: reset } = await cluster.roles();
  await reset.xenonOk("raft", "trytoleader");
  await cluster.waitHealthy();
  await reset.sql(...createTable);
  await cluster.waitApplied();
  // The GTIDs grow back before the next poll. The pause keeps the suspended agent in its role.
  await reset.xenonOk("cluster", "pause");
  reset.signalAgent("SIGSTOP");
  await reset.sql(
    "RESET BINARY LOGS AND GTIDS",
    "SET GLOBAL rpl_semi_sync_source_enabled = OFF",
    "INSERT shop.t VALUES (1, 0)",
    "INSERT shop.t VALUES (2, 0)",
  );
  reset.signalAgent("SIGCONT");
  await reset.waitForStatus(({ troubles }) => troubles.some(({ name }) => name === "only_copy"));
  await reset.xenon(["cluster", "resume"]);
  await cluster.waitForPrimary({ except: reset });
  await reset.waitForStatus(({ role }) => role === "INVALID");
  assertSafe((await reset.sql("SELECT n FROM shop.t")).length === 2, "the only copy is gone");

  assertSafe(!succeeded(await reset.xenon(["mysql", "rebuildme"])), "rebuilt without --force");
  const { stdoutTail, stderrTail } = await reset.xenon(["mysql", "rebuildme", "--force"]);
  assert.match(stdoutTail + stderrTail, /\b([2-9]) of \1 transactions in /);
  await cluster.waitHealthy();
  await assertSameData(cluster.nodes);
});
