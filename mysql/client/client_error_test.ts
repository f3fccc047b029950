import assert from "node:assert/strict";
import { detailsOf, shownMessage, shownSql } from "./client_error.ts";

function serverError(code: string, errno: number) {
  return Object.assign(new Error("text"), { code, errno, sqlState: "HY000" });
}

Deno.test("detailsOf() classifies errors", () => {
  const kinds = [
    Object.assign(new Error(), { code: "ECONNREFUSED", errno: -111 }),
    Object.assign(new Error(), { code: "ENOENT", errno: -2 }),
    Object.assign(new Error(), { code: "ETIMEDOUT" }),
    Object.assign(new Error(), { code: "PROTOCOL_CONNECTION_LOST" }),
    Object.assign(new Error(), { code: "ECONNRESET", errno: -104 }),
    serverError("ER_ACCESS_DENIED_ERROR", 1045),
    serverError("ER_SERVER_SHUTDOWN", 1053),
    serverError("ER_CON_COUNT_ERROR", 1040),
    serverError("ER_DUP_ENTRY", 1062),
    serverError("UNKNOWN_CODE_PLEASE_REPORT", 6789),
    "a text",
    undefined,
  ].map((failure) => detailsOf(failure).kind);
  assert.deepEqual(kinds, [
    "refused",
    "unreachable",
    "timeout",
    "lost",
    "lost",
    "denied",
    "lost",
    "sql",
    "sql",
    "sql",
    "lost",
    "lost",
  ]);
});

Deno.test("detailsOf() keeps a server's error number and drops an OS errno", () => {
  assert.equal(detailsOf(serverError("ER_DUP_ENTRY", 1062)).errno, 1062);
  assert.equal(detailsOf({ code: "ECONNREFUSED", errno: -111 }).errno, 0);
});

Deno.test("shownSql() hides the quoted parts of a statement with a password", () => {
  for (
    const sql of [
      "CREATE USER rep@'%' IDENTIFIED BY 'geheim'",
      'ALTER USER rep IDENTIFIED BY "geheim"',
      "CHANGE REPLICATION SOURCE TO SOURCE_USER='rep', SOURCE_PASSWORD='geheim', SOURCE_PORT=1",
      "SET PASSWORD = 'it\\'s geheim'",
      "SET PASSWORD = 'it''s geheim'",
      "SET PASSWORD = 'cut geheim",
    ]
  ) assert.doesNotMatch(shownSql(sql), /geheim/, sql);
});

Deno.test("shownSql() keeps an ordinary statement, on one short line", () => {
  assert.equal(shownSql("SELECT 'a',\n   1"), "SELECT 'a', 1");
  assert.equal(shownSql(`SELECT '${"x".repeat(500)}'`).length, 121);
});

Deno.test("shownMessage() hides the part of a statement that a syntax error repeats", () => {
  const sql = "CREATE USER rep IDENTIFIED BY 'geheim' WAT";
  const said = new Error("You have an error near 'BY 'geheim' WAT' at line 1");
  assert.doesNotMatch(shownMessage(said, sql), /geheim/);
  assert.equal(shownMessage(new Error("Unknown column 'a'"), "SELECT a"), "Unknown column 'a'");
});

const clone = "CLONE INSTANCE FROM 'copier'@'db2':3306 IDENTIFIED BY 'geheim'";

Deno.test("shownMessage() keeps apostrophes, and the names of objects", () => {
  for (
    const message of [
      "Plugin 'clone' is not loaded",
      "Clone Donor Error: Connect failed: 2003 : Can't connect to MySQL server on 'db2:3306' (111).",
      "Can't open shared library '/usr/lib/mysql/plugin/auth_pam.so' (errno: 2 No such file)",
      "Can't create database '/db/copy'; database exists",
      "Can't create/write to file '/db/copy/ibdata1' (OS errno 28 - No space left on device)",
      "Clone Donor Error: 1045 : Access denied for user 'copier'@'db1' (using password: YES).",
      "Operation CREATE USER failed for 'a'@'%','b'@'%'",
      "SELECT command denied to user 'xenon'@'localhost' for table 'user'",
      "Table 'shop.authors' doesn't exist",
      "Unknown column 'password_lifetime' in 'field list'",
      "Unknown system variable 'authentication_policy'",
      "Replica channel 'upstream' does not exist.",
    ]
  ) assert.equal(shownMessage(new Error(message), clone), message);
});

Deno.test("shownMessage() hides values, also those that look like a name", () => {
  const shown = (message: string) => shownMessage(new Error(message), clone);
  for (
    const [message, expected] of [
      ["Duplicate entry 'geheim' for key 'users.name'", "Duplicate entry '…' for key 'users.name'"],
      ["Duplicate entry 'a' for key 'geheim' for key 'k'", "Duplicate entry '…' for key 'k'"],
      [
        "Incorrect integer value: 'it's geheim' for column 'a' at row 1",
        "Incorrect integer value: '…' for column 'a' at row 1",
      ],
      [
        "String 'geheim' is too long for password (should be no longer than 32)",
        "String '…' is too long for password (should be no longer than 32)",
      ],
      [
        "Variable 'a' can't be set to the value of 'geheim'",
        "Variable 'a' can't be set to the value of '…'",
      ],
      ["An error near 'user 'geheim'' at line 1", "An error near '…'"],
      ["An error near 'x' for key 'geheim'' at line 1", "An error near '…'"],
      ["Key for table 't', record 'geheim' is a duplicate", "Key for table 't', record '…'"],
      ['Invalid JSON text: "geheim"', "Invalid JSON text: '…'"],
      ["Can't use 0x67656865696d", "Can't use '…'"],
    ] as const
  ) assert.equal(shown(message), expected);
  const signal = Object.assign(new Error("No user 'geheim'"), { errno: 1644, sqlState: "45000" });
  assert.equal(shownMessage(signal, "INSERT INTO authors VALUES ('geheim')"), "No user '…'");
});
