/** Errant transactions in a running cluster of three. The steps share the cluster, and each leaves it healthy. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import type { ReleasedStatus } from "../../../agent/schemas/status.ts";
import { succeeded } from "../../../lib/process.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";
import { writeUnnoticed } from "../support/replica_writes.ts";
import { naming } from "../support/reports.ts";

const timeoutMs = 90_000;

interface Nodes {
  readonly cluster: Cluster;
  readonly primary: ClusterNode;
  readonly one: ClusterNode;
  readonly other: ClusterNode;
}

const steps: Readonly<Record<string, (nodes: Nodes) => Promise<void>>> = {
  "a FLUSH on both replicas is reconciled, and a failover works after its log expired": flushed,
  "without reconciliation the failover works too, and a manual repair stops no replica": manual,
  "a write on a replica makes it diverged until its checksums match": written,
  "a diverged replica passes on the last acknowledged writes, and not its own": divergedAhead,
  "with both replicas diverged, the command that why names ends the downtime": allDiverged,
  "the remedy that why names for a stopped applier keeps the last write": conflict,
  "an emptied MEMORY table is never replicated, and does not block a failover": memoryTable,
};

Deno.test("errant transactions never spread", async (test) => {
  await using cluster = await startCluster();
  await (await healthy(cluster)).primary.sql(
    "CREATE DATABASE shop",
    "CREATE TABLE shop.item (id INT PRIMARY KEY, stock INT)",
    "INSERT INTO shop.item VALUES (1, 10), (2, 20), (3, 30)",
    "CREATE TABLE shop.sale (id INT AUTO_INCREMENT PRIMARY KEY)",
  );
  for (const [name, step] of Object.entries(steps)) {
    const passed = await test.step(name, async () => {
      await step(await healthy(cluster));
      await healthy(cluster);
    });
    if (!passed) return;
  }
});

async function flushed({ cluster, primary, one, other }: Nodes): Promise<void> {
  for (const replica of [one, other]) {
    await replica.sql("FLUSH SLOW LOGS");
    await catchUp(primary, replica);
    await replica.waitForStatus(({ errant }) => errant === "");
  }
  for (const replica of [one, other]) assert.ok(await primary.catchUp(await replica.executed()));
  await healthy(cluster);
  for (const replica of [one, other]) await expireLogs(replica);
  await failOver(cluster, primary);
}

async function manual({ cluster, primary, one, other }: Nodes): Promise<void> {
  const reconcile = async (on: boolean) => {
    for (const node of cluster.nodes) {
      await xenon(node, `config set --yes raft.reconcile-errant ${on}`);
    }
  };
  await reconcile(false);
  for (const replica of [one, other]) await replica.sql("FLUSH TABLES");
  for (const replica of [one, other]) await replica.waitForStatus(({ errant }) => errant !== "");
  assert.deepEqual((await listed(primary)).map((one) => one.class), [
    "harmless",
    "harmless",
  ]);
  for (const replica of [one, other]) await expireLogs(replica);
  const next = await failOver(cluster, primary);

  // The repair is made while the agent is down, and the next primary starts with it.
  const replica = next === one ? other : one;
  const { errant } = await replica.waitForStatus(({ errant }) => errant !== "");
  await stopAgent(replica);
  await next.sql(`SET gtid_next = '${errant}'`, "BEGIN", "COMMIT");
  await replica.startAgent();
  await replica.waitForStatus(({ errant }) => errant === "");
  await healthy(cluster);
  await xenon(next, `cluster switchover --yes --to ${primary.id}`);
  await reconcile(true);
}

async function written({ cluster, primary, one, other }: Nodes): Promise<void> {
  const switchover = `cluster switchover --yes --to ${one.id}`;
  await writeUnnoticed(one, "DELETE FROM shop.item WHERE id = 3");
  assert.match(await refused(one, "raft trytoleader"), /errant transactions/);
  await primary.waitForStatus(({ margin }) => margin.losses === 0);
  const [found, ...more] = await listed(other);
  assert.deepEqual([found?.class, found?.tables, more], ["data", ["shop.item"], []]);
  assert.ok(Math.abs(Date.parse(found?.time ?? "") - Date.now()) < 2 * timeoutMs);
  assert.match(await xenon(other, `errant show ${one.id}`), /DELETE rows of shop\.item/);
  for (const command of ["why", "doctor"]) {
    assert.match((await one.xenon([command])).stdoutTail, /has\s+diverged/);
  }
  assert.match(await (await fetch(`http://${one.id}/metrics`)).text(), /^xenon_diverged 1$/m);
  assert.match(await refused(primary, switchover), /errant transactions/);
  const copy = `mysql rebuildme --dry-run --from ${one.id}`;
  assert.match(await refused(other, copy), naming(one.id, "xenon errant list"));

  assert.match(await refused(other, `errant accept ${one.id}`), /shop\.item: rows differ/);
  await stopAgent(one);
  await one.startAgent();
  await one.waitForStatus((status) => isDiverged(status) && status.errant === "");
  assert.match(await refused(primary, switchover), /errant transactions/);
  assertSafe(await value(other, "SELECT COUNT(*) FROM shop.item") === "3", "the DELETE spread");

  // The repair is a GTID of another server, as after replaying a binary log; the table is in use.
  const foreign = "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa:7";
  await writeByHand(
    one,
    `SET gtid_next = '${foreign}'`,
    "INSERT INTO shop.item VALUES (3, 30)",
    "SET gtid_next = AUTOMATIC",
  );
  await one.waitForStatus(({ errant }) => errant === foreign);
  const done = new AbortController();
  const writing = (async () => {
    await using root = await primary.root();
    const update = "UPDATE shop.item SET stock = stock + 1 WHERE id = 1";
    while (!done.signal.aborted) await root.query(`${update} AND SLEEP(0.01) = 0`, limit);
  })();
  const accepted = xenon(one, "errant accept").finally(() => done.abort());
  assert.match((await Promise.all([accepted, writing]))[0], /Checksums match.*shop\.item/);
  await healthy(cluster);
  await xenon(primary, switchover);
}

async function divergedAhead({ cluster, primary, one, other }: Nodes): Promise<void> {
  await stopAgent(one);
  await one.sql("SET GLOBAL super_read_only = OFF", "UPDATE shop.item SET stock = -1 WHERE id = 2");
  await one.startAgent();
  await one.waitForStatus(isDiverged);
  await other.kill();
  await primary.sql("INSERT INTO shop.sale VALUES (100)");
  await primary.kill();
  await other.startAgent();
  assert.equal(await cluster.waitForPrimary(), other, await cluster.describe());
  const kept = await value(other, "SELECT COUNT(*) FROM shop.sale WHERE id = 100");
  assertSafe(kept === "1", "an acknowledged write was lost");
  await primary.startAgent();
  await primary.waitForStatus(({ mysql }) => mysql.receiverRunning);
  await assertSameData([other, primary]);
  const stock = await value(other, "SELECT stock FROM shop.item WHERE id = 2");
  assertSafe(stock === "20", "the errant UPDATE spread");
  assert.match(await refused(one, `errant rebuild ${other.id}`), /no errant transactions/);
  await discard(one, "UPDATE shop.item SET stock = 20 WHERE id = 2");
}

async function allDiverged({ cluster, primary, one, other }: Nodes): Promise<void> {
  await writeByHand(one, "UPDATE shop.item SET stock = -1 WHERE id = 2");
  await writeByHand(one, "UPDATE shop.item SET stock = 20 WHERE id = 2");
  await writeByHand(other, "INSERT INTO shop.item VALUES (4, 40)");
  await primary.kill();
  await one.waitForStatus(({ leader }) => leader === one.id || leader === other.id);
  assert.equal(await cluster.primary(), null);
  const why = (await one.xenon(["why"])).stdoutTail.replace(/\s+/g, " ");
  const command = `errant accept ${one.id} --force`;
  assert.ok(why.includes(`xenon ${command}`), why);
  await xenon(one, command);
  assert.equal(await cluster.waitForPrimary(), one, await cluster.describe());
  await primary.startAgent();
  await primary.waitForStatus(({ mysql }) => mysql.receiverRunning);
  assertSafe(await value(one, "SELECT COUNT(*) FROM shop.item") === "3", "the INSERT spread");
  await writeByHand(other, "DELETE FROM shop.item WHERE id = 4");
  await xenon(other, "errant accept");
}

async function conflict({ cluster, primary, one, other }: Nodes): Promise<void> {
  await writeByHand(one, "DELETE FROM shop.item WHERE id = 3");
  await other.kill();
  await primary.sql("UPDATE shop.item SET stock = 31 WHERE id = 3");
  await one.waitForStatus(({ mysql }) => !mysql.applierRunning);
  await primary.kill();
  await other.startAgent();
  await other.waitForStatus(({ mysql }) => mysql.state === "ALIVE");
  const why = (await other.xenon(["why"])).stdoutTail.replace(/\s+/g, " ");
  assert.match(why, /"xenon errant rebuild \S+"[^"]*"xenon errant show \S+"[^"]*applier/);
  assert.match(
    await refused(other, `errant rebuild ${one.id}`),
    // deno-lint-ignore xenon/no-prose-pattern -- the reason of this refusal has no name
    /may have the latest writes/,
  );
  assertSafe(await cluster.primary() === null, "a primary was elected without the last write");
  await writeByHand(one, "INSERT INTO shop.item VALUES (3, 30)");
  await one.sql(`START ${await isOld(one) ? "SLAVE" : "REPLICA"} SQL_THREAD`);
  assert.equal(await cluster.waitForPrimary(), other, await cluster.describe());
  const stock = await value(other, "SELECT stock FROM shop.item WHERE id = 3");
  assertSafe(stock === "31", "an acknowledged write was lost");
  await primary.startAgent();
  await xenon(one, "errant accept");
}

async function memoryTable({ cluster, primary, one, other }: Nodes): Promise<void> {
  const rows = "SELECT COUNT(*) FROM shop.cache";
  const create = "CREATE TABLE shop.cache (id INT PRIMARY KEY) ENGINE = MEMORY";
  await primary.sql(create, "INSERT INTO shop.cache VALUES (1), (2)");
  await healthy(cluster);
  await one.kill();
  await one.startAgent();
  await one.waitForStatus(({ mysql }) => mysql.receiverRunning);
  assert.equal(await value(one, rows), "0");
  await one.waitForStatus(({ troubles }) => troubles[0]?.name === "memory_table_emptied");
  assert.deepEqual((await listed(one)).map((one) => one.class), ["memory"]);
  await primary.waitForStatus(({ margin }) => margin.losses === 1);
  assert.match(
    await refused(primary, `cluster switchover --yes --to ${one.id}`),
    /MEMORY table/,
  );

  // The failover has no other choice: the other replica lacks the last write, and keeps its server.
  await stopAgent(other);
  const receiver = `${await isOld(other) ? "SLAVE" : "REPLICA"} IO_THREAD`;
  await other.sql(`STOP ${receiver}`);
  await primary.sql("INSERT INTO shop.sale VALUES ()");
  await primary.kill();
  await other.sql(`START ${receiver}`);
  await other.startAgent();
  assert.equal(await cluster.waitForPrimary(), one, await cluster.describe());
  await one.sql("INSERT INTO shop.sale VALUES ()");
  await catchUp(other, one);
  assertSafe(await value(other, rows) === "2", "the emptying spread");
  await one.sql("DROP TABLE shop.cache");
  await primary.startAgent();
}

/** Rebuilds the replica; without the clone plugin its data is repaired by hand instead. */
async function discard(replica: ClusterNode, repair: string): Promise<void> {
  if (await isOld(replica)) await writeByHand(replica, repair);
  await xenon(replica, await isOld(replica) ? "errant accept" : "errant rebuild");
  assert.match(await xenon(replica, "errant list"), /^No errant transactions/);
}

