/** Scheduled events and event_scheduler follow the primary. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { advised, writeOnReplica } from "../remedies/steps.ts";
import { schedulerOf } from "../support/scheduler.ts";
import { switchOverTo } from "../support/switchover.ts";

Deno.test("events run on each primary if only the first had a scheduler", async (test) => {
  await using cluster = await startCluster({ serverLines: ["event_scheduler=OFF"] });
  const { primary, replica } = await cluster.roles();
  await primary.sql(
    "CREATE DATABASE shop",
    "CREATE TABLE shop.ran (id SERIAL, server INT UNSIGNED)",
    "SET GLOBAL event_scheduler = ON",
    "CREATE EVENT shop.e ON SCHEDULE EVERY 1 SECOND DO INSERT shop.ran SET server = @@server_id",
  );
  await awaitRecord(cluster, primary, "ON");

  await test.step("after a switchover", async () => {
    assert.doesNotMatch((await primary.xenon(["doctor"])).stdoutTail, /event_scheduler/);
    await primary.sql("SET GLOBAL log_output = 'TABLE', general_log = ON");
    await switchOverTo(cluster, replica);
    await awaitRun(cluster, replica);
    await awaitRecord(cluster, replica, "ON");
    // That would admit privileged clients, such as pt-heartbeat.
    const opened = "SELECT 1 FROM mysql.general_log WHERE argument LIKE '%super_read_only = OFF%'";
    assert.deepEqual(await primary.sql("SET GLOBAL general_log = OFF", opened), []);
  });

  await test.step("after a crash", async () => {
    await cluster.waitHealthy();
    await primary.sql("SET GLOBAL event_scheduler = OFF");
    await replica.signalServer("SIGKILL");
    await awaitRun(cluster, await cluster.waitForPrimary({ except: replica }));
  });

  await test.step("an operator's OFF stays, and the next primary reports it", () =>
    keepOff(cluster));

  await test.step("a one-time event that a crash interrupts is not repeated", () =>
    interruptOneTimeEvent(cluster));

  await test.step("a replica runs no enabled event while super_read_only is off", async () => {
    const { primary, replica } = await cluster.roles();
    const local =
      "CREATE EVENT shop.local ON SCHEDULE EVERY 1 SECOND DO INSERT shop.paid VALUES ()";
    const unlogged = ["SET sql_log_bin = 0", "SET GLOBAL event_scheduler = OFF"];
    await writeOnReplica(replica, ...unlogged, local);
    await replica.sql("SET GLOBAL event_scheduler = ON");
    const views = Array.from({ length: 60 }, (_, at) => `CREATE VIEW shop.v${at} AS SELECT 1`);
    await primary.sql("SET sql_log_bin = 0", ...views);
    await primary.xenon(["doctor", "--fix", "--yes"]);
    assert.equal((await replica.sql("TABLE shop.v59", "TABLE shop.paid")).length, 1);
    await cluster.waitFor(async () => await schedulerOf(replica) === "ON");
    await primary.sql("DROP EVENT IF EXISTS shop.local");
  });

  await test.step("a one-time event waits while the cluster is read-only", () =>
    delayEvent(cluster));

  await test.step("a replica that lacks an event keeps replicating", async () => {
    const { replica, other } = await cluster.roles();
    await writeOnReplica(other, "SET sql_log_bin = 0", "DROP EVENT shop.e");
    await switchOverTo(cluster, replica);
    await awaitRun(cluster, replica);
    assert.ok(await other.catchUp(await replica.executed()));
    await replica.sql(
      "DROP EVENT IF EXISTS shop.e",
      "CREATE EVENT shop.e ON SCHEDULE EVERY 1 SECOND DO INSERT shop.ran SET server = @@server_id",
    );
  });

  await test.step("a restart applies the OFF of all option files", async () => {
    const primary = await cluster.waitHealthy();
    await primary.xenonOk("cluster", "set", "--reset", "event_scheduler");
    await primary.sql("SET GLOBAL event_scheduler = ON");
    await awaitRecord(cluster, primary, "ON");
    await primary.xenonOk("cluster", "restart", "--yes");
    const next = await cluster.waitHealthy();
    await next.waitForStatus(({ troubles }) => troubles[0]?.name === "events_disabled");
    for (const node of cluster.nodes) assert.equal(await schedulerOf(node), "OFF");
  });

  await test.step("with master-sysvars, only a promotion starts the scheduler", () =>
    startByPromotion(cluster));
});

async function startByPromotion(cluster: Cluster): Promise<void> {
  const primary = await cluster.waitHealthy();
  for (const node of cluster.nodes) {
    const config = Deno.readTextFileSync(node.configPath);
    const setting = 'master-sysvars = "event_scheduler=ON"';
    Deno.writeTextFileSync(node.configPath, config.replace("[mysql]", `$&\n${setting}`));
    await node.xenonOk("config", "reload");
  }
  await primary.xenonOk("cluster", "restart", "--yes");
  const next = await cluster.waitHealthy();
  await awaitRun(cluster, next);
  for (const node of cluster.nodes) {
    assert.equal(await schedulerOf(node), node === next ? "ON" : "OFF");
  }
}

async function interruptOneTimeEvent(cluster: Cluster): Promise<void> {
  const { primary } = await cluster.roles();
  await primary.sql(
    "CREATE TABLE shop.paid (id SERIAL)",
    "CREATE EVENT shop.once ON SCHEDULE AT NOW() + INTERVAL 8 SECOND " +
      "DO BEGIN INSERT shop.paid VALUES (); DO SLEEP(600); END",
  );
  const payments = async (node: ClusterNode) => (await node.sql("TABLE shop.paid")).length;
  await cluster.waitFor(async () => await payments(primary) > 0);
  const plan = () => primary.xenonOk("cluster", "switchover", "--dry-run");
  await cluster.waitFor(async () => /event\s+shop\.once/.test(await plan()), "no warning names it");
  const recorded =
    "SELECT 1 FROM information_schema.USER_ATTRIBUTES WHERE INSTR(ATTRIBUTE, 'overdue')";
  await cluster.waitFor(async () => (await primary.sql(recorded)).length > 0);
  await primary.signalServer("SIGKILL");
  const next = await cluster.waitForPrimary({ except: primary });
  await advised(cluster, next, "events_disabled");
  await awaitRun(cluster, next);
  await primary.waitForStatus(({ mysql }) => mysql.applierRunning && mysql.receiverRunning);
  await switchOverTo(cluster, primary);
  const { message } = await advised(cluster, primary, "events_disabled");
  await primary.sql(/DROP EVENT .*`/.exec(message)?.[0] ?? assert.fail(message));
  await cluster.waitHealthy();
  await primary.waitForStatus(({ troubles }) => troubles.length === 0);
  assert.equal(await payments(primary), 1);
}

async function delayEvent(cluster: Cluster): Promise<void> {
  const primary = await cluster.waitHealthy();
  await primary.sql(
    "CREATE EVENT shop.due ON SCHEDULE AT NOW() + INTERVAL 4 SECOND DO INSERT shop.paid VALUES ()",
    "ALTER EVENT shop.e DISABLE",
  );
  await primary.xenonOk("cluster", "read-only");
  await primary.sql("DO SLEEP(5)");
  await primary.xenonOk("cluster", "read-write");
  await cluster.waitFor(async () => (await primary.sql("TABLE shop.paid")).length === 2);
  await primary.sql("ALTER EVENT shop.e ENABLE", "DO SLEEP(6)");
}

async function awaitRecord(cluster: Cluster, node: ClusterNode, value: string): Promise<void> {
  const sql = "SELECT 1 FROM information_schema.USER_ATTRIBUTES " +
    `WHERE ATTRIBUTE->>'$.xenon_events.scheduler.value' = '${value}' ` +
    "AND INSTR(ATTRIBUTE, @@server_uuid)";
  await cluster.waitFor(async () => (await node.sql(sql)).length > 0, `${value} was not recorded`);
}

async function awaitRun(cluster: Cluster, node: ClusterNode): Promise<void> {
  const count = async () =>
    (await node.sql("SELECT 1 FROM shop.ran WHERE server = @@server_id")).length;
  const before = await count();
  await cluster.waitFor(async () => await count() > before, "the event does not run");
}

async function keepOff(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  await primary.sql("SET GLOBAL event_scheduler = OFF");
  await replica.sql("SET GLOBAL event_scheduler = ON");
  await awaitRecord(cluster, primary, "OFF");
  assert.deepEqual((await primary.status())?.troubles, []);
  await primary.sql("SET GLOBAL event_scheduler = ON");
  await awaitRecord(cluster, primary, "ON");
  // The switchover precedes the next periodic record.
  await primary.sql("SET GLOBAL event_scheduler = OFF");
  await switchOverTo(cluster, replica);
  await replica.waitForStatus(({ troubles }) => troubles[0]?.name === "events_disabled");
  await replica.xenonOk("cluster", "set", "event_scheduler=ON");
  await awaitRun(cluster, replica);
  await replica.waitForStatus(({ troubles }) => troubles.length === 0);
}
