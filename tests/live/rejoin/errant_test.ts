/** Errant transactions in a running cluster of three. The steps share the cluster, and each leaves it healthy. */
import assert from "node:assert/strict";
import type { NodeStatus } from "../../../agent/status/wire_status.ts";
import { type Lab, poll } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { succeeded } from "../../../lib/process.ts";
import { openAgents, statusLines } from "../support/agents_lab.ts";
import { assertSafe, assertSameData } from "../support/safety.ts";

const timeoutMs = 90_000;

interface Cluster {
  readonly lab: Lab;
  readonly primary: LabNode;
  readonly one: LabNode;
  readonly other: LabNode;
}

const steps: Readonly<Record<string, (cluster: Cluster) => Promise<void>>> = {
  "a FLUSH on both replicas is reconciled, and a failover works after its log expired": flushed,
  "without reconciliation the failover works too, and a manual repair stops no replica": manual,
  "a write on a replica makes it diverged until its checksums match": written,
  "a diverged replica passes on the last acknowledged writes, and not its own": divergedAhead,
  "with both replicas diverged, the command that why names ends the downtime": allDiverged,
  "the remedy that why names for a stopped applier keeps the last write": conflict,
  "an emptied MEMORY table is never replicated, and does not block a failover": memoryTable,
};

Deno.test("errant transactions never spread", async (test) => {
  await using lab = await openAgents(timeoutMs);
  await sql(
    (await healthy(lab)).primary,
    "CREATE DATABASE shop",
    "CREATE TABLE shop.item (id INT PRIMARY KEY, stock INT)",
    "INSERT INTO shop.item VALUES (1, 10), (2, 20), (3, 30)",
    "CREATE TABLE shop.sale (id INT AUTO_INCREMENT PRIMARY KEY)",
  );
  for (const [name, step] of Object.entries(steps)) {
    const passed = await test.step(name, async () => {
      await step(await healthy(lab));
      await healthy(lab);
    });
    if (!passed) return;
  }
});

async function flushed({ lab, primary, one, other }: Cluster): Promise<void> {
  for (const replica of [one, other]) {
    await sql(replica, "FLUSH SLOW LOGS");
    await catchUp(primary, replica);
    await until(replica, ({ errant }) => errant === "");
  }
  assert.match(Deno.readTextFileSync(primary.logPath), /Reconciled harmless errant transactions/);
  await healthy(lab);
  for (const replica of [one, other]) await expireLogs(replica);
  await failOver(lab, primary);
}

async function manual({ lab, primary, one, other }: Cluster): Promise<void> {
  const reconcile = async (on: boolean) => {
    for (const node of lab.nodes) {
      await xenon(lab, node, `config set --yes raft.reconcile-errant ${on}`);
    }
  };
  await reconcile(false);
  for (const replica of [one, other]) await sql(replica, "FLUSH TABLES");
  for (const replica of [one, other]) await until(replica, ({ errant }) => errant !== "");
  assert.deepEqual((await listed(lab, primary)).map((one) => one.class), ["harmless", "harmless"]);
  for (const replica of [one, other]) await expireLogs(replica);
  const next = await failOver(lab, primary);

  // The repair is made while the agent is down, and the next primary starts with it.
  const replica = next === one ? other : one;
  const { errant } = await until(replica, ({ errant }) => errant !== "");
  await stopAgent(replica);
  await sql(next, `SET gtid_next = '${errant}'`, "BEGIN", "COMMIT");
  await replica.startAgent();
  await until(replica, ({ errant }) => errant === "");
  await healthy(lab);
  await xenon(lab, next, `cluster switchover --yes --to ${primary.id}`);
  await reconcile(true);
}

