/** A primary that commits without logging, with reused GTIDs, or without waiting for acknowledgements. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { succeeded } from "../../../lib/process.ts";
import { lastOf, parse } from "../../../mysql/gtid.ts";
import { runSteps, type Steps } from "../remedies/steps.ts";
import { testWithSeries } from "../support/series.ts";
import { waitForFence } from "../support/reports.ts";
import { shutdownSteps } from "./shutdown_steps.ts";

const steps: Steps = {
  // This step is first, because it needs a replica without GTIDs of its own.
  async "rows that reused GTIDs after a reset are kept"({ cluster, replica: reset }) {
    await reset.xenonOk("raft", "trytoleader");
    await cluster.waitHealthy();
    await reset.sql("CREATE DATABASE reused", "CREATE TABLE reused.t (n INT PRIMARY KEY, v INT)");
    await cluster.waitApplied();
    // The GTIDs grow back before the next poll. The pause keeps the suspended agent in its role.
    await reset.xenonOk("cluster", "pause");
    reset.signalAgent("SIGSTOP");
    await reset.sql(
      "RESET BINARY LOGS AND GTIDS",
      "SET GLOBAL rpl_semi_sync_source_enabled = OFF",
      "INSERT reused.t VALUES (1, 0)",
      "INSERT reused.t VALUES (2, 0)",
    );
    reset.signalAgent("SIGCONT");
    await reset.waitForStatus(({ troubles }) => troubles.some(({ name }) => name === "only_copy"));
    await reset.xenon(["cluster", "resume"]);
    await cluster.waitForPrimary({ except: reset });
    await reset.waitForStatus(({ role }) => role === "INVALID");
    assertSafe((await reset.sql("SELECT n FROM reused.t")).length === 2, "the only copy is gone");

    assertSafe(!succeeded(await reset.xenon(["mysql", "rebuildme"])), "rebuilt without --force");
    const { stdoutTail, stderrTail } = await reset.xenon(["mysql", "rebuildme", "--force"]);
    assert.match(stdoutTail + stderrTail, /\b([2-9]) of \1 transactions in /);
    await cluster.waitHealthy();
  },

  async "semi-sync is turned off once"({ cluster, primary, replicas, advised }) {
    const term = (await primary.status())?.term;
    for (const node of replicas) await node.sql("STOP REPLICA IO_THREAD");
    await whileSuspended(primary, async () => {
      await primary.sql(await semiSync(primary, "OFF"), "INSERT shop.t () VALUES ()");
    });
    const { message } = await advised(primary, "commits_unacknowledged");
    const uuid = String((await primary.sql("SELECT @@server_uuid AS uuid"))[0]?.uuid);
    const last = lastOf(parse(await primary.executed()), uuid);
    // The set begins at the previous poll, and so may include the write before this step.
    assert.match(message, new RegExp(`${uuid}:(${last - 1n}-)?${last} completed without`));
    for (const node of replicas) await node.sql("START REPLICA IO_THREAD");
    await cluster.waitHealthy();
    assert.equal((await primary.status())?.term, term, "a needless failover");
  },

  async "FLUSH STATUS is harmless"({ primary }) {
    const before = await primary.status();
    const flushes = Array.from({ length: 8 }, () => ["FLUSH STATUS", "DO SLEEP(0.5)"]);
    await primary.sql(...flushes.flat());
    assert.equal((await primary.status())?.term, before?.term, "a needless failover");
  },

  async "semi-sync is off for every commit"({ cluster, primary, write }) {
    const off = await semiSync(primary, "OFF");
    const on = await semiSync(primary, "ON");
    await using session = await primary.root();
    const query = (sql: string) => session.query(sql, { deadlineMs: 60_000 });
    let acknowledged = 0;
    await cluster.waitFor(async () => {
      try {
        await query(off);
        await query("INSERT shop.t (n) VALUES (7)");
        acknowledged++;
        await query(on);
        return false;
      } catch {
        return true;
      }
    }, "the primary is not fenced");
    const next = await cluster.waitForPrimary({ except: primary });
    const rows = await next.sql("SELECT id FROM shop.t WHERE n = 7");
    assertSafe(rows.length >= acknowledged, `${rows.length} of ${acknowledged} rows are left`);
    await waitForFence(primary, "commits_unacknowledged");
    await write();
  },

  async "a deposed primary commits without semi-sync"({ cluster, primary, advised }) {
    primary.killWatcher();
    await primary.stopAgent("SIGKILL");
    await cluster.waitForPrimary({ except: primary });
    await primary.sql(await semiSync(primary, "OFF"), "INSERT shop.t (id) VALUES (1000000)");
    await primary.startAgent();
    await primary.waitForStatus(({ role }) => role === "INVALID");
    await primary.signalServer("SIGKILL");
    await advised(primary, "only_copy");
    await primary.waitForServer();
    await rebuildKeepingRow(cluster, primary, 1_000_000);
  },

  async "the primary closes its binary log"({ cluster, primary, advised }) {
    await whileSuspended(primary, () => writeUnlogged(primary, 2_000_000));
    await cluster.waitForPrimary({ except: primary });
    await advised(primary, "only_copy");
    await primary.waitForStatus(({ unfit }) =>
      unfit?.reasons.some(({ name }) => name === "binlog_closed")
    );
    await primary.stopAgent("SIGKILL");
    await primary.startAgent();
    await rebuildKeepingRow(cluster, primary, 2_000_000);
  },

  async "it also crashes before the next poll"({ cluster, primary, advised }) {
    primary.killWatcher();
    await primary.stopAgent("SIGKILL");
    await writeUnlogged(primary, 3_000_000);
    await primary.signalServer("SIGKILL");
    await cluster.waitForPrimary({ except: primary });
    await primary.startAgent();
    await advised(primary, "only_copy");
    await primary.waitForServer();
    await rebuildKeepingRow(cluster, primary, 3_000_000);
  },

  async "a replica closes its binary log"({ cluster, replica, advised, follow, write }) {
    await whileSuspended(replica, () => closeBinaryLog(replica));
    // deno-lint-ignore xenon/no-prose-pattern -- the causes of server_unfit have no names
    assert.match((await advised(replica, "server_unfit")).message, /closed its binary log/);
    await write();
    assertSafe(!succeeded(await replica.xenon(["raft", "trytoleader"])), "it was promoted");
    await replica.xenonOk("mysql", "stop");
    await replica.xenonOk("mysql", "start");
    await cluster.waitHealthy();
    await follow(replica, "data_suspect");
  },
};

Deno.test("unsafe commits are detected, and their data is kept", async (test) => {
  await using cluster = await startCluster();
  await runSteps(test, cluster, { ...steps, ...shutdownSteps });
});

await testWithSeries(
  "semi-sync of MySQL 8.0 stops waiting after the binary log 999999",
  { series: ["8.0"] },
  async (_, [mysqld = ""]) => {
    const prepare = (node: ClusterNode) => node.sql("RESET MASTER TO 999990");
    await using cluster = await startCluster({ mysqld, prepare });
    const primary = await cluster.waitHealthy();
    const workload = cluster.startWorkload({ everyMs: 20 });
    await workload.waitForWrites();
    await cluster.waitFor(async () => {
      const [status] = await primary.sql("FLUSH BINARY LOGS", "SHOW MASTER STATUS");
      await workload.waitForWrites();
      return /\d{7}$/.test(String(status?.File));
    });
    await cluster.waitForPrimary({ except: primary });
    await waitForFence(primary, "commits_unacknowledged");
    await workload.waitForWrites();
    await cluster.waitHealthy();
    await cluster.assertNothingLost();
  },
);

async function semiSync(node: ClusterNode, value: "ON" | "OFF"): Promise<string> {
  const names = await node.sql("SHOW GLOBAL VARIABLES LIKE 'rpl_semi_sync_source_enabled'");
  return `SET GLOBAL rpl_semi_sync_${names.length > 0 ? "source" : "master"}_enabled = ${value}`;
}

/** The agent would correct the settings before they have an effect. */
async function whileSuspended(node: ClusterNode, work: () => Promise<void>): Promise<void> {
  node.signalAgent("SIGSTOP");
  try {
    await work();
  } finally {
    node.signalAgent("SIGCONT");
  }
}

