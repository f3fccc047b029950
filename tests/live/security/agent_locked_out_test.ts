/**
 * Conditions that lock replicas out of a real primary and how the agent resolves them, and the
 * repair of primary settings that were changed by hand.
 */
import assert from "node:assert/strict";
import { waitFor } from "../../../sandbox/wait.ts";
import type { ServerFacts } from "../../../mysql/facts/facts.ts";
import { count, ofSource, parse } from "../../../mysql/gtid.ts";
import { replicationAccount } from "../../../mysql/accounts/replication_account.ts";
import { DatabaseNode } from "../support/database_node.ts";
import { LabServer } from "../support/lab.ts";
import { purposeUuid } from "../../../mysql/sql/empty_transaction.ts";

const quick = { deadlineMs: 30_000 } as const;
const endless = { signal: new AbortController().signal, isElectedProcess: () => true };
const clusterUuid = "c1c1c1c1-0000-4000-8000-000000000001";
const giving = "set the password of replication account";

type Pair = readonly [DatabaseNode, DatabaseNode];
type Step = (name: string, work: () => Promise<void>) => Promise<void>;

Deno.test("replicas reconnect after a password change, and a primary keeps its settings", async (test) => {
  // After a failed step, later ones might hang.
  const step: Step = async (name, work) => assert.ok(await test.step(name, work), name);
  const labs = await Promise.all([1, 2].map((id) => LabServer.start(id)));
  await using a = new DatabaseNode(labs[0]!);
  await using b = new DatabaseNode(labs[1]!);
  for (const node of [a, b]) await node.database.prepare();
  await lead([a, b], 1);
  await changePassword(step, [a, b]);
  await leaveOffline(step, [a, b]);
  await exhaust(step, [a, b]);
  await weaken(step, [a, b]);
  await loseSemiSync(step, [a, b]);
});

function promotion(nodes: Pair, term: number, k = 1) {
  const replicas = nodes.map(({ replica }) => replica);
  return { clusterUuid, term, k, promised: "", replicas, progress: () => {} };
}

/** Promotes the first node; the second acknowledges its marker. */
async function lead(nodes: Pair, term: number): Promise<void> {
  const [leader, follower] = nodes;
  await leader.database.stopReceiver({ until: "", untilMs: 0 });
  await follower.database.fence(3_000);
  const leading = leader.database.promote(promotion(nodes, term), endless);
  await Promise.all([leading, follower.followUntilSettled(leader)]);
  await reads(follower);
}

async function reads(node: DatabaseNode): Promise<void> {
  await node.until("it reads", (seen) => seen.replication?.receiver === "running");
}

async function changePassword(step: Step, [a, b]: Pair): Promise<void> {
  await step(
    "the new primary has the new password while the others still have the old one",
    async () => {
      await b.restartAgent("neu");
      await b.until("it has applied the marker", (seen) => seen.executed.length > 0);
      await lead([b, a], 2);
      assert.equal(b.costs.filter((cost) => cost.includes(giving)).length, 1);
      const facts = await b.facts();
      assert.ok(!facts.executed.includes(facts.serverUuid), "it is no transaction");
      const request = { clusterUuid, term: 2, k: 1, replicas: promotion([b, a], 2).replicas };
      await b.until("it acknowledges", (seen) => seen.semiSyncSource.clients === 1);
      await b.database.reconcilePrimary(request, await b.facts());
      assert.ok((await b.database.reconcilePrimary(request, await b.facts())).settled);
      assert.equal(b.costs.filter((cost) => cost.includes("replicate the password")).length, 1);
      await endReaders(b);
      await b.until(
        "the former password still gets in",
        (seen) => seen.semiSyncSource.clients === 1,
      );
    },
  );

  await step("a rejected receiver gets the configured password", async () => {
    await a.restartAgent("neu");
    await a.followUntilSettled(b);
    await using root = await b.client();
    const user = replicationAccount("repl", a.replica);
    // An account change that waits for an acknowledgement blocks all logins, so this one must not
    // wait.
    await root.query("SET SESSION sql_log_bin = OFF", quick);
    await root.query(`ALTER USER '${user}'@'%' DISCARD OLD PASSWORD`, quick);
    await endReaders(b);
    const refused = (seen: ServerFacts) => seen.replication?.receiverErrorNumber === 1045;
    await a.until("it is refused", refused);
    await a.followUntilSettled(b);
    await reads(a);
  });

  await step("a later primary admits the replicas and replicates the password once", async () => {
    await lead([a, b], 3);
    assert.equal(a.costs.filter((cost) => cost.includes(giving)).length, 1);
    for (const node of [a, b]) node.costs.length = 0;
    await lead([b, a], 4);
    await lead([a, b], 5);
    for (const { costs } of [a, b]) assert.ok(!costs.some((cost) => cost.includes(giving)));
  });
}

