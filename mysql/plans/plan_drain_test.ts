import assert from "node:assert/strict";
import { isApplication, mayBeApplication, mayOweReply } from "./plan_drain.ts";

const session = { id: 7, user: "app", host: "10.0.0.9:4711", command: "Query", info: "" };

Deno.test("only xenon's own sessions, binary log readers and listed users are kept", () => {
  const kept = {
    agentUser: "root",
    replicationUser: "repl",
    users: ["exporter"],
    agentConnectionIds: new Set([1]),
  };
  const closed = [{}, { user: "root" }, { host: "localhost" }, { user: "replay" }];
  for (const one of closed) assert.ok(isApplication({ ...session, ...one }, kept));
  const spared = [
    { id: 1 },
    { user: "root", host: "localhost" },
    { user: "root", host: "127.0.0.1:4711" },
    { user: "exporter" },
    { user: "repl_0123456789" },
    { user: "xenon_clone" },
    { command: "Binlog Dump GTID" },
    { user: "system user", host: "" },
  ];
  for (const one of spared) {
    assert.ok(!isApplication({ ...session, ...one }, kept), JSON.stringify(one));
  }
  const definer = { ...session, user: "root", host: "localhost" };
  assert.ok(mayBeApplication(definer, kept));
  assert.ok(!mayBeApplication({ ...definer, command: "Sleep" }, kept));
  assert.ok(!mayBeApplication({ ...definer, id: 1 }, kept));
});

Deno.test("a busy session is killed only if it is certain to be reading", () => {
  const owes = (info: string, sent = info, program = "") =>
    mayOweReply({ ...session, info }, [{ id: 7, info: sent, program }]);
  for (const info of ["select 1", "/* a */ -- b\n(SELECT 1) UNION (SELECT 2)", "SHOW TABLES"]) {
    assert.ok(!owes(info), info);
  }
  for (const info of ["", "COMMIT", "/* SELECT */ INSERT INTO t VALUES (1)", "CALL p()"]) {
    assert.ok(owes(info), info);
  }
  assert.ok(owes("SELECT SLEEP(9)", "CALL p()"));
  assert.ok(owes("SELECT SLEEP(9)", "", "PROCEDURE"));
  assert.ok(!mayOweReply({ ...session, command: "Connect" }, []));
});

Deno.test("WITH, CHECK TABLE and X Protocol statements are judged by what they do", () => {
  const owes = (info: string, sent = info.replace("PLUGIN: ", "")) =>
    mayOweReply({ ...session, info }, [{ id: 7, info: sent, program: "" }]);
  const cte = "WITH a (n) AS (SELECT ') UPDATE' /* ) DELETE */), `update` AS (SELECT 2)";
  const reads = [`${cte} SELECT * FROM a FOR UPDATE`, "CHECK TABLE t", "PLUGIN: SELECT 1"];
  for (const info of reads) assert.ok(!owes(info), info);
  const writes = [
    `${cte} UPDATE t SET n = (SELECT n FROM a)`,
    `${cte} delete FROM t`,
    "WITH a AS (SELECT ') SELECT",
    cte,
    "PLUGIN: INSERT INTO t VALUES (1)",
    "PLUGIN",
  ];
  for (const info of writes) assert.ok(owes(info), info);
  // performance_schema truncates long statements.
  assert.ok(!owes(`${cte} SELECT 1`, `${cte.slice(0, 20)}...`));
  assert.ok(!owes(`PLUGIN: ${cte} SELECT 1`, cte.slice(0, 20)));
});