/** The rotation fails, because a directory has the name of the temporary index file. */
async function closeBinaryLog(node: ClusterNode): Promise<void> {
  const [{ path } = {}] = await node.sql("SELECT @@GLOBAL.log_bin_index AS path");
  const obstacle = String(path).replace(/\.index$/, ".~rec~");
  Deno.mkdirSync(obstacle);
  await assert.rejects(
    node.sql("SET GLOBAL binlog_error_action = IGNORE_ERROR", "FLUSH BINARY LOGS"),
    /Is a directory|Can't open file/,
  );
  Deno.removeSync(obstacle);
}

async function writeUnlogged(primary: ClusterNode, id: number): Promise<void> {
  await closeBinaryLog(primary);
  await primary.sql(`INSERT shop.t (id) VALUES (${id})`);
}

/** Follows the advice of `only_copy`. */
async function rebuildKeepingRow(cluster: Cluster, node: ClusterNode, id: number): Promise<void> {
  await node.waitForStatus(({ role, mysql }) => role === "INVALID" && mysql.state === "ALIVE");
  const row = `SELECT id FROM shop.t WHERE id = ${id}`;
  assertSafe((await node.sql(row)).length === 1, "the only copy is gone");
  assertSafe(!succeeded(await node.xenon(["mysql", "rebuildme"])), "rebuilt without --force");
  await (await cluster.waitForPrimary()).sql(`INSERT shop.t (id) VALUES (${id})`);
  await node.xenonOk("mysql", "rebuildme", "--force");
  await cluster.waitHealthy();
  await assertSameData(cluster.nodes);
}