async function written({ lab, primary, one, other }: Cluster): Promise<void> {
  const switchover = `cluster switchover --yes --to ${one.id}`;
  await writeUnnoticed(one, "DELETE FROM shop.item WHERE id = 3");
  assert.match(await refused(lab, one, "raft trytoleader"), /errant transactions/);
  await until(primary, ({ margin }) => margin.losses === 0);
  const [found, ...more] = await listed(lab, other);
  assert.deepEqual([found?.class, found?.tables, more], ["data", ["shop.item"], []]);
  assert.ok(Math.abs(Date.parse(found?.time ?? "") - Date.now()) < 2 * timeoutMs);
  assert.match(await xenon(lab, other, `errant show ${one.id}`), /DELETE rows of shop\.item/);
  for (const command of ["why", "doctor"]) {
    assert.match((await lab.xenon(one, [command])).stdoutTail, /has\s+diverged/);
  }
  assert.match(await (await fetch(`http://${one.id}/metrics`)).text(), /^xenon_diverged 1$/m);
  assert.match(await refused(lab, primary, switchover), /errant transactions/);
  const copy = `mysql rebuildme --dry-run --from ${one.id}`;
  assert.match(await refused(lab, other, copy), /it has errant transactions/);

  assert.match(await refused(lab, other, `errant accept ${one.id}`), /shop\.item: checksum/);
  await stopAgent(one);
  await one.startAgent();
  await until(one, (status) => isDiverged(status) && status.errant === "");
  assert.match(await refused(lab, primary, switchover), /errant transactions/);
  assertSafe(await value(other, "SELECT COUNT(*) FROM shop.item") === "3", "the DELETE spread");

  // The repair is a GTID of another server, as after replaying a binary log; the table is in use.
  const foreign = "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa:7";
  await writeByHand(
    one,
    `SET gtid_next = '${foreign}'`,
    "INSERT INTO shop.item VALUES (3, 30)",
    "SET gtid_next = AUTOMATIC",
  );
  await until(one, ({ errant }) => errant === foreign);
  const done = new AbortController();
  const writing = (async () => {
    await using root = await primary.root(timeoutMs);
    const update = "UPDATE shop.item SET stock = stock + 1 WHERE id = 1";
    while (!done.signal.aborted) await root.query(`${update} AND SLEEP(0.01) = 0`, limit);
  })();
  const accepted = xenon(lab, one, "errant accept").finally(() => done.abort());
  assert.match((await Promise.all([accepted, writing]))[0], /Checksums match.*shop\.item/);
  await healthy(lab);
  await xenon(lab, primary, switchover);
}

async function divergedAhead({ lab, primary, one, other }: Cluster): Promise<void> {
  await stopAgent(one);
  await sql(
    one,
    "SET GLOBAL super_read_only = OFF",
    "UPDATE shop.item SET stock = -1 WHERE id = 2",
  );
  await one.startAgent();
  await until(one, isDiverged);
  await other.end();
  await sql(primary, "INSERT INTO shop.sale VALUES (100)");
  await primary.end();
  await other.startAgent();
  assert.equal(await lab.waitForLeader(timeoutMs), other, await statusLines(lab));
  const kept = await value(other, "SELECT COUNT(*) FROM shop.sale WHERE id = 100");
  assertSafe(kept === "1", "an acknowledged write was lost");
  await primary.startAgent();
  await until(primary, ({ mysql }) => mysql.receiverRunning);
  await assertSameData([other, primary]);
  const stock = await value(other, "SELECT stock FROM shop.item WHERE id = 2");
  assertSafe(stock === "20", "the errant UPDATE spread");
  assert.match(await refused(lab, one, `errant rebuild ${other.id}`), /no errant transactions/);
  await discard(lab, one, "UPDATE shop.item SET stock = 20 WHERE id = 2");
}

async function allDiverged({ lab, primary, one, other }: Cluster): Promise<void> {
  await writeByHand(one, "UPDATE shop.item SET stock = -1 WHERE id = 2");
  await writeByHand(one, "UPDATE shop.item SET stock = 20 WHERE id = 2");
  await writeByHand(other, "INSERT INTO shop.item VALUES (4, 40)");
  await primary.end();
  await until(one, ({ leader }) => leader === one.id || leader === other.id);
  assert.equal(await lab.leader(), null);
  const why = (await lab.xenon(one, ["why"])).stdoutTail.replace(/\s+/g, " ");
  const command = `errant accept ${one.id} --force`;
  assert.ok(why.includes(`xenon ${command}`), why);
  await xenon(lab, one, command);
  assert.equal(await lab.waitForLeader(timeoutMs), one, await statusLines(lab));
  await primary.startAgent();
  await until(primary, ({ mysql }) => mysql.receiverRunning);
  assertSafe(await value(one, "SELECT COUNT(*) FROM shop.item") === "3", "the INSERT spread");
  await writeByHand(other, "DELETE FROM shop.item WHERE id = 4");
  await xenon(lab, other, "errant accept");
}

