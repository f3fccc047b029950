/** What a promotion waits for: an apply backlog, and a long binary log. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { fillBinaryLog, smallEventsLine } from "../../lab/profile/full_binlog.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { defaultDeadlineMs as deadlineMs, waitFor } from "../../../sandbox/wait.ts";
import { contains, parse } from "../../../mysql/gtid.ts";
import { runSteps, type Scene } from "../remedies/steps.ts";
import { backlogSteps } from "./backlog_steps.ts";
import { throttleSteps } from "./throttle_steps.ts";

const update = "UPDATE xenon_demo.counter SET n = n + 1";

Deno.test("write downtime with a backlog or a long binary log", async (test) => {
  await using cluster = await startCluster({ serverLines: [smallEventsLine] });
  const primary = await cluster.waitForPrimary();
  await primary.sql(
    "CREATE TABLE xenon_demo.counter (id INT PRIMARY KEY, n INT)",
    "INSERT INTO xenon_demo.counter VALUES (1, 0)",
  );
  await runSteps(test, cluster, {
    "status predicts the backlog of a replica that must win": predicts,
    "a replica with a long backlog yields to the restarted primary": yields,
    "a long binary log is rotated, even under a global lock": rotates,
    ...backlogSteps,
    "replicas keep their current binary log file short": keepsFilesShort,
    ...throttleSteps,
  });
});

async function predicts({ cluster, primary, replica: slow, other }: Scene): Promise<void> {
  assert.ok(await slow.catchUp(await primary.executed()));
  // The elected replica would yield to the restarted primary.
  await primary.xenonOk("mysql", "stopmonitor");
  // Updates of one row are applied in sequence, so this delay sets the rate on any machine.
  await slow.sql("SET GLOBAL binlog_group_commit_sync_delay = 200000");
  await primary.sql(...Array.from({ length: 100 }, () => update));
  // The rate is measured over the last five seconds.
  const applied = async () => Number((await slow.sql("SELECT n FROM xenon_demo.counter"))[0]?.n);
  await cluster.waitFor(async () => await applied() >= 25);
  const { crashMs = 0 } = await cluster.waitFor(async () => {
    await primary.sql(update);
    const away = (await primary.status())?.away;
    return away?.sentence.includes(slow.id) ? away : null;
  }, "status does not name the lagging replica");
  const predictedAt = performance.now();
  await other.sql("STOP REPLICA IO_THREAD");
  await other.waitForStatus(({ mysql }) => !mysql.receiverRunning);
  await primary.sql(update);
  await primary.signalServer("SIGKILL");
  await slow.waitForStatus(({ role }) => role === "LEADER");
  await other.xenonOk("mysql", "release");
  assert.equal((await cluster.waitForPrimary({ except: primary })).id, slow.id);
  const ms = performance.now() - predictedAt;
  await slow.sql("SET GLOBAL binlog_group_commit_sync_delay = 0");
  await primary.xenonOk("mysql", "startmonitor");
  assert.ok(ms > crashMs / 2 && ms < crashMs * 2, `predicted ${crashMs} ms, but it took ${ms} ms`);
  await cluster.waitHealthy();
}

async function yields({ cluster, primary, replicas }: Scene): Promise<void> {
  const delay = (micros: number) =>
    Promise.all(
      replicas.map((node) => node.sql(`SET GLOBAL binlog_group_commit_sync_delay = ${micros}`)),
    );
  await delay(500_000);
  await primary.sql(...Array.from({ length: 200 }, () => update));
  await primary.signalServer("SIGKILL");
  await primary.waitForStatus(({ role }) => role !== "LEADER");
  assert.equal((await cluster.waitForPrimary()).id, primary.id);
  await delay(0);
  await cluster.waitHealthy();
}

async function rotates({ cluster, primary, replicas }: Scene): Promise<void> {
  await primary.sql(
    "CREATE TABLE xenon_demo.large (id INT PRIMARY KEY, body LONGBLOB)",
    "INSERT INTO xenon_demo.large VALUES (1, REPEAT('x', 2000000))",
  );
  const executed = await primary.executed();
  using locks = new DisposableStack();
  for (const node of replicas) {
    assert.ok(await node.catchUp(executed));
    const lock = locks.adopt(await node.root(), (connection) => connection.destroy());
    await lock.query("FLUSH TABLES WITH READ LOCK", { deadlineMs });
    // The rotation is decided from the agent's last poll.
    await node.waitForStatus(({ mysql }) => contains(parse(mysql.executed), parse(executed)));
  }
  await primary.signalServer("SIGKILL");
  const next = await cluster.waitForPrimary({ except: primary });
  const sizes = (await next.sql("SHOW BINARY LOGS")).map((row) => Number(row["File_size"]));
  assert.deepEqual(sizes.slice(-2).map((size) => size > 2_000_000), [true, false]);
  locks.dispose();
  await cluster.waitHealthy();
}

async function keepsFilesShort({ cluster, primary, replicas }: Scene): Promise<void> {
  await fillBinaryLog(primary.sandbox, 20);
  for (const replica of replicas) assert.ok(await replica.catchUp(await primary.executed()));
  await cluster.waitApplied();
  for (const replica of replicas) await waitFor(() => hasShortFile(replica));
  assert.ok(!await hasShortFile(primary));
  await cluster.startWorkload().waitForWrites();
  await primary.xenonOk("cluster", "switchover", "--yes");
  await waitFor(() => hasShortFile(primary));
  await cluster.waitHealthy();
  await cluster.assertNothingLost();
}

async function hasShortFile(node: ClusterNode): Promise<boolean> {
  return Number((await node.sql("SHOW BINARY LOGS")).at(-1)?.["File_size"]) <= 16 * 2 ** 20;
}
