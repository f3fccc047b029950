/** A read-only cluster under privileged writers, and manual changes to a server. */
import assert from "node:assert/strict";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import type { NamespaceCluster } from "../../lab/hosts/namespace_cluster.ts";
import { mysqlPort } from "../../lab/hosts/namespace_node.ts";
import { tableChecksums } from "../../../sandbox/safety.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { pause } from "../../../lib/real_clock.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { format, parse } from "../../../mysql/gtid.ts";
import { testWithHosts } from "../support/hosts.ts";

const limits = { deadlineMs: 60_000 };
const insert = "INSERT INTO d.t VALUES ()";

await testWithHosts("a read-only cluster commits no client write", async (test) => {
  await using cluster = await startCluster({ hosts: "namespace" });
  const { primary, replica } = await cluster.roles();
  await primary.sql("CREATE DATABASE d", "CREATE TABLE d.t (id SERIAL)");
  await test.step("a pause keeps a manual read_only", () => keepsManual(cluster, primary));
  await test.step("a prepared XA transaction is a reason to refuse", () => refusesXa(primary));
  await cluster.startWorkload().waitForWrites();
  await test.step("the command reports the final GTID set", () => stopsWrites(cluster, primary));
  await cluster.stopWorkloads();
  await test.step("history lists reverted changes", () => reverts(cluster, primary, replica));
  const before = await tableChecksums(primary);
  {
    await using _writers = writeAsRoot(cluster.nodes);
    for (const [name, change] of Object.entries(changes)) {
      await test.step(name, async () => {
        await change(cluster, await readOnlyPrimary(cluster));
        assert.deepEqual(await tableChecksums(await readOnlyPrimary(cluster)), before);
        await using client = await connectToVip(cluster);
        await client.query("SELECT 1", limits);
      });
    }
  }
  await test.step("read-write allows writes again", async () => {
    const last = await readOnlyPrimary(cluster);
    await last.xenonOk("cluster", "read-write");
    await last.sql(insert);
    assert.ok(await last.isWritable());
    await cluster.assertNothingLost();
  });
});

type Change = (cluster: NamespaceCluster, primary: ClusterNode) => Promise<void>;

const changes: Readonly<Record<string, Change>> = {
  "a restart of the agent": restartAgent,
  async "a member that is removed and added again"(cluster, primary) {
    const { id } = cluster.nodes.find((node) => node !== primary)!;
    await primary.xenonOk("cluster", "remove", id, "--yes");
    await primary.waitForStatus(({ members }) => !members.includes(id));
    await primary.xenonOk("cluster", "add", id);
    await primary.waitForStatus(({ voters }) => voters.includes(id));
    await primary.xenonOk("cluster", "status", "--wait");
  },
  async "a rebuild, which creates an account"(cluster, primary) {
    await cluster.nodes.find((node) => node !== primary)!.xenonOk(
      "mysql",
      "rebuildme",
      "--from",
      primary.id,
    );
    await primary.xenonOk("cluster", "status", "--wait");
  },
  async "a switchover"(cluster, primary) {
    await primary.xenonOk("cluster", "switchover");
    assert.notEqual(await readOnlyPrimary(cluster), primary);
    await primary.xenonOk("cluster", "status", "--wait");
  },
  async "a failover"(_, primary) {
    await primary.signalServer("SIGKILL");
    await primary.waitForStatus(({ role }) => role === "FOLLOWER");
    await primary.xenonOk("cluster", "status", "--wait");
  },
  async "a forced failover, which locks accounts"(cluster, primary) {
    const last = cluster.nodes.find((node) => node !== primary)!;
    const locked = "SELECT 1 FROM mysql.user WHERE account_locked = 'Y' AND Host = '%'";
    const lockedBefore = (await last.sql(locked)).length;
    await Promise.all(cluster.nodes.filter((node) => node !== last).map((node) => node.kill()));
    const { cluster: id } = await last.waitForStatus(({ leader }) => leader === "");
    await last.xenonOk(
      "cluster",
      "failover",
      "--to",
      last.id,
      "--allow-data-loss",
      "--cluster",
      id!,
    );
    await cluster.waitFor(async () => (await last.sql(locked)).length === lockedBefore + 2);
  },
};

async function restartAgent(cluster: NamespaceCluster, primary: ClusterNode): Promise<void> {
  const term = (await primary.status())?.term;
  // The pause makes the result independent of how fast the agent starts.
  await primary.xenonOk("cluster", "pause");
  await primary.stopAgent("SIGKILL");
  await primary.startAgent();
  assert.equal((await (await readOnlyPrimary(cluster)).status())?.term, term);
  if ((await primary.status())?.readOnly) await primary.xenonOk("cluster", "resume");
}

