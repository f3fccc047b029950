/** The remedies for MySQL variables and channels that the agent judges without trying them. */
import assert from "node:assert/strict";
import { type AssembledCluster, clusterTest } from "./cluster.ts";
import type { Member } from "./member.ts";
import { waitFor } from "./wait.ts";

clusterTest("server_id_twice", async ({ primary, replica, advised }) => {
  await replica.sql(`SET GLOBAL server_id = ${primary.number}`);
  await advised(replica, "server_id_twice");
  await replica.xenon("mysql stop");
  await replica.xenon("mysql start");
});

clusterTest("server_unfit", async ({ replica, advised }) => {
  await replica.sql("CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1' FOR CHANNEL 'old'");
  await advised(replica, "server_unfit");
  await replica.sql("RESET REPLICA ALL FOR CHANNEL 'old'");
});

clusterTest("foreign_channel", async ({ primary, advised }) => {
  await primary.sql("CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1'");
  await advised(primary, "foreign_channel");
  await primary.sql("RESET REPLICA ALL");
});

clusterTest("variable_not_set: an unsafe value that an earlier release stored", async (cluster) => {
  const { primary, replica, members, follow } = cluster;
  await replica.configure({
    "mysql.variables": ["innodb_log_checksums=OFF"],
    "mysql.variables-revision": `1@${(await primary.status())?.cluster}`,
  });
  await waitFor(
    () => Deno.readTextFileSync(primary.configPath).includes("checksums=OFF"),
    "the primary lacks the list",
  );
  await primary.xenon("cluster set long_query_time=3");
  for (const { mysql: { storage: { persisted } } } of members) {
    assert.equal(persisted.get("long_query_time"), "3");
    assert.notEqual(persisted.get("innodb_log_checksums"), "OFF");
  }
  const { fix = "" } = await follow(replica, "variable_not_set");
  assert.match(fix, /--reset innodb_log_checksums/);
});

clusterTest("setting: a value of cluster set", async ({ primary }) => {
  await primary.xenon("cluster set replica_parallel_workers=4");
  const advice = /xenon cluster set replica_parallel_workers=\d+/;
  await primary.repair("setting", advice, (command) => primary.xenon(command));
});

clusterTest("cluster set: an absent member follows", async (cluster) => {
  const { primary, replica } = cluster;
  await withoutErrors(cluster, async () => {
    await primary.waitForStatus(({ names }) => names?.members?.[replica.id]);
    await replica.stopAgent("SIGKILL");
    assert.match(await primary.xenon("cluster set max_connections=321"), /Follows once/);
    assert.match((await primary.run(`why ${replica.host.name}:8801`)).stdout, /db2/);
    await replica.startAgent();
    await waitFor(async () => await valueOf(replica, "max_connections") === "321", "it lacks it");
    assert.doesNotMatch(await primary.xenon("cluster set"), /not applied/);
  });
});

clusterTest("cluster set: replaced configuration files reset nothing", async (cluster) => {
  const { primary, members } = cluster;
  const restoreFiles = members.map((member) => member.editConfig({}));
  await primary.xenon("cluster set max_connections=321");
  for (const restore of restoreFiles) restore();
  await Promise.all(members.map((member) => member.xenon("config reload")));
  await primary.xenon("cluster set long_query_time=3");
  for (const member of members) assert.equal(await valueOf(member, "max_connections"), "321");
});

async function valueOf(member: Member, name: string): Promise<string> {
  return String((await member.sql(`SELECT @@GLOBAL.${name} AS v`))[0]?.v);
}

/** Runs `work` under writes, none of which may fail. */
async function withoutErrors(cluster: AssembledCluster, work: () => Promise<void>): Promise<void> {
  const { writes, errors } = await cluster.startWorkload();
  await work();
  await writes();
  assert.deepEqual(errors, []);
}
