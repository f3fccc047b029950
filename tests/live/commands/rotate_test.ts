/** `mysql rotate` under writes. */
import assert from "node:assert/strict";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import {
  assertSitesAgree,
  followArguments,
  standbyAccountSql,
  startEmptySite,
  waitForLeader,
} from "../../lab/sites.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { requireTls } from "../../lab/tls.ts";
import { unencrypted } from "../../lab/unencrypted.ts";
import { has } from "../../../mysql/capabilities.ts";
import { ownPasswordFiles, passwordsOf, useRotatedPassword } from "../support/passwords.ts";
import {
  repositorySection,
  restoreOn,
  untilArchived,
  untilRepository,
} from "../recovery/repository_steps.ts";
import { TemporaryDirectory } from "../support/lab.ts";
import { naming } from "../support/reports.ts";
import { withoutErrors } from "./without_errors.ts";

const accounts = ["admin", "replication"] as const;

Deno.test("mysql rotate", async (t) => {
  using repository = new TemporaryDirectory();
  const clones = (node: ClusterNode) => has(node.sandbox.version, "the plugin clone");
  await using cluster = await startCluster({
    edit: (text, node) =>
      ownPasswordFiles(text, node) +
      (clones(node) ? repositorySection(unencrypted(repository.path)) : ""),
  });
  const { primary } = await cluster.roles();
  if (clones(primary)) await untilRepository(primary, ({ overview }) => overview?.backups.length);
  for (const node of cluster.nodes) {
    await node.waitForStatus(({ backup }) => backup.state === "NONE");
  }
  await t.step("no client notices it", () => withoutErrors(cluster, rotateBoth));
  await t.step("a delayed replica keeps working", () => withoutErrors(cluster, withDelay));
  await t.step("differing accounts and absent members are refused", () => refusals(cluster));
  await t.step("an interruption and a failover", () => interrupted(cluster));
  await cluster.assertNothingLost();
  if (!clones(primary)) return;
  await t.step("an earlier backup is restored through the rotations", async () => {
    const { primary } = await cluster.roles();
    await untilArchived(primary);
    assert.deepEqual(
      (await restoreOn(primary, "--latest")).checksums,
      await tableChecksums(primary),
    );
  });
});

async function rotateBoth(cluster: Cluster, readOnly = false): Promise<void> {
  const { replica, replicas } = await cluster.roles();
  if (readOnly) await replica.xenonOk("cluster", "read-only");
  const channel =
    "SELECT User_name AS user, User_password AS password FROM mysql.slave_master_info";
  for (const account of accounts) {
    const before = passwordsOf(replica, account);
    await replica.xenonOk("mysql", "rotate", account);
    useRotatedPassword(cluster.nodes);
    const [password = ""] = passwordsOf(replica, account);
    const [{ user = "" } = {}] = await replica.sql(
      "SELECT USER AS user FROM performance_schema.replication_connection_configuration",
    );
    for (const node of cluster.nodes) {
      assert.deepEqual(passwordsOf(node, account), [password]);
      assert.ok(!before.includes(password) && !node.log().includes(password));
      if (account === "admin") {
        const previous = `${cluster.directory}/root.password${node.setup.number}.previous`;
        assert.ok(Deno.readTextFileSync(previous).endsWith(`: ${before[0]}\n`));
        continue;
      }
      await using _ = await node.connect({ user: String(user), password });
      for (const old of before) {
        await assert.rejects(node.connect({ user: String(user), password: old }), /denied/);
      }
      const rows = replicas.includes(node) ? await node.sql(channel) : [];
      for (const row of rows) assert.equal(String(row.password), password);
    }
  }
}