async function conflict({ lab, primary, one, other }: Cluster): Promise<void> {
  await writeByHand(one, "DELETE FROM shop.item WHERE id = 3");
  await other.end();
  await sql(primary, "UPDATE shop.item SET stock = 31 WHERE id = 3");
  await until(one, ({ mysql }) => !mysql.applierRunning);
  await primary.end();
  await other.startAgent();
  await until(other, ({ mysql }) => mysql.state === "ALIVE");
  const why = (await lab.xenon(other, ["why"])).stdoutTail.replace(/\s+/g, " ");
  assert.match(why, /undo what "xenon errant show \S+" lists, then start its applier/);
  assert.match(await refused(lab, other, `errant rebuild ${one.id}`), /may have the latest writes/);
  assertSafe(await lab.leader() === null, "a primary was elected without the last write");
  await writeByHand(one, "INSERT INTO shop.item VALUES (3, 30)");
  await sql(one, `START ${await isOld(one) ? "SLAVE" : "REPLICA"} SQL_THREAD`);
  assert.equal(await lab.waitForLeader(timeoutMs), other, await statusLines(lab));
  const stock = await value(other, "SELECT stock FROM shop.item WHERE id = 3");
  assertSafe(stock === "31", "an acknowledged write was lost");
  await primary.startAgent();
  await xenon(lab, one, "errant accept");
}

async function memoryTable({ lab, primary, one, other }: Cluster): Promise<void> {
  const rows = "SELECT COUNT(*) FROM shop.cache";
  const create = "CREATE TABLE shop.cache (id INT PRIMARY KEY) ENGINE = MEMORY";
  await sql(primary, create, "INSERT INTO shop.cache VALUES (1), (2)");
  await healthy(lab);
  await one.end();
  await one.startAgent();
  await until(one, ({ mysql }) => mysql.receiverRunning);
  assert.equal(await value(one, rows), "0");
  await until(one, ({ troubles }) => troubles[0]?.name === "memory_table_emptied");
  assert.deepEqual((await listed(lab, one)).map((one) => one.class), ["memory"]);
  await until(primary, ({ margin }) => margin.losses === 1);
  assert.match(
    await refused(lab, primary, `cluster switchover --yes --to ${one.id}`),
    /MEMORY table/,
  );

  // The failover has no other choice: the other replica lacks the last write, and keeps its server.
  await stopAgent(other);
  const receiver = `${await isOld(other) ? "SLAVE" : "REPLICA"} IO_THREAD`;
  await sql(other, `STOP ${receiver}`);
  await sql(primary, "INSERT INTO shop.sale VALUES ()");
  await primary.end();
  await sql(other, `START ${receiver}`);
  await other.startAgent();
  assert.equal(await lab.waitForLeader(timeoutMs), one, await statusLines(lab));
  await sql(one, "INSERT INTO shop.sale VALUES ()");
  await catchUp(other, one);
  assertSafe(await value(other, rows) === "2", "the emptying spread");
  await sql(one, "DROP TABLE shop.cache");
  await primary.startAgent();
}

/** Rebuilds the replica; without the clone plugin its data is repaired by hand instead. */
async function discard(lab: Lab, replica: LabNode, repair: string): Promise<void> {
  if (await isOld(replica)) await writeByHand(replica, repair);
  await xenon(lab, replica, await isOld(replica) ? "errant accept" : "errant rebuild");
  assert.match(await xenon(lab, replica, "errant list"), /^No errant transactions/);
}

const limit = { deadlineMs: timeoutMs } as const;

async function isOld(node: LabNode): Promise<boolean> {
  return (await value(node, "SELECT @@version")).startsWith("5.7");
}

function isDiverged({ troubles }: NodeStatus): boolean {
  return troubles.some(({ name }) => name === "diverged");
}

