/** A host is replaced during an outage, by the commands that `xenon why` and `xenon join` print. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { outputOf } from "../../../sandbox/cluster_node.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { advised, editConfig, runCommand, why } from "./steps.ts";

/** The former primary does not return. */
export async function replaceHost(cluster: Cluster): Promise<void> {
  const { primary, replica, other } = await cluster.roles();
  await cluster.startWorkload({ everyMs: 20 }).waitForWrites();
  await cluster.assertNothingLost();
  const newHost = async () => {
    const node = await cluster.addNode();
    await node.startServer();
    const { socket, mysqld, myCnfPath } = node.sandbox;
    Deno.removeSync(node.configPath);
    const stdin = await replica.xenonOk("invite", node.id);
    const { stderrTail } = await node.xenon([
      ...["join", "--replace", primary.id, "--mysql-port", `${node.address.mysqlPort}`],
      ...["--mysql-socket", socket, "--mysqld", mysqld, "--defaults-file", myCnfPath],
      ...["--mysql-passwd-file", `${cluster.directory}/root.password`],
    ], { stdin });
    assert.match(stderrTail, /xenon why .* xenon join/);
    editConfig(
      node,
      (text) => text.replace("[raft]\n", `$&meta-datadir = "${node.stateDirectory}"\n`),
    );
    assert.ok(Deno.readTextFileSync(node.configPath).includes(node.stateDirectory));
    await cluster.startAgents([node]);
    return node;
  };
  await Promise.all([primary.kill(), other.kill()]);
  const { fix } = await advised(cluster, replica, "forced_failover");
  assert.ok(
    (await advised(cluster, primary, "host_replacement")).message.includes(
      `join --replace ${primary.id}`,
    ),
  );
  const node = await newHost();
  await runCommand(replica, fix);
  assert.equal((await advised(cluster, replica, "voters_few")).fix, "xenon invite HOST");
  assert.match(outputOf(await node.xenon(["join", "--replace", primary.id])), /is a member/);
  await other.startAgent();
  await other.waitForStatus(({ sentence }) => sentence.includes("to rejoin"));
  await replica.xenonOk("cluster", "add", other.id, "--wait");
  await cluster.waitFor(async () => {
    const { verdict, advice } = await why(replica);
    return verdict.name === "writes_open" && advice.length === 0;
  });
  await assertSameData([replica, other, node]);
}
