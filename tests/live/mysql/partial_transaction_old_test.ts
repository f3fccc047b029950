/** On MySQL 5.7, a partially received transaction must not block the stop of a parallel applier. */
import assert from "node:assert/strict";
import { waitFor } from "../../../sandbox/wait.ts";
import { connectAsRoot, openForWrites } from "../../../sandbox/sandbox.ts";
import type { Connection } from "../../../mysql/client/client.ts";
import { killPartialAppliers } from "../../../mysql/replication/partial_transaction.ts";
import { LabServer } from "../support/lab.ts";
import { assertSameData } from "../../../sandbox/safety.ts";
import { testWithSeries } from "../support/series.ts";

/** Less than the minute for which STOP SLAVE would wait. */
const deadlineMs = 45_000;
const name = "killPartialAppliers() stops a parallel applier of MySQL 5.7";

await testWithSeries(name, { series: ["5.7"] }, async (_test, [mysqld]) => {
  await using source = await LabServer.start(1, [], mysqld);
  await using replica = await LabServer.start(2, [], mysqld);
  await openForWrites(source.sandbox);
  await using atSource = await connectAsRoot(source.sandbox, deadlineMs);
  await using atReplica = await connectAsRoot(replica.sandbox, deadlineMs);
  await run(atSource, [
    "GRANT REPLICATION SLAVE ON *.* TO r@'%' IDENTIFIED BY 'r'",
    "CREATE DATABASE t",
    "CREATE TABLE t.x (id INT PRIMARY KEY AUTO_INCREMENT, b LONGBLOB)",
    "BEGIN",
    ...Array(40).fill("INSERT INTO t.x (b) VALUES (REPEAT('x', 100000))"),
    "INSERT INTO t.x (b) VALUES (REPEAT('x', 3000000))",
    "COMMIT",
  ]);
  await run(atReplica, [
    // The last row exceeds this limit, so the receiver stops in the middle of the transaction.
    "SET GLOBAL slave_max_allowed_packet = 1048576",
    `CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = ${source.sandbox.port}, ` +
    "MASTER_USER = 'r', MASTER_PASSWORD = 'r', MASTER_AUTO_POSITION = 1",
    "START SLAVE",
  ]);
  await waitFor(async () => {
    const sql = "SELECT 1 FROM information_schema.innodb_trx WHERE trx_rows_modified >= 30";
    // The table is refreshed only if it has not been read for 0.1 s.
    await run(atReplica, ["DO SLEEP(0.2)"]);
    return (await atReplica.query(sql, { deadlineMs })).length > 0;
  }, "the applier did not begin the transaction");
  await run(atReplica, ["STOP SLAVE IO_THREAD"]);

  const { version } = replica.sandbox;
  assert.equal(await killPartialAppliers(atReplica, { version, deadlineMs }), 1);
  await run(atReplica, [
    "STOP SLAVE",
    "SET GLOBAL slave_max_allowed_packet = DEFAULT",
    "START SLAVE",
  ]);
  await assertSameData([source.sandbox, replica.sandbox]);
});

async function run(connection: Connection, statements: readonly string[]): Promise<void> {
  for (const sql of statements) await connection.query(sql, { deadlineMs });
}
