/** No statement of the agent deletes the only copy of received transactions. */
import assert from "node:assert/strict";
import { assertSafe, assertSameData } from "../../../sandbox/safety.ts";
import { runStatements } from "../../../sandbox/sandbox.ts";
import { applierHasFailed, unapplied } from "../../../mysql/facts/facts.ts";
import { count } from "../../../mysql/gtid.ts";
import { clearDelay, setDelay } from "../../../mysql/plans/plan_hold.ts";
import { guardRelayLog, pruneSavedRelayLogs } from "../../../mysql/replication/relay_log_guard.ts";
import { DatabaseNode } from "../support/database_node.ts";
import { LabServer } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";
import { waitFor } from "../../../sandbox/wait.ts";

Deno.test("the relay log guard", (test) => checkGuard(test, []));
await testWithSeries(
  "the relay log guard on MySQL 8.0 without workers",
  { series: ["8.0"] },
  (test, [mysqld]) => checkGuard(test, ["replica_parallel_workers = 0"], mysqld),
);

function sql(node: DatabaseNode, ...statements: readonly string[]) {
  return runStatements(node.client(), ...statements);
}

async function checkGuard(test: Deno.TestContext, lines: string[], mysqld?: string): Promise<void> {
  await using source = new DatabaseNode(await LabServer.start(1, [], mysqld));
  await using replica = new DatabaseNode(await LabServer.start(2, lines, mysqld));
  const { administration } = replica.database;
  for (const node of [source, replica]) {
    await sql(node, "SET GLOBAL read_only = OFF", "SET sql_log_bin = 0", "CREATE DATABASE d");
  }
  const table = ["SET sql_log_bin = 0", "CREATE TABLE d.t (id SERIAL, note TEXT)"];
  await sql(source, ...table);
  await sql(source, ...Array(20).fill("INSERT INTO d.t (note) VALUES ('precious')"));
  await sql(
    replica,
    `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = ${source.address.port}, ` +
      "SOURCE_USER = 'root', SOURCE_AUTO_POSITION = 1, SOURCE_DELAY = 1",
    "START REPLICA",
  );
  const failed = () =>
    replica.until("the applier runs", ({ replication }) => applierHasFailed(replication!));
  await replica.until("not received", (facts) => count(unapplied(facts)) === 20n);
  await failed();
  await sql(replica, "STOP REPLICA");

  await test.step("the delay of a failed applier is cleared, and nothing is received", async () => {
    await sql(source, "INSERT INTO d.t VALUES ()");
    await administration.changeReplication(clearDelay);
    const facts = await failed();
    assertSafe(count(unapplied(facts)) === 20n, `the relay log has "${facts.received}"`);
    assert.equal(facts.replication?.delaySeconds, 0);
    await waitFor(async () => (await pruneSavedRelayLogs(facts)).length === 0);
  });

  await test.step("a change that would delete it is refused", () =>
    assert.rejects(
      administration.changeReplication((facts) => [setDelay(facts)]),
      /would delete .*:1-20/,
    ));

  await test.step("it is saved if the last thread stops after the check", async () => {
    await sql(replica, "START REPLICA IO_THREAD USER = 'nobody' PASSWORD = 'none'");
    const change = setDelay(await replica.facts());
    const warnings: string[] = [];
    await guardRelayLog(
      { ...change, query: (text) => sql(replica, text), warn: (text) => warnings.push(text) },
      () => sql(replica, "STOP REPLICA", change.sql),
    );
    const [, directory = ""] = /:1-20 were not applied.* in (\S+)/.exec(warnings.join()) ?? [];
    const files = [...Deno.readDirSync(directory)].map(({ name }) =>
      Deno.readTextFileSync(`${directory}/${name}`)
    );
    assert.equal(files.join().match(/precious/g)?.length, 20);
    assert.equal((await pruneSavedRelayLogs(await replica.facts())).length, 1);
    await sql(replica, ...table, "START REPLICA");
    await assertSameData([source.lab.sandbox, replica.lab.sandbox]);
    await pruneSavedRelayLogs({ ...await replica.facts(), serverUuid: "rebuilt" });
    assert.ok(Deno.statSync(directory));
    assert.deepEqual(await pruneSavedRelayLogs(await replica.facts()), []);
    assert.throws(() => Deno.statSync(directory), Deno.errors.NotFound);
  });
}
