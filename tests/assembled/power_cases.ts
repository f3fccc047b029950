/** The primary loses power before a replica has recovered from its own power failure. */
import assert from "node:assert/strict";
import { type AssembledCluster, clusterTest, layoutTest } from "./cluster.ts";
import type { Member } from "./member.ts";
import { waitFor } from "./wait.ts";

async function losePowerInTurn({ primary, replica, write }: AssembledCluster): Promise<void> {
  replica.host.losePower();
  await write();
  primary.host.losePower();
  await replica.startAgent();
}

clusterTest(
  "after two power failures in turn, the election needs the last primary",
  async (cluster) => {
    const { primary, replica, other, replicas, advised } = cluster;
    await losePowerInTurn(cluster);
    await other.waitForStatus(({ term }) => term > 3);
    for (const member of replicas) assert.equal((await member.status())?.leader, "");
    const status = (await other.refusal("status")).replaceAll("\n", " ");
    assert.match(status, RegExp(`db2 may have lost some. The election also needs .*${primary.id}`));
    await advised(replica, "transactions_uncertain");
    await primary.startAgent();
  },
);

clusterTest("a partitioned former primary still serves reads after its fence", async (cluster) => {
  const { primary, replicas, partition, heal, writable, write } = cluster;
  partition([primary]);
  await writable(replicas);
  await waitFor(async () => {
    const [row] = await primary.sql("SELECT @@super_read_only AS fenced").catch(() => []);
    return Number(row?.fenced) === 1;
  }, "it is not fenced");
  assert.equal((await primary.sql("SELECT @@read_only")).length, 1);
  await assert.rejects(primary.sql("INSERT shop.t VALUES ('stale')"), { errno: 1290 });
  heal();
  await write();
});

clusterTest("with sync_relay_log = 1, the two replicas suffice", async (cluster) => {
  await losePowerInTurn(cluster);
  await cluster.writable(cluster.replicas);
  await cluster.primary.startAgent();
}, ({ mysql }) => {
  Deno.writeTextFileSync(mysql.paths.defaultsFile, "[mysqld]\nsync_relay_log=1\n", {
    append: true,
  });
  return {};
});

layoutTest("5", "three replicas elect a primary after two hosts lose power", async (cluster) => {
  const { primary, replica, writable } = cluster;
  for (const { host } of [replica, primary]) host.losePower();
  await writable(cluster.replicas);
  await cluster.write();
  await Promise.all([primary.startAgent(), replica.startAgent()]);
});

clusterTest("a forced failover says that it makes an idle member a voter", async (cluster) => {
  const { primary, replica, other: idle, advised, write } = cluster;
  await primary.xenon(`cluster remove ${idle.id} --yes --wait`);
  const restoreConfig = idle.editConfig({ "raft.super-idle": true });
  await idle.restartAgent();
  await primary.xenon(`cluster addidle ${idle.id} --wait`);
  replica.host.losePower();
  await write();
  const lastWrite = ({ mysql }: Member) => mysql.storage.binaryLog.at(-1)?.sql;
  await waitFor(() => lastWrite(idle) === lastWrite(primary), "the idle member lacks the write");
  primary.host.losePower();
  await replica.startAgent();
  const { fix, message } = await advised(idle, "forced_failover");
  assert.match(message, /makes this member a voter/);
  const plan = await idle.xenon(`${fix} --dry-run`);
  assert.match(plan, RegExp(`${idle.id} would stay read-only`));
  const result = await idle.xenon(`${fix} --cluster ${(await idle.status())?.cluster}`);
  assert.match(result, RegExp(`${replica.id} is the primary`));
  for (const output of [plan, result]) assert.match(output, /becomes a voter.* addidle/);
  Deno.removeSync(primary.stateDirectory, { recursive: true });
  await primary.startAgent();
  await replica.xenon(`cluster add ${primary.id} --wait`);
  const [advice] = /xenon cluster remove .*/.exec(result) ?? assert.fail(result);
  for (const command of advice.split(" && ")) await replica.xenon(command);
  await idle.waitForStatus(({ role, idle: ids }) => role === "IDLE" && ids.includes(idle.id));
  restoreConfig();
  await idle.restartAgent();
  await replica.xenon(`cluster add ${idle.id} --wait`);
}, () => ({ "raft.min-acknowledgements": 0 }));

clusterTest("relay_log_unsynced", async ({ replica, advised }) => {
  // Root may open every file, so a link to itself stands for one that is closed to the agent.
  const path = `${replica.mysql.storage.directory}/relay.000001`;
  Deno.symlinkSync(path, path);
  assert.match((await advised(replica, "relay_log_unsynced")).message, /relay\.000001/);
  Deno.removeSync(path);
});
