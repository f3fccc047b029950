/**
 * The primary's host is lost, and only a member that cannot be promoted has the last writes. Each case
 * ends with a forced failover, which evicts the former primary.
 */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { assertSafe, assertSameData, tableChecksums } from "../../../sandbox/safety.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { naming, waitForEvent } from "../support/reports.ts";

type Checksums = ReadonlyMap<string, string>;

const rowValue = "a-confidential-row";
export const update = "UPDATE shop.t SET v = 'changed' WHERE n = 1";

export async function startShop(cluster: Cluster) {
  const { primary: a, replica: b, other: c } = await cluster.roles();
  await a.sql(
    "CREATE DATABASE shop",
    "CREATE TABLE shop.t (n INT PRIMARY KEY, v LONGBLOB)",
    "CREATE TABLE shop.pages (n INT PRIMARY KEY, v TEXT)",
    "INSERT shop.t VALUES (1, '')",
    `INSERT shop.pages VALUES (1, '${rowValue}')`,
  );
  await assertSameData(cluster.nodes);
  return { a, b, c };
}

/** The applier then stops at `update` with error 1032. */
export async function loseRow(node: ClusterNode): Promise<void> {
  // The agent would fence the server while it is writable.
  node.signalAgent("SIGSTOP");
  await node.sql(
    "SET sql_log_bin = 0",
    "SET GLOBAL super_read_only = OFF",
    "DELETE FROM shop.t WHERE n = 1",
    "SET GLOBAL super_read_only = ON",
  );
  node.signalAgent("SIGCONT");
}

async function assertHas(node: ClusterNode, expected: Checksums): Promise<void> {
  const actual = await tableChecksums(node);
  const differing = [...expected].filter(([table, checksum]) => actual.get(table) !== checksum);
  assertSafe(differing.length === 0, `${node.id} lacks acknowledged writes: ${differing}`);
}

/** The arguments of the command that `why` recommends under one of these names. */
function advised(cluster: Cluster, node: ClusterNode, names: RegExp): Promise<string[]> {
  return cluster.waitFor(async () => {
    const { advice } = JSON.parse((await node.xenon(["why", "-o", "json"])).stdoutTail);
    return advice.find(({ name }: { name: string }) => names.test(name))?.fix.split(" ").slice(1);
  }, `why does not advise ${names}`);
}

async function force(node: ClusterNode, command: readonly string[]): Promise<string> {
  const result = await node.xenon([...command, "--cluster", (await node.status())?.cluster ?? ""]);
  assert.ok(succeeded(result), describeResult(result) + node.logTail());
  return result.stderrTail + result.stdoutTail;
}

/** Runs the commands in the status message of an evicted node. */
async function readmit(node: ClusterNode, primary: ClusterNode): Promise<void> {
  await node.waitForStatus(({ reasons }) => reasons[0]?.name === "left_out");
  await node.xenonOk("mysql", "rebuildme", `--from=${primary.id}`, "--force");
  await primary.xenonOk("cluster", "add", node.id, "--wait");
  await assertSameData([primary, node]);
}

export async function failedApplier(test: Deno.TestContext, cluster: Cluster): Promise<void> {
  const { a, b, c } = await startShop(cluster);
  await loseRow(c);

  await test.step("automatically, also if they exceed the agent's heap", async () => {
    await b.kill();
    await a.sql(
      "INSERT shop.t VALUES (2, 'is applied, and then only in the binary log')",
      update,
      "CREATE TABLE shop.later (n INT PRIMARY KEY)",
      ...["XA START 'x'", "INSERT shop.later VALUES (1)", "XA END 'x'", "XA PREPARE 'x'"],
      "XA COMMIT 'x'",
      "FLUSH BINARY LOGS",
      ...Array.from({ length: 40 }, (_, n) => `INSERT shop.t VALUES (${n + 9}, REPEAT('x', 3e6))`),
    );
    const expected = await tableChecksums(a);
    await a.kill();
    await b.startAgent();
    // Writes return only after it has fetched and applied these 120 MB.
    assert.equal(await cluster.waitForPrimary(), b);
    await assertHas(b, expected);
    await waitForEvent(b, "transactions_fetched", naming(c.id));
    await a.startAgent();
    await a.waitForStatus(({ mysql, unfit }) => mysql.receiverRunning && unfit === null);
    await b.sql("DELETE FROM shop.t WHERE n >= 20");
    await c.xenonOk("mysql", "rebuildme");
    await cluster.waitHealthy();
    await assertSameData(cluster.nodes);
  });

  await test.step("by the advised command in a pause, over a partly received transaction", async () => {
    await b.xenonOk("cluster", "pause");
    await loseRow(c);
    await b.sql(update.replace("changed", "changed again"));
    // The transaction exceeds the socket buffers of the frozen server.
    await a.signalServer("SIGSTOP");
    await b.sql("INSERT shop.t SELECT n + 100, v FROM shop.t ORDER BY n");
    const expected = await tableChecksums(b);
    await b.kill();
    await a.signalServer("SIGCONT");
    await a.waitForStatus(({ leader, mysql }) => leader === "" && mysql.state === "ALIVE");
    const command = await advised(cluster, a, /election_blocked/);
    assert.match(await a.xenonOk(...command, "--dry-run"), /would fetch .* without data loss/);
    const wrong = await a.xenon(["cluster", "failover", "--to", c.id, "--allow-data-loss"]);
    assert.match(wrong.stderrTail, new RegExp(`next: .*xenon ${command.join(" ")}$`, "m"));
    assert.ok(!command.includes("--allow-data-loss"));
    await a.xenonOk(...command);
    await assertHas(await cluster.waitForPrimary(), expected);
    await a.xenonOk("cluster", "resume");
  });

  await test.step("as the last member, it gives up and saves its relay log", async () => {
    await a.kill();
    await c.waitForStatus(({ leader }) => leader === "");
    const expected = await tableChecksums(c);
    assert.match(await force(c, await advised(cluster, c, /forced_failover/)), /Given up: \w/);
    await assertHas(await cluster.waitForPrimary(), expected);
    await c.waitForLog(naming("relay log", "saved", " /"));
  });
}

