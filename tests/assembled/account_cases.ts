/** The remedies for wrong MySQL accounts, and for a replica outside the cluster. */
import assert from "node:assert/strict";
import { pause } from "../../lib/real_clock.ts";
import { clusterTest } from "./cluster.ts";
import { waitFor } from "./wait.ts";

clusterTest("receiver_refused and replica_login_failed", async ({ primary, replica, advised }) => {
  const [row] = await replica.sql("SHOW REPLICA STATUS");
  const alter = `ALTER USER '${row?.Source_User}'@'%' IDENTIFIED BY`;
  // An anonymous account keeps the primary's agent from testing the password.
  primary.mysql.storage.accounts.rows.set("", {
    ...primary.mysql.storage.accounts.rows.get("root"),
    user: "",
  });
  await primary.sql(`${alter} 'another'`);
  await advised(replica, "replica_login_failed");
  await replica.sql("STOP REPLICA IO_THREAD", "START REPLICA IO_THREAD");
  await advised(replica, "receiver_refused");
  const password = Deno.readTextFileSync(`${primary.host.root}/replication.password`);
  await primary.sql(`${alter} '${password}'`);
});

for (
  const [change, cause] of [
    ["DROP USER $", /was dropped/],
    ["ALTER USER $ ACCOUNT LOCK", /was locked/],
    ["ALTER USER $ IDENTIFIED BY 'another'", /got another password/],
  ] as const
) {
  clusterTest(`account_restored after ${change}`, async ({ primary, replica, other }) => {
    const replicas = [replica, other];
    const rows = await Promise.all(replicas.map((one) => one.sql("SHOW REPLICA STATUS")));
    const accounts = rows.map(([row]) => `'${row?.Source_User}'@'%'`);
    // The agent names a change only of an account that it has seen.
    await pause(10_000);
    for (const account of accounts) await primary.sql(change.replace("$", account));
    for (const one of replicas) await one.sql("STOP REPLICA IO_THREAD", "START REPLICA IO_THREAD");
    await waitFor(() => /account_restored/.test(primary.log()), "nothing is restored");
    assert.match(primary.log(), cause);
  });
}

clusterTest("agent_login_failed", async ({ primary, replica, advised }) => {
  const limit = { deadlineMs: 1_000 };
  await using session = await primary.connect();
  await session.query("ALTER USER 'root'@'localhost' ACCOUNT LOCK", limit);
  await advised(replica, "agent_login_failed");
  await session.query("ALTER USER 'root'@'localhost' ACCOUNT UNLOCK", limit);
});
