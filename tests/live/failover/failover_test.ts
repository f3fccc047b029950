/** Failovers with real servers and agents lose no acknowledged write. */
import assert from "node:assert/strict";
import { whyNotNow } from "../support/thorough.ts";
import type { Cluster } from "../../../sandbox/cluster.ts";
import type { ClusterNode } from "../../../sandbox/cluster_node.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { tableName } from "../../../sandbox/workload.ts";
import { switchOverTo } from "../support/switchover.ts";
import { pause } from "../../../lib/real_clock.ts";
import { skippable } from "../../programs.ts";
import { naming } from "../support/reports.ts";

const statementMs = 10_000;

Deno.test("a cluster survives primary failures without losing a write", async (test) => {
  await using cluster = await startCluster();

  await test.step("kill -9 of the leader's mysqld", async () => {
    await failOver(cluster, "may restart", (former) => former.signalServer("SIGKILL"));
  });

  await test.step("kill -9 of the leader's agent and mysqld", async () => {
    await failOver(cluster, "may restart", async (former) => {
      former.signalAgent("SIGKILL");
      await former.signalServer("SIGKILL");
      await cluster.waitForPrimary({ except: former });
      await former.startAgent();
    });
  });

  await test.step("SIGTERM of the leader's mysqld", async () => {
    await failOver(cluster, "may restart", (former) => former.signalServer("SIGTERM"));
  });

  await test.step("an agent that restarts immediately switches over and keeps its server", async () => {
    await failOver(cluster, "kept", async (former) => {
      await former.stopAgent("SIGTERM");
      await former.startAgent();
    });
  });

  await pauses(test, cluster);
  await test.step("a switchover is refused during a large transaction", () =>
    refusesLarge(cluster));

  await test.step("raft trytoleader on a follower", async () => {
    await failOver(cluster, "kept", async (former) => {
      const candidate = cluster.nodes.find((node) => node !== former);
      assert.ok(candidate !== undefined);
      await switchOverTo(cluster, candidate);
      assert.equal((await cluster.waitForPrimary({ except: former }))?.id, candidate.id);
    });
  });

  await test.step("an operator sets offline_mode on the primary", async () => {
    await failOver(cluster, "may restart", async (former) => {
      await using root = await former.root();
      await root.query("SET GLOBAL offline_mode = ON", { deadlineMs: statementMs });
    });
  });

  await test.step("kill -9 of the leader's mysqld while clients lock the tables of all others", async () => {
    await failOver(cluster, "may restart", async (former) => {
      const others = cluster.nodes.filter((node) => node !== former);
      await using _locks = await lockTables(others);
      await former.signalServer("SIGKILL");
      await cluster.waitForPrimary({ except: former });
    });
  });
  await test.step("a deliberately lost write is detected", () => losesWrite(cluster));
});

Deno.test(skippable("with the fast timing, a frozen primary is replaced", whyNotNow), async () => {
  await using cluster = await startCluster({ timing: "fast" });
  await failOver(cluster, "may restart", async (former) => {
    former.signalAgent("SIGSTOP");
    await former.signalServer("SIGSTOP");
    await cluster.waitForPrimary({ except: former });
    await former.signalServer("SIGCONT");
    former.signalAgent("SIGCONT");
  });
});

async function losesWrite(cluster: Cluster): Promise<void> {
  const leader = await cluster.waitForPrimary();
  await using root = await leader.root();
  await root.query(`DELETE FROM ${tableName} WHERE number = ?`, {
    deadlineMs: statementMs,
    values: [cluster.ledger.acknowledged[0]?.integer ?? null],
  });
  const lost = { name: "SafetyError", message: naming(`${leader.id} lacks 1,`) };
  await assert.rejects(cluster.assertNothingLost(), lost);
}

async function pauses(test: Deno.TestContext, cluster: Cluster): Promise<void> {
  await test.step("during a pause, all agents restart under writes without a fence", async () => {
    await restartsAll(cluster);
  });

  await test.step("kill -9 of the leader's agent after the pause", async () => {
    await failOver(cluster, "may restart", async (former) => {
      former.signalAgent("SIGKILL");
      await cluster.waitForPrimary({ except: former });
      await former.startAgent();
    });
  });
}

/**
 * Kills the leader's agent, then restarts each agent in turn. The term and all client sessions must
 * survive.
 */