/** Waits until all members replicate and count, and compares their tables. */
async function healthy(lab: Lab): Promise<Cluster> {
  assert.ok(await lab.waitHealthy(timeoutMs), await statusLines(lab));
  const primary = await lab.leader();
  const [one, other] = lab.nodes.filter((node) => node !== primary);
  assert.ok(primary && one && other);
  await assertSameData([primary, one, other]);
  return { lab, primary, one, other };
}

async function failOver(lab: Lab, primary: LabNode): Promise<LabNode> {
  await primary.end();
  const next = await lab.waitForLeader(timeoutMs, [primary]);
  assert.ok(next, await statusLines(lab));
  await sql(next, "INSERT INTO shop.sale VALUES ()");
  await primary.startAgent();
  await healthy(lab);
  return next;
}

/** The agent is suspended meanwhile, or it might kill the session before the write. */
async function writeUnnoticed(node: LabNode, ...statements: readonly string[]): Promise<void> {
  const [open, close] = ["SET GLOBAL super_read_only = OFF", "SET GLOBAL super_read_only = ON"];
  await using root = await node.root(timeoutMs);
  node.signalAgent("SIGSTOP");
  try {
    for (const statement of [open, ...statements, close]) await root.query(statement, limit);
  } finally {
    node.signalAgent("SIGCONT");
  }
}

async function writeByHand(node: LabNode, ...statements: readonly string[]): Promise<void> {
  const known = (await until(node, () => true)).errant;
  await writeUnnoticed(node, ...statements);
  await until(node, (status) => isDiverged(status) && status.errant !== known);
}

/** Waits until `node` has every GTID that `ahead` has now. */
async function catchUp(node: LabNode, ahead: LabNode): Promise<void> {
  const executed = await value(ahead, "SELECT @@GLOBAL.gtid_executed");
  assert.equal(await value(node, `SELECT WAIT_FOR_EXECUTED_GTID_SET('${executed}', 30)`), "0");
}

async function expireLogs(node: LabNode): Promise<void> {
  await using root = await node.root(timeoutMs);
  await root.query("FLUSH BINARY LOGS", limit);
  const newest = (await root.query("SHOW BINARY LOGS", limit)).at(-1)?.["Log_name"];
  await root.query(`PURGE BINARY LOGS TO '${newest}'`, limit);
}

async function stopAgent(node: LabNode): Promise<void> {
  node.signalAgent("SIGKILL");
  await node.agentGone();
}

async function sql(node: LabNode, ...statements: readonly string[]): Promise<void> {
  await using root = await node.root(timeoutMs);
  for (const statement of statements) await root.query(statement, limit);
}

async function value(node: LabNode, query: string): Promise<string> {
  await using root = await node.root(timeoutMs);
  return String(Object.values((await root.query(query, limit))[0] ?? {})[0]);
}

async function until(node: LabNode, holds: (status: NodeStatus) => boolean): Promise<NodeStatus> {
  const found = await poll(timeoutMs, async () => {
    const status = await node.status();
    return status !== null && holds(status) ? status : null;
  });
  assert.ok(found, `${holds}: ${(await node.status())?.sentence}`);
  return found;
}

async function xenon(lab: Lab, node: LabNode, command: string): Promise<string> {
  const result = await lab.xenon(node, command.split(" "), { deadlineMs: 2 * timeoutMs });
  assert.ok(succeeded(result), `${command}: ${result.stdoutTail}${result.stderrTail}`);
  return result.stdoutTail;
}

async function refused(lab: Lab, node: LabNode, command: string): Promise<string> {
  const { ended, stdoutTail, stderrTail } = await lab.xenon(node, command.split(" "));
  assert.deepEqual(ended, { how: "exit", code: 1 }, `${command}: ${stdoutTail}${stderrTail}`);
  return stdoutTail + stderrTail;
}

interface Listed {
  readonly class: string;
  readonly time: string | null;
  readonly tables: readonly string[];
}

async function listed(lab: Lab, node: LabNode): Promise<readonly Listed[]> {
  return JSON.parse(await xenon(lab, node, "errant list -o json")).transactions;
}
