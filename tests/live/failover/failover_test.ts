/** Failovers with real servers and agents lose no acknowledged write. */
import assert from "node:assert/strict";
import { type Lab, poll } from "../../../lab/lab.ts";
import type { LabNode } from "../../../lab/lab_node.ts";
import { firstWrite } from "../../../lab/failover.ts";
import { Ledger } from "../../../lab/ledger.ts";
import { Locator } from "../../../lab/locator.ts";
import { tableName, Workload } from "../../../lab/workload.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { describeResult, succeeded } from "../../../lib/process.ts";
import { assertNothingLost, openAgents, statusLines, switchOverTo } from "../support/agents_lab.ts";
import { pause } from "../../../lib/real_clock.ts";

/** Generous for a busy machine; failover speed is measured in bench/. */
const patienceMs = 60_000;
const writeAgainMs = 1_000;
const statementMs = 10_000;

interface Stage {
  readonly lab: Lab;
  readonly ledger: Ledger;
  readonly locator: Locator;
}

interface Act {
  readonly lab: Lab;
  readonly ledger: Ledger;
  readonly former: LabNode;
}

Deno.test("a cluster survives primary failures without losing a write", async (test) => {
  await using lab = await openAgents(patienceMs, { timing: "patient" });
  const ledger = new Ledger();
  await using locator = new Locator(lab.nodes.map(({ id }) => id));
  locator.start();

  await test.step("kill -9 of the leader's mysqld", async () => {
    await act({ lab, ledger, locator }, ({ former }) => former.signalServer("SIGKILL"));
  });

  await test.step("kill -9 of the leader's agent and mysqld", async () => {
    await act({ lab, ledger, locator }, async ({ former }) => {
      former.signalAgent("SIGKILL");
      await former.signalServer("SIGKILL");
      assert.ok(await lab.waitForLeader(patienceMs, [former]), "another node leads");
      await former.startAgent();
    });
  });

  await test.step("SIGTERM of the leader's mysqld", async () => {
    await act({ lab, ledger, locator }, ({ former }) => former.signalServer("SIGTERM"));
  });

  await test.step("an agent that restarts immediately switches over and keeps its server", async () => {
    await act({ lab, ledger, locator }, async ({ former }) => {
      const server = await former.serverProcess();
      former.signalAgent("SIGTERM");
      const gone = await poll(patienceMs, () => Promise.resolve(former.agentAlive ? null : true));
      assert.ok(gone, "the agent exits");
      await former.startAgent();
      // The new agent fences the server, but never kills a healthy one for that.
      const follows = await poll(patienceMs, async () => {
        const status = await former.status();
        return status?.role === "FOLLOWER" && status.mysql.receiverRunning ? status : null;
      });
      assert.ok(follows, await statusLines(lab));
      assert.equal((await former.serverProcess())?.incarnation, server?.incarnation);
    });
  });

  await pauses(test, { lab, ledger, locator });
  await test.step("a switchover is refused during a large transaction", () => refusesLarge(lab));

  await test.step("raft trytoleader on a follower", async () => {
    await act({ lab, ledger, locator }, async ({ former }) => {
      const candidate = lab.nodes.find((node) => node !== former);
      assert.ok(candidate !== undefined);
      await switchOverTo(lab, candidate, patienceMs);
      assert.equal((await lab.waitForLeader(patienceMs, [former]))?.id, candidate.id);
    });
  });

  await test.step("an operator sets offline_mode on the primary", async () => {
    await act({ lab, ledger, locator }, async ({ former }) => {
      await using root = await former.root(statementMs);
      await root.query("SET GLOBAL offline_mode = ON", { deadlineMs: statementMs });
    });
  });

  await test.step("kill -9 of the leader's mysqld while clients lock the tables of all others", async () => {
    await act({ lab, ledger, locator }, async ({ former }) => {
      const others = lab.nodes.filter((node) => node !== former);
      await using _locks = await lockTables(others);
      await former.signalServer("SIGKILL");
      assert.ok(await lab.waitForLeader(patienceMs, [former]), await statusLines(lab));
    });
  });
  await test.step("a deliberately lost write is detected", () => losesWrite(lab, ledger));
});

