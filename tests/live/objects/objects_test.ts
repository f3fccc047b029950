/** Objects that only some members have: their report, their repair, and the absence of false alarms. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { succeeded } from "../../../lib/process.ts";
import { versionOf } from "../../../mysql/server/server.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { advised, doctor, writeOnReplica } from "../remedies/steps.ts";
import { reload } from "./reload.ts";
import { account, samplesFor } from "./samples.ts";

const unlogged = "SET sql_log_bin = 0";
const mysqld = await findMysqld();
const samples = samplesFor(await versionOf(mysqld));
/** As many zones and transitions as mysql_tzinfo_to_sql loads. */
const zoneIds = Array.from({ length: 1_800 }, (_, at) => 100 + at);
const manyZones = Object.entries<(id: number) => string>({
  time_zone: (id) => `(${id}, 'N')`,
  time_zone_name: (id) => `('Lab/${id}', ${id})`,
  time_zone_transition_type: (id) => `(${id}, 0, 0, 0, '')`,
  time_zone_transition: (id) => Array.from({ length: 65 }, (_, at) => `(${id}, ${at}, 0)`).join(),
}).map(([table, rowsOf]) => `INSERT mysql.${table} VALUES ${zoneIds.map(rowsOf)}`);

async function findings(host: ClusterNode) {
  return (await doctor(host)).filter(({ name }) => name.startsWith("objects_"));
}

async function kindsOn(node: ClusterNode): Promise<ReadonlySet<string>> {
  return new Set(
    (await findings(node)).filter((one) => one.node === node.id).map((one) => one.about),
  );
}

async function fix(host: ClusterNode): Promise<void> {
  const { stderrTail } = await host.xenon(["doctor", "--fix", "--yes"], { deadlineMs: 120_000 });
  assert.match(stderrTail, /Objects to create/);
  assert.doesNotMatch(stderrTail, /Failed on/);
}

async function assertEqualMembers(cluster: Cluster): Promise<void> {
  const { primary, replicas } = await cluster.roles();
  assert.deepEqual(await findings(primary), []);
  for (const replica of replicas) {
    const [row] = await replica.sql("SELECT @@super_read_only AS closed");
    assert.equal(Number(row?.closed), 1);
    assert.equal((await replica.status())?.errant, "");
    assert.deepEqual((await replica.status())?.troubles, []);
  }
}

