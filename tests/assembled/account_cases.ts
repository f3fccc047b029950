/** The remedies for wrong MySQL accounts, and for a replica outside the cluster. */
import { clusterTest } from "./cluster.ts";

clusterTest("receiver_refused and replica_login_failed", async ({ primary, replica, advised }) => {
  const [row] = await replica.sql("SHOW REPLICA STATUS");
  const alter = `ALTER USER '${row?.Source_User}'@'%' IDENTIFIED BY`;
  await primary.sql(`${alter} 'another'`);
  await advised(replica, "replica_login_failed");
  await replica.sql("STOP REPLICA IO_THREAD", "START REPLICA IO_THREAD");
  await advised(replica, "receiver_refused");
  const password = Deno.readTextFileSync(`${primary.host.root}/replication.password`);
  await primary.sql(`${alter} '${password}'`);
});

clusterTest("agent_login_failed", async ({ primary, replica, advised }) => {
  const limit = { deadlineMs: 1_000 };
  await using session = await primary.connect();
  await session.query("ALTER USER 'root'@'localhost' ACCOUNT LOCK", limit);
  await advised(replica, "agent_login_failed");
  await session.query("ALTER USER 'root'@'localhost' ACCOUNT UNLOCK", limit);
});
