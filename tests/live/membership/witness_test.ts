/** Two servers get a witness under writes, fail over, and replace the witness. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { describeResult } from "../../../lib/process.ts";
import { naming } from "../support/reports.ts";

Deno.test("a witness joins two servers under writes, and they then survive the loss of one", async () => {
  await using cluster = await startCluster({ size: 2 });
  const witness = await cluster.startNode({ witness: true });
  const other = await cluster.startNode({ witness: true });
  const leader = await cluster.waitForPrimary();
  const second = cluster.nodes.find((node) => node !== leader)!;
  const workload = cluster.startWorkload({ writers: 4, everyMs: 20 });
  await workload.waitForWrites();

  assert.match(await second.xenonOk("cluster", "add", witness.id, "--wait"), /joined as witness/);
  await leader.waitForStatus((status) => status.quorum.n === 3 && status.witness === witness.id);
  await leader.waitForStatus((status) => status.margin.losses === 1);
  // Under an unsettled list, the replica would need the vote of the leader too.
  const stored = Deno.readTextFileSync(`${second.stateDirectory}/state.json`);
  assert.doesNotMatch(stored, /"unsettled":\s*true/);

  await leader.signalServer("SIGKILL");
  await second.waitForStatus((status) => status.role === "LEADER" && status.promotion === "");
  await workload.waitForWrites();

  // Its host is permanently lost.
  await witness.stopAgent("SIGKILL");
  const replaced = await second.xenonOk("cluster", "add", other.id, "--wait");
  assert.match(replaced, naming(witness.id, "witness"));
  await second.waitForStatus((status) => status.quorum.n === 3 && status.witness === other.id);
  await workload.waitForWrites();
  await cluster.waitHealthy();
  await cluster.assertNothingLost();

  await settingForAll([leader, second, other]);

  assert.match(
    await second.xenonOk("cluster", "remove", other.id, "--wait"),
    /it stops voting\n[^]*Two voters/,
  );
  await second.waitForStatus((status) => status.quorum.n === 2 && status.members.length === 2);
});

/** One command writes the setting to each node's config file, and keeps the rest of the file. */
async function settingForAll(nodes: readonly [ClusterNode, ...ClusterNode[]]): Promise<void> {
  const texts = () => nodes.map((node) => Deno.readTextFileSync(node.configPath));
  const before = texts();
  const words = ["config", "set", "log.level", "DEBUG", "--cluster", "--yes"];
  const result = await nodes[0].xenon(words);
  assert.deepEqual(result.ended, { how: "exit", code: 0 }, describeResult(result));
  assert.match(
    result.stdoutTail,
    /log\.level: "INFO" -> "DEBUG", effective immediately\nWritten on /,
  );
  assert.deepEqual(texts().map((text) => text.replace('level = "DEBUG"\n', "")), before);
  const refused = await nodes[0].xenon([
    "config",
    "set",
    "raft.election-timeout",
    "200",
    "--cluster",
  ]);
  assert.match(refused.stderrTail, /nothing was changed/);
}