async function losesWrite(lab: Lab, ledger: Ledger): Promise<void> {
  const leader = await lab.waitForLeader(patienceMs);
  assert.ok(leader !== null, await statusLines(lab));
  await using root = await leader.root(statementMs);
  await root.query(`DELETE FROM ${tableName} WHERE number = ?`, {
    deadlineMs: statementMs,
    values: [ledger.acknowledged[0]?.integer ?? null],
  });
  const lost = { name: "SafetyError", message: /^1 acknowledged writes are lost/ };
  await assert.rejects(assertNothingLost(lab, ledger), lost);
}

async function pauses(test: Deno.TestContext, stage: Stage): Promise<void> {
  await test.step("during a pause, all agents restart under writes without a fence", async () => {
    await restartsAll(stage);
  });

  await test.step("kill -9 of the leader's agent after the pause", async () => {
    await act(stage, async ({ lab, former }) => {
      former.signalAgent("SIGKILL");
      assert.ok(await lab.waitForLeader(patienceMs, [former]), await statusLines(lab));
      await former.startAgent();
    });
  });
}

/**
 * Kills the leader's agent, then restarts each agent in turn. The term and all client sessions must
 * survive.
 */
async function restartsAll({ lab, ledger, locator }: Stage): Promise<void> {
  const leader = await lab.waitForLeader(patienceMs);
  assert.ok(leader !== null, await statusLines(lab));
  const [before, server] = [await leader.status(), await leader.serverProcess()];
  const words = ["cluster", "pause", "--for", "10m", "--reason", "new agents"];
  const paused = await lab.xenon(leader, words);
  assert.ok(succeeded(paused), describeResult(paused));
  const workload = new Workload({ locator, ledger, account: lab.account, writers: 2, everyMs: 20 });
  workload.start();
  try {
    await writesAt(leader, ledger, performance.now());
    const refused = ledger.failed.length;
    const [host = "", port] = leader.mysql.split(":");
    const place = { host, port: Number(port), connectMs: statementMs };
    await using client = await Connection.connect({ ...lab.account, ...place });
    const others = lab.nodes.filter((node) => node !== leader);
    for (const [node, signal] of [[leader, "SIGKILL"], ...lab.nodes.map(stopped)] as const) {
      node.signalAgent(signal);
      await node.agentGone();
      // Longer than an election without a pause would take.
      if (node === leader) await pause(5_000);
      await node.startAgent();
      assert.ok(await lab.waitHealthy(patienceMs), await statusLines(lab));
      await writesAt(leader, ledger, performance.now());
    }
    const after = await leader.status();
    assert.deepEqual([after?.role, after?.term], ["LEADER", before?.term]);
    assert.equal((await leader.serverProcess())?.incarnation, server?.incarnation);
    assert.equal(ledger.failed.length, refused, workload.lastTrouble);
    // A fence would have killed the client sessions.
    await client.query("SELECT 1", { deadlineMs: statementMs });
    const [other] = others;
    assert.ok(other !== undefined);
    const shown = await lab.xenon(other, ["cluster", "status"]);
    assert.match(shown.stdoutTail, /^FAILOVERS ARE PAUSED until .* \(new agents\)\. /);
    const resumed = await lab.xenon(other, ["cluster", "resume"]);
    assert.ok(succeeded(resumed), describeResult(resumed));
  } finally {
    await workload.stop();
  }
}

