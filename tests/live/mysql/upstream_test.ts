/** The upstream channel on real servers. The limits of the applier behave differently in each series. */
import assert from "node:assert/strict";
import { gtidPositions, position } from "../../../agent/schemas/positions.ts";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";
import { runStatements } from "../../../sandbox/sandbox.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { copyOwnAccount } from "../../../mysql/accounts/agent_account.ts";
import { Connection } from "../../../mysql/client/client.ts";
import { connectUpstream, maintainUpstream } from "../../../mysql/plans/plan_upstream.ts";
import { applyLimit } from "../../../raft/sites/standby.ts";
import { DatabaseNode } from "../support/database_node.ts";
import { LabServer } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";
import { has } from "../../../mysql/capabilities.ts";

const account = { user: "standby", password: "it's $& secret" };
const limits = { deadlineMs: 60_000 };

Deno.test("the upstream channel", (test) => checkChannel(test));
for (const series of ["8.0", "8.4"] as const) {
  await testWithSeries(
    `the upstream channel on MySQL ${series}`,
    { series: [series] },
    (test, [mysqld]) => checkChannel(test, mysqld),
  );
}

async function checkChannel(test: Deno.TestContext, mysqld?: string): Promise<void> {
  await using source = new DatabaseNode(await LabServer.start(1, [], mysqld));
  await using standby = new DatabaseNode(await LabServer.start(2, [], mysqld));
  for (const { database } of [source, standby]) await database.prepare();
  await sql(source, [
    "SET GLOBAL read_only = OFF",
    `CREATE USER standby IDENTIFIED BY "${account.password}"`,
    "GRANT REPLICATION SLAVE ON *.* TO standby",
    "CREATE DATABASE d",
    "CREATE TABLE d.t (id SERIAL PRIMARY KEY)",
  ]);
  const { upstream } = standby.database;

  await test.step("the receiver neither acknowledges nor stores its password", async () => {
    await sql(standby, ["SET GLOBAL rpl_semi_sync_replica_enabled = ON"]);
    await upstream.change((facts) => connectUpstream(facts, { ...source.address, ...account }));
    await standby.until("nothing is received", (facts) => Boolean(facts.upstream?.received));
    assert.equal((await source.facts()).semiSyncSource.clients, 0);
    const stored = await sql(standby, ["SELECT * FROM mysql.slave_master_info"]);
    assert.doesNotMatch(JSON.stringify(stored), /secret/);
  });

  await test.step("the applier stops at the committed set while more arrives", async () => {
    for (const rows of [1, 5, 30, 200, 1, 20]) {
      await insert(source, rows);
      const { executed } = await source.facts();
      await Promise.all([applyUpTo(standby, executed), insert(source, 40)]);
      const all = (await source.facts()).executed;
      await applyUpTo(standby, all);
    }
    await assertSameData([source.lab.sandbox, standby.lab.sandbox]);
    const last = await upstream.lastApplied();
    assert.ok(last?.gtid.startsWith((await source.facts()).serverUuid));
  });

  await test.step("it also stops before a tagged transaction", () => stopsAtTags(source, standby));

  await test.step("a vote removes the channel first", async () => {
    await standby.database.stopReceiver({ until: "", untilMs: 0 });
    assert.equal((await standby.facts()).upstream, undefined);
  });

  await test.step("the copy of the agent's account survives changes of the original", async () => {
    await using root = await source.client();
    const query = (text: string) => root.query(text, limits);
    await query("ALTER USER CURRENT_USER() IDENTIFIED BY 'first'");
    for (const { sql } of await copyOwnAccount(query, "copy")) await query(sql);
    await query("ALTER USER CURRENT_USER() IDENTIFIED BY 'second'");
    for (const password of ["first", "second"]) {
      const login = { ...source.address, user: "root", preferredUser: "copy", password };
      await using connection = await Connection.connect({ ...login, connectMs: limits.deadlineMs });
      assert.deepEqual(await connection.query("XA RECOVER", limits), []);
    }
  });
}

/** The next transaction arrives while a lock delays the last committed one. */
async function stopsAtTags(source: DatabaseNode, standby: DatabaseNode): Promise<void> {
  if (!has((await source.facts()).version, "tags in GTIDs")) return;
  const row = "INSERT INTO d.t VALUES ()";
  const tagged = (tag: string) => [`SET gtid_next = 'AUTOMATIC:${tag}'`, row];
  const receive = async (statements: readonly string[]) => {
    await sql(source, statements);
    const executed = position((await source.facts()).executed);
    await standby.until(
      "not received",
      (facts) => position(facts.upstream?.received ?? "") === executed,
    );
    return executed;
  };
  const compressed = ["FLUSH BINARY LOGS", "SET binlog_transaction_compression = ON"];
  for (
    const [last, next] of [
      [["ALTER TABLE d.t COMMENT 'changed'"], tagged("first")],
      [tagged("first"), tagged("second")],
      [[...compressed, ...tagged("first")], [row]],
    ] as const
  ) {
    await using lock = await standby.client();
    await lock.query("LOCK TABLES d.t READ", limits);
    const applied = applyUpTo(standby, await receive(last));
    await standby.until("no applier", (facts) => facts.upstream?.applier === "running");
    const all = await receive(next);
    await lock.close();
    await applied;
    await applyUpTo(standby, all);
  }
}

function sql(node: DatabaseNode, statements: readonly string[]) {
  return runStatements(node.client(), ...statements);
}

function insert(node: DatabaseNode, rows: number) {
  return sql(node, Array(rows).fill("INSERT INTO d.t VALUES ()"));
}

async function applyUpTo(standby: DatabaseNode, set: string): Promise<void> {
  const committed = position(set);
  await waitFor(async () => {
    const seen = await standby.database.upstream.change((facts) => {
      const received = position(facts.upstream?.received ?? "");
      const executed = position(facts.executed);
      const until = applyLimit({ positions: gtidPositions }, { received, executed, committed });
      return maintainUpstream(facts, { mayReceive: true, limited: true, until });
    });
    const applied = gtidPositions.contains(position(seen.executed), committed);
    return applied && seen.upstream?.applier === "stopped";
  }, "the committed set is not applied");
  const { executed } = await standby.facts();
  assertSafe(position(executed) === committed, `applied ${executed} instead of ${committed}`);
}
