/** Faults that look like a healthy cluster must show in status and doctor. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ZoneLoss } from "../../../agent/diagnosis/cluster/prediction.ts";
import { named } from "../../../agent/diagnosis/registry/problems.ts";

const limit = { deadlineMs: 60_000 };

/** Needs a zone for each member. */
export async function hiddenFaultSteps(t: Deno.TestContext, cluster: Cluster): Promise<void> {
  const { primary } = await cluster.roles();
  await primary.sql(
    "CREATE DATABASE crm",
    "CREATE TABLE crm.people (mail VARCHAR(80) PRIMARY KEY)",
  );
  await t.step("the loss of each zone is predicted", async () => {
    await primary.xenonOk("cluster", "status", "--wait");
    const zones: ZoneLoss[] = JSON.parse(await primary.xenonOk("why", "-o", "json")).zones;
    assert.deepEqual(zones.map(({ lossless }) => lossless), [true, true, true]);
  });
  await t.step("a global read lock is named with its session", () => readLock(cluster));
  await t.step("status --wait waits for a lagging replica", () => lag(cluster));
  await t.step("a killed receiver is restarted, and a stopped one is not", () => receiver(cluster));
  await t.step("doctor finds differing variables and invalid options", () => doctor(cluster));
}

async function readLock(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  await using holder = await primary.root();
  await holder.query("FLUSH TABLES WITH READ LOCK", limit);
  const blocked = primary.sql("INSERT INTO crm.people VALUES ('a')");
  await primary.waitForStatus(({ troubles }) =>
    troubles.some(({ name }) => name === "global_read_lock")
  );
  const { verdict } = JSON.parse((await replica.xenon(["why", "-o", "json"])).stdoutTail);
  assert.equal(verdict.name, "writes_wait");
  assert.ok(verdict.sentence.endsWith(`or KILL ${holder.id}.`), verdict.sentence);
  await primary.sql(`KILL ${holder.id}`);
  await blocked;
  await primary.waitForStatus(({ troubles, role }) => troubles.length === 0 && role === "LEADER");
}

async function lag(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  await using holder = await replica.root();
  await holder.query("LOCK TABLES crm.people READ", limit);
  await primary.sql("INSERT INTO crm.people VALUES ('b')");
  const executed = await primary.executed();
  await primary.waitForStatus(({ mysql }) => mysql.executed === executed);
  const waited = await primary.xenon(["cluster", "status", "--wait", "--timeout", "3"]);
  assert.deepEqual(waited.ended, { how: "exit", code: 1 });
  assert.ok(waited.stderrTail.includes(replica.id), waited.stderrTail);
  await holder.query("UNLOCK TABLES", limit);
  await primary.xenonOk("cluster", "status", "--wait");
}

async function receiver(cluster: Cluster): Promise<void> {
  const { replica } = await cluster.roles();
  const [thread] = await replica.sql(
    "SELECT PROCESSLIST_ID AS id, NAME AS name FROM performance_schema.threads " +
      "JOIN performance_schema.replication_connection_status USING (THREAD_ID)",
  );
  await replica.sql(`KILL ${thread?.id}`);
  await cluster.waitFor(() => replica.log().includes("KILL statement"));
  await cluster.waitHealthy();
  await replica.sql(
    `STOP ${String(thread?.name).includes("slave") ? "SLAVE" : "REPLICA"} IO_THREAD`,
  );
  await replica.waitForStatus(({ unfit }) =>
    unfit?.reasons.some(named("replication_held")) ?? false
  );
  await replica.xenonOk("mysql", "release");
}

async function doctor(cluster: Cluster): Promise<void> {
  const { primary, replica, other } = await cluster.roles();
  const found = async () => {
    const { stdoutTail } = await primary.xenon(["doctor", "-o", "json"]);
    const findings: { name: string; about: string }[] = JSON.parse(stdoutTail).findings;
    return findings.filter(({ name }) => ["setting_differs", "option_invalid"].includes(name))
      .map(({ about }) => about).sort();
  };
  assert.deepEqual(await found(), []);
  const changed = [
    ...["auto_increment_increment", "div_precision_increment", "group_concat_max_len"],
    ...["innodb_lock_wait_timeout", "long_query_time", "max_sp_recursion_depth"],
    ...["net_read_timeout", "interactive_timeout"],
  ];
  const [before = {}] = await replica.sql(
    `SELECT ${changed.map((name) => `@@GLOBAL.${name} AS ${name}`)}`,
  );
  await replica.sql(...changed.map((name) => `SET GLOBAL ${name} = 29`));
  const undoReplica = replica.configureServer(
    "max_conections = 5\nloose-no-such-option\nskip-slow-query-log",
  );
  const undoOther = other.configureServer("binlog_row_image = ful1");
  assert.deepEqual(await found(), [...changed, "max_conections", "binlog_row_image"].sort());
  undoReplica();
  undoOther();
  await replica.sql(...changed.map((name) => `SET GLOBAL ${name} = ${before[name]}`));
}
