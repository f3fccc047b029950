/**
 * Clusters that replicate normally but would fail at the next failover get a warning in advance.
 */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { hiddenFaultSteps } from "./hidden_fault_steps.ts";
import type { CheckName } from "../../../agent/diagnosis/registry/checks.ts";

const quick = { deadlineMs: 20_000 } as const;
const dump = "3e11fa47-71ca-11e1-9e33-c80aa9429562:1-40";

Deno.test("status and doctor report hidden faults while the primary is up", async (test) => {
  await using cluster = await startCluster({
    edit: (config, { setup }) => config.replace("[raft]\n", `$&zone = "z${setup.number}"\n`),
  });
  await hiddenFaultSteps(test, cluster);
  await failoverWarnings(test, cluster);
});

/** The faults accumulate, and are not repaired. */
async function failoverWarnings(test: Deno.TestContext, cluster: Cluster): Promise<void> {
  const { primary: leader, replica: one, other } = await cluster.roles();
  await changePassword(leader, one);
  await one.sql("SET GLOBAL server_id = 1");
  await leader.sql("SET GLOBAL server_id = 1");

  await test.step("a dump loaded without binary logging, which blocks a switchover to nodes that lack it", async () => {
    await leader.sql(`SET GLOBAL gtid_purged = '+${dump}'`);
    const message = await named(cluster, leader, "transactions_out_of_reach");
    assert.match(message, new RegExp(`${dump} .* rebuildme --from=${leader.id}`));
    const result = await other.xenon(["raft", "trytoleader"]);
    assert.ok(!succeeded(result), describeResult(result));
    assert.match(describeResult(result), new RegExp(`${other.id} lacks ${dump}`));
  });

  await test.step("a duplicate server_id, before any receiver reconnects", async () => {
    const message = await named(cluster, one, "server_id_twice");
    assert.match(message, /server_id 1\b/);
    assert.ok((await one.status())?.mysql.receiverRunning);
  });

  await test.step("a replica whose binary logs were reset", async () => {
    await one.sql("RESET BINARY LOGS AND GTIDS");
    await named(cluster, one, "history_forgotten");
  });

  await test.step("a table created without binary logging stops the appliers", async () => {
    const unlogged = ["SET sql_log_bin = 0", "CREATE DATABASE shop", "CREATE TABLE shop.t (i INT)"];
    await leader.sql(...unlogged);
    await leader.sql("INSERT INTO shop.t VALUES (1)");
    const message = await named(cluster, other, "applier_stopped");
    assert.match(
      message,
      /\(1049: .*Unknown database 'shop'.*sql_log_bin=0.*xenon mysql rebuildme/,
    );
    await leader.waitForStatus(({ margin: { losses, reasons } }) =>
      losses === 0 && [one, other].every(({ id }) => reasons.some(({ node }) => node === id))
    );
  });

  await test.step("a password that fails for new logins while the receiver still runs", async () => {
    const message = await named(cluster, one, "replica_login_failed");
    assert.match(message, /replication\.passwd.*\(1045: Access denied/);
    assert.ok((await one.status())?.mysql.receiverRunning);
    await one.sql("STOP REPLICA IO_THREAD", "START REPLICA IO_THREAD");
    assert.match(
      await named(cluster, one, "receiver_refused"),
      /1045: Access denied.*replication\.passwd/,
    );
  });

  await test.step("each problem is logged once, as a warning", async () => {
    await other.waitForLog(/"applier_stopped"/);
    const lines = (await Deno.readTextFile(other.logPath)).split("\n");
    const told = lines.filter((line) => line.includes('"applier_stopped"'));
    assert.equal(told.length, 1, told.join("\n"));
    assert.match(told[0] ?? "", /"WARNING"/);
  });
}

/** Gives this replica's logins another password, by an account that the agent does not restore. */
async function changePassword(leader: ClusterNode, node: ClusterNode): Promise<void> {
  await using root = await node.root();
  const [row] = await root.query("SHOW REPLICA STATUS", quick);
  await leader.sql(`CREATE USER '${row?.["Source_User"]}'@'_%' IDENTIFIED BY 'another'`);
}

/** Waits for this warning on the node, and returns its message. */
async function named(cluster: Cluster, node: ClusterNode, name: CheckName): Promise<string> {
  return await waitFor(async () => {
    const status = await node.status();
    return status?.troubles.find((warning) => warning.name === name)?.sentence ?? null;
  }, async () => `${name} is not named:\n${await cluster.describe()}`);
}
