/** A standby of three loses no row when its plain source is changed, restored or lost. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import {
  followArguments,
  standbyAccount,
  standbyAccountSql,
  startEmptySite,
  waitForLeader,
} from "../../lab/sites.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import {
  expectCommand,
  insertRows,
  runSteps,
  shopSql,
  takeSnapshot,
  waitForFailure,
} from "./steps.ts";

const promote = ["cluster", "promote"];
const follows = { output: /read-only standby of/ };

interface Setup {
  readonly site: Cluster;
  readonly source: ClusterNode;
  readonly replica: ClusterNode;
}

Deno.test("a standby of a plain server", async (test) => {
  await using plain = await startCluster({
    size: 2,
    bootstrap: false,
    serverLines: ["plugin_load_add = mysql_clone.so"],
  });
  await using site = await startEmptySite();
  const [source, replica] = plain.nodes;
  assert.ok(source && replica);
  await source.sql("SET GLOBAL read_only = OFF", ...standbyAccountSql, ...shopSql);
  const primary = await site.waitForPrimary();
  for (const node of [replica, primary]) {
    await node.sql(
      `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = ${source.address.mysqlPort}, SOURCE_SSL = 1, ` +
        `SOURCE_USER = 'standby', SOURCE_PASSWORD = '${standbyAccount.password}', SOURCE_AUTO_POSITION = 1`,
      "START REPLICA",
    );
    assert.ok(await node.catchUp(await source.executed()));
  }
  await primary.sql("STOP REPLICA", "RESET REPLICA ALL");
  await expectCommand(site, await followArguments(site, source.mysql), follows);
  await runSteps(test, { site, source, replica }, {
    "rows that --replace discards arrive again from a lagging replica": moveToReplica,
    "a replica's writable source prevents a promotion": refuseWriters,
    "reused GTIDs are found without error 1236, and stay known after a failover": reuseGtids,
  });
});

async function moveToReplica({ site, source, replica }: Setup): Promise<void> {
  await replica.sql("STOP REPLICA");
  await insertRows(source, 0);
  await assertSameData([source, ...site.nodes]);
  const follow = await followArguments(site, replica.mysql);
  await expectCommand(site, follow, { code: 1, output: /20 transactions.*--replace/ });
  await expectCommand(site, [...follow, "--replace"], follows);
  await expectCommand(site, ["cluster", "switchover", "--yes"], { output: /complete/ });
  await insertRows(source, 20);
  await replica.sql("START REPLICA");
  await assertSameData([source, ...site.nodes]);
}

async function refuseWriters({ site, source, replica }: Setup): Promise<void> {
  await replica.sql("STOP REPLICA", "CHANGE REPLICATION FILTER REPLICATE_IGNORE_DB = (shop)");
  await expectCommand(site, promote, {
    code: 1,
    output: /omits changes.*the source of .* is writable/,
  });
  await source.kill();
  const advice = /run "(STOP REPLICA.*?)" on/;
  const [, sql = ""] =
    advice.exec(await expectCommand(site, promote, { code: 1, output: advice })) ?? [];
  await replica.sql(...sql.split("; "));
  await expectCommand(site, [...promote, "--dry-run"], { output: /Would stop[^]*not compared/ });
  await replica.sql("SET GLOBAL read_only = OFF");
}

async function reuseGtids({ site, replica }: Setup): Promise<void> {
  const account = (state: string) =>
    replica.sql("SET sql_log_bin = 0", `ALTER USER standby ACCOUNT ${state}`);
  await account("LOCK");
  const restore = await takeSnapshot(replica);
  await account("UNLOCK");
  // The lost transactions are still in the relay log when the source returns.
  const leader = await waitForLeader(site);
  await using lock = await leader.root();
  await lock.query("LOCK TABLES shop.item READ", { deadlineMs: 60_000 });
  await insertRows(replica, 200);
  await site.waitFor(async () => {
    const [channel] = await leader.sql("SHOW REPLICA STATUS FOR CHANNEL 'xenon_upstream'");
    return /:1-20\b/.test(String(channel?.["Retrieved_Gtid_Set"]));
  });
  await restore();
  await insertRows(replica, 300, 40);
  await account("UNLOCK");
  await leader.waitForStatus(({ upstream }) => upstream?.channel?.error?.includes("applying"));
  await lock.close();
  await site.waitFor(() => site.nodes.every((node) => node.state().includes("has reused")));
  // Only the stored record can show it now.
  await replica.sql("FLUSH BINARY LOGS", "PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY");
  await leader.signalServer("SIGKILL");
  await waitForFailure(await waitForLeader(site, leader), /has reused/);
  await expectCommand(site, promote, { code: 1, output: /has reused.*--replace/ });
}