const limit = { deadlineMs: timeoutMs } as const;

async function isOld(node: ClusterNode): Promise<boolean> {
  return (await value(node, "SELECT @@version")).startsWith("5.7");
}

function isDiverged({ troubles }: ReleasedStatus): boolean {
  return troubles.some(({ name }) => name === "diverged");
}

/** Waits until all members replicate and count, and compares their tables. */
async function healthy(cluster: Cluster): Promise<Nodes> {
  const { primary, replica: one, other } = await cluster.roles();
  await assertSameData([primary, one, other]);
  return { cluster, primary, one, other };
}

async function failOver(cluster: Cluster, primary: ClusterNode): Promise<ClusterNode> {
  await primary.kill();
  const next = await cluster.waitForPrimary({ except: primary });
  await next.sql("INSERT INTO shop.sale VALUES ()");
  await primary.startAgent();
  await healthy(cluster);
  return next;
}

async function writeByHand(node: ClusterNode, ...statements: readonly string[]): Promise<void> {
  const known = (await node.waitForStatus(() => true)).errant;
  await writeUnnoticed(node, ...statements);
  await node.waitForStatus((status) => isDiverged(status) && status.errant !== known);
}

/** Waits until `node` has every GTID that `ahead` has now. */
async function catchUp(node: ClusterNode, ahead: ClusterNode): Promise<void> {
  const executed = await value(ahead, "SELECT @@GLOBAL.gtid_executed");
  assert.equal(await value(node, `SELECT WAIT_FOR_EXECUTED_GTID_SET('${executed}', 30)`), "0");
}

