/** What the commands and agents report about a member that runs another version. */
import assert from "node:assert/strict";
import { pause } from "../../lib/real_clock.ts";
import { clusterTest } from "./cluster.ts";
import type { Member } from "./member.ts";

/** The result undoes it. The agent is killed, so that a primary does not switch over. */
async function install(member: Member, version: string): Promise<() => Promise<unknown>> {
  const before = member.version;
  member.version = version;
  await member.stopAgent("SIGKILL");
  member.spawnAgent();
  await pause(20_000);
  return () => install(member, before);
}

clusterTest("agent_versions_differ", async ({ primary, replica }) => {
  const names = async (member: Member) => (await member.findings()).map(({ name }) => name);
  const before = await names(primary);
  const undo = await install(replica, "0.9.0");
  await primary.xenon("cluster status --wait");
  assert.match(await primary.xenon("version --all"), /0\.9\.0/);
  assert.match(await primary.xenon("why"), /all nodes are healthy/);
  for (const member of [primary, replica]) {
    const added = (await names(member)).filter((name) => !before.includes(name));
    assert.deepEqual(added, ["agent_versions_differ"]);
  }
  await primary.repair("agent_versions_differ", /finish the upgrade/, undo);
});

clusterTest("agent_older", async ({ primary, replica }) => {
  const undo = await install(replica, "0.8.0");
  const advice = /runs xenon 0\.8\.0: install 0\.9\.0 on it first/;
  const reports = ["status", "cluster status", "why", "doctor", "version --all"];
  for (const command of [...reports, "cluster status --wait --timeout 1", "switchover --yes"]) {
    const text = (await primary.refusal(command)).replace(/\s+/g, " ");
    assert.match(text, advice, command);
    assert.doesNotMatch(text, /unreachable|last seen|--replace/, command);
  }
  assert.equal((await primary.json("why")).verdict.name, "writes_open");
  assert.equal(primary.log().split(advice).length, 2, "it is logged once");
  await primary.repair("agent_older", advice, undo);
});

clusterTest("agent_older: a primary that is too old is not replaced by force", async (cluster) => {
  const { primary, replica, other } = cluster;
  await primary.xenon("cluster pause");
  const undos = [await install(other, "0.8.0"), await install(primary, "0.8.0")];
  const { verdict, advice } = await replica.json("why");
  assert.equal(verdict.name, "member_too_old");
  assert.deepEqual(advice.map(({ name }: { name: string }) => name), [
    "agent_older",
    "agent_older",
  ]);
  assert.doesNotMatch(await replica.refusal("status"), /unreachable|no primary|no quorum/i);
  const id = (await replica.status())?.cluster;
  const forced = `cluster failover --to ${replica.id} --allow-data-loss --cluster ${id}`;
  assert.match(await replica.refusal(forced), /install 0\.9\.0 on it first/);
  for (const undo of undos) await undo();
  await replica.xenon("cluster resume");
});
