/** `backup find` and `xenon undo` read what the primary's binary log lacks from the other members. */
import assert from "node:assert/strict";
import { contains, parse } from "../../../mysql/gtid.ts";
import type { ArchivedServer } from "../../lab/archived_server.ts";
import { startCluster } from "../../lab/start_cluster.ts";
import { connectAsXenon } from "../support/lab.ts";
import { switchOverTo } from "../support/switchover.ts";
import { catchUp } from "./recovery_lab.ts";
import { patienceMs } from "./repository_steps.ts";
import { commandIn, gtidsOf, testUndo, timesOf, undo, undoOn } from "./undo_steps.ts";

type Server = Pick<ArchivedServer, "sql">;

const ids = Array.from({ length: 60 }, (_, index) => index + 1);
const createTable = [
  "CREATE DATABASE shop",
  "CREATE TABLE shop.t (id INT PRIMARY KEY, a INT, b INT)",
  `INSERT INTO shop.t VALUES ${ids.map((id) => `(${id}, ${id}, ${id})`)}`,
];

async function wrongRows(server: Server, column: string) {
  return (await server.sql(`SELECT id FROM shop.t WHERE ${column} <> id`)).map(({ id }) => id);
}

async function purge(server: Server): Promise<void> {
  const logs = await server.sql("FLUSH NO_WRITE_TO_BINLOG BINARY LOGS", "SHOW BINARY LOGS");
  await server.sql(`PURGE BINARY LOGS TO '${logs.at(-1)?.Log_name}'`);
}

Deno.test("a mistake is found and undone after a switchover to a rebuilt member", async () => {
  await using cluster = await startCluster();
  const { primary: former, replica: rebuilt, other } = await cluster.roles();
  await former.sql(...createTable);
  const gtid = await gtidsOf(former, "UPDATE shop.t SET a = 0");
  const script = ids.map((id) => `UPDATE shop.t SET b = 0 WHERE id = ${id}`);
  let session = "";
  const { from, to } = await timesOf(async () => {
    const [row] = await former.sql(...script, "SELECT CONNECTION_ID() AS id");
    session = `${row?.id}@${gtid.slice(0, 8)}`;
  });
  // Only the binary log shows this later work.
  await former.sql("UPDATE shop.t SET a = -1 WHERE id = 7", "UPDATE shop.t SET a = 0 WHERE id = 7");
  await cluster.waitApplied();
  const rebuild = await rebuilt.xenon(["mysql", "rebuildme", "--force"], {
    deadlineMs: patienceMs,
  });
  assert.deepEqual(rebuild.ended, { how: "exit", code: 0 }, rebuild.stderrTail);
  await cluster.waitHealthy();
  await switchOverTo(cluster, rebuilt);
  assert.equal(await cluster.waitHealthy(), rebuilt);
  const [sets] = await rebuilt.sql("SELECT @@gtid_purged AS purged");
  assert.ok(contains(parse(String(sets?.purged)), parse(gtid)));

  const times = ["--from", new Date(from).toISOString(), "--to", new Date(to).toISOString()];
  const range = ["undo", ...times, "--table", "shop.t"];
  const sqlFile = `${other.configPath}.sql`;
  const bySession = [...range, "--session", session];
  const review = JSON.parse(await other.xenonOk(...bySession, "--sql", sqlFile, "-o", "json"));
  assert.deepEqual([review.statements, review.caveats], [60, []]);

  // What remains is the log of a replica, which has the original times, but not the sessions.
  await purge(former);
  await assert.rejects(other.xenonOk(...bySession, "--yes"), /lacks the sessions/);
  const find = ["backup", "find", "--table", "shop.t"];
  const found = await rebuilt.xenonOk(...find, "--text", "UPDATE", "--min-rows", "60");
  assert.deepEqual(commandIn(found), ["undo", gtid]);
  const summary = JSON.parse(await former.xenonOk(...find, "-o", "json")).summary;
  assert.match(JSON.stringify(summary), /shop\.t:update:b/);
  assert.doesNotMatch(JSON.stringify(summary), /--session [1-9]/);
  assert.equal((await undoOn(other, range)).complete, true);
  assert.deepEqual(await wrongRows(rebuilt, "b"), []);

  // The agents also log in with the replication accounts, so logins cannot be counted.
  const inspections = () =>
    other.sql(
      "SELECT SUM(COUNT_STAR) FROM performance_schema.events_statements_summary_by_digest " +
        "WHERE DIGEST_TEXT LIKE '%binlog_row_image` AS `image`%'",
    );
  const before = await inspections();
  await undoOn(rebuilt, ["undo", await gtidsOf(rebuilt, "UPDATE shop.t SET b = 0")]);
  assert.deepEqual(await inspections(), before);

  // A frozen server accepts connections, but answers no login.
  await former.signalServer("SIGSTOP");
  const { tables: [table] } = await undoOn(rebuilt, ["undo", gtid]);
  await former.signalServer("SIGCONT");
  assert.deepEqual([table?.restored, table?.conflicts], [59, 1]);
  assert.deepEqual(await wrongRows(rebuilt, "a"), [7]);
  assert.notDeepEqual(await inspections(), before);

  await purge(other);
  await assert.rejects(rebuilt.xenonOk("undo", gtid, "--yes"), /any member/);
});

await testUndo("an undo joins the logs of the archive and of members", [], async (scene) => {
  const { lab, server: primary } = scene;
  const repository = await lab.repository();
  const lagging = await lab.server();
  const late = await lab.server();
  const reading = (servers: Record<string, ArchivedServer>) => ({
    repository,
    members: () =>
      Promise.resolve(
        Object.entries(servers).map(([id, { sandbox }]) => ({
          id,
          connect: () => connectAsXenon(sandbox),
        })),
      ),
  });
  const rewrite = (id: number) =>
    primary.sql(...[-1, 0].map((a) => `UPDATE shop.t SET a = ${a} WHERE id = ${id}`));
  await primary.sql(...createTable);
  await primary.archive(repository);
  const gtid = await gtidsOf(primary, "UPDATE shop.t SET a = 0");
  await primary.archive(repository);
  await rewrite(1);
  await catchUp(late, primary);
  await purge(late);
  await rewrite(2);
  await catchUp(lagging, primary);
  await rewrite(3);
  await catchUp(late, primary);
  await purge(primary);
  await rewrite(4);

  await assert.rejects(undo(lab, primary, gtid, reading({ late })), { reason: "gap" });
  await assert.rejects(undo(lab, primary, gtid, reading({ lagging })), { reason: "gap" });
  await undo(lab, primary, gtid, reading({ late, lagging }));
  assert.deepEqual(await wrongRows(primary, "a"), [1, 2, 3, 4]);

  await lagging.sql("UPDATE shop.t SET a = 99");
  await assert.rejects(undo(lab, primary, gtid, reading({ late, lagging })), {
    reason: "gap",
    message: /lagging/,
  });
});
