/** The checks before an upgrade, against the servers that they are for. */
import assert from "node:assert/strict";
import { run, succeeded } from "../../../lib/process.ts";
import { findRemovals, removedOptions } from "../../../mysql/facts/removals.ts";
import { findMysqld } from "../../lab/checkout.ts";
import { connectAsXenon, LabServer } from "../support/lab.ts";
import { testWithSeries } from "../support/series.ts";

const limit = { deadlineMs: 30_000 };
const hashed = [
  "CREATE TABLE app.stored (a TEXT, h CHAR(32) AS (MD5(a)) STORED)",
  "CREATE TABLE app.defaults (a TEXT, h CHAR(40) DEFAULT (SHA1(a)))",
  "CREATE TABLE app.indexed (a CHAR(9), INDEX ((MD5(a))))",
  "CREATE TABLE app.checked (a TEXT, CONSTRAINT signed CHECK (MD5(a) <> ''))",
];
/** Statements, and what is reported after them. */
const cases = {
  "8.0": [
    ["CREATE USER old IDENTIFIED WITH mysql_native_password BY 'Secret-1'", /'old'@'%' could not/],
    ["CREATE TABLE app.t (manual INT)", /app\.t\.manual/],
    ["SHOW SLAVE STATUS", /SHOW SLAVE statements/],
  ],
  "8.4": [
    ["CREATE VIEW app.v AS SELECT MD5('a') AS h", /classic_hashing .* app\.v/],
    [hashed.join("; "), /cannot open .* as in (app\.(defaults|stored|indexed|signed), ){4}and its/],
  ],
} as const;

for (const series of ["8.0", "8.4"] as const) {
  const name = `what the series after ${series} has removed is found`;
  await testWithSeries(name, { series: [series, "8.4"] }, async (_test, [mysqld, newer]) => {
    await using server = await LabServer.start(1, [], mysqld);
    await using connection = await connectAsXenon(server.sandbox);
    const query = (sql: string) => connection.query(sql, limit);
    const required = new Map<string, string[]>();
    const optionFiles = { options: new Map(), required };
    const checked = { version: server.sandbox.version, replicationUser: "repl", optionFiles };
    const found = async () => (await findRemovals(query, checked)).map(({ message }) => message);
    await query("SET GLOBAL read_only = OFF");
    await query("CREATE DATABASE app");
    await query("CREATE TABLE app.plain (md5 CHAR(40) DEFAULT 'md5(a)', h TEXT AS (SHA2(md5, 0)))");
    assert.deepEqual(await found(), []);
    for (const [statements, expected] of cases[series]) {
      for (const sql of statements.split("; ")) await query(sql);
      assert.match((await found()).join("\n"), expected);
    }
    const next = series === "8.0" ? "8.4" : "9.7";
    const validate = [
      series === "8.0" ? newer! : await findMysqld(),
      "--no-defaults",
      "--user=root",
    ];
    const accepts = async (option: string) =>
      succeeded(
        await run([...validate, "--validate-config", "--secure-file-priv=", option], limit),
      );
    assert.ok(await accepts("--skip-name-resolve"));
    for (const option of removedOptions[next]) {
      assert.ok(!await accepts(`--${option}=1`), option);
      required.set(option, []);
    }
    assert.ok((await found())[0]?.includes(removedOptions[next].join(", ")));
  });
}
