/** A former primary with unlogged rows keeps them, even if it crashed before its agent saw a hint. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { runWithClients } from "../support/client_programs.ts";
import {
  assertHasDump,
  hasUnlogged,
  loadDump,
  refusal,
  startWithDump,
} from "../support/unlogged.ts";

const steps = {
  "the tables of a dump are found when it returns": unseenDump,
  "a rebuild finds a changed row, and deletes the old data only once that is equal": unseenUpdate,
};

Deno.test("the only copy on a former primary", async (test) => {
  await using cluster = await startWithDump();
  for (const [name, step] of Object.entries(steps)) {
    if (!await test.step(name, () => step(cluster))) return;
  }
});

/** Returns the former and the new primary. */
async function crashUnseen(cluster: Cluster, write: (node: ClusterNode) => Promise<unknown>) {
  const { primary: former } = await cluster.roles();
  await cluster.waitFor(() => /"unloggedSince": ?\d/.test(former.state()));
  await former.stopAgent("SIGKILL");
  await write(former);
  await former.signalServer("SIGKILL");
  const primary = await cluster.waitForPrimary({ except: former });
  await former.startAgent();
  await cluster.waitHealthy();
  return { former, primary };
}

async function awaitEnd(cluster: Cluster, former: ClusterNode): Promise<void> {
  await cluster.waitFor(async () => !await hasUnlogged(former));
}

async function unseenDump(cluster: Cluster): Promise<void> {
  const { former, primary } = await crashUnseen(cluster, loadDump);
  await cluster.waitFor(() => hasUnlogged(former));
  assert.match(await refusal(former, "mysql", "rebuildme"), /shop\.\w+.*--force/);
  await assertHasDump(former);
  await runWithClients(former, "mysqldump --set-gtid-purged=OFF --databases shop > rows.sql");
  await runWithClients(primary, "mysql < rows.sql");
  await awaitEnd(cluster, former);
}

async function unseenUpdate(cluster: Cluster): Promise<void> {
  const update = "UPDATE shop.item SET stock = 7 WHERE id = 400";
  const { former, primary } = await crashUnseen(
    cluster,
    (node) => node.sql("SET sql_log_bin = 0", update),
  );
  assert.equal(await hasUnlogged(former), false);
  assert.match(await refusal(former, "mysql", "rebuildme"), /shop\.item.*--force/);
  await primary.sql("DELETE FROM shop.item WHERE id = 400", "INSERT shop.item VALUES (400, 7)");
  await awaitEnd(cluster, former);
  assert.doesNotMatch(await former.xenonOk("mysql", "rebuildme"), /kept.*\.xenon-old/);
}