async function restartsAll(cluster: Cluster): Promise<void> {
  const leader = await cluster.waitForPrimary();
  const before = await leader.status();
  const server = await leader.serverProcess();
  const words = ["cluster", "pause", "--for", "10m", "--reason", "new agents"];
  await leader.xenonOk(...words);
  const workload = cluster.startWorkload({ everyMs: 20 });
  try {
    await workload.waitForWrites();
    const refused = cluster.ledger.failed.length;
    await using client = await leader.connect(cluster.account);
    const others = cluster.nodes.filter((node) => node !== leader);
    for (const [node, signal] of [[leader, "SIGKILL"], ...cluster.nodes.map(stopped)] as const) {
      node.signalAgent(signal);
      await node.agentGone();
      // Longer than an election without a pause would take.
      if (node === leader) await pause(7_000);
      await node.startAgent();
      await cluster.waitHealthy();
      await workload.waitForWrites();
    }
    const after = await leader.status();
    assert.deepEqual([after?.role, after?.term], ["LEADER", before?.term]);
    assert.equal((await leader.serverProcess())?.incarnation, server?.incarnation);
    assert.equal(cluster.ledger.failed.length, refused, workload.errors.join());
    // A fence would have killed the client sessions.
    await client.query("SELECT 1", { deadlineMs: statementMs });
    const [other] = others;
    assert.ok(other !== undefined);
    const shown = await other.xenon(["cluster", "status"]);
    assert.match(shown.stdoutTail, /^FAILOVERS ARE PAUSED until .* \(new agents\)\. /);
    await other.xenonOk("cluster", "resume");
  } finally {
    await workload.stop();
  }
}

function stopped(node: ClusterNode): readonly [ClusterNode, Deno.Signal] {
  return [node, "SIGTERM"];
}

const appliedForLong =
  "SELECT 1 AS yes FROM performance_schema.replication_applier_status_by_worker " +
  "WHERE APPLYING_TRANSACTION <> '' " +
  "AND APPLYING_TRANSACTION_START_APPLY_TIMESTAMP < NOW(6) - INTERVAL 2 SECOND";

/**
 * First a transaction that the candidate is slow to apply, then one that is still open on the
 * primary.
 */
async function refusesLarge(cluster: Cluster): Promise<void> {
  const limits = { deadlineMs: statementMs };
  const leader = await cluster.waitForPrimary();
  const candidate = cluster.nodes.find((node) => node !== leader);
  assert.ok(leader !== null && candidate !== undefined, await cluster.describe());
  const refused = async (why: RegExp) => {
    const { ended, stderrTail } = await candidate.xenon(["raft", "trytoleader"]);
    assert.ok(ended.how === "exit" && ended.code !== 0);
    assert.match(stderrTail, why);
    assert.equal((await cluster.waitForPrimary())?.id, leader.id);
  };
  await using client = await leader.root();
  await client.query("CREATE DATABASE large", limits);
  await client.query("CREATE TABLE large.one (number INT)", limits);
  await client.query("INSERT INTO large.one VALUES (1)", limits);
  await using lock = await candidate.root();
  const came = async () => (await lock.query("SELECT * FROM large.one", limits))[0] ?? null;
  await waitFor(() => came().catch(() => null));
  // A lock holds the applier in one transaction for as long as the test needs.
  await lock.query("LOCK TABLES large.one READ", limits);
  await client.query("INSERT INTO large.one VALUES (2)", limits);
  await using watcher = await candidate.root();
  const held = async () => (await watcher.query(appliedForLong, limits))[0] ?? null;
  await waitFor(held, "the applier waits for the lock");
  await refused(/applying .* \d+ s\b/);
  await lock.query("UNLOCK TABLES", limits);

  await client.query("SET SESSION cte_max_recursion_depth = 30000", limits);
  await client.query("BEGIN", limits);
  const rows = "WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 25000)";
  await client.query(`INSERT INTO large.one ${rows} SELECT n FROM r`, limits);
  await refused(/ 25000 rows .* KILL \d+/);
  await client.query("ROLLBACK", limits);
  await client.query("DROP DATABASE large", limits);
}

/** Holds the global read lock on each node until disposed of or killed. */
async function lockTables(nodes: readonly ClusterNode[]): Promise<AsyncDisposable> {
  const clients = await Promise.all(nodes.map((node) => node.root()));
  const sql = "FLUSH TABLES WITH READ LOCK";
  await Promise.all(clients.map((client) => client.query(sql, { deadlineMs: statementMs })));
  return {
    async [Symbol.asyncDispose]() {
      await Promise.allSettled(clients.map((client) => client.close()));
    },
  };
}

/**
 * Fails the primary under writes. It must become a replica again without a rebuild, and its mysqld
 * must be the same process if `server` is "kept".
 */
async function failOver(
  cluster: Cluster,
  server: "kept" | "may restart",
  fault: (former: ClusterNode) => Promise<void>,
): Promise<void> {
  const former = await cluster.waitHealthy();
  const process = await former.serverProcess();
  {
    await using workload = cluster.startWorkload({ everyMs: 20 });
    await workload.waitForWrites();
    await fault(former);
    await cluster.waitForPrimary({ except: former });
    await workload.waitForWrites(50);
  }
  const { role, sentence } = await former.waitForStatus(({ role, mysql }) =>
    role === "INVALID" || role === "FOLLOWER" && mysql.receiverRunning && mysql.applierRunning
  );
  assert.equal(role, "FOLLOWER", sentence);
  if (server === "kept") assert.deepEqual(await former.serverProcess(), process);
  await cluster.waitHealthy();
  await cluster.assertNothingLost();
}
