import assert from "node:assert/strict";
import { abortCause, redactErrorLog } from "./log_redaction.ts";

const entry = (text: string) => `2026-01-02T03:04:05.678901Z 12 [ERROR] [MY-010584] [Repl] ${text}`;

Deno.test("values, statements and passwords are removed from the error log", () => {
  const entries = [
    "A temporary password is generated for root@localhost: PRIVATE",
    "Replica SQL for channel '': Could not execute Write_rows event on table a.b; Duplicate entry 'PRIVATE'",
    "Incorrect integer value: 'file 'PRIVATE'' for column 'n'",
    "Event Scheduler: [root@localhost][a.b] PRIVATE",
    "Unsafe statement written to the binary log. Statement: UPDATE t SET n = PRIVATE\nOR PRIVATE",
    "Index `i` was not found on update: TUPLE (info_bits=0, 2 fields): {PRIVATE}",
    "*** (1) TRANSACTION:\nINSERT t VALUES (PRIVATE)\n 0: len 7; hex 50; asc PRIVATE;;",
    "Aborting\nQuery (7f00): CREATE USER a IDENTIFIED BY 'PRIVATE'",
    "unknown variable 'authentication_ldap_simple_bind_root_pwd=PRIVATE'.",
    "unknown variable 'a=File 'PRIVATE''.",
    "Plugin audit reported: login with PRIVATE",
    "Error while setting value 'PRIVATE' to 'port'",
  ];
  for (const text of entries) {
    const lines = redactErrorLog(entry(text).split("\n"));
    assert.doesNotMatch(lines.join(), /PRIVATE/);
    assert.ok(lines[0]?.startsWith(entry("")), lines[0]);
    assert.deepEqual(redactErrorLog(lines), lines);
  }
});

Deno.test("names and crash reports stay", () => {
  const lines = [
    entry(
      "Replica I/O for channel '': Error connecting to source 'repl@db1:3306'. This was attempt 1/10",
    ),
    entry("Access denied for user 'a'@'b' (using password: YES)"),
    entry("/usr/sbin/mysqld (mysqld 9.7.4-2) starting as process 7"),
    entry("/usr/sbin/mysqld: ready for connections. Version: '8.0.33'  socket: '/s'  port: 3306"),
    entry("Can't start server: Bind on TCP/IP port: Address already in use"),
    "2026-01-02T03:04:05Z UTC - mysqld got signal 6 ;",
    "/usr/sbin/mysqld(handle_fatal_signal+0x2f3) [0x55d0c0]",
  ];
  assert.deepEqual(redactErrorLog(lines), lines);
});

Deno.test("an unknown option keeps its name, and no level is trusted", () => {
  const system = entry("PRIVATE").replace("ERROR", "System");
  assert.deepEqual(redactErrorLog([entry("unknown variable 'a_b=PRIVATE'."), system]), [
    entry("unknown variable 'a_b=(redacted)"),
    system.replace("PRIVATE", "(redacted)"),
  ]);
});

Deno.test("a start that fails on the lock file of the socket is recognized", () => {
  const causeOf = (text: string) => abortCause([text, "Aborting"].map(entry).join("\n"));
  assert.ok(causeOf("Another process with pid 19977 is using unix socket file.")?.isSocketLocked);
  assert.equal(causeOf("Could not create unix socket lock file /s.lock.")?.isSocketLocked, false);
});