/** Kills the replicas' sessions and waits until the server no longer counts them as connected. */
async function endReaders(node: DatabaseNode): Promise<void> {
  await using root = await node.client();
  const sql = "SELECT ID AS id FROM information_schema.PROCESSLIST WHERE COMMAND LIKE 'Binlog%'";
  const ended = (await root.query(sql, quick)).map(({ id }) => Number(id));
  assert.ok(ended.length > 0, "a replica is connected");
  for (const id of ended) await root.query(`KILL ${id}`, quick);
  // By ID: the command of a killed session reads "Killed" while it still counts as a replica.
  const left = `SELECT ID FROM information_schema.PROCESSLIST WHERE ID IN (${ended})`;
  const gone = async () => (await root.query(left, quick)).length === 0 || null;
  await waitFor(gone, () => `sessions ${ended} do not end`);
}

async function leaveOffline(step: Step, [a, b]: Pair): Promise<void> {
  await step("a replica left in offline_mode admits its replicas when promoted", async () => {
    await using root = await b.client();
    await root.query("SET GLOBAL offline_mode = ON", quick);
    await lead([b, a], 6);
    assert.equal((await b.facts()).offlineMode, false);
  });

  await step(
    "with a prepared XA transaction, clients stay out until the server is promoted again",
    async () => {
      await b.database.fence(3_000);
      await a.database.stopReceiver({ until: "", untilMs: 0 });
      await b.database.promote(promotion([b, a], 7, 0), endless);
      await using client = await b.client();
      await client.query("CREATE TABLE IF NOT EXISTS mysql.lab (a INT PRIMARY KEY)", quick);
      for (const sql of ["XA START 'x'", "INSERT INTO mysql.lab VALUES (1)", "XA END 'x'"]) {
        await client.query(sql, quick);
      }
      await client.query("XA PREPARE 'x'", quick);
      assert.deepEqual(await b.database.fence(3_000), { kind: "closed" });
      assert.equal((await b.facts()).offlineMode, true);
      await b.database.promote(promotion([b, a], 8, 0), endless);
      const facts = await b.facts();
      assert.ok(!facts.offlineMode && !facts.readOnly);
      await using other = await b.client();
      await other.query("XA ROLLBACK 'x'", quick);
    },
  );
}

async function exhaust(step: Step, [a, b]: Pair): Promise<void> {
  await step("at most two unacknowledged no-op commits are sent", async () => {
    await lead([b, a], 9);
    await a.database.stopReceiver({ until: "", untilMs: 0 });
    const client = await b.client();
    const waiting = client.query("INSERT INTO mysql.lab VALUES (2)", { deadlineMs: 60_000 });
    waiting.catch(() => {});
    await b.until("a commit waits", (facts) => facts.semiSyncSource.waitSessions === 1);
    for (let time = 0; time < 2; time++) {
      await assert.rejects(b.database.commitNoop(2_000), /no answer within|was canceled/);
    }
    for (let time = 0; time < 3; time++) await b.database.commitNoop(2_000);
    const facts = await b.facts();
    const nudges = ofSource(parse(facts.owned), purposeUuid(facts.serverUuid));
    assert.equal(count(nudges), 2n, facts.owned);
    await client.close();
  });

  await step("replicas can connect when waiting clients hold all connections", async () => {
    assert.equal(await b.database.raiseConnectionLimit(3), null);
    await using root = await b.client();
    await root.query("SET GLOBAL max_connections = 4", quick);
    assert.equal(await b.database.raiseConnectionLimit(3), 7);
    const [row] = await root.query("SELECT @@GLOBAL.max_connections AS n", quick);
    assert.equal(Number(row?.["n"]), 7);
    await root.query("SET GLOBAL max_connections = 151", quick);
    await a.followUntilSettled(b);
    await b.until("nobody waits", (facts) => facts.semiSyncSource.waitSessions === 0);
  });
}

function upkeep(nodes: Pair) {
  return { clusterUuid, term: 9, k: 1, replicas: promotion(nodes, 9).replicas };
}

async function settleAll(node: DatabaseNode, nodes: Pair): Promise<void> {
  for (let round = 0; round < 50; round++) {
    if ((await node.database.reconcilePrimary(upkeep(nodes), await node.facts())).settled) return;
  }
  throw new Error("upkeep does not settle");
}

