import assert from "node:assert/strict";
import { followerFacts } from "../../tests/fakes/mysql_server.ts";
import { judge, overwritten, type SavedAccount } from "./agent_repair.ts";
import { type AgentRows, secondHash, type StoredRow, writeAgentRows } from "./agent_rows.ts";

const row: StoredRow = {
  Host: "localhost",
  User: "root",
  Process_priv: "Y",
  Reload_priv: "Y",
  File_priv: "Y",
  Super_priv: "Y",
  ssl_type: "",
  plugin: "caching_sha2_password",
  authentication_string: "own",
  password_expired: "N",
  password_last_changed: "2030-01-01 00:00:00",
  password_lifetime: null,
  account_locked: "N",
  User_attributes: null,
};

function rowsWith(changes: StoredRow, dynamic = ["BACKUP_ADMIN", "AUDIT_ADMIN"]): AgentRows {
  const grants = dynamic.map((PRIV) => ({ USER: "root", HOST: "localhost", PRIV }));
  return {
    user: [{ ...row, ...changes }],
    global_grants: grants,
    default_roles: [],
    role_edges: [],
  };
}

const saved: SavedAccount = {
  user: "root",
  host: "localhost",
  rows: rowsWith({}),
  created: "",
  shown: "",
  addedPassword: false,
};

function verdictOf(rows: AgentRows, { logsIn = false, isReplaced = false, from = saved } = {}) {
  return judge(from, { rows, logsIn, isReplaced, version: followerFacts.version });
}

Deno.test("a change that the agent cannot work with is named and undone", () => {
  const cases: [AgentRows, string][] = [
    [{ ...saved.rows, user: [] }, "was dropped"],
    [rowsWith({ account_locked: "Y" }), "was locked"],
    [rowsWith({ password_expired: "Y" }), "had its password expired"],
    [rowsWith({ ssl_type: "X509" }), "was restricted"],
  ];
  for (const [rows, what] of cases) {
    const written = what === "was dropped" ? saved.rows : rowsWith({}, []);
    const repair = { kind: "restore", what, rows: written, waits: false, addsPassword: false };
    assert.deepEqual(verdictOf(rows), repair);
  }
});

Deno.test("after a REVOKE, only the privileges that the agent uses return", () => {
  const revoked = rowsWith({ Process_priv: "N", Reload_priv: "N", File_priv: "N" }, []);
  const verdict = verdictOf(revoked, { logsIn: true });
  assert.ok(verdict.kind === "restore");
  assert.equal(verdict.what, "lost RELOAD, PROCESS, BACKUP_ADMIN");
  assert.deepEqual(verdict.rows, rowsWith({ File_priv: "N" }, ["BACKUP_ADMIN"]));
});

Deno.test("what a role has lost returns to the account, and not to the role", () => {
  const own = { ...row, Process_priv: "N" };
  const role = { ...row, User: "ha", Host: "%" };
  const grant = { USER: "ha", HOST: "%", PRIV: "XA_RECOVER_ADMIN" };
  const from = { ...saved, rows: { ...saved.rows, user: [own, role], global_grants: [grant] } };
  const revoked = { ...rowsWith({}, []), user: [own, { ...role, Process_priv: "N" }] };
  const verdict = verdictOf(revoked, { logsIn: true, from });
  assert.ok(verdict.kind === "restore");
  assert.deepEqual(verdict.rows, rowsWith({}, ["XA_RECOVER_ADMIN"]));
});

Deno.test("unused privileges and the password policy are the operator's", () => {
  const hardened = rowsWith({ File_priv: "N", Super_priv: "N" }, ["CONNECTION_ADMIN"]);
  assert.deepEqual(verdictOf(hardened, { logsIn: true }), { kind: "unrelated" });
  assert.deepEqual(verdictOf(rowsWith({ password_lifetime: "1" })), { kind: "unrelated" });
});

Deno.test("the password from a dump is replaced", () => {
  const verdict = verdictOf(rowsWith({ authentication_string: "old" }), { isReplaced: true });
  assert.partialDeepStrictEqual(verdict, { what: overwritten, rows: saved.rows, waits: false });
});

Deno.test("a password that an operator has set stays valid", () => {
  const changed = rowsWith({ authentication_string: "new" });
  const first = verdictOf(changed);
  assert.ok(first.kind === "restore" && first.waits && first.addsPassword);
  const passwords = (
    { user: [one = {}] }: AgentRows,
  ) => [one.authentication_string, secondHash(one)];
  assert.deepEqual(passwords(first.rows), ["new", "own"]);

  const from = { ...saved, rows: first.rows, addedPassword: true };
  const second = verdictOf(rowsWith({ authentication_string: "newer" }), { from });
  assert.ok(second.kind === "restore");
  assert.deepEqual(passwords(second.rows), ["newer", "own"]);

  const rotated = verdictOf(rowsWith({ authentication_string: "new", Process_priv: "N" }), {
    logsIn: true,
  });
  assert.ok(rotated.kind === "restore" && !rotated.addsPassword);
  assert.deepEqual(passwords(rotated.rows), ["new", undefined]);

  const plugin = rowsWith({ plugin: "auth_socket", authentication_string: "" });
  assert.deepEqual(verdictOf(plugin), { kind: "manual", what: "got another password" });
});

Deno.test("stored values stay text in SQL", () => {
  const user = [{ User: "o'x", authentication_string: "a\\'", User_attributes: null }];
  assert.deepEqual(writeAgentRows({ ...rowsWith({}, []), user }), [
    "REPLACE INTO mysql.user (`User`,`authentication_string`,`User_attributes`) " +
    "VALUES ('o''x','a\\\\''',NULL)",
  ]);
});
