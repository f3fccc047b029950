/** Errant transactions that are older than the cluster: listed before the adoption, resolved after it. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { succeeded } from "../../../lib/process.ts";
import { ExistingTopology, replicationOf } from "../support/existing_topology.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { naming } from "../support/reports.ts";

Deno.test("errant transactions from before the adoption", async (test) => {
  await using topology = await ExistingTopology.open();
  const diverged = topology.db(1);
  const primary = topology.primary;
  const flushed = topology.db(3);
  await diverged.sql("DELETE FROM shop.items LIMIT 100", "FLUSH BINARY LOGS");
  const newest = (await diverged.sql("SHOW BINARY LOGS")).at(-1)?.["Log_name"];
  await diverged.sql(`PURGE BINARY LOGS TO '${newest}'`, "FLUSH STATUS", "FLUSH BINARY LOGS");
  await diverged.sql("CREATE USER intruder IDENTIFIED BY 'not-to-be-shown'");
  await flushed.sql("FLUSH STATUS");
  await topology.startAgents();
  await test.step("are listed outside a cluster, and nothing is changed", () => observed(topology));
  await test.step("stop no replica after a manual repair", async () => {
    await commitEmpty(primary, flushed, [1]);
    await xenon(flushed, `cluster add ${diverged.id},${primary.id}`);
    await commitEmpty(primary, diverged, [1, 2, 3]);
    await topology.cluster.waitFor(async () => {
      const { role, errant, mysql, troubles = [] } = await diverged.status() ?? {};
      const known = troubles.some(({ name }) => name === "diverged");
      return role === "FOLLOWER" && errant === "" && mysql?.receiverRunning && known;
    });
    const accepted = await diverged.xenon(["errant", "accept"]);
    assert.match(accepted.stderrTail, /stays ineligible/);
    await xenon(primary, `cluster switchover --yes --to ${flushed.id}`);
    await assertSameData([flushed, primary]);
  });
  const old = String((await primary.sql("SELECT @@version AS v"))[0]?.["v"]).startsWith("5.7");
  await test.step({
    name: "are discarded by a rebuild, also if their binary log has expired",
    // MySQL 5.7 has no clone plugin.
    ignore: old,
    fn: async () => {
      await xenon(primary, `errant rebuild ${diverged.id}`);
      assert.match(await xenon(primary, "errant list"), /^No errant transactions/);
      await assertSameData([flushed, primary, diverged]);
    },
  });
});

async function observed(topology: ExistingTopology): Promise<void> {
  const replica = topology.db(1);
  const primary = topology.primary;
  const before = await replicationOf(primary);
  const listed = await xenon(replica, `errant list --with ${primary.id} -o json`);
  const found: Record<string, string>[] = JSON.parse(listed).transactions;
  const shown = found.map((one) =>
    one["class"] === "unreadable" ? "unreadable" : `${one["class"]} ${one["statement"]}`
  );
  assert.deepEqual(shown.sort(), [
    "data CREATE USER 'intruder'@'%' IDENTIFIED <hidden>",
    "harmless FLUSH STATUS",
    "unreadable",
  ]);
  const alone = await replica.xenon(["errant", "show"]);
  assert.deepEqual(alone.ended, { how: "exit", code: 3 });
  assert.match(alone.stderrTail, naming(replica.id, "--with"));
  const accepted = await replica.xenon(["errant", "accept"]);
  assert.match(accepted.stderrTail, /next: run xenon cluster add/);
  assert.equal((await replicationOf(primary)).gtidExecuted, before.gtidExecuted);
}

async function commitEmpty(primary: ClusterNode, replica: ClusterNode, numbers: readonly number[]) {
  const { serverUuid } = await replicationOf(replica);
  for (const number of numbers) {
    await primary.sql(`SET gtid_next = '${serverUuid}:${number}'`, "BEGIN", "COMMIT");
  }
}

async function xenon(
  node: ClusterNode,
  command: string,
): Promise<string> {
  const result = await node.xenon([...command.split(" "), "--timeout", "60"]);
  assert.ok(succeeded(result), `${command}: ${result.stdoutTail}${result.stderrTail}`);
  return result.stdoutTail;
}