export async function serverCannotStart(cluster: Cluster): Promise<void> {
  const { a, b, c } = await startShop(cluster);
  await loseRow(c);
  await b.kill();
  await a.sql("INSERT shop.t VALUES (2, REPEAT('x', 2e6))", update);
  const expected = await tableChecksums(a);
  await Promise.all([a.kill(), c.kill()]);
  Deno.writeTextFileSync(`${c.sandbox.dataDirectory}/ibdata1`, "damaged");
  await Promise.all([b.startAgent(), c.startAgent()]);
  await Promise.all([b.waitUntilReady(), c.waitForAgent()]);

  const why = (await b.xenon(["why"])).stdoutTail.replaceAll(/\s+/g, " ");
  assert.match(why, new RegExp(`only on ${a.id}.*xenon join --replace ${a.id}`));
  const command = await advised(cluster, b, /forced_failover/);
  assert.match(await b.xenonOk(...command, "--dry-run"), /first fetches[^]*its MySQL/);
  assert.doesNotMatch(await force(b, command), /Given up|Cannot fetch/);
  await assertHas(await cluster.waitForPrimary(), expected);
  await readmit(c, b);
}

/** Most of the time goes to four crashes of MySQL, two for each warning, and to two rebuilds. */
export async function damagedPage(cluster: Cluster): Promise<void> {
  const { a, b, c } = await startShop(cluster);
  const crashes = ({ troubles }: { troubles: readonly { name: string; sentence: string }[] }) =>
    troubles.find(({ name }) => name === "server_crashing")?.sentence;
  c.configureServer("innodb_buffer_pool_load_at_startup=OFF\ninnodb_doublewrite=OFF");
  const damage = async () => {
    await c.xenonOk("mysql", "shutdown");
    const path = `${c.sandbox.dataDirectory}/shop/pages.ibd`;
    const bytes = Deno.readFileSync(path);
    const at = new TextDecoder("latin1").decode(bytes).indexOf(rowValue);
    Deno.writeFileSync(path, bytes.fill(7, at + 100, at + 200));
    await c.xenon(["mysql", "start"]);
    return await cluster.waitFor(async () => {
      await c.sql(`SELECT * FROM shop.pages WHERE v = '${rowValue}'`).catch(() => {});
      return crashes(await c.status() ?? { troubles: [] });
    });
  };
  const warning = await damage();
  assert.match(warning, /exited \d+ times .*page corruption.*rebuildme --force/);
  assert.ok(!warning.includes(rowValue));
  await a.waitForStatus(({ margin }) =>
    margin.losses === 0 && margin.reasons.some(({ name }) => name === "server_crashing")
  );
  await c.xenonOk("mysql", "rebuildme", "--force");
  await cluster.waitHealthy();
  await assertSameData(cluster.nodes);

  await damage();
  await c.waitForStatus(({ mysql }) => mysql.receiverRunning);
  await b.kill();
  // From now on, its applier crashes it.
  await a.sql(update, "INSERT shop.pages VALUES (2, 'last')");
  const expected = await tableChecksums(a);
  await a.kill();
  await b.startAgent();
  await b.waitUntilReady();
  await force(b, await advised(cluster, b, /forced_failover|servers_gone/));
  assert.equal(await cluster.waitForPrimary(), b);
  await assertHas(b, expected);
  await readmit(c, b);
}
