/** The verifications that start by themselves. A fake server has no tables, so each finds equal data. */
import assert from "node:assert/strict";
import { pause } from "../../lib/real_clock.ts";
import { type AssembledCluster, clusterTest, layoutTest } from "./cluster.ts";
import type { Member } from "./member.ts";
import { waitFor } from "./wait.ts";

const often = () => ({ "verify.schedule": "15 * * * * *" });

function withData({ mysql }: Member) {
  mysql.storage.hasSchema = true;
  return {};
}

/** The states of the member's verifications, oldest first. */
async function runsOn(member: Member): Promise<readonly string[]> {
  const rows = (await member.xenon("jobs list -o tsv")).matchAll(/^\d+\tverify\t(\w+)/gm);
  return Array.from(rows, ([, state = ""]) => state).reverse();
}

function awaitRuns(member: Member, ...states: readonly string[]): Promise<unknown> {
  return waitFor(
    async () => (await runsOn(member)).join() === states.join(),
    async () => `the runs are ${await runsOn(member)}, not ${states}`,
  );
}

/** A verification waits at this member's list of tables until the result is called. */
function holdRuns({ mysql: { storage } }: Member): () => void {
  const { promise, resolve } = Promise.withResolvers<void>();
  storage.tablesListed = promise;
  return resolve;
}

async function addEmptyHost({ primary, startHost }: AssembledCluster) {
  const host = await startHost();
  const release = holdRuns(host);
  await primary.xenon(`cluster add ${host.id}`);
  await waitFor(async () => (await runsOn(primary)).includes("running"), "no run starts");
  await host.waitForStatus(({ role }) => role === "FOLLOWER");
  return { host, release };
}

clusterTest("a new cluster without data is not verified", async ({ primary }) => {
  await pause(10_000);
  assert.deepEqual(await runsOn(primary), []);
});

clusterTest("servers that start a cluster with data are compared once", async (cluster) => {
  await awaitRuns(cluster.primary, "done");
  await pause(20_000);
  assert.deepEqual(await runsOn(cluster.primary), ["done"]);
}, withData);

clusterTest("the first comparison outlasts the primary's host", async (cluster) => {
  const { primary, replicas, writable } = cluster;
  await awaitRuns(primary, "running");
  await primary.stopAgent("SIGKILL");
  primary.signalServer("SIGKILL");
  for (const member of replicas) await member.restartAgent();
  await awaitRuns(await writable(replicas), "done");
  primary.mysql.storage.tablesListed = Promise.resolve();
  await primary.startAgent();
}, (member) => (member.number === 1 && holdRuns(member), withData(member)));

clusterTest("an operator's jobs displace the comparison, which then continues", async (cluster) => {
  const { primary, replica } = cluster;
  await awaitRuns(primary, "running");
  await replica.xenon("mysql restart");
  await cluster.healthy();
  primary.mysql.storage.tablesListed = Promise.resolve();
  await primary.xenon(`cluster verify --nodes ${replica.id}`);
  assert.deepEqual(await runsOn(primary), ["canceled", "done"]);
  await awaitRuns(primary, "canceled", "done", "done");
}, (member) => (member.number === 1 && holdRuns(member), withData(member)));

clusterTest("a canceled comparison does not start again", async ({ primary }) => {
  await awaitRuns(primary, "running");
  await primary.xenon("cluster verify --cancel");
  await awaitRuns(primary, "canceled");
  await pause(20_000);
  assert.deepEqual(await runsOn(primary), ["canceled"]);
}, (member) => (member.number === 1 && holdRuns(member), withData(member)));

clusterTest("a server that joined empty takes over only after its comparison", async (cluster) => {
  const { primary, healthy } = cluster;
  withData(primary);
  const { host, release } = await addEmptyHost(cluster);
  assert.match(await primary.refusal(`switchover --to ${host.id} --yes`), /joined empty/);
  await host.restartAgent();
  assert.match(await primary.refusal(`switchover --to ${host.id} --yes`), /joined empty/);
  release();
  await healthy();
  await primary.xenon(`switchover --to ${host.id} --yes`);
});

layoutTest("2+witness", "an unverified last server needs an operator", async (cluster) => {
  const { primary, replica, writable, follow } = cluster;
  withData(primary);
  const { host, release } = await addEmptyHost(cluster);
  await primary.xenon(`cluster remove ${replica.id} --yes --wait`);
  cluster.retire(replica);
  await cluster.write();
  await primary.stopAgent("SIGKILL");
  primary.signalServer("SIGKILL");
  await pause(10_000);
  assert.equal(await host.isWritable(1_000), false);
  await follow(host, "rows_unverified");
  await writable([host]);
  release();
  await primary.startAgent();
}, () => ({ "raft.min-acknowledgements": 0 }));

clusterTest("a scheduled run waits for the end of an upgrade", async ({ primary, replica }) => {
  const install = async (version: string) => {
    replica.version = version;
    await replica.stopAgent("SIGKILL");
    replica.spawnAgent();
  };
  await install("0.9.0");
  await pause(20_000);
  assert.deepEqual(await runsOn(primary), []);
  await install(primary.version);
  await awaitRuns(primary, "done");
}, often);

layoutTest("2", "a scheduled run needs a replica that can be compared", async (cluster) => {
  const { primary, replica } = cluster;
  await replica.xenon("mysql hold --for 5m");
  await pause(20_000);
  assert.deepEqual(await runsOn(primary), []);
  await replica.xenon("mysql release");
  await awaitRuns(primary, "done");
}, () => ({ ...often(), "raft.min-acknowledgements": 0 }));

clusterTest("an empty schedule turns the scheduled runs off", async ({ primary }) => {
  await primary.xenon("config set --cluster --yes verify.schedule ");
  await pause(20_000);
  assert.deepEqual(await runsOn(primary), []);
}, often);