async function keepsManual(cluster: NamespaceCluster, primary: ClusterNode): Promise<void> {
  await primary.xenonOk("cluster", "pause");
  await primary.sql("SET GLOBAL read_only = ON, GLOBAL offline_mode = ON");
  await readOnlyPrimary(cluster);
  await restartAgent(cluster, primary);
  assert.equal(
    (await primary.sql("SELECT 1 FROM DUAL WHERE @@read_only AND @@offline_mode")).length,
    1,
  );
  assert.match((await primary.xenon(["status"])).stdoutTail, /REJECTS WRITES/);
  await primary.xenonOk("cluster", "read-write");
  assert.equal(await cluster.waitHealthy(), primary);
  await primary.xenonOk("cluster", "resume");
}

async function refusesXa(primary: ClusterNode): Promise<void> {
  await primary.sql("XA START 'a'", insert, "XA END 'a'", "XA PREPARE 'a'");
  assert.match(
    (await primary.xenon(["cluster", "read-only"])).stderrTail,
    /prepared XA transaction/,
  );
  await primary.sql("XA COMMIT 'a'", insert);
  assert.ok(await primary.isWritable());
}

async function stopsWrites(cluster: NamespaceCluster, primary: ClusterNode): Promise<void> {
  await primary.sql(
    "SET GLOBAL event_scheduler = ON",
    `CREATE EVENT d.e ON SCHEDULE EVERY 1 SECOND DO ${insert}`,
  );
  await using reader = await connectToVip(cluster);
  await using xa = await primary.root();
  for (const sql of ["XA START 'b'", insert, "XA END 'b'"]) await xa.query(sql, limits);
  const result = JSON.parse(
    await primary.xenonOk("cluster", "read-only", "--reason", "cutover", "-o", "json"),
  );
  await assert.rejects(xa.query("XA PREPARE 'b'", limits), { kind: "lost" });
  await assert.rejects(primary.sql(insert), /read-only/);
  await reader.query("SELECT 1", limits);
  assert.match(await primary.xenonOk("status"), /READ-ONLY \(cutover\)/);
  assert.equal(await primary.isWritable(), false);
  assert.equal(result.executed, format(parse(await primary.executed())));
}

async function reverts(
  cluster: NamespaceCluster,
  primary: ClusterNode,
  replica: ClusterNode,
): Promise<void> {
  for (
    const [node, setting, advice] of [
      [primary, "read_only = OFF", "xenon cluster read-write"],
      [replica, "innodb_flush_log_at_trx_commit = 2", "flush_log_at_trx_commit to 1"],
      [replica, "read_only = OFF", "xenon cluster switchover"],
    ] as const
  ) {
    await node.sql(`SET GLOBAL ${setting}`);
    await cluster.waitFor(async () => (await node.xenonOk("history")).includes(advice), advice);
    await assert.rejects(node.sql(insert), /read-only/);
  }
}

function readOnlyPrimary(cluster: NamespaceCluster): Promise<ClusterNode> {
  return cluster.waitFor(async () => {
    const statuses = await Promise.all(cluster.nodes.map((node) => node.status()));
    return cluster.nodes.find((_, index) => statuses[index]?.readOnlyPrimary);
  }, "there is no read-only primary");
}

function connectToVip({ account, vip: host }: NamespaceCluster): Promise<Connection> {
  return Connection.connect({ ...account, host, port: mysqlPort, connectMs: limits.deadlineMs });
}

/** Keeps trying to change rows and to create a table on every server. Disposal fails if that ever worked. */
function writeAsRoot(nodes: readonly ClusterNode[]): AsyncDisposable {
  const committed: string[] = [];
  let running = true;
  async function write(node: ClusterNode, sql: string): Promise<void> {
    for (; running; await pause(100)) {
      await using root = await node.root(1_000).catch(() => null);
      for (; running && root?.usable; await pause(5)) {
        await root.query(sql, limits).then(() => committed.push(`${node.id}: ${sql}`), () => {});
      }
    }
  }
  const writers = nodes.flatMap((
    node,
  ) => [write(node, insert), write(node, "CREATE TABLE d.u (id SERIAL)")]);
  return {
    async [Symbol.asyncDispose]() {
      running = false;
      await Promise.all(writers);
      assert.deepEqual(committed, []);
    },
  };
}
