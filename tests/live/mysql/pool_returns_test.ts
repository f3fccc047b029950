/** A demotion lets Connector/Python return a connection after a commit, in each series. */
import assert from "node:assert/strict";
import { createConnection } from "mysql2/promise";
import { stopwatch } from "../../../lib/real_clock.ts";
import { returnMs } from "../../../mysql/plans/plan_returns.ts";
import { defaultDeadlineMs as deadlineMs } from "../../../sandbox/wait.ts";
import { DatabaseNode } from "../support/database_node.ts";
import { LabServer } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";

Deno.test("pool returns on the default server", () => awaitsReturns());
for (const series of ["5.7", "8.0"] as const) {
  const name = `pool returns on MySQL ${series}`;
  await testWithSeries(name, { series: [series] }, (_, [mysqld]) => awaitsReturns(mysqld));
}

const scope = { signal: new AbortController().signal, isElectedProcess: () => true };
const insert = "INSERT INTO app.t VALUES ()";

async function awaitsReturns(mysqld?: string): Promise<void> {
  await using node = new DatabaseNode(await LabServer.start(1, [], mysqld));
  await using admin = await node.client();
  const setup = [
    "SET GLOBAL read_only = OFF",
    "CREATE DATABASE app",
    "CREATE TABLE app.t (id SERIAL)",
    "CREATE USER app",
    "GRANT ALL ON app.* TO app",
  ];
  for (const sql of setup) await admin.query(sql, { deadlineMs });
  async function open(driver: string) {
    const connectAttributes = { _connector_name: driver };
    const client = await createConnection({ ...node.address, user: "app", connectAttributes });
    return Object.assign(client, { closed: new Promise((resolve) => client.on("error", resolve)) });
  }
  const driver = "mysql-connector-python";
  const [explicit, autocommit, unpooled, reader, other] = await Promise.all(
    [open(driver), open(driver), open(driver), open(driver), open("another")],
  );
  const holdConnections = async () => {
    await reader.query("SELECT 1");
    await explicit.query("BEGIN");
    await Promise.all([explicit, autocommit, unpooled, other].map((one) => one.query(insert)));
    await explicit.query("COMMIT");
  };
  const drain = { timeoutMs: 0, holdConnections, onReadOnly() {} };
  const demoted = node.database.demote(deadlineMs, scope, drain);
  await Promise.all([reader.closed, other.closed]);
  const elapsedMs = stopwatch();
  await Promise.all([explicit, autocommit].map(async (client) => {
    await client.ping();
    await client.reset();
    await client.query("SET NAMES utf8mb4");
    await client.query("SET @@session.autocommit = OFF");
    await client.closed;
  }));
  // A session that is never returned stays for longer, but not without a limit.
  await unpooled.ping();
  await Promise.all([demoted, unpooled.closed]);
  assert.ok(elapsedMs() < 4 * returnMs, `${elapsedMs()} ms`);
}