function stopped(node: LabNode): readonly [LabNode, Deno.Signal] {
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
async function refusesLarge(lab: Lab): Promise<void> {
  const limits = { deadlineMs: statementMs };
  const leader = await lab.waitForLeader(patienceMs);
  const candidate = lab.nodes.find((node) => node !== leader);
  assert.ok(leader !== null && candidate !== undefined, await statusLines(lab));
  const refused = async (why: RegExp) => {
    const { ended, stderrTail } = await lab.xenon(candidate, ["raft", "trytoleader"]);
    assert.ok(ended.how === "exit" && ended.code !== 0);
    assert.match(stderrTail, why);
    assert.equal((await lab.waitForLeader(patienceMs))?.id, leader.id);
  };
  await using client = await leader.root(statementMs);
  await client.query("CREATE DATABASE large", limits);
  await client.query("CREATE TABLE large.one (number INT)", limits);
  await client.query("INSERT INTO large.one VALUES (1)", limits);
  await using lock = await candidate.root(statementMs);
  const came = async () => (await lock.query("SELECT * FROM large.one", limits))[0] ?? null;
  assert.ok(await poll(patienceMs, () => came().catch(() => null)));
  // A lock holds the applier in one transaction for as long as the test needs.
  await lock.query("LOCK TABLES large.one READ", limits);
  await client.query("INSERT INTO large.one VALUES (2)", limits);
  await using watcher = await candidate.root(statementMs);
  const held = async () => (await watcher.query(appliedForLong, limits))[0] ?? null;
  assert.ok(await poll(patienceMs, held), "the applier waits for the lock");
  await refused(/has been applying one large transaction for \d+ s/);
  await lock.query("UNLOCK TABLES", limits);

  await client.query("SET SESSION cte_max_recursion_depth = 30000", limits);
  await client.query("BEGIN", limits);
  const rows = "WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 25000)";
  await client.query(`INSERT INTO large.one ${rows} SELECT n FROM r`, limits);
  await refused(/has changed 25000 rows and is still open.* KILL \d+/);
  await client.query("ROLLBACK", limits);
  await client.query("DROP DATABASE large", limits);
}

/** Holds the global read lock on each node until disposed of or killed. */
async function lockTables(nodes: readonly LabNode[]): Promise<AsyncDisposable> {
  const clients = await Promise.all(nodes.map((node) => node.root(statementMs)));
  const sql = "FLUSH TABLES WITH READ LOCK";
  await Promise.all(clients.map((client) => client.query(sql, { deadlineMs: statementMs })));
  return {
    async [Symbol.asyncDispose]() {
      await Promise.allSettled(clients.map((client) => client.close()));
    },
  };
}

/** Fails the primary under writes, and verifies all writes after the failover and the rejoin. */
async function act(stage: Stage, fault: (act: Act) => Promise<void>): Promise<void> {
  const { lab, ledger, locator } = stage;
  const former = await lab.waitForLeader(patienceMs);
  assert.ok(former !== null, await statusLines(lab));
  const workload = new Workload({ locator, ledger, account: lab.account, writers: 2, everyMs: 20 });
  workload.start();
  try {
    await writesAt(former, ledger, performance.now());
    const faultAt = performance.now();
    await fault({ lab, ledger, former });
    const leader = await lab.waitForLeader(patienceMs, [former]);
    assert.ok(leader !== null, await statusLines(lab));
    await writesAt(leader, ledger, faultAt);
    await pause(writeAgainMs);
  } finally {
    await workload.stop();
  }
  await returns(lab, former);
  await assertNothingLost(lab, ledger);
}

async function writesAt(node: LabNode, ledger: Ledger, afterAt: number): Promise<void> {
  const found = await poll(patienceMs, () => Promise.resolve(firstWrite(ledger, node, afterAt)));
  assert.ok(found !== undefined, `no write was acknowledged by ${node.mysql}`);
}

/** The former primary replicates again, or reports its errant transactions and is rebuilt. */
async function returns(lab: Lab, former: LabNode): Promise<void> {
  const role = await poll(patienceMs, async () => {
    const status = await former.status();
    const following = status?.role === "FOLLOWER" && status.mysql.receiverRunning &&
      status.mysql.applierRunning;
    return following || status?.role === "INVALID" ? status : null;
  });
  assert.ok(role !== undefined, await statusLines(lab));
  if (role.role === "INVALID") {
    assert.match(role.sentence, /[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}:\d+/);
    await former.resetDataDirectory();
  }
  assert.ok(await lab.waitHealthy(patienceMs), await statusLines(lab));
}
