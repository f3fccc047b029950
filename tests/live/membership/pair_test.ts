/** Two servers without a witness keep every acknowledged write on both. */
import assert from "node:assert/strict";
import { succeeded } from "../../../lib/process.ts";
import { stepsOf } from "../install/upgrade_steps.ts";
import { ExistingTopology } from "../support/existing_topology.ts";
import { startCommit, waitCountOf } from "../support/wait_count.ts";
import { disconnectReplicas, overridingAccounts } from "../support/waiting_commits.ts";

Deno.test("an adopted pair obeys min-acknowledgements", async (test) => {
  const step = stepsOf(test);
  await using existing = await ExistingTopology.open({
    servers: 2,
    semiSync: { timeoutMs: 10_000 },
  });
  const { cluster, primary } = existing;
  const replica = existing.db(1);
  const minimum = (value: string) =>
    primary.xenonOk("config", "set", "raft.min-acknowledgements", value, "--yes");

  await step("the adoption keeps semi-sync", async () => {
    await existing.startAgents();
    await using writer = await existing.startWriter();
    const unacknowledged = () => primary.sql("SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_%_no_tx'");
    const before = await unacknowledged();
    await primary.xenonOk("cluster", "add", replica.id);
    await writer.stop();
    assert.deepEqual([await unacknowledged(), writer.errors], [before, []]);
    assert.equal(await waitCountOf(primary), 1);
    await cluster.waitHealthy();
  });

  await step("the replica stops only by force, and commits then wait", async () => {
    const refused = await replica.xenon(["mysql", "stop"]);
    assert.ok(!succeeded(refused) && refused.stderrTail.includes("xenon mysql stop --force"));
    await replica.xenonOk("mysql", "stop", "--force");
    const commit = await startCommit(primary, "INSERT shop.items VALUES (2001, 'alone')");
    await commit.assertWaits();
    assert.ok(!succeeded(await primary.xenon(["status", "--wait", "--timeout", "1"])));
    assert.match((await primary.xenon(["why"])).stdoutTail, /raft\.min-acknowledgements 0/);
    await minimum("0");
    await commit.done;
  });

  await step("commits wait again only once the replica is back", async () => {
    await minimum("1");
    await primary.sql("INSERT shop.items VALUES (2002, 'alone')");
    await replica.xenonOk("mysql", "start");
    await primary.xenonOk("status", "--wait");
    assert.equal(await waitCountOf(primary), 1);
  });

  await step("the loss of the primary loses no acknowledged write", async () => {
    const writer = await existing.startWriter();
    const overriding = await overridingAccounts(primary);
    await primary.sql("SET sql_log_bin = 0", `CREATE USER ${overriding} ACCOUNT LOCK`);
    await disconnectReplicas(primary, [replica]);
    await (await startCommit(primary, "INSERT shop.items VALUES (2003, 'cut off')")).assertWaits();
    await primary.kill();
    await writer.stop();
    const { cluster: id } = await replica.waitForStatus(({ leader }) => leader === "");
    const force = ["--to", replica.id, "--allow-data-loss", "--cluster", String(id)];
    await replica.xenonOk("cluster", "failover", ...force);
    await cluster.assertNothingLost();
  });
});
