import assert from "node:assert/strict";
import type { ReplicationFacts } from "../facts/facts.ts";
import { parse } from "../gtid.ts";
import { followerFacts } from "../../tests/fakes/mysql_server.ts";
import { AgentGuard } from "./agent_guard.ts";
import { blocksCreation, type SavedAccount } from "./agent_repair.ts";
import type { StoredRow } from "./agent_rows.ts";

const account = { user: "dba", host: "localhost" };
const source = "d45237c6-0b9b-11f2-99f3-02fc00000001";
const required = [
  "CONNECTION_ADMIN",
  "SYSTEM_VARIABLES_ADMIN",
  "XA_RECOVER_ADMIN",
  "PERSIST_RO_VARIABLES_ADMIN",
];
const row = {
  User: "dba",
  Host: "localhost",
  Process_priv: "Y",
  Insert_priv: "Y",
  File_priv: "Y",
  plugin: "mysql_native_password",
  authentication_string: "*AB",
  account_locked: "N",
  password_expired: "N",
};

/** A guard that has saved the account. */
async function guarded() {
  const server = {
    user: [row] as StoredRow[],
    dynamic: [...required, "CLONE_ADMIN", "AUDIT_ADMIN"],
    created: "",
    backlog: "",
    written: [] as string[],
  };
  const answer = (sql: string) => {
    if (sql.startsWith("SHOW")) return [{ shown: "CREATE USER dba IDENTIFIED BY PASSWORD '*CD'" }];
    if (sql.includes("CREATE_TIME")) return [{ created: server.created }];
    if (sql.includes("mysql.user")) return server.user;
    return sql.includes("global_grants")
      ? server.dynamic.map((PRIV) => ({ USER: "dba", HOST: "localhost", PRIV }))
      : [];
  };
  let now = 0;
  let saved: SavedAccount | null = null;
  const guard = new AgentGuard({
    query: (sql) => Promise.resolve(answer(sql)),
    logIn: () => Promise.resolve(server.user.length > 0 ? account : null),
    user: () => account.user,
    write: (statements) => Promise.resolve(void server.written.push(...statements)),
    backlog: () => Promise.resolve(parse(server.backlog)),
    now: () => now,
  });
  const check = async (settleMs = 1) => {
    now += 1_000;
    const request = { version: followerFacts.version, size: "", created: server.created, settleMs };
    const outcome = await guard.check(saved, request);
    if ("saved" in outcome) saved = outcome.saved;
    return outcome.kind;
  };
  assert.equal(await check(), "saved");
  return { server, check };
}

Deno.test("a reduction to the documented privileges is accepted", async () => {
  const { server, check } = await guarded();
  server.user = [{ ...row, Insert_priv: "N", File_priv: "N" }];
  server.dynamic = required;
  assert.deepEqual([await check(), await check(), server.written], ["saved", "unchanged", []]);
});

Deno.test("the password of a dump is not saved if 5.7 does not show the hash", async () => {
  const { server, check } = await guarded();
  server.user = [{ ...row, authentication_string: "*EF" }];
  server.created = "later";
  assert.deepEqual([await check(), await check()], ["pending", "restored"]);
});

Deno.test("a dropped account returns once the transactions received by then are applied", async () => {
  const { server, check } = await guarded();
  server.user = [];
  server.backlog = `${source}:5-9`;
  assert.deepEqual([await check(), await check()], ["pending", "pending"]);
  server.backlog = `${source}:9-20`;
  assert.deepEqual([await check(), server.written], ["pending", []]);
  server.backlog = `${source}:10-30`;
  assert.equal(await check(), "restored");
});

Deno.test("before a stop, the repair does not wait for the applier", async () => {
  const { server, check } = await guarded();
  server.user = [];
  server.backlog = `${source}:5-9`;
  assert.equal(await check(0), "restored");
});

Deno.test("an applier that cannot create the agent's account is recognized", () => {
  const failedOn = (what: string) => {
    const workerError = `Worker 1 failed; Error 'Operation ${what}' on query. Query: '...'`;
    const channel = { applier: "stopped", applierErrorNumber: 1396, workerError };
    return blocksCreation(account, channel as ReplicationFacts);
  };
  assert.ok(failedOn("CREATE USER failed for 'dba'@'localhost'"));
  assert.ok(!failedOn("CREATE USER failed for 'shop'@'localhost'"));
  assert.ok(!failedOn("DROP USER failed for 'dba'@'localhost'"));
});
