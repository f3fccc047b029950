/** Writes do not wait for the rollback of a partly received transaction. */
import assert from "node:assert/strict";
import { sequence } from "../../lab/profile/full_binlog.ts";
import { defaultDeadlineMs, waitFor } from "../../../sandbox/wait.ts";
import { DatabaseNode } from "../support/database_node.ts";
import { LabServer } from "../support/lab.ts";

const clusterUuid = "11111111-2222-4333-8444-555555555555";
const scope = { signal: new AbortController().signal, isElectedProcess: () => true };

Deno.test("a replica is promoted while its applier rolls back", async () => {
  await using source = new DatabaseNode(await LabServer.start(1));
  // The last row exceeds this limit, so the receiver stops in the middle of the transaction.
  await using replica = new DatabaseNode(
    await LabServer.start(2, ["replica_max_allowed_packet=1M"]),
  );
  const goal = { clusterUuid, k: 0, replicas: [replica.replica], promised: "", progress: () => {} };
  await source.database.promote({ ...goal, term: 1 }, scope);
  await replica.followUntilSettled(source, false);
  await run(
    source,
    "CREATE DATABASE d",
    "CREATE TABLE d.t (id INT PRIMARY KEY, a CHAR(32), b LONGTEXT, KEY (a), KEY (a(9)), KEY (a(20)))",
    "BEGIN",
    `INSERT INTO d.t SELECT n, HEX(CRC32(n)), '' FROM ${sequence(5)}`,
    "INSERT INTO d.t VALUES (-1, '', REPEAT('x', 3000000))",
    "COMMIT",
  );
  // The table is refreshed only if it has not been read for 0.1 s.
  const applying = "SELECT 1 FROM information_schema.INNODB_TRX WHERE trx_rows_modified > 70000";
  await waitFor(async () => (await run(replica, "DO SLEEP(0.2)", applying)).length > 0);

  await replica.database.promote({ ...goal, term: 2 }, scope);
  await run(replica, "INSERT INTO d.t VALUES (-2, '', '')");
  const reconcile = async () =>
    await replica.database.reconcilePrimary({ ...goal, term: 2 }, await replica.facts());
  await reconcile();
  await assert.rejects(replica.database.demote(defaultDeadlineMs, scope), /still rolling back/);
  assert.notEqual((await replica.facts()).owned, "", "the rollback is still running");
  await waitFor(async () =>
    (await reconcile()).settled && (await replica.facts()).replication === null
  );
  assert.deepEqual((await run(replica, "SELECT id FROM d.t")).map(({ id }) => id), [-2]);
});

/** Returns the rows of the last statement. */
async function run(node: DatabaseNode, ...statements: readonly string[]) {
  await using client = await node.client();
  const results = [];
  for (const sql of statements) {
    results.push(await client.query(sql, { deadlineMs: defaultDeadlineMs }));
  }
  return results.at(-1) ?? [];
}
