/** An undo beside clients, DDL, interruptions and incomplete logs. */
import assert from "node:assert/strict";
import { pollFor } from "../../../lib/real_clock.ts";
import { argumentsOf, processIds } from "../../../mysql/server/server_process.ts";
import { DatabaseError } from "../../../mysql/client/client_error.ts";
import { sequence } from "../../lab/profile/full_binlog.ts";
import type { ArchivedServer } from "../../lab/archived_server.ts";
import { connectAsXenon } from "../support/lab.ts";
import { catchUp } from "./recovery_lab.ts";
import { commit, gtidsOf, pausingAt, type Scene, testUndo, undo } from "./undo_steps.ts";

const limits = { deadlineMs: 60_000 };
const mistake = "UPDATE shop.t SET a = 0";

await testUndo("an undo does no harm", ["8.0"], async (scene) => {
  const steps = {
    "it keeps the work of clients that hold locks": besideClients,
    "it causes no deadlock for a client that locks a range": besideRange,
    "it notices a row that is replaced just before it is locked": replacedMeanwhile,
    "it continues on another server after an interruption": afterFailover,
    "it releases its locks if the command hangs": whileSuspended,
    "it rolls a batch back if a written or a kept column is read back differently": wrongWrite,
    "a refusal during the start of its temporary server leaves nothing": earlyRefusal,
    "it stops at DDL": duringDdl,
    "it stops at a TRUNCATE between two batches": duringTruncate,
    "it reads the archive and the binary log, and refuses a gap": fromArchive,
    "it restores a value near max_allowed_packet, unless the disk is full": largeValue,
  };
  for (const [name, step] of Object.entries(steps)) {
    await scene.server.sql(
      "DROP DATABASE IF EXISTS shop",
      "CREATE DATABASE shop",
      "CREATE TABLE shop.t (id INT PRIMARY KEY, a INT, b LONGBLOB)",
      `INSERT INTO shop.t (id, a) SELECT n, n FROM ${sequence(4)} WHERE n BETWEEN 1 AND 2500`,
    );
    await scene.t.step(name, () => step(scene));
  }
});

async function wrongRows(server: ArchivedServer): Promise<readonly unknown[]> {
  return (await server.sql("SELECT id FROM shop.t WHERE a <> id")).map(({ id }) => id);
}

async function besideClients({ lab, server }: Scene): Promise<void> {
  await server.sql(
    "USE shop",
    "CREATE TABLE p (id INT PRIMARY KEY, code INT UNIQUE)",
    "CREATE TABLE c (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES p (code) ON DELETE CASCADE)",
  );
  const gtid = await gtidsOf(server, mistake, "INSERT INTO shop.p VALUES (1, 1), (2, 2)");
  await using writer = await connectAsXenon(server.sandbox);
  await using inserter = await connectAsXenon(server.sandbox);
  for (const client of [writer, inserter]) await client.query("BEGIN", limits);
  await writer.query("UPDATE shop.t SET a = -1 WHERE id = 500", limits);
  await inserter.query("INSERT INTO shop.c VALUES (1)", limits);
  const untilBlocking = async (client: typeof writer) => {
    const waits = "SELECT 1 FROM performance_schema.data_lock_waits " +
      "WHERE BLOCKING_THREAD_ID = PS_CURRENT_THREAD_ID()";
    while ((await client.query(waits, limits)).length === 0) {
      await client.query("DO SLEEP(0.05)", limits);
    }
  };
  const work = async () => {
    await untilBlocking(writer);
    // This would be a deadlock if the waiting undo held other rows.
    await writer.query("UPDATE shop.t SET b = 'later' WHERE id IN (499, 501)", limits);
    await writer.query("COMMIT", limits);
    await untilBlocking(inserter);
    await inserter.query("COMMIT", limits);
  };
  const [{ conflicts }] = await Promise.all([undo(lab, server, gtid), work()]);
  assert.deepEqual(conflicts.map(({ reason }) => reason), ["changed", "children"]);
  assert.deepEqual(await wrongRows(server), [500]);
  assert.equal((await server.sql("SELECT 1 FROM shop.t WHERE b = 'later'")).length, 2);
  assert.deepEqual(await server.sql("SELECT c.id FROM shop.p, shop.c"), [{ id: 1 }]);
}

