import assert from "node:assert/strict";
import { isShared, leaving, type ReplicaSession, stillShared } from "./revoke_replica.ts";

function session(sessionId: number, user: string, acknowledges = true): ReplicaSession {
  return { sessionId, user, acknowledges };
}

Deno.test("leaving() takes sessions of the accounts, and logins that began before the lock", () => {
  const sessions = [session(1, "repl_a"), session(2, "repl_b"), session(3, ""), session(4, "")];
  const left = leaving(sessions, { accounts: ["repl_a", "repl"], logins: new Set([3]) });
  assert.deepEqual(left.map(({ sessionId }) => sessionId), [1, 3]);
});

Deno.test("stillShared() keeps the shared account while too few replicas use their own", () => {
  const shared = {
    user: "repl",
    host: "%",
    locked: false,
    replicates: true,
    hasPassword: true,
    native: false,
  };
  const seen = { rows: [shared], user: "repl", stay: ["repl_b", "repl_c"], k: 1 };
  const on = (...sessions: readonly ReplicaSession[]) => stillShared({ ...seen, sessions });
  assert.match(on(session(1, "repl"), session(2, "repl")) ?? "", /only 0 .* "repl"/);
  assert.match(on(session(1, "repl_b", false), session(2, "repl_a")) ?? "", /only 0/);
  assert.equal(on(session(1, "repl_b"), session(2, "repl")), null);
  const locked = { ...seen, rows: [{ ...shared, locked: true }] };
  assert.equal(stillShared({ ...locked, sessions: [] }), null);
  assert.equal(stillShared({ ...seen, rows: [], sessions: [] }), null);
});

Deno.test("isShared() leaves out an operator's account that no member can use", async () => {
  const usable = { locked: false, replicates: true, hasPassword: true, native: false };
  const row = { user: "repl", host: "%", ...usable };
  const same = { user: "repl", hasOtherPassword: () => Promise.resolve(false) };
  const other = { user: "repl", hasOtherPassword: () => Promise.resolve(true) };
  assert.equal(await isShared(same, [row], []), true);
  assert.equal(await isShared(other, [row], [session(1, "repl", false)]), false);
  assert.equal(await isShared(same, [{ ...row, host: "10.%" }], []), false);
  assert.equal(await isShared(other, [row], [session(1, "repl")]), true, "It acknowledges");
  assert.equal(await isShared(other, [{ ...row, locked: true }], []), true);
});
