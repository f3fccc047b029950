import assert from "node:assert/strict";
import { ReplicaGuard } from "./replica_guard.ts";

/** A server whose SHOW CREATE USER has the output `shown`. */
function serverShowing(shown: string) {
  const row = {
    user: "repl",
    plugin: "mysql_native_password",
    hash: "*AB",
    locked: "N",
    expired: "N",
    replicates: "Y",
    ssl_type: "",
  };
  const server = { row, shown, repairs: 0 };
  const guard = new ReplicaGuard({
    query: (sql) => Promise.resolve([sql.startsWith("SHOW") ? { shown: server.shown } : row]),
    rejectsPassword: () => Promise.resolve(false),
    repairsOf: () => server.repairs,
    now: () => 0,
  });
  const check = () => guard.check(["repl"], { size: "", created: "", settleMs: 0 });
  return { server, check };
}

Deno.test("an account is intact if 5.7 shows it without its plugin", async () => {
  const { server, check } = serverShowing("CREATE USER 'repl'@'%' IDENTIFIED BY PASSWORD '*CD'");
  assert.deepEqual(await check(), []);
  server.row.plugin = "sha256_password";
  assert.equal((await check())?.length, 1);
});

Deno.test("a repair without effect is reported, and not repeated", async () => {
  const { server, check } = serverShowing("IDENTIFIED WITH 'mysql_native_password' AS '*CD'");
  assert.deepEqual(await check(), [{ user: "repl", what: null, drops: true }]);
  server.repairs++;
  assert.partialDeepStrictEqual(await check(), [{ user: "repl", persists: true }]);
  server.row.locked = "Y";
  assert.deepEqual(await check(), [{ user: "repl", what: "was locked", drops: false }]);
});

Deno.test("a repair that changes only the server's memory is recognized", async () => {
  const { server, check } = serverShowing("IDENTIFIED WITH 'mysql_native_password' AS '*CD'");
  assert.equal((await check())?.length, 1);
  server.repairs++;
  server.shown = "IDENTIFIED WITH 'mysql_native_password' AS '*AB'";
  assert.deepEqual(await check(), []);
});
