/** The shutdown guard on one server of each series. XENON_SHUTDOWNS sets the number of shutdowns. */
import assert from "node:assert/strict";
import { assertSafe } from "../../../sandbox/safety.ts";
import {
  connectAsRoot,
  killSandbox,
  runStatements,
  type Sandbox,
  startSandbox,
} from "../../../sandbox/sandbox.ts";
import { defaultDeadlineMs as deadlineMs, waitFor } from "../../../sandbox/wait.ts";
import { MysqlDatabase } from "../../../mysql/database.ts";
import type { ServerFacts } from "../../../mysql/facts/facts.ts";
import { installSource, semiSync } from "../../../mysql/plans/primary_settings.ts";
import { acknowledgersQuery } from "../../../mysql/replication/acknowledgers.ts";
import { readReaders } from "../../../mysql/replication/state.ts";
import { parseSysvars } from "../../../mysql/sql/sysvars.ts";
import { LabServer } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";
import { members } from "../../fakes/member_transports.ts";

const shutdowns = Number(Deno.env.get("XENON_SHUTDOWNS") ?? 2);

Deno.test("the shutdown guard on the default server", (t) => testGuard(t));
for (const series of ["5.7", "8.0", "8.4"] as const) {
  const name = `the shutdown guard on MySQL ${series}`;
  await testWithSeries(name, { series: [series] }, (t, [mysqld]) => testGuard(t, mysqld));
}

async function testGuard(t: Deno.TestContext, mysqld?: string): Promise<void> {
  await using lab = await LabServer.start(1, [], mysqld);
  const { sandbox } = lab;
  await t.step("is not counted, allows purging, and ends", () => sideEffects(sandbox));
  await t.step(`confirms no commit in ${shutdowns} shutdowns`, async () => {
    for (let run = 0; run < shutdowns; run++) {
      assertSafe(await confirmedByShutdown(sandbox, 1 + run % 2) === 0, "a commit was confirmed");
      await startSandbox(sandbox, { deadlineMs });
    }
  });
  await t.step("without it, MySQL confirms them", async () => {
    assert.ok(await confirmedByShutdown(sandbox, 1, false) > 0);
  });
}

async function openPrimary(sandbox: Sandbox, guarded = true) {
  const database = new MysqlDatabase({
    endpoint: { user: "root", password: "", host: "127.0.0.1", port: sandbox.port },
    replication: { user: "repl", password: "", members },
    ...{ leaderSysvars: parseSysvars(""), followerSysvars: parseSysvars("") },
    ...{ connectMs: deadlineMs, statementMs: deadlineMs, fenceMs: deadlineMs },
    now: () => performance.now(),
    isMember: () => guarded,
  });
  const sql = (...statements: string[]) => runStatements(connectAsRoot(sandbox), ...statements);
  const pollUntil = (holds: (facts: ServerFacts) => unknown = () => true) =>
    waitFor(async () => {
      const poll = await database.poll(deadlineMs);
      return poll.kind === "seen" && Boolean(await holds(poll.facts)) && poll.facts;
    }, String(holds));
  const clients = async () =>
    Number((await sql("SHOW STATUS LIKE 'Rpl_semi_sync_%_clients'"))[0]?.Value);
  const setWaitCount = async (k: number) => {
    const facts = await pollUntil();
    await sql(...[...installSource(facts, "thread"), ...semiSync(facts, k)].map((one) => one.sql));
  };
  await sql("SET GLOBAL read_only = OFF");
  const dispose = () => database[Symbol.asyncDispose]();
  return { sql, pollUntil, clients, setWaitCount, [Symbol.asyncDispose]: dispose };
}

async function sideEffects(sandbox: Sandbox): Promise<void> {
  await using primary = await openPrimary(sandbox);
  const { sql, pollUntil, clients, setWaitCount } = primary;
  await sql(
    "CREATE DATABASE shop",
    "CREATE TABLE shop.t (id SERIAL, body LONGBLOB)",
    // More than the socket buffers take, so the sessions stay in this file.
    ...Array(12).fill("INSERT shop.t (body) VALUES (REPEAT('x', 1000000))"),
  );
  await setWaitCount(2);
  await pollUntil(async () => await clients() === 2);
  const { semiSyncSource, version } = await pollUntil();
  assert.equal(semiSyncSource.clients, 0);
  assert.deepEqual(await sql(acknowledgersQuery), []);
  assert.deepEqual(await readReaders((query) => sql(query), version), []);

  await sql("FLUSH BINARY LOGS");
  const purge = `PURGE BINARY LOGS TO '${(await sql("SHOW BINARY LOGS")).at(-1)?.Log_name}'`;
  assert.ok((await sql(purge, "SHOW BINARY LOGS")).length > 1, "the sessions have read the file");
  await pollUntil(async () => (await sql(purge, "SHOW BINARY LOGS")).length === 1);
  await pollUntil(async () => await clients() === 2);

  const dumps = async () =>
    (await sql("SHOW PROCESSLIST")).filter((row) => row.Command === "Binlog Dump");
  const killed = (await dumps())[0]?.Id;
  await sql(`KILL QUERY ${killed}`);
  await pollUntil(async () => (await dumps()).filter(({ Id }) => Id !== killed).length === 2);
  await setWaitCount(0);
  await pollUntil(async () => (await dumps()).length === 0);
}

/** The guard starts after the commits, which a wrong start position would acknowledge. */
async function confirmedByShutdown(sandbox: Sandbox, k: number, guarded = true): Promise<number> {
  await using primary = await openPrimary(sandbox, guarded);
  const { sql, pollUntil, clients, setWaitCount } = primary;
  const process = await sandbox.server.identify();
  assert.ok(process !== null);
  await pollUntil();
  await setWaitCount(k);
  const commits = Promise.allSettled([1, 2, 3, 4].map(() => sql("INSERT shop.t () VALUES ()")));
  await waitFor(async () => {
    const sessions = await sql("SHOW PROCESSLIST");
    return sessions.filter(({ Info }) => String(Info).startsWith("INSERT")).length === 4 &&
      sessions.some(({ State }) => /semi-sync/.test(String(State)));
  }, "the commits do not wait");
  await pollUntil(async () => !guarded || await clients() === k);
  await sql("SHUTDOWN");
  // The agent kills the server much sooner than this.
  if (guarded) await sandbox.server.waitGone(process, 1_000);
  else await commits;
  await killSandbox(sandbox);
  return (await commits).filter(({ status }) => status === "fulfilled").length;
}