async function weaken(step: Step, [a, b]: Pair): Promise<void> {
  await step("manual changes to the primary's settings are reverted and logged", async () => {
    await settleAll(b, [b, a]);
    const strong = await b.facts();
    await using root = await b.client();
    const changes = [
      "sync_binlog = 0",
      "innodb_flush_log_at_trx_commit = 2",
      "rpl_semi_sync_source_wait_point = AFTER_COMMIT",
      "rpl_semi_sync_source_wait_no_replica = OFF",
    ];
    for (const change of changes) await root.query(`SET GLOBAL ${change}`, quick);
    const { settled, corrected } = await b.database.reconcilePrimary(
      upkeep([b, a]),
      await b.facts(),
    );
    assert.ok(!settled && corrected?.includes("set sync_binlog to 1"), corrected);
    const facts = await b.facts();
    assert.deepEqual(facts.durability, strong.durability);
    assert.deepEqual(facts.semiSyncSource, strong.semiSyncSource);
    const after = await b.database.reconcilePrimary(upkeep([b, a]), facts);
    assert.deepEqual(after, { settled: true, reason: null });
  });

  await step("semi-sync is turned on although a backup lock blocks account changes", async () => {
    await using root = await b.client();
    await using backup = await b.client();
    await root.query("SET GLOBAL rpl_semi_sync_source_enabled = OFF", quick);
    await backup.query("LOCK INSTANCE FOR BACKUP", quick);
    const joined = { id: "127.0.0.1:1", since: 9 };
    const request = { ...upkeep([b, a]), replicas: [b.replica, a.replica, joined] };
    await b.database.reconcilePrimary(request, await b.facts());
    const { semiSyncSource } = await b.facts();
    assert.ok(semiSyncSource.enabled && semiSyncSource.status);
    await assert.rejects(
      b.database.reconcilePrimary(request, await b.facts()),
      // deno-lint-ignore xenon/no-prose-pattern -- a failed statement is named only by its description
      /Cannot create replication account/,
    );
    await backup.query("UNLOCK INSTANCE", quick);
    assert.ok((await b.database.reconcilePrimary(request, await b.facts())).settled);
  });
}

async function loseSemiSync(step: Step, [a, b]: Pair): Promise<void> {
  await step("semi-sync is reactivated after a fallback to asynchronous", async () => {
    await a.database.stopReceiver({ until: "", untilMs: 0 });
    await using root = await b.client();
    await b.until("the replica left", (facts) => facts.semiSyncSource.clients === 0);
    await root.query("SET GLOBAL rpl_semi_sync_source_timeout = 50", quick);
    await root.query("INSERT INTO mysql.lab VALUES (3)", quick);
    assert.equal((await b.facts()).semiSyncSource.status, false);
    await settleAll(b, [b, a]);
    assert.equal((await b.facts()).semiSyncSource.status, true);
    await root.query("SET GLOBAL rpl_semi_sync_source_wait_no_replica = OFF", quick);
    assert.equal(
      (await b.facts()).semiSyncSource.status,
      false,
      "it does not wait without replicas",
    );
    await settleAll(b, [b, a]);
    const { status, waitNoReplica } = (await b.facts()).semiSyncSource;
    assert.ok(status && waitNoReplica);
  });

  await step(
    "an uninstalled source plugin is reinstalled, and replicas acknowledge",
    async () => {
      await using root = await b.client();
      await root.query("UNINSTALL PLUGIN rpl_semi_sync_source", quick);
      const request = { source: b.address, acknowledge: true, replica: a.replica };
      await a.database.follow(request, await a.facts());
      await reads(a);
      await settleAll(b, [b, a]);
      await a.followUntilSettled(b);
      await b.until("it acknowledges", (facts) => facts.semiSyncSource.clients === 1);
      await root.query("INSERT INTO mysql.lab VALUES (4)", quick);
      assert.equal((await b.facts()).semiSyncSource.status, true);
    },
  );

  await step("a primary that cannot reinstall it is fenced", async () => {
    await a.database.stopReceiver({ until: "", untilMs: 0 });
    await using root = await b.client();
    await using backup = await b.client();
    await b.until("the replica left", (facts) => facts.semiSyncSource.clients === 0);
    await root.query("UNINSTALL PLUGIN rpl_semi_sync_source", quick);
    await backup.query("LOCK INSTANCE FOR BACKUP", quick);
    const { corrected } = await b.database.reconcilePrimary(upkeep([b, a]), await b.facts());
    assert.match(corrected ?? "", /^Fencing the primary.*install the plugin rpl_semi_sync_source/);
    const facts = await b.facts();
    assert.ok(facts.superReadOnly && facts.readOnly);
  });
}
