/** Lowers and raises the wait count of a primary whose waiting commits hold locks, on each series. */
import assert from "node:assert/strict";
import { dirname, join } from "node:path";
import { lastOf, parse } from "../../../mysql/gtid.ts";
import { emptyTransaction, purposeUuid } from "../../../mysql/sql/empty_transaction.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { semiSync } from "../../../mysql/plans/primary_settings.ts";
import { connectAsRoot, runStatements } from "../../../sandbox/sandbox.ts";
import { defaultDeadlineMs as deadlineMs, waitFor } from "../../../sandbox/wait.ts";
import { DatabaseNode } from "../support/database_node.ts";
import { LabServer } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";

const scope = { signal: new AbortController().signal, isElectedProcess: () => true };
const insert = "INSERT shop.t () VALUES ()";

/** The first statement waits for acknowledgements, and the others wait for the first. */
const blockers: Record<string, (k: number) => readonly string[]> = {
  "commits": () => [insert, insert, insert],
  "a rotation": () => [insert, "FLUSH BINARY LOGS", insert],
  "a global read lock": () => [insert, "FLUSH TABLES WITH READ LOCK"],
  "an account change": (k) => [`CREATE USER user${k}`],
};

Deno.test("the wait count on the default server", (t) => testWaitCount(t));
for (const series of ["5.7", "8.0"] as const) {
  const name = `the wait count on MySQL ${series}`;
  await testWithSeries(name, { series: [series] }, (t, [mysqld]) => testWaitCount(t, mysqld));
}

async function testWaitCount(t: Deno.TestContext, mysqld?: string): Promise<void> {
  await using primary = new DatabaseNode(await LabServer.start(1, [], mysqld));
  await using replica = new DatabaseNode(await LabServer.start(2, [], mysqld));
  const { database } = primary;
  const sql = (...statements: string[]) =>
    runStatements(connectAsRoot(primary.lab.sandbox), ...statements);
  for (const node of [primary, replica]) await node.database.prepare();
  const goal = { clusterUuid: crypto.randomUUID(), term: 1, k: 0, promised: "" };
  await database.promote({ ...goal, replicas: [replica.replica], progress() {} }, scope);
  await sql("CREATE DATABASE shop", "CREATE TABLE shop.t (id SERIAL)");

  for (const k of [0, 1]) {
    if (k === 1) await replica.followUntilSettled(primary);
    for (const [name, statements] of Object.entries(blockers)) {
      const passed = await t.step(`lowering to ${k} releases ${name}`, async () => {
        await sql(...semiSync(await primary.facts(), k + 1).map((one) => one.sql));
        const waiting = await startBlocked(primary, statements(k));
        // The agent's own diagnosis of blocked commits waits for an account change.
        const diagnoses = [
          database.administration.locks("primary"),
          database.administration.readers(),
          database.administration.globals(["port"]),
        ];
        await Promise.all([database.lowerWaitCount(k, scope), ...waiting, ...diagnoses]);
      });
      if (!passed) return;
    }
  }

  await t.step("a replica that stayed connected acknowledges again", async () => {
    await database.lowerWaitCount(0, scope);
    await sql(insert);
    await database.setWaitCount({ k: 1, revoked: null }, scope);
    const { executed } = await primary.facts();
    await replica.until("it lacks a commit", (facts) => facts.executed === executed);
  });

  await t.step("a raise waits for the missing replica until the count is lowered", async () => {
    const raised = database.setWaitCount({ k: 2, revoked: null }, scope);
    await primary.until("no commit waits", ({ semiSyncSource }) => semiSyncSource.waitSessions > 0);
    await Promise.all([database.lowerWaitCount(1, scope), raised]);
    assert.equal((await primary.facts()).semiSyncSource.waitForCount, 1);
  });

  await t.step("a raise also waits if a no-op commit has just taken the next GTID", async () => {
    await database.lowerWaitCount(0, scope);
    const { serverUuid, executed } = await primary.facts();
    const source = purposeUuid(serverUuid);
    const noop = emptyTransaction(source, lastOf(parse(executed), source) + 1n, "no-op");
    const client = join(dirname(mysqld ?? await findMysqld()), "mysql");
    const login = ["--no-defaults", "-uroot", "-S", primary.lab.sandbox.socket];
    primary.onStatement = () => {
      primary.onStatement = () => {};
      const args = [...login, "-e", noop.map((one) => one.sql).join("; ")];
      assert.ok(new Deno.Command(client, { args }).outputSync().success);
    };
    const raised = database.setWaitCount({ k: 2, revoked: null }, scope);
    await primary.until("no commit waits", ({ semiSyncSource }) => semiSyncSource.waitSessions > 0);
    await Promise.all([database.lowerWaitCount(1, scope), raised]);
  });
}

/** Starts each statement in its own session, once the one before it is running. */
async function startBlocked(
  primary: DatabaseNode,
  statements: readonly string[],
): Promise<readonly Promise<unknown>[]> {
  await using observer = await primary.client();
  const clients = await Promise.all(statements.map(() => primary.client()));
  const results = [];
  for (const [index, client] of clients.entries()) {
    results.push(client.query(statements[index]!, { deadlineMs }).finally(() => client.close()));
    await primary.until("no commit waits", ({ semiSyncSource }) => semiSyncSource.waitSessions > 0);
    await waitFor(async () =>
      (await observer.query("SHOW PROCESSLIST", { deadlineMs }))
        .some(({ Id, Command }) => Number(Id) === client.id && Command === "Query")
    );
  }
  return results;
}
