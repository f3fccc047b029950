/** `cluster set` and host names, under writes. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { has } from "../../../mysql/capabilities.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { waitForWarning } from "../support/reports.ts";
import {
  guardSteps,
  logins,
  set,
  valuesOf,
  withDirectory,
  writeLimitedMysqld,
} from "./set_guard_steps.ts";
import { withoutErrors } from "./without_errors.ts";

Deno.test("cluster set", async (t) => {
  using directory = new TemporaryDirectory();
  const mysqld = await writeLimitedMysqld(directory.path);
  await using cluster = await startCluster({ mysqld, editServer: withDirectory });
  await guardSteps(t, cluster);
  await t.step("invalid values change nothing", () => withoutErrors(cluster, invalidValues));
  await t.step("set, change by hand and reset", () => withoutErrors(cluster, setAndReset));
  await t.step("absent and emptied members follow", () => withoutErrors(cluster, absentMember));
  await t.step("static values", () => withoutErrors(cluster, staticValues));
  await t.step("replaced configuration files reset nothing", async () => {
    for (const { configPath } of cluster.nodes) {
      Deno.writeTextFileSync(
        configPath,
        Deno.readTextFileSync(configPath).replaceAll(/^variables.*/gm, ""),
      );
    }
    const primary = await cluster.waitHealthy();
    await Promise.all(cluster.nodes.map((node) => node.call("node.reload")));
    await set(primary, "net_read_timeout=33");
    assert.deepEqual(await valuesOf("max_connections", cluster.nodes), ["321", "321", "321"]);
  });
  await t.step("host names, and a pending restart of the agent", async () => {
    const { primary, replica } = await cluster.roles();
    await assert.rejects(primary.xenonOk("why", Deno.hostname()), /Several members/);
    await primary.xenonOk("switchover", "--yes", "--to", nameOf(replica));
    assert.equal(await cluster.waitHealthy(), replica);
    await primary.xenonOk("config", "set", "mysql.applier-workers", "8", "--yes");
    assert.match(
      await replica.xenonOk("cluster", "status"),
      /restart.*mysql\.applier-workers/,
    );
  });
  await cluster.assertNothingLost();
});

Deno.test("cluster set cannot lock out a cluster of one member", async () => {
  await using cluster = await startCluster({ size: 1, editServer: withDirectory });
  await logins(cluster);
});

const nameOf = (node: ClusterNode) => `${Deno.hostname()}:${node.address.agentPort}`;

/** Runs the command that the warning recommends. */
async function followWarning(node: ClusterNode, warning: string): Promise<void> {
  const { troubles } = await node.waitForStatus(({ troubles }) =>
    troubles.some(({ name }) => name === warning)
  );
  await node.xenonOk(
    ...troubles.find(({ name }) => name === warning)?.fix?.split(" ").slice(1) ?? [],
  );
  await node.waitForStatus(({ troubles }) => troubles.every(({ name }) => name !== warning));
}

