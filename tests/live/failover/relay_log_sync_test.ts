/** All hosts lose power while the replicas lag, and the primary does not return. Needs root. */
import assert from "node:assert/strict";
import { pause } from "../../../lib/real_clock.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { adviceOf, advised, limit, runCommand } from "../remedies/steps.ts";
import { testWithHosts, whyNoBreaking } from "../support/hosts.ts";

/** The promised 0.25 s, and time for a busy machine. */
const syncMs = 1_000;
const rowCount = 300;

await testWithHosts("the advised failover keeps what was only in relay logs", async () => {
  await using cluster = await startCluster({ hosts: "namespace", ownDisks: true, vip: false });
  const { primary, replicas } = await cluster.roles();
  await primary.sql("CREATE DATABASE shop", "CREATE TABLE shop.t (id INT PRIMARY KEY, n BLOB)");
  await using locks = new AsyncDisposableStack();
  for (const node of replicas) {
    assert.ok(await node.catchUp(await primary.executed()));
    await locks.use(await node.root()).query("LOCK TABLES shop.t READ", limit);
  }
  await using client = await primary.root();
  const insert = (id: number) =>
    client.query(`INSERT shop.t VALUES (${id}, REPEAT('x', 1000))`, limit);
  for (let id = 1; id <= rowCount; id++) {
    // Each rotation of the binary log also rotates the relay logs.
    if (id % 120 === 0) await client.query("FLUSH BINARY LOGS", limit);
    await insert(id);
  }
  await pause(syncMs);
  // These may be lost, and can leave a partial event.
  const writing = (async () => {
    for (let id = rowCount + 1;; id++) await insert(id);
  })().catch(() => {});
  await pause(syncMs / 2);
  await Promise.all(cluster.nodes.map((node) => node.losePower()));
  client.destroy();
  await writing;

  await Promise.all(replicas.map((node) => node.returnPower()));
  await Promise.all(replicas.map((node) => node.waitUntilReady()));
  // The advice names the replica that has kept more of the last writes.
  const replica = await cluster.waitFor(async () => {
    const advice = (await adviceOf(cluster)).find(({ name }) => name === "forced_failover");
    return replicas.find(({ id }) => id === advice?.node);
  });
  const { fix } = await advised(cluster, replica, "forced_failover");
  assert.equal(await cluster.primary(), null, "an election has relied on the relay logs");
  await runCommand(replica, fix);
  const next = await cluster.waitForPrimary();
  const [row] = await next.sql(`SELECT COUNT(*) AS kept FROM shop.t WHERE id <= ${rowCount}`);
  assertSafe(Number(row?.kept) === rowCount, `${row?.kept} of ${rowCount} rows are left`);
  await next.sql("INSERT shop.t VALUES (0, '')");
  await assertSameData(replicas);
}, await whyNoBreaking());
