/** Errant transactions that are older than the cluster: listed before the adoption, resolved after it. */
import assert from "node:assert/strict";
import { poll } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { succeeded } from "../../../lib/process.ts";
import { statusLines } from "../support/agents_lab.ts";
import { ExistingTopology, replicationOf, sql } from "../support/existing_topology.ts";
import { assertSameData } from "../support/safety.ts";

const timeoutMs = 90_000;

Deno.test("errant transactions from before the adoption", async (test) => {
  await using topology = await ExistingTopology.open();
  const [diverged, primary, flushed] = [topology.db(1), topology.primary, topology.db(3)];
  await sql(diverged, "DELETE FROM shop.items LIMIT 100", "FLUSH BINARY LOGS");
  const newest = (await sql(diverged, "SHOW BINARY LOGS")).at(-1)?.["Log_name"];
  await sql(diverged, `PURGE BINARY LOGS TO '${newest}'`, "FLUSH STATUS", "FLUSH BINARY LOGS");
  await sql(diverged, "CREATE USER intruder IDENTIFIED BY 'not-to-be-shown'");
  await sql(flushed, "FLUSH STATUS");
  await topology.startAgents();
  await test.step("are listed outside a cluster, and nothing is changed", () => observed(topology));
  await test.step("stop no replica after a manual repair", async () => {
    await commitEmpty(primary, flushed, [1]);
    await xenon(topology, flushed, `cluster add ${diverged.id},${primary.id}`);
    await commitEmpty(primary, diverged, [1, 2, 3]);
    const replicates = await poll(timeoutMs, async () => {
      const { role, errant, mysql, troubles = [] } = await diverged.status() ?? {};
      const known = troubles.some(({ name }) => name === "diverged");
      return role === "FOLLOWER" && errant === "" && mysql?.receiverRunning && known || null;
    });
    assert.ok(replicates, await statusLines(topology.lab));
    const accepted = await topology.xenon(diverged, "errant", "accept");
    assert.match(accepted.stderrTail, /stays ineligible/);
    await xenon(topology, primary, `cluster switchover --yes --to ${flushed.id}`);
    await assertSameData([flushed, primary]);
  });
  const old = String((await sql(primary, "SELECT @@version AS v"))[0]?.["v"]).startsWith("5.7");
  await test.step({
    name: "are discarded by a rebuild, also if their binary log has expired",
    // MySQL 5.7 has no clone plugin.
    ignore: old,
    fn: async () => {
      await xenon(topology, primary, `errant rebuild ${diverged.id}`);
      assert.match(await xenon(topology, primary, "errant list"), /^No errant transactions/);
      await assertSameData([flushed, primary, diverged]);
    },
  });
});

async function observed(topology: ExistingTopology): Promise<void> {
  const [replica, primary] = [topology.db(1), topology.primary];
  const before = await replicationOf(primary);
  const listed = await xenon(topology, replica, `errant list --with ${primary.id} -o json`);
  const found: Record<string, string>[] = JSON.parse(listed).transactions;
  assert.deepEqual(found.map((one) => `${one["class"]} ${one["statement"]}`).sort(), [
    "data CREATE USER 'intruder'@'%' IDENTIFIED <hidden>",
    "harmless FLUSH STATUS",
    "unreadable (not in the binary log any more)",
  ]);
  const alone = await topology.xenon(replica, "errant", "show");
  assert.deepEqual(alone.ended, { how: "exit", code: 3 });
  assert.match(alone.stderrTail, /was not compared with its source/);
  const accepted = await topology.xenon(replica, "errant", "accept");
  assert.match(accepted.stderrTail, /this node is not in a cluster/);
  assert.equal((await replicationOf(primary)).gtidExecuted, before.gtidExecuted);
}

async function commitEmpty(primary: LabNode, replica: LabNode, numbers: readonly number[]) {
  const { serverUuid } = await replicationOf(replica);
  for (const number of numbers) {
    await sql(primary, `SET gtid_next = '${serverUuid}:${number}'`, "BEGIN", "COMMIT");
  }
}

async function xenon(topology: ExistingTopology, node: LabNode, command: string): Promise<string> {
  const result = await topology.xenon(node, ...command.split(" "), "--timeout", "60");
  assert.ok(succeeded(result), `${command}: ${result.stdoutTail}${result.stderrTail}`);
  return result.stdoutTail;
}
