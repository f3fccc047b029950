/** `cluster set` and host names, under writes. tests/assembled/cluster_set_cases.ts has more cases. */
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
  await t.step("values that MySQL rewrites", () => withoutErrors(cluster, rewrittenValues));
  await t.step("a rebuilt member follows", () => withoutErrors(cluster, rebuiltMember));
  await t.step("static values", () => withoutErrors(cluster, staticValues));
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

/** MySQL shows most of these values in another form than they were given in. */
async function rewrittenValues(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  await set(
    replica,
    "max_connections=321",
    "collation_server=utf8mb4_bin",
    "innodb_buffer_pool_size=200M",
    "long_query_time=0.5",
    "sql_mode=",
    "optimizer_switch=mrr=off",
  );
  const { variables } = JSON.parse(await set(primary, "-o", "json"));
  assert.deepEqual(
    new Set(variables.map(({ state }: { state: string }) => state)),
    new Set(["applied"]),
  );
  assert.match(await primary.xenonOk("cluster", "restart", "--pending", "--dry-run"), /No member/);
}

async function rebuiltMember(cluster: Cluster): Promise<void> {
  const { replica } = await cluster.roles();
  if (!has(replica.sandbox.version, "the plugin clone")) return;
  await replica.sql("RESET PERSIST max_connections");
  await replica.xenonOk("mysql", "rebuildme", "--force");
  await cluster.waitFor(async () => (await valuesOf("max_connections", [replica]))[0] === "321");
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
