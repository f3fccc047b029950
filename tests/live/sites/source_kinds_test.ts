/** The checks of a plain source, on a replication group and across MySQL series. */
import assert from "node:assert/strict";
import { readWriters } from "../../../agent/features/cluster/sites/source_writers.ts";
import { connectAsRoot, findFreePorts, runStatements } from "../../../sandbox/sandbox.ts";
import { waitFor } from "../../../sandbox/wait.ts";
import { isReused, readIdentity } from "../../../mysql/binary_log/commit_identity.ts";
import { LabServer } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";
import { naming } from "../support/reports.ts";

function sql({ sandbox }: LabServer, ...statements: readonly string[]) {
  return runStatements(connectAsRoot(sandbox), ...statements);
}

await testWithSeries(
  "a secondary is read-only only if its whole group is",
  { series: ["8.0"] },
  async (_test, [mysqld]) => {
    const name = crypto.randomUUID();
    const lines = [
      "plugin_load_add = group_replication.so",
      "report_host = 127.0.0.1",
    ];
    await using primary = await LabServer.start(1, lines, mysqld);
    await using secondary = await LabServer.start(2, lines, mysqld);
    const servers = [primary, secondary];
    const seeds = findFreePorts(2).map((port) => `127.0.0.1:${port}`);
    for (const [at, server] of servers.entries()) {
      const settings = {
        group_name: name,
        local_address: seeds[at],
        group_seeds: seeds.join(),
        bootstrap_group: at === 0 ? "ON" : "OFF",
      };
      await sql(
        server,
        ...Object.entries(settings).map(([key, value]) =>
          `SET GLOBAL group_replication_${key} = '${value}'`
        ),
        "START GROUP_REPLICATION USER = 'root'",
      );
    }
    const online =
      "SELECT 1 FROM performance_schema.replication_group_members WHERE MEMBER_STATE = 'ONLINE'";
    await waitFor(async () => (await sql(secondary, online)).length === 2);
    const queryOf = (address: string) => (text: string) =>
      sql(servers.find(({ sandbox }) => address === `127.0.0.1:${sandbox.port}`)!, text);
    const problems = async () =>
      (await readWriters(`127.0.0.1:${secondary.sandbox.port}`, queryOf, [])).problems.join();
    assert.match(await problems(), naming(`:${primary.sandbox.port}`, "super_read_only = ON"));
    await sql(primary, "SET GLOBAL super_read_only = ON");
    assert.equal(await problems(), "");
    await sql(secondary, "STOP GROUP_REPLICATION");
    await sql(
      secondary,
      /"(RESET .*'group_replication_applier')"/.exec(await problems())?.[1] ?? "",
    );
    assert.equal(await problems(), "");
  },
);

for (const [series, tag] of [[["5.7", "8.0"], ""], [["8.4", "8.4"], ":tag"]] as const) {
  await testWithSeries(`a reused GTID of MySQL ${series[0]} is told from a replicated one`, {
    series,
  }, async (_test, [older, newer]) => {
    await using original = await LabServer.start(1, [], older);
    await using replica = await LabServer.start(2, [], newer);
    const source = crypto.randomUUID() + tag;
    const commit = (number: number, text: string) =>
      sql(
        original,
        "SET GLOBAL read_only = OFF",
        `SET timestamp = ${1e9 + text.length}`,
        `SET gtid_next = '${source}:${number}'`,
        text,
      );
    const reused = async (number: bigint) => {
      const [one, other] = await Promise.all(
        [original, replica].map(async ({ sandbox }) =>
          await readIdentity(await connectAsRoot(sandbox), { source, number })
        ),
      );
      assert.ok(one && other);
      return isReused(one, other);
    };
    await commit(1, "CREATE DATABASE d");
    await commit(2, "CREATE TABLE d.t (id INT)");
    await commit(3, "INSERT INTO d.t VALUES (1)");
    await sql(
      replica,
      `CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = ${original.sandbox.port}, SOURCE_USER = 'root', SOURCE_AUTO_POSITION = 1`,
      "START REPLICA",
      `SELECT WAIT_FOR_EXECUTED_GTID_SET('${source}:1-3')`,
      "STOP REPLICA",
    );
    assert.deepEqual([await reused(2n), await reused(3n)], [false, false]);
    await sql(original, tag ? "RESET BINARY LOGS AND GTIDS" : "RESET MASTER");
    await commit(3, "INSERT INTO d.t VALUES (100)");
    assert.ok(await reused(3n));
  });
}