async function expireLogs(node: ClusterNode): Promise<void> {
  await using root = await node.root();
  await root.query("FLUSH BINARY LOGS", limit);
  const newest = (await root.query("SHOW BINARY LOGS", limit)).at(-1)?.["Log_name"];
  await root.query(`PURGE BINARY LOGS TO '${newest}'`, limit);
}

async function stopAgent(node: ClusterNode): Promise<void> {
  await node.stopAgent("SIGKILL");
}

async function value(node: ClusterNode, query: string): Promise<string> {
  await using root = await node.root();
  return String(Object.values((await root.query(query, limit))[0] ?? {})[0]);
}

async function xenon(node: ClusterNode, command: string): Promise<string> {
  const result = await node.xenon(command.split(" "));
  assert.ok(succeeded(result), `${command}: ${result.stdoutTail}${result.stderrTail}`);
  return result.stdoutTail;
}

async function refused(node: ClusterNode, command: string): Promise<string> {
  const { ended, stdoutTail, stderrTail } = await node.xenon(command.split(" "));
  assert.deepEqual(ended, { how: "exit", code: 1 }, `${command}: ${stdoutTail}${stderrTail}`);
  return stdoutTail + stderrTail;
}

interface Listed {
  readonly class: string;
  readonly time: string | null;
  readonly tables: readonly string[];
}

async function listed(node: ClusterNode): Promise<readonly Listed[]> {
  return JSON.parse(await xenon(node, "errant list -o json")).transactions;
}
