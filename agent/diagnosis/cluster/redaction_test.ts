import assert from "node:assert/strict";
import { withoutRowValues } from "./redaction.ts";
import { quoteErrorLog } from "../../../mysql/row_values.ts";
import { followerFacts, followerWith } from "../../../tests/fakes/mysql_server.ts";
import { ReplicationChecks } from "../checks/replication.ts";

/** The literal texts come from MySQL and from released agents: never reword them. */
const quoting = [
  "Could not execute Write_rows event on table a.t; Duplicate entry 'it's 4711' for key 'PRIMARY'",
  "Error 'Incorrect integer value: '4711'' on query. Default database: 'a'. Query: 'DO 4711'",
  "Worker 1 failed executing transaction 'u:5' at source log b.1, end_log_pos 9; no partition for 4711",
  "the applier stopped (1526: Table has no partition for value 4711): fix that error",
  "Query caused different errors on master and slave. Actual message='4711'",
  'the last lines of its error log "/e" are:\n0: len 4; asc 4711;',
  "Query (7f3a): SELECT 4711",
  // The agent's log joins the lines, and a value may repeat the end of the prefix.
  'the last lines of its error log "/e" are: | asc 4711 "these" are: a, b;',
  quoteErrorLog("/e", ["0: len 4; asc 4711;"]),
  "The drill failed: Cannot apply the transaction u:5 of 2026-01-02 03:04:05Z: DO 4711: [ERROR] x",
  `Cannot apply the transaction u:5 of 2026-01-02 03:04:05Z: Aborting 4711`,
  "Cannot start the temporary MySQL server: 4711",
  "The replay stopped before u:1-5: 2026-01-02T03:04:05Z 1 [ERROR] [MY-010584] [Repl] a 4711",
  `"mysqld --help" exited with code 1 after 5 ms: mysqld: a 4711`,
  "xtrabackup: unknown variable 'ldap_pwd=Aborting4711'",
  `Cannot run "ALTER TABLE t" on /s: Incorrect value 4711`,
  `the applier stopped with error 1366: "a 4711"`,
  "the applier of b:1 stopped with an error (a 4711): repair it",
  "the receiver stopped with an error (13122: a 4711)",
  "its receiver does not connect: a 4711",
  "receiver error: a 4711",
  `age | zstd | tar failed: age: error: unknown identity type: "4711"`,
  "ssh to db2 failed: a 4711",
  "The backup worker exited with 1 error: Uncaught 4711",
];

Deno.test("values in MySQL's errors are removed, wherever the text was truncated", () => {
  for (const text of quoting) {
    for (let length = 0; length <= text.length; length++) {
      const reply = { lines: [{ line: `Cannot promote: ${text.slice(0, length)}` }] };
      assert.doesNotMatch(JSON.stringify(withoutRowValues(reply)), /47/);
    }
  }
});

Deno.test("SQL is reduced to its verb, and other texts stay", () => {
  const statement = "INSERT rows of a.t; insert into t values (4711)";
  assert.deepEqual(withoutRowValues({ statement }), { statement: "INSERT (redacted)" });
  const harmless = {
    statement: "INSERT rows of a.t; DELETE rows of a.u",
    lastError: "Error connecting to source 'repl@db1:3306'",
    others: [1, null, true],
  };
  assert.deepEqual(withoutRowValues(harmless), harmless);
});

Deno.test("the warning about a stopped applier keeps only its error number", () => {
  const facts = followerWith({
    replication: {
      ...followerFacts.replication!,
      applier: "stopped",
      applierErrorNumber: 1526,
      applierError: "Table has no partition for value 4711",
    },
  });
  const findings = [...new ReplicationChecks().threads(facts, 0, "b:1")];
  assert.match(JSON.stringify(findings), /4711/);
  const visible = JSON.stringify(withoutRowValues(findings));
  assert.match(visible, /1526/);
  assert.doesNotMatch(visible, /4711/);
});

Deno.test("the output of a failed hook is removed", () => {
  const texts = {
    "The leader-start-command failed: 401 for ?token=X":
      "The leader-start-command failed: (redacted)",
    "Cannot publish: url: ?token=X (exit code 1); retrying":
      "Cannot publish: (redacted) (exit code 1); retrying",
    "url: ?token=X (it was terminated by SIGKILL)": "(redacted) (it was terminated by SIGKILL)",
    "?token=X: cannot publish the record: 401 (exit code 1)": "(redacted) (exit code 1)",
    "?token=X: the command failed: 401 (exit code 1)": "(redacted) (exit code 1)",
    "because publish.command failed: ?token=X": "because publish.command failed: (redacted)",
    "Following db1:8801": "Following db1:8801",
  };
  assert.deepEqual(withoutRowValues(Object.keys(texts)), Object.values(texts));
});

Deno.test("a field with a message of MySQL keeps only its known start", () => {
  const known = "Could not execute Write_rows event on table a.t; ";
  const status = (text: string) => ({
    mysql: { lastError: text },
    channels: [{ applierError: known + text }],
    backup: { lastError: "The repository is full" },
  });
  assert.deepEqual(withoutRowValues(status("a new message with 4711")), status("(redacted)"));
});