async function withDelay(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  const [thread, change] = has(replica.sandbox.version, "CHANGE REPLICATION SOURCE TO")
    ? ["REPLICA SQL_THREAD", "REPLICATION SOURCE TO SOURCE_DELAY"]
    : ["SLAVE SQL_THREAD", "MASTER TO MASTER_DELAY"];
  await replica.sql(`STOP ${thread}`, `CHANGE ${change} = 3600`, `START ${thread}`);
  for (const account of ["admin", ...accounts]) {
    assert.match(await primary.xenonOk("mysql", "rotate", account), naming(replica.id));
  }
  assert.equal(passwordsOf(replica, "admin").length, 3);
  await replica.stopAgent("SIGKILL");
  await replica.startAgent();
  await replica.waitForStatus(({ mysql }) => mysql.state === "ALIVE" && mysql.receiverRunning);
  await replica.xenonOk("mysql", "release", "--clear-delay");
  useRotatedPassword(cluster.nodes);
  await replica.waitForServer();
  await cluster.waitHealthy();
}

async function refusals(cluster: Cluster): Promise<void> {
  const { primary, replica } = await cluster.roles();
  const before = passwordsOf(primary, "admin");
  const [{ plugin } = {}] = await primary.sql("SELECT plugin FROM mysql.user WHERE User = 'root'");
  const identify = (by: unknown) =>
    primary.sql(
      "SET sql_log_bin = 0",
      `ALTER USER root@localhost IDENTIFIED WITH ${by} BY '${before[0]}'`,
    );
  // The builds of 5.7 have no RSA keys for this plugin.
  if (plugin !== "mysql_native_password") {
    await identify("sha256_password");
    await assert.rejects(primary.xenonOk("mysql", "rotate", "admin"), /accounts differ/);
    await identify(plugin);
  }
  await replica.stopAgent("SIGKILL");
  await assert.rejects(primary.xenonOk("mysql", "rotate", "admin"), /nothing was changed/);
  await replica.startAgent();
  assert.deepEqual(passwordsOf(primary, "admin"), before);
}

async function interrupted(cluster: Cluster): Promise<void> {
  await cluster.startWorkload({ everyMs: 100 }).waitForWrites();
  const members = cluster.nodes.map(({ id }) => id);
  for (const last of ["use", "apply"]) {
    const { primary, replica } = await cluster.roles();
    for (const account of accounts) {
      const params = { account, members, password: `Xp1-interrupted-${last}` };
      const step = (step: string, nodes: readonly ClusterNode[]) =>
        Promise.all(nodes.map((node) => node.call("password.step", { ...params, step })));
      await step("accept", cluster.nodes);
      await step("use", last === "use" ? [replica] : cluster.nodes);
      if (last === "apply") await step("apply", [primary]);
    }
    await primary.kill();
    await cluster.waitForPrimary({ except: primary });
    await primary.startAgent();
  }
  const { replica } = await cluster.roles();
  const advice = async () => (await replica.xenon(["doctor"])).stdoutTail.replaceAll(/\s+/g, " ");
  assert.match(await advice(), /xenon mysql rotate admin/);
  await rotateBoth(cluster, true);
  await replica.xenonOk("cluster", "read-write");
  assert.doesNotMatch(await advice(), /xenon mysql rotate/);
}

Deno.test("two sites rotate their own passwords", async () => {
  await using upstream = await startCluster({
    size: 1,
    prepare: requireTls(),
    edit: ownPasswordFiles,
  });
  await using standby = await startEmptySite({ size: 2, edit: ownPasswordFiles });
  const source = await upstream.waitForPrimary();
  await source.sql(...standbyAccountSql);
  await (await waitForLeader(standby)).xenonOk(...await followArguments(standby, upstream));
  const workload = upstream.startWorkload({ timeoutMs: 30_000, everyMs: 20 });
  const leader = await waitForLeader(standby);
  for (const node of [leader, source]) {
    for (const account of accounts) await node.xenonOk("mysql", "rotate", account);
  }
  // The upstream's change of root is replicated, and the standby's agents do not depend on it.
  useRotatedPassword([source, ...standby.nodes], source);
  for (const node of standby.nodes) await node.waitForServer();
  await leader.xenonOk("mysql", "rotate", "admin");
  await workload.waitForWrites();
  await assertSitesAgree(upstream, upstream, [source, ...standby.nodes]);
  assert.deepEqual(workload.errors, []);
});
