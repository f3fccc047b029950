/** Warming of buffer pools, before a switchover and in the background. */
import assert from "node:assert/strict";
import { succeeded } from "../../../lib/process.ts";
import { type ClusterNode, outputOf } from "../../../sandbox/cluster_node.ts";
import { cacheRows } from "../../lab/profile/cached_rows.ts";
import { largeTable } from "../../lab/profile/data_sets.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { waitFor } from "../../../sandbox/wait.ts";

/** 4,000 pages. */
const hot = "id < 60000";
const defaults = "37,25,ib_buffer_pool";

const evict = (node: ClusterNode) => cacheRows(node.sandbox, "id >= 90000");
const configure = (node: ClusterNode, key: string, value: string) =>
  node.xenonOk("config", "set", `mysql.warm-${key}`, value, "--yes");

async function variables(node: ClusterNode): Promise<string> {
  const [row] = await node.sql(
    "SELECT @@innodb_old_blocks_pct, @@innodb_buffer_pool_dump_pct, @@innodb_buffer_pool_filename",
  );
  return Object.values(row!).join();
}

async function assertWarm(node: ClusterNode): Promise<void> {
  const pages = await cacheRows(node.sandbox, hot);
  assert.ok(pages < 600, `${pages} pages were read from disk`);
}

async function switchTo(node: ClusterNode, ...flags: string[]): Promise<string> {
  const result = await node.xenon(["switchover", "--yes", "--to", node.id, ...flags]);
  return result.stderrTail + outputOf(result);
}

Deno.test("the new primary has the pages that the old one used", async (test) => {
  await using cluster = await startCluster({
    profile: { gigabytes: 0.2 },
    serverLines: ["innodb_buffer_pool_size=96M"],
    edit: (config) => config.replace("[mysql]\n", "$&warm-interval = 0\n"),
  });
  const { primary, replica, other } = await cluster.roles();
  await movePages(replica);
  await cluster.waitHealthy();
  // Those unlogged writes start a comparison, which reads every table.
  await cluster.waitFor(async () =>
    succeeded(await primary.xenon(["cluster", "verify", "--last"]))
  );
  await cluster.startWorkload({ writers: 1, everyMs: 200 }).waitForWrites();
  await Promise.all(cluster.nodes.map(evict));
  await cacheRows(primary.sandbox, hot);

  await test.step("a dry run and the status report a cold target", async () => {
    assert.equal((await replica.status())?.mysqld.bufferPool, undefined);
    assert.match(await switchTo(replica, "--dry-run"), /is cold: .*\d+%/);
    assert.match(await primary.xenonOk("status"), /buffer pool of \S+ is cold/);
  });

  await test.step("a replica that serves reads keeps its cache", () => keepsCache(other));

  await test.step("variables are restored after the agent is killed", async () => {
    await cluster.waitFor(async () => (await variables(other)).startsWith("94,"));
    await other.stopAgent("SIGKILL");
    const config = Deno.readTextFileSync(other.configPath);
    Deno.writeTextFileSync(other.configPath, config.replace(/^(warm-interval =).*/m, "$1 0"));
    assert.match(await variables(other), /^94,/);
    await other.startAgent();
    await cluster.waitFor(async () => await variables(other) === defaults);
  });

  await test.step("a replica can be cloned while it warms", async () => {
    await configure(other, "interval", "1s");
    await replica.xenonOk(
      "mysql",
      "backup",
      "--from",
      other.id,
      "--to",
      `${cluster.directory}/copy`,
    );
    await configure(other, "interval", "0");
    await cluster.waitFor(async () => await variables(other) === defaults);
    await evict(other);
  });

  await test.step("an idle replica is kept warm", () => keptWarm(other));

  await test.step("a switchover warms a cold target, and not a warm one", async () => {
    assert.match(await switchTo(replica), /Loaded [\d.]+ MB/);
    await assertWarm(replica);
    await cluster.waitHealthy();
    assert.doesNotMatch(await switchTo(primary), /Loaded|Stopped/);
  });

  await test.step("--no-warm and the time limit skip it", async () => {
    await Promise.all([cluster.stopWorkloads(), evict(other), cluster.waitHealthy()]);
    assert.doesNotMatch(await switchTo(other, "--no-warm"), /buffer pool/);
    await Promise.all([configure(primary, "timeout", "1ms"), cluster.waitHealthy()]);
    // deno-lint-ignore xenon/no-prose-pattern -- only the output says why the warming ended
    assert.match(await switchTo(primary), /time limit was reached.*Switchover complete/s);
  });

  await test.step("cluster restart warms its target", async () => {
    await cacheRows((await cluster.waitHealthy()).sandbox, hot);
    const result = await primary.xenon(["cluster", "restart", "--yes"]);
    assert.match(outputOf(result) + result.stderrTail, /Loaded [\d.]+ MB/);
    await assertWarm(await cluster.waitHealthy());
  });
  await cluster.assertNothingLost();
});

/** Gives the rows other page numbers than they have on the other members. */
async function movePages(node: ClusterNode): Promise<void> {
  await node.stopAgent("SIGKILL");
  await node.sql(
    "SET sql_log_bin = 0, GLOBAL super_read_only = OFF",
    `RENAME TABLE ${largeTable} TO ${largeTable}_old`,
    `CREATE TABLE ${largeTable} LIKE ${largeTable}_old`,
    ...[`NOT (${hot})`, hot].map((rows) =>
      `INSERT INTO ${largeTable} SELECT * FROM ${largeTable}_old WHERE ${rows}`
    ),
    `DROP TABLE ${largeTable}_old`,
    `FLUSH LOCAL TABLES ${largeTable} FOR EXPORT`,
    "UNLOCK TABLES",
    "SET GLOBAL super_read_only = ON",
  );
  await node.startAgent();
}

/** Leaves background warming on, at a low rate. */
async function keepsCache(node: ClusterNode): Promise<void> {
  await node.sql("SET GLOBAL innodb_io_capacity = 100");
  const reading = node.sql(`SELECT SUM(SLEEP(0.002)) FROM ${largeTable} WHERE id >= 150000`)
    .catch(() => {});
  await configure(node, "interval", "2s");
  const first = (await node.waitForStatus(({ mysqld }) => mysqld.bufferPool)).mysqld.bufferPool!;
  await node.waitForStatus(({ mysqld }) =>
    (mysqld.bufferPool ?? first).measuredAt > first.measuredAt
  );
  assert.ok(await cacheRows(node.sandbox, "id >= 140000") < 600);
  const [session] = await node.sql(
    "SELECT ID FROM information_schema.PROCESSLIST WHERE INFO LIKE 'SELECT SUM(SLEEP%'",
  );
  await node.sql(`KILL ${session?.["ID"]}`);
  await reading;
}

async function keptWarm(node: ClusterNode): Promise<void> {
  const { length } = node.log();
  await node.sql("SET GLOBAL innodb_io_capacity = 2000");
  await configure(node, "interval", "1s");
  await waitFor(() => /Loaded [\d.]+ MB/.test(node.log().slice(length)), () => node.logTail());
  await configure(node, "interval", "5m");
  await assertWarm(node);
  const warm = () => node.call("warm.start");
  await warm();
  // A scan outdates the recent measurement.
  await evict(node);
  await warm();
  await assertWarm(node);
  await configure(node, "interval", "0");
}