const steps: Readonly<Record<string, (cluster: Cluster) => Promise<void>>> = {
  async "replicated statements raise no alarm, also while they run"(cluster) {
    const { primary } = await cluster.roles();
    await primary.sql(
      "CREATE DATABASE busy",
      "CREATE USER owner IDENTIFIED BY 'Secret-2'",
      "CREATE DEFINER = owner PROCEDURE busy.p() DO 1",
    );
    const stop = new AbortController();
    const change = async () => {
      while (!stop.signal.aborted) {
        await primary.sql(
          "CREATE TABLE busy.t (id INT KEY)",
          "CREATE USER visitor",
          "ALTER TABLE busy.t ADD n INT",
          "GRANT SELECT ON busy.* TO visitor",
          "DROP TABLE busy.t",
          "DROP USER visitor",
        );
      }
    };
    const check = async () => {
      for (let turn = 0; turn < 3; turn++) assert.deepEqual(await findings(primary), []);
    };
    await Promise.all([change(), check().finally(() => stop.abort())]);
  },

  async "doctor --fix copies what only the primary has"(cluster) {
    const { primary, replica } = await cluster.roles();
    const copied = samples.filter(({ kind, drop }) => drop !== undefined && kind !== "schema");
    for (const sample of samples.filter(({ kind }) => kind !== "federated_server")) {
      await primary.sql(...copied.includes(sample) ? [unlogged] : [], ...sample.create.split("; "));
    }
    await primary.sql(unlogged, ...manyZones);
    assert.deepEqual(await kindsOn(replica), new Set(copied.map(({ kind }) => kind)));
    assert.equal((await advised(cluster, replica, "objects_differ")).fix, "xenon doctor --fix");
    const verified = await primary.xenon(["cluster", "verify"]);
    assert.deepEqual(verified.ended, { how: "exit", code: 1 });
    assert.match(verified.stdoutTail, /lacks .*app\.pairs, app\.v/);
    await fix(replica);
    const definition = `SHOW CREATE USER ${account}`;
    assert.deepEqual(await replica.sql(definition), await primary.sql(definition));
    const [row] = await replica.sql("SELECT CONVERT_TZ('2020-01-01', '+00:00', 'Lab/East') AS at");
    assert.match(String(row?.at), /01:00:00/);
  },

  async "a forced switchover warns, and the advice keeps the former primary's only copies"(
    cluster,
  ) {
    const { primary: former, replica: successor } = await cluster.roles();
    const event = "CREATE EVENT app.late ON SCHEDULE EVERY 1 DAY DISABLE DO DO 1";
    await former.sql(
      unlogged,
      "INSTALL COMPONENT 'file://component_query_attributes'",
      "CREATE DATABASE late",
      "CREATE VIEW late.b AS SELECT 1 AS n",
      "CREATE VIEW late.a AS SELECT n FROM late.b",
      "CREATE TABLE app.only (id INT KEY)",
      "CREATE USER late IDENTIFIED BY 'Secret-3'",
      "GRANT SELECT ON app.* TO late",
      event,
    );
    const switched = await former.xenonOk(
      "switchover",
      "--to",
      successor.id,
      "--force",
      "-o",
      "json",
    );
    assert.match(switched, /lacks the component/);
    await cluster.waitHealthy();
    assert.match((await advised(cluster, former, "objects_differ")).message, /the only copy/);
    await successor.sql(
      "INSTALL COMPONENT 'file://component_query_attributes'",
      "CREATE DATABASE IF NOT EXISTS late",
      "DROP VIEW IF EXISTS late.a, late.b",
      "CREATE VIEW late.b AS SELECT 1 AS n",
      "CREATE VIEW late.a AS SELECT n FROM late.b",
    );
    await fix(former);
    const left = await findings(former);
    assert.deepEqual(left.map(({ about }) => about), ["account", "table", "event", "privilege"]);
    assert.doesNotMatch(JSON.stringify(left), /rebuild/);
    const dumpOptions = /"mysqldump (.*) SCHEMA TABLE"/.exec(left[1]!.fix)?.[1];
    await reload(mysqld, former.sandbox, successor.sandbox, `${dumpOptions} app only`);
    const asHex = /"(SET .*)"/.exec(left[0]!.fix)![1]!;
    const [shown = {}] = await former.sql(asHex, "SHOW CREATE USER late");
    await successor.sql(
      String(Object.values(shown)[0]).replace("CREATE USER", "$& IF NOT EXISTS"),
      "GRANT SELECT ON app.* TO late",
      "DROP EVENT IF EXISTS app.late",
      event,
      "ALTER USER late IDENTIFIED BY 'Secret-3'",
    );
    assert.deepEqual(await successor.sql("SELECT id FROM app.only, late.a"), []);
    await successor.xenonOk("cluster", "verify");
  },

  async "an unlogged row prevents a forced switchover, and the advice copies it"(cluster) {
    const { primary, replica, replicas } = await cluster.roles();
    await primary.sql(
      unlogged,
      "CREATE TABLE app.filled (id INT KEY)",
      "INSERT app.filled VALUES (42)",
    );
    await replica.waitForStatus(({ lacksUnlogged }) => lacksUnlogged);
    await assert.rejects(
      primary.xenonOk("switchover", "--to", replica.id, "--force"),
      /lacks the rows .*app\.filled/,
    );
    const advice = (await findings(primary)).find(({ about }) => about === "table")!.fix;
    const dumpOptions = /"mysqldump (.*) SCHEMA TABLE"/.exec(advice)?.[1];
    await reload(mysqld, primary.sandbox, primary.sandbox, `${dumpOptions} app filled`);
    await cluster.waitApplied();
    for (const node of cluster.nodes) {
      assert.equal((await node.sql("SELECT id FROM app.filled"))[0]?.id, 42);
    }
    await primary.xenonOk("cluster", "verify");
    for (const node of replicas) await node.waitForStatus(({ lacksUnlogged }) => !lacksUnlogged);
  },

  async "a password that was set separately is only a note"(cluster) {
    const { primary, replica } = await cluster.roles();
    const setPassword = "ALTER USER owner IDENTIFIED BY 'Secret-2'";
    await writeOnReplica(replica, unlogged, setPassword);
    assert.deepEqual((await findings(primary)).map(({ severity }) => severity), ["note"]);
    await primary.sql(setPassword);
  },

  async "a delayed replica is not reported for what it has yet to apply"(cluster) {
    const { primary, replica } = await cluster.roles();
    const delay = (seconds: number) =>
      replica.sql(
        "STOP REPLICA SQL_THREAD",
        `CHANGE REPLICATION SOURCE TO SOURCE_DELAY = ${seconds}`,
        "START REPLICA SQL_THREAD",
      );
    await delay(3_600);
    await primary.sql("DROP DATABASE busy");
    assert.deepEqual((await findings(primary)).map(({ name }) => name), ["objects_not_compared"]);
    await delay(0);
    await cluster.waitHealthy();
  },

  async "an unlogged password change on the primary is a warning"(cluster) {
    const { primary, replica } = await cluster.roles();
    const setPassword = "ALTER USER late IDENTIFIED BY 'Secret-4'";
    await primary.sql(unlogged, setPassword);
    assert.match(
      await primary.xenonOk("switchover", "--dry-run", "--force", "-o", "json"),
      /password of 'late'/,
    );
    assert.deepEqual(await kindsOn(replica), new Set(["password"]));
    assert.match((await advised(cluster, replica, "objects_differ")).message, /unlogged change/);
    await primary.sql(setPassword);
  },

  async "switchover --force warns, and a rebuild keeps the only copy of a procedure"(cluster) {
    const { primary: former, replica: successor } = await cluster.roles();
    await former.sql(unlogged, "CREATE PROCEDURE app.single() DO 1");
    assert.deepEqual(await kindsOn(successor), new Set(["procedure"]));
    const switched = await former.xenon(["switchover", "--to", successor.id, "--force"]);
    assert.match(switched.stderrTail, /Warning: .* lacks .*app\.single/);
    await cluster.waitHealthy();
    const refused = await former.xenon(["mysql", "rebuildme", "--discard-old"]);
    assert.ok(!succeeded(refused));
    assert.match(refused.stderrTail, /app\.single.*"xenon doctor"/);
    const rebuilt = await former.xenon(["mysql", "rebuildme"], { deadlineMs: 120_000 });
    const output = rebuilt.stdoutTail + rebuilt.stderrTail;
    assert.ok(succeeded(rebuilt), output);
    assert.match(output, /app\.single.*kept in \S+\/\.xenon-old-\d+/s);
    await cluster.waitHealthy();
  },
};

Deno.test("members are compared with the primary in everything but rows", async (test) => {
  await using cluster = await startCluster();
  for (const [name, step] of Object.entries(steps)) {
    const passed = await test.step(name, async () => {
      await step(cluster);
      await assertEqualMembers(cluster);
    });
    if (!passed) return;
  }
});
