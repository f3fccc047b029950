/** The comparison of table checksums finds differences that GTID sets do not show. */
import assert from "node:assert/strict";
import { connectAsRoot, openForWrites } from "../../../sandbox/sandbox.ts";
import { LabServer } from "./lab.ts";
import { assertSameData } from "../../../sandbox/safety.ts";

const schema = [
  "CREATE DATABASE `a``b`",
  "CREATE TABLE `a``b`.i (a TEXT, b TEXT, j JSON, g POINT, t TIMESTAMP NULL) ENGINE = InnoDB",
  "CREATE TABLE `a``b`.m (a INT) ENGINE = MyISAM",
  "INSERT INTO `a``b`.i VALUES ('x', NULL, '{\"k\": 1}', POINT(1, 2), '2020-01-01')",
];

/** Each statement runs on one server, which must be noticed, and then on the other. */
const changes = {
  "a value in another column": "UPDATE `a``b`.i SET a = NULL, b = 'x'",
  "a letter in upper case": "UPDATE `a``b`.i SET b = 'X'",
  "a JSON value": "UPDATE `a``b`.i SET j = '{\"k\": 2}'",
  "MyISAM rows": "INSERT INTO `a``b`.m VALUES (1), (1)",
  "two equal rows": "UPDATE `a``b`.m SET a = 2",
  "an empty table": "CREATE TABLE `a``b`.e (a INT) ENGINE = MEMORY",
};

Deno.test("differing data is a SafetyError that names the table", async (test) => {
  await using one = await LabServer.start(1);
  await using two = await LabServer.start(2);
  const execute = async ({ sandbox }: LabServer, statements: readonly string[]) => {
    await openForWrites(sandbox);
    await using connection = await connectAsRoot(sandbox, 10_000);
    for (const sql of ["SET sql_log_bin = 0", ...statements]) {
      await connection.query(sql, { deadlineMs: 30_000 });
    }
  };
  const compare = () => assertSameData([one.sandbox, two.sandbox]);
  for (const server of [one, two]) await execute(server, schema);
  for (const [name, sql] of Object.entries(changes)) {
    await test.step(name, async () => {
      await execute(one, [sql]);
      await assert.rejects(compare, { name: "SafetyError", message: /`a``b`\.`[ime]`: server 1/ });
      await execute(two, [sql]);
      await compare();
    });
  }
  await test.step("a transaction that never arrives", async () => {
    await execute(one, ["SET sql_log_bin = 1", "CREATE DATABASE other"]);
    const comparing = assertSameData([one.sandbox, two.sandbox], { catchUpSeconds: 1 });
    await assert.rejects(comparing, Deno.errors.TimedOut);
  });
});