/** The client locks the gap of the deleted row, and then needs an updated row. */
async function besideRange({ lab, server }: Scene): Promise<void> {
  const gtid = await commit(
    server,
    `${mistake} WHERE id BETWEEN 6 AND 99`,
    "DELETE FROM shop.t WHERE id = 5",
  );
  let client: Promise<string> | undefined;
  const connect = pausingAt(server, "INSERT INTO `shop`.`t`", async () => {
    let hasEnded = false;
    client = server.sql("UPDATE shop.t SET b = 'later' WHERE id BETWEEN 5 AND 6")
      .then(() => "committed", String).finally(() => hasEnded = true);
    const waits = "SELECT 1 FROM performance_schema.data_lock_waits";
    while (!hasEnded && (await server.sql(waits)).length === 0) await server.sql("DO SLEEP(0.05)");
  });
  await undo(lab, server, gtid, { connect });
  assert.equal(await client, "committed");
  assert.deepEqual(await wrongRows(server), []);
}

async function replacedMeanwhile({ lab, server }: Scene): Promise<void> {
  const gtid = await commit(server, mistake);
  const ids = [1, 1_001, 2_001];
  const left = [...ids];
  const connect = pausingAt(server, "START TRANSACTION", () =>
    server.sql(
      `DELETE FROM shop.t WHERE id = ${left[0]}`,
      "FLUSH BINARY LOGS",
      `INSERT INTO shop.t (id, a) VALUES (${left.shift()}, 0)`,
    ));
  const { tables: [table] } = await undo(lab, server, gtid, { connect });
  assert.deepEqual(table?.reasons, { missing: 3 });
  assert.deepEqual(await wrongRows(server), ids);
}

async function wrongWrite({ lab, server }: Scene): Promise<void> {
  const gtid = await commit(server, mistake);
  const before = await server.sql("CHECKSUM TABLE shop.t");
  for (const assignment of ["a = -7", "b = 'x'"]) {
    let faults = 0;
    const connect = async () => {
      const connection = await connectAsXenon(server.sandbox);
      const query = connection.query.bind(connection);
      connection.query = async (sql, options) => {
        const rows = await query(sql, options);
        if (!sql.startsWith("UPDATE ")) return rows;
        await query(`UPDATE shop.t SET ${assignment} WHERE id = 7`, options);
        faults++;
        return rows;
      };
      return connection;
    };
    // deno-lint-ignore xenon/no-prose-pattern -- this error has no name
    await assert.rejects(undo(lab, server, gtid, { connect }), /shop\.t were read back/);
    assert.equal(faults, 1);
    assert.deepEqual(await server.sql("CHECKSUM TABLE shop.t"), before);
  }
}

async function earlyRefusal({ lab, server }: Scene): Promise<void> {
  const directory = `${lab.directory}/undo`;
  const hasServer = () =>
    processIds().some((pid) => argumentsOf(pid).some((word) => word.includes(directory)));
  const gtid = await gtidsOf(server, "TRUNCATE shop.t");
  const connect = pausingAt(
    server,
    "SHOW BINARY LOGS",
    async () => assert.ok(await pollFor({ everyMs: 20, limitMs: limits.deadlineMs }, hasServer)),
  );
  await assert.rejects(undo(lab, server, gtid, { connect }), { reason: "statement" });
  assert.deepEqual([hasServer(), [...Deno.readDirSync(directory)]], [false, []]);
}

async function afterFailover({ lab, server }: Scene): Promise<void> {
  const gtid = await gtidsOf(server, "SET binlog_transaction_compression = ON", mistake);
  const interrupt = new AbortController();
  const pace = (batch: number) =>
    Promise.resolve(batch === 1 && interrupt.abort(new Error("Ctrl-C")));
  await assert.rejects(undo(lab, server, gtid, { signal: interrupt.signal, pace }), /Ctrl-C/);
  assert.deepEqual([...Deno.readDirSync(`${lab.directory}/undo`)], []);
  const successor = await lab.server();
  await successor.sql("SET GLOBAL binlog_transaction_compression = ON");
  await catchUp(successor, server);
  await successor.sql(`${mistake} WHERE id = 7`);
  const { tables: [table] } = await undo(lab, successor, gtid);
  assert.deepEqual([table?.alreadyRestored, table?.restored, table?.conflicts], [1_000, 1_500, 0]);
  assert.deepEqual(await wrongRows(successor), [7]);
}

