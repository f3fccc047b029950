/** `xenon cluster verify` and suspect members, on one cluster. */
import assert from "node:assert/strict";
import type { VerifyReport, VerifySummary } from "../../../agent/schemas/verify.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { naming } from "../support/reports.ts";
import { fixedMessages } from "../../../raft/model/reason.ts";

const limit = { deadlineMs: 120_000 };

const steps = {
  "equal data under writes is equal, and a run writes nothing": equalData,
  "a table whose rows are not compared is named": omittedRows,
  "bad input is refused, and a member that is not compared is no success": badInput,
  "a difference is named and makes the member suspect until it is repaired": difference,
  "a run waits for lag, and resumes after a cancel and an agent restart": resumes,
  "a replica that skipped changes is not promoted, and only a good donor clears it": skippedChanges,
  "the primary starts scheduled runs": scheduled,
};

Deno.test("cluster verify", async (test) => {
  await using cluster = await startCluster();
  const { primary } = await cluster.roles();
  await primary.sql(
    "CREATE DATABASE shop",
    "CREATE TABLE shop.item (id INT PRIMARY KEY, stock INT)",
    `INSERT INTO shop.item VALUES ${Array.from({ length: 9_000 }, (_, at) => `(${7e6 + at}, 1)`)}`,
    "CREATE TABLE shop.orders (id INT PRIMARY KEY)",
  );
  for (const [name, step] of Object.entries(steps)) {
    if (!await test.step(name, () => step(cluster))) return;
  }
});

async function verify(node: ClusterNode, ...flags: string[]) {
  const { ended, stdoutTail, stderrTail } = await node.xenon([
    "cluster",
    "verify",
    "-o",
    "json",
    ...flags,
  ], limit);
  assert.notEqual(stdoutTail, "", stderrTail);
  const code = ended.how === "exit" ? ended.code : null;
  return { code, ...JSON.parse(stdoutTail) as VerifySummary & Pick<VerifyReport, "differences"> };
}

/** Runs a statement on one replica, without a GTID. */
async function changeOneMember(cluster: Cluster, node: ClusterNode, sql: string): Promise<void> {
  await cluster.waitApplied();
  // The agent would restore super_read_only before the statement.
  await node.stopAgent("SIGKILL");
  await node.sql(
    "SET GLOBAL super_read_only = OFF, SESSION sql_log_bin = 0",
    sql,
    "SET GLOBAL super_read_only = ON",
  );
  await node.startAgent();
  await cluster.waitHealthy();
}

async function equalData(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  await cluster.startWorkload({ writers: 2, everyMs: 20 }).waitForWrites();
  assert.partialDeepStrictEqual(await verify(replica), {
    code: 0,
    result: "equal",
    partial: false,
  });
  await cluster.stopWorkloads();
  const executed = await primary.executed();
  const { code, tables, rows, partial } = await verify(replica, "--tables", "shop");
  assert.deepEqual([code, tables, rows, partial], [0, 2, 9_000, true]);
  assert.equal(await primary.executed(), executed);
  assert.match(await replica.xenonOk("cluster", "status"), /Last verification .*is equal/);
}

async function omittedRows(cluster: Cluster): Promise<void> {
  const { primary } = await cluster.roles();
  await primary.sql("CREATE TABLE shop.merged (id INT PRIMARY KEY) ENGINE = MERGE");
  await cluster.waitApplied();
  const { stdoutTail, stderrTail } = await primary.xenon(["cluster", "verify", "--tables=shop"]);
  assert.match(stdoutTail + stderrTail, /shop\.merged: .*MRG_MyISAM/i);
  await primary.sql("DROP TABLE shop.merged");
}

async function badInput(cluster: Cluster): Promise<void> {
  const { primary, replica, other } = await cluster.roles();
  const cases = [
    ["--tables=shop.nothing", /"shop\.nothing".*--tables/],
    ["--nodes=127.0.0.1:1", naming("127.0.0.1:1 ", primary.id)],
    ["--resume", /unfinished.*next: .*xenon cluster verify/],
  ] as const;
  for (const [flag, message] of cases) {
    assert.match((await primary.xenon(["cluster", "verify", flag])).stderrTail, message);
  }
  await replica.sql("STOP REPLICA SQL_THREAD");
  await replica.waitForStatus(({ mysql }) => !mysql.applierRunning);
  const { code, uncompared } = await verify(primary);
  assert.deepEqual([code, uncompared], [3, [replica.id]]);
  assert.equal((await verify(primary, "--nodes", other.id)).code, 0);
  await replica.sql("START REPLICA SQL_THREAD");
}

async function difference(cluster: Cluster): Promise<void> {
  const { primary, replica, other } = await cluster.roles();
  await changeOneMember(cluster, replica, "UPDATE shop.item SET stock = NULL WHERE id = 7005000");
  const { code, differing, differences: [found, ...more] } = await verify(other);
  assert.deepEqual([code, differing, found?.table, more], [1, [replica.id], "shop.item", []]);
  const keyRange = found?.ranges[0]?.keyRange ?? "";
  assert.equal(
    (await replica.sql(`SELECT 1 FROM shop.item WHERE stock IS NULL AND ${keyRange}`)).length,
    1,
  );
  assert.ok((await replica.xenon(["cluster", "verify", "--last"])).stdoutTail.includes(keyRange));
  assert.ok(!primary.log().includes("`id`"), "the log has a key range");
  assert.equal((await other.status())?.suspect, null);

  await changeOneMember(cluster, replica, "UPDATE shop.item SET stock = 1");
  assert.equal((await verify(other, "--tables", "shop.orders")).code, 0);
  const status = await other.xenonOk("cluster", "status");
  assert.match(status, /is suspect/);
  assert.equal((await verify(other)).code, 0);
  assert.equal((await replica.status())?.suspect, null);
}

