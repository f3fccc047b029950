/** A server whose global session defaults would break the agent if it inherited them. */

import assert from "node:assert/strict";
import type { Connection } from "../../../mysql/client/client.ts";
import { readServerInventory } from "../../../mysql/facts/inventory.ts";
import { DatabaseNode } from "../support/database_node.ts";
import { connectAsXenon, LabServer } from "../support/lab.ts";

const clusterUuid = "c1c1c1c1-0000-4000-8000-000000000001";
const endless = { signal: new AbortController().signal, isElectedProcess: () => true };

Deno.test("promotion, demotion and fencing work regardless of global session defaults", async () => {
  const lines = [
    "autocommit=0",
    "completion_type=2",
    "transaction_read_only=ON",
    "max_execution_time=1",
    "max_join_size=1",
    "sql_mode=ANSI,NO_BACKSLASH_ESCAPES",
    "wait_timeout=60",
    "interactive_timeout=60",
    "password_history=5",
    "password_reuse_interval=365",
    "default_password_lifetime=90",
  ];
  await using node = new DatabaseNode(await LabServer.start(1, lines));
  const other = await node.client();
  // This cannot be set in my.cnf.
  await other.query("SET GLOBAL sql_select_limit = 1", { deadlineMs: 20_000 });
  await other.close();
  const { database, replica } = node;
  const request = { clusterUuid, k: 0, promised: "", progress: () => {} };
  const replicas = [replica, { id: "10.0.0.9:3306", since: 0 }];
  await database.prepare();
  await database.promote({ ...request, replicas, term: 1 }, endless);
  await database.administration.changeAccount({
    kind: "create",
    user: "u",
    host: "%",
    password: "p\\'p",
    requireX509: false,
    grants: { kind: "everything" },
  });
  assert.ok((await database.administration.accounts()).some(({ user }) => user === "u"));
  await database.demote(5_000, endless);
  await database.promote({ ...request, replicas, term: 2 }, endless);
  const facts = await node.facts();
  assert.ok(facts.semiSyncSource.installed && facts.semiSyncReplica.installed && !facts.readOnly);
  assert.match(facts.executed, new RegExp(`${clusterUuid}:1-2`));
  assert.deepEqual(await patienceOfKept(node), ["31536000"]);
  {
    await using client = await node.client();
    await client.query("SET max_join_size = 1000", { deadlineMs: 20_000 });
    const sql =
      "SELECT COUNT(*) AS n FROM mysql.user WHERE Repl_slave_priv = 'Y' AND password_lifetime = 0";
    assert.equal(Number((await client.query(sql, { deadlineMs: 20_000 }))[0]?.n), replicas.length);
  }
  await findsWhatOthersLeft(await connect(node));
  assert.deepEqual(await database.fence(5_000), { kind: "closed" });
});

function connect({ lab }: DatabaseNode): Promise<Connection> {
  return connectAsXenon(lab.sandbox);
}

/** The wait_timeout of the agent's persistent sessions. */
async function patienceOfKept(node: DatabaseNode): Promise<readonly unknown[]> {
  await using client = await connect(node);
  const rows = await client.query(
    "SELECT DISTINCT VARIABLE_VALUE AS seconds FROM performance_schema.variables_by_thread " +
      "JOIN performance_schema.threads USING (THREAD_ID) " +
      "JOIN performance_schema.session_connect_attrs AS attribute " +
      "ON attribute.PROCESSLIST_ID = threads.PROCESSLIST_ID " +
      "WHERE VARIABLE_NAME = 'wait_timeout' AND ATTR_NAME = 'program_name' AND ATTR_VALUE = 'xenon'",
    { deadlineMs: 20_000 },
  );
  return rows.map(({ seconds }) => seconds);
}

/** The poll that doctor uses. */
async function findsWhatOthersLeft(connection: Connection): Promise<void> {
  await using own = connection;
  const statements = [
    "CREATE DATABASE shop",
    "CREATE TABLE shop.log (text INT)",
    "CREATE TABLE shop.carts (number INT PRIMARY KEY)",
    "CREATE USER 'app'@'web1.example' IDENTIFIED BY 'secret'",
    "CREATE USER cron@localhost IDENTIFIED BY 'secret'",
    "CREATE USER twice@localhost IDENTIFIED BY 'secret', twice@'127.0.0.1' IDENTIFIED BY 'secret'",
    "CREATE USER retired@localhost IDENTIFIED BY 'secret' ACCOUNT LOCK",
    "CREATE USER xenon_agent_0123456789ab@localhost IDENTIFIED BY 'secret'",
  ];
  for (const sql of statements) await own.query(sql, { deadlineMs: 20_000 });
  const inventory = await readServerInventory(own, 20_000, 20_000);
  assert.deepEqual(inventory.keylessTables, ["shop.log"]);
  assert.deepEqual(inventory.namedAccounts, ["'app'@'web1.example'"]);
  assert.deepEqual(inventory.localhostAccounts, ["'cron'@'localhost'"]);
  // The order of creation differs between members.
  for (const name of "fedcba") {
    await own.query(`CREATE DATABASE ${name}`, { deadlineMs: 20_000 });
    await own.query(`CREATE TABLE ${name}.t (n INT) ENGINE=MEMORY`, { deadlineMs: 20_000 });
  }
  const sorted = await readServerInventory(own, 20_000, 20_000);
  assert.deepEqual(sorted.otherEngines?.map(({ schema }) => schema), [..."abcde"]);
  assert.deepEqual(sorted.keylessTables, ["a.t", "b.t", "c.t", "d.t", "e.t"]);
}
