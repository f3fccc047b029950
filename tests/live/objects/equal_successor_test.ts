/** A replica that lacks objects of the primary is not promoted, and one with other rows is not read. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { writeOnReplica } from "../remedies/steps.ts";
import { waitForWarning } from "../support/reports.ts";

const unlogged = "SET sql_log_bin = 0";
const trigger =
  "CREATE TRIGGER app.doubles BEFORE INSERT ON app.t FOR EACH ROW SET NEW.n = 2 * NEW.n";

async function refusal(node: ClusterNode, line: string): Promise<string> {
  const { ended, stdoutTail, stderrTail } = await node.xenon(line.split(" "));
  assert.deepEqual(ended, { how: "exit", code: 1 }, stdoutTail + stderrTail);
  return stdoutTail + stderrTail;
}

async function takesReads({ id }: ClusterNode, path: string): Promise<boolean> {
  return (await fetch(`http://${id}${path}`, { method: "HEAD" })).ok;
}

Deno.test("only an equal member takes over the primary's writes and reads", async (test) => {
  await using cluster = await startCluster();
  const { primary, replica, other } = await cluster.roles();
  await primary.sql("CREATE DATABASE app", "CREATE TABLE app.t (id INT KEY, n INT)");
  await cluster.waitApplied();

  await test.step("an index or an account that the replicas get first is no obstacle", async () => {
    const statements = [unlogged, "CREATE INDEX n ON app.t (n)", "CREATE USER local@localhost"];
    for (const node of [replica, other]) await writeOnReplica(node, ...statements);
    await primary.xenonOk("switchover", "--dry-run", "--no-warm");
    await primary.sql(...statements);
  });

  const isRefused =
    await test.step("a trigger and a constraint prevent each planned switchover", async () => {
      await primary.sql(unlogged, trigger, "CREATE UNIQUE INDEX once ON app.t (n)");
      assert.match(await refusal(primary, "switchover"), /app\.t\b.*app\.doubles.*--force/s);
      await primary.sql(unlogged, "DROP INDEX once ON app.t");
      assert.match(await refusal(primary, "mysql stop"), /app\.doubles/);
      assert.match(await refusal(primary, "raft disable"), /app\.doubles/);
      assert.match(await refusal(replica, "raft trytoleader"), /app\.doubles.*doctor --fix/s);
      assert.match(await refusal(primary, "cluster verify"), /app\.doubles/);
      await primary.xenonOk("switchover", "--dry-run", "--no-warm", "--force");
    });

  if (!isRefused) return;
  // Among equal members, the one with the lower address would be chosen.
  const [lacking, equal] = replica.id < other.id ? [replica, other] : [other, replica];

  await test.step("a failover prefers the member that has the trigger", async () => {
    await writeOnReplica(equal, unlogged, trigger);
    const plan = await primary.xenonOk("switchover", "--dry-run", "--no-warm", "-o", "json");
    assert.equal(JSON.parse(plan).to, equal.id);
    await cluster.waitHealthy();
    await waitForWarning(lacking, "objects_differ");
    await primary.signalServer("SIGKILL");
    await cluster.waitFor(async () => await lacking.isWritable() || await equal.isWritable());
    await equal.sql("INSERT app.t VALUES (1, 21)");
    assert.equal((await equal.sql("SELECT n FROM app.t"))[0]?.n, 42);
    await cluster.waitHealthy();
  });

  await test.step("a diverged replica takes no reads", async () => {
    assert.ok(await takesReads(primary, "/replica"));
    await writeOnReplica(primary, "DELETE FROM app.t");
    await waitForWarning(primary, "diverged");
    await cluster.waitFor(async () => !await takesReads(primary, "/replica"));
    assert.equal(await takesReads(primary, "/reader?stale"), false);
  });

  await test.step("after the advised repair, the switchover is accepted", async () => {
    await lacking.xenon(["doctor", "--fix", "--yes"]);
    await lacking.xenonOk("switchover", "--to", lacking.id, "--no-warm");
  });
});