async function resumes(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  const { rows } = await verify(replica, "--last");
  const submit = () => primary.call("jobs.submit", { kind: "verify" });
  const output = async () =>
    JSON.stringify(await primary.call("jobs.read", { number: null, from: 0 }));
  await using blocker = await replica.root();
  await blocker.query("LOCK TABLES shop.item READ", limit);
  await primary.sql("UPDATE shop.item SET stock = 2 LIMIT 1");
  await submit();
  await cluster.waitFor(async () => (await output()).includes(`Waiting for ${replica.id}`));
  assert.match((await replica.xenon(["cluster", "verify"])).stderrTail, /already running/);
  await replica.xenonOk("cluster", "verify", "--cancel");
  await cluster.waitFor(async () => (await output()).includes('"state":"canceled"'));
  await blocker.query("UNLOCK TABLES", limit);
  assert.equal((await verify(replica, "--resume")).rows, rows);

  // The run stops at this table. Stopping the agent then changes the primary.
  await using holder = await primary.root();
  await holder.query("LOCK TABLES shop.orders WRITE", limit);
  await submit();
  const waiting = "SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE LIKE '%metadata lock'";
  await cluster.waitFor(async () => (await primary.sql(waiting)).length > 0);
  assert.equal((await primary.status())?.margin.losses, 1);
  await primary.stopAgent("SIGKILL");
  await holder.close();
  await cluster.waitForPrimary({ except: primary });
  await primary.startAgent();
  await cluster.waitHealthy();
  const resumed = await verify(replica, "--last");
  assert.deepEqual([resumed.code, resumed.rows], [0, rows]);
}

async function skippedChanges(cluster: Cluster): Promise<void> {
  // Without suspicion the first replica would be promoted.
  const { primary, replica, other } = await cluster.roles();
  const removeLines = replica.configureServer(
    "replica_skip_errors = all\ninnodb_lock_wait_timeout = 1\nreplica_transaction_retries = 0",
  );
  await replica.signalServer("SIGTERM");
  await replica.waitForStatus(({ suspect }) => suspect?.skipping);
  for (const command of [["cluster", "status"], ["doctor"]]) {
    assert.match((await other.xenon(command)).stdoutTail, /replica_skip_errors\s+is\s+ALL/);
  }
  await using blocker = await replica.root();
  await blocker.query("BEGIN", limit);
  await blocker.query("SELECT * FROM shop.orders FOR SHARE", limit);
  await primary.sql("INSERT INTO shop.orders VALUES (1)");
  assert.ok(await replica.catchUp(await primary.executed()));
  assert.deepEqual(await replica.sql("SELECT * FROM shop.orders"), []);
  removeLines();
  await replica.signalServer("SIGTERM");
  await replica.waitForStatus(({ suspect, mysql }) =>
    suspect?.skipping === false && mysql.applierRunning
  );
  await cluster.waitHealthy();

  // Only the suspect replica receives the last write: it is larger than the other's socket buffers.
  await primary.sql("CREATE TABLE shop.large (id INT PRIMARY KEY, body LONGBLOB)");
  await other.signalServer("SIGSTOP");
  await primary.sql(
    "INSERT INTO shop.large VALUES (1, REPEAT('x', 20e6))",
    "INSERT INTO shop.orders VALUES (2)",
  );
  await primary.kill();
  await other.signalServer("SIGCONT");
  assert.equal((await cluster.waitForPrimary({ except: primary })).id, other.id);
  await replica.waitForLog(naming("interim", fixedMessages.data_suspect));
  assert.deepEqual(await other.sql("SELECT id FROM shop.orders"), [{ id: 1 }, { id: 2 }]);
  await primary.startAgent();
  await cluster.waitHealthy();
  assert.deepEqual((await verify(other)).differing, [replica.id]);
  assert.match(
    await other.xenonOk("cluster", "status", "--wait"),
    /2\/3 voters healthy, 1 suspect/,
  );
  await primary.xenonOk("mysql", "rebuildme", "--yes", `--from=${replica.id}`);
  assert.equal((await primary.status())?.suspect?.donor, replica.id);
  await other.waitForStatus(({ margin }) =>
    margin.losses === 0 && /2 suspect/.test(margin.sentence)
  );
  for (const node of [replica, primary]) {
    await node.xenonOk("mysql", "rebuildme", "--yes");
    await node.waitForStatus(({ suspect }) => suspect === null);
  }
  await cluster.assertNothingLost();
}

async function scheduled(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  const refused = await primary.xenon(["config", "set", "verify.schedule", "weekly", "--yes"]);
  assert.match(refused.stderrTail, /verify\.schedule.* cron /);
  const since = Date.now();
  await primary.xenonOk("config", "set", "verify.schedule", "*/5 * * * * *", "--yes");
  const { verification } = await replica.waitForStatus((one) =>
    (one.verification?.endedAt ?? 0) > since
  );
  assert.deepEqual([verification?.result, verification?.node], ["equal", primary.id]);
}