async function invalidValues(cluster: Cluster): Promise<void> {
  const { primary } = await cluster.roles();
  const before = await valuesOf("max_connections", [primary]);
  const read = JSON.stringify(await primary.call("variables.read", { refresh: true }));
  assert.match(read, /"system_time_zone":"-?\d\d:\d\d\//);
  const invalid = {
    "no_such=1": /Unknown system variable/,
    "sql_mode=STRICT": /can't be set/,
    "thread_cache_size=99999999": /can't be set/,
    "innodb_buffer_pool_size=900T": /of the memory/,
    "max_user_connections=1": /at least/,
    "innodb_page_size=4096": /innodb_page_size .*option file/,
    "innodb_read_io_threads=999": /does not accept/,
    "innodb_buffer_pool_size=large": /does not accept/,
    "sha256_password_proxy_users=7": /does not accept sha256_password_proxy_users=7: ER_WRONG/,
  };
  for (const [entry, reason] of Object.entries(invalid)) {
    await assert.rejects(set(primary, "max_connections=321", entry), reason);
  }
  const size = await valuesOf("innodb_buffer_pool_size", [primary]);
  const valid = [
    "max_connections=321",
    "innodb_buffer_pool_size=200M",
    "sha256_password_proxy_users=ON",
  ];
  const dryRun = await set(primary, ...valid, "--dry-run");
  assert.equal(dryRun.match(/ all\W+\w+\W+valid/g)?.length, 3, dryRun);
  assert.deepEqual(await valuesOf("max_connections", [primary]), before);
  assert.deepEqual(await valuesOf("innodb_buffer_pool_size", [primary]), size);
  assert.deepEqual(JSON.parse(await set(primary, "-o", "json")).variables, []);
}

async function setAndReset(cluster: Cluster): Promise<void> {
  const { primary, replica, other } = await cluster.roles();
  const timeouts = () => valuesOf("net_read_timeout", [primary, replica, other]);
  await other.sql("SET GLOBAL net_read_timeout = 31");
  await set(
    replica,
    "net_read_timeout=40",
    "collation_server=utf8mb4_bin",
    "innodb_buffer_pool_size=200M",
    "long_query_time=0.5",
    "sql_mode=",
    "optimizer_switch=mrr=off",
  );
  await replica.sql("SET GLOBAL net_read_timeout = 41");
  assert.match(await set(primary), /is "41" instead of/);
  await followWarning(replica, "variable_not_set");
  assert.deepEqual(await timeouts(), ["40", "40", "40"]);
  await replica.sql("SET GLOBAL net_read_timeout = 42");
  await primary.sql("SET GLOBAL time_zone = '+02:00'");
  await followWarning(replica, "setting_differs");
  await set(primary, "--reset", "net_read_timeout");
  assert.deepEqual(await timeouts(), ["30", "42", "31"]);
  assert.match(await primary.xenonOk("cluster", "restart", "--pending", "--dry-run"), /No member/);
}

async function absentMember(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  await replica.stopAgent("SIGKILL");
  assert.match(await set(primary, "max_connections=321"), /Follows once/);
  assert.ok((await primary.xenon(["why", nameOf(replica)])).stdoutTail.includes(replica.id));
  await replica.startAgent();
  const follows = () => valuesOf("max_connections", [replica]).then(([value]) => value === "321");
  await cluster.waitFor(follows);
  if (!has(replica.sandbox.version, "the plugin clone")) return;
  assert.doesNotMatch(await set(primary), /not applied/);
  await replica.sql("RESET PERSIST max_connections");
  await replica.xenonOk("mysql", "rebuildme", "--force");
  await cluster.waitFor(follows);
}

async function staticValues(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  assert.match(await set(primary, "innodb_read_io_threads=3"), /restart pending/);
  await replica.waitForStatus(({ mysqld }) => mysqld.pendingRestart?.includes("variables"));
  await replica.xenonOk("mysql", "restart");
  assert.deepEqual(await valuesOf("innodb_read_io_threads", [replica]), ["3"]);
  const { variables } = JSON.parse(await set(primary, "-o", "json"));
  for (const { node, state } of variables) if (node === replica.id) assert.equal(state, "applied");
  await cluster.waitHealthy();
  // No value is valid and yet stops every server, so the stored one is replaced.
  await set(primary, "innodb_read_io_threads=57");
  const { version, directory, dataDirectory } = replica.sandbox;
  const file = has(version, "SET PERSIST")
    ? `${dataDirectory}/mysqld-auto.cnf`
    : `${directory}/conf.d/zz-xenon.cnf`;
  Deno.writeTextFileSync(file, Deno.readTextFileSync(file).replace(/\b57\b/, "57x"));
  await replica.signalServer("SIGKILL");
  await waitForWarning(replica, "variable_not_set", /start.* innodb_read_io_threads=57/);
  assert.deepEqual(await valuesOf("innodb_read_io_threads", [replica]), ["3"]);
  await set(primary, "--reset", "innodb_read_io_threads");
  await primary.waitForStatus(({ mysqld }) => !mysqld.pendingRestart);
  await cluster.waitHealthy();
}
