/** The remedies for MySQL variables and channels that the agent judges without trying them. */
import assert from "node:assert/strict";
import { clusterTest } from "./cluster.ts";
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
