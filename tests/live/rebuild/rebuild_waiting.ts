/** A replica is rebuilt from a primary that cannot commit until that replica acknowledges. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { assertSameData } from "../../../sandbox/safety.ts";

/** The cluster must not have the account for clones yet. */
export async function rebuildFromWaitingLeader(cluster: Cluster): Promise<void> {
  const a = await cluster.waitForPrimary();
  const [b, c] = cluster.nodes.filter((node) => node !== a);
  assert.ok(a !== null && b !== undefined && c !== undefined);
  await c.kill();
  await a.sql(
    "INSERT INTO xenon_demo.probes VALUES (1), (2), (3)",
    "CREATE TABLE xenon_demo.old (n INT) ENGINE=MyISAM",
    "INSERT INTO xenon_demo.old VALUES (1)",
  );
  await assertSameData([a, b]);
  for (const node of [a, b]) {
    const logs = await node.sql("FLUSH LOCAL BINARY LOGS", "SHOW BINARY LOGS");
    await node.sql(`PURGE BINARY LOGS TO '${logs.at(-1)?.["Log_name"]}'`);
  }
  await c.startAgent();
  await waitFor(async () => (await c.status())?.leader === a.id);
  await a.kill();
  await cluster.waitFor(async () => {
    const [row] = await b.sql("SHOW GLOBAL STATUS LIKE 'Rpl_semi_sync_%_wait_sessions'");
    return Number(row?.["Value"]) > 0;
  });

  await c.xenonOk("mysql", "rebuildme", `--from=${b.id}`);
  const primary = await cluster.waitForPrimary();
  await primary.sql("INSERT INTO xenon_demo.probes VALUES (4)");
  await assertSameData(primary === b ? [b, c] : [c, b]);

  // The former primary does not have the account for clones.
  await a.startAgent();
  await cluster.waitHealthy();
  await a.waitForStatus(({ suspect }) => suspect === null);
  await assertSameData([primary, a]);
  await c.xenonOk("mysql", "rebuildme", `--from=${a.id}`, "--dry-run");
  await assertSameData(cluster.nodes);
}
