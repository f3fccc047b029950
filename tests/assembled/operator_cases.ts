/** The remedies for what an operator has stopped, disabled, paused or removed. */
import assert from "node:assert/strict";
import { clusterTest } from "./cluster.ts";

clusterTest("disabled", async ({ replica, follow }) => {
  await replica.xenon("raft disable");
  await follow(replica, "disabled");
});

clusterTest("server_stopped", async ({ replica, follow, write }) => {
  await replica.xenon("mysql stop");
  await write();
  await follow(replica, "server_stopped");
});

clusterTest("server_silent", async ({ replica }) => {
  await replica.xenon("mysql stop");
  await replica.repair("server_silent", /xenon mysql start/, (command) => replica.xenon(command));
});

clusterTest("server_unavailable", async ({ replica, follow }) => {
  await replica.xenon("mysql stopmonitor");
  replica.signalServer("SIGKILL");
  await follow(replica, "server_unavailable");
  await replica.xenon("mysql startmonitor");
});

clusterTest("replication_held and writes_wait", async (cluster) => {
  const { primary, replicas, follow, advised, write } = cluster;
  for (const member of replicas) await member.sql("STOP REPLICA");
  const waiting = write();
  await advised(primary, "writes_wait");
  for (const member of replicas) await follow(member, "replication_held");
  await waiting;
});

clusterTest("semi_sync_loose", async ({ primary, follow }) => {
  await primary.xenon("raft disablechecksemisync");
  await primary.sql("SET GLOBAL rpl_semi_sync_source_enabled = OFF");
  await follow(primary, "semi_sync_loose");
});

clusterTest("switchover_refused", async ({ primary, replica, follow, advised }) => {
  await replica.sql("STOP REPLICA");
  await primary.xenon(`switchover --to ${replica.id} --at 3s`);
  await advised(primary, "switchover_refused");
  await follow(replica, "replication_held");
  await primary.waitForStatus(({ margin }) => margin.losses === 1);
  const { fix } = await follow(primary, "switchover_refused");
  assert.equal(fix, `xenon cluster switchover --to ${replica.id}`);
});

clusterTest("server_stalled", async ({ primary, follow, writable }) => {
  await primary.xenon("cluster pause");
  primary.signalServer("SIGSTOP");
  await follow(primary, "server_stalled");
  await writable();
  await primary.xenon("cluster resume");
});

clusterTest("paused and agent_gone", async ({ primary, replica, follow, advised, write }) => {
  await primary.xenon("cluster pause");
  primary.host.killAll();
  await follow(replica, "paused");
  await write();
  await advised(primary, "agent_gone");
  await primary.startAgent();
});

clusterTest("agent_late", async ({ replica, advised }) => {
  replica.agent.signal("SIGSTOP");
  await advised(replica, "agent_late");
  replica.agent.signal("SIGCONT");
});

clusterTest("member_removed and no_member", async ({ primary, replica }) => {
  await primary.xenon(`cluster remove ${replica.id} --wait`);
  assert.match(JSON.stringify((await replica.json("why")).advice), /xenon cluster add/);
  await replica.restartAgent();
  await replica.repair(
    "no_member",
    /xenon cluster add [\d.]+:\d+/,
    (command) => primary.xenon(`${command} --wait`),
  );
});

clusterTest("state_file_new", async ({ replica, follow }) => {
  await replica.stopAgent("SIGKILL");
  Deno.removeSync(replica.stateDirectory, { recursive: true });
  await replica.startAgent();
  await follow(replica, "state_file_new");
});

clusterTest("servers_gone: the replicas run, but do not acknowledge", async (cluster) => {
  const { primary, replica, other, replicas, advised, follow, write } = cluster;
  for (const member of replicas) await member.sql("STOP REPLICA");
  await advised(primary, "writes_wait");
  await cluster.leaderKnowsOf(replicas);
  const forced = `cluster failover --to ${primary.id} --allow-data-loss`;
  const refusal = await primary.refusal(`${forced} --cluster ${(await primary.status())?.cluster}`);
  assert.match(refusal, /next: .*(systemctl stop xenon|kill \$\(cat )/);
  await other.stopAgent();
  assert.ok((await advised(primary, "servers_gone")).fix?.endsWith(forced));
  // The two voters that are left obey the minimum, although the replica does not acknowledge.
  await primary.refusal(`${forced} --cluster ${(await primary.status())?.cluster}`);
  await primary.xenon(`${(await advised(primary, "servers_gone")).fix} --yes`);
  await write();
  await follow(replica, "replication_held");
  await primary.xenon("config set raft.min-acknowledgements 1 --yes");
  await other.startAgent();
  const { sentence } = await other.waitForStatus(({ sentence }) => /to rejoin/.test(sentence));
  assert.doesNotMatch(sentence, /mysql release/);
  await primary.xenon(`cluster add ${other.id}`);
  await follow(other, "replication_held");
});

clusterTest("cluster add ignores the progress file of a member", async ({ primary, replica }) => {
  primary.writeFile("join.json", "{}");
  await primary.xenon(`cluster remove ${replica.id} --yes --wait`);
  const { code, stderr } = await primary.run(`cluster add ${replica.id} --wait`);
  assert.equal(code, 0, stderr);
  assert.doesNotMatch(stderr, /xenon join/);
});