async function duringDdl({ lab, server }: Scene): Promise<void> {
  const gtid = await commit(server, "DELETE FROM shop.t");
  const trigger = "CREATE TRIGGER shop.r BEFORE INSERT ON shop.t FOR EACH ROW SET NEW.a = 0";
  const pace = (batch: number) => server.sql(batch === 1 ? trigger : "DO 0");
  await assert.rejects(undo(lab, server, gtid, { pace }), { reason: "ddl" });
  assert.equal((await server.sql("SELECT 1 FROM shop.t")).length, 1_000);
  await server.sql("DROP TRIGGER shop.r");
  const confirm = async () => {
    await assert.rejects(undo(lab, server, gtid), { reason: "running" });
    await server.sql("TRUNCATE shop.t");
  };
  await assert.rejects(undo(lab, server, gtid, { confirm }), { reason: "ddl" });
  assert.deepEqual(await server.sql("SELECT 1 FROM shop.t"), []);
}

async function duringTruncate({ lab, server }: Scene): Promise<void> {
  await server.sql(
    "USE shop",
    "CREATE TABLE `É-p` (id INT PRIMARY KEY) PARTITION BY HASH (id) PARTITIONS 2",
    "INSERT INTO `É-p` SELECT id FROM t",
  );
  for (const table of ["shop.t", "shop.`É-p`"]) {
    const gtid = await commit(server, `DELETE FROM ${table}`);
    const pace = (batch: number) => server.sql(batch === 1 ? `TRUNCATE ${table}` : "DO 0");
    await assert.rejects(undo(lab, server, gtid, { pace }), { reason: "ddl" });
    assert.deepEqual(await server.sql(`SELECT 1 FROM ${table}`), []);
  }
}

/** As after Ctrl-Z or the loss of its host, the command sends nothing until a client has its row. */
async function whileSuspended({ lab, server }: Scene): Promise<void> {
  const gtid = await commit(server, mistake);
  const write = () =>
    server.sql("UPDATE shop.t SET a = -1 WHERE id = 1").catch(() => assert.fail("It stays locked"));
  const connect = pausingAt(server, "SAVEPOINT", write);
  await assert.rejects(undo(lab, server, gtid, { connect }), DatabaseError);
  await undo(lab, server, gtid);
  assert.deepEqual(await wrongRows(server), [1]);
}

async function fromArchive({ lab, server }: Scene): Promise<void> {
  const repository = await lab.repository();
  const purge = async () => {
    const logs = await server.sql("FLUSH BINARY LOGS", "SHOW BINARY LOGS");
    await server.sql(`PURGE BINARY LOGS TO '${logs.at(-1)?.Log_name}'`);
  };
  await server.archive(repository);
  await server.sql("ALTER TABLE shop.t ADD earlier INT");
  const gtid = await commit(server, mistake);
  await server.archive(repository);
  await purge();
  await assert.rejects(undo(lab, server, gtid), { reason: "gap" });
  await undo(lab, server, gtid, { repository });
  assert.deepEqual(await wrongRows(server), []);

  await server.sql(`${mistake} WHERE id = 7`);
  await server.archive(repository);
  await purge();
  await undo(lab, server, gtid, { repository });
  assert.deepEqual(await wrongRows(server), [7]);

  await server.sql("ALTER TABLE shop.t MODIFY a INT FIRST");
  await assert.rejects(undo(lab, server, gtid, { repository }), { reason: "ddl" });
  await purge();
  await assert.rejects(undo(lab, server, gtid, { repository }), { reason: "gap" });
}

/** Its event needs several packets. */
async function largeValue({ lab, server }: Scene): Promise<void> {
  await server.sql(
    `SET GLOBAL max_allowed_packet = ${18 * 2 ** 20}`,
    "SET sql_log_bin = 0",
    "UPDATE shop.t SET b = REPEAT(RANDOM_BYTES(1000), 17000) WHERE id = 1",
  );
  const before = await server.sql("CHECKSUM TABLE shop.t");
  const gtid = await commit(server, "UPDATE shop.t SET b = 'x' WHERE id < 3");
  const checkPrimaryDisk = () => Promise.reject(new Error("nearly full"));
  await assert.rejects(undo(lab, server, gtid, { checkPrimaryDisk }), /nearly full/);
  await undo(lab, server, gtid);
  assert.deepEqual(await server.sql("CHECKSUM TABLE shop.t"), before);
}
