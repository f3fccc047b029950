import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { DashboardSessions, linkMs, sessionMs } from "./sessions.ts";

const alice = { name: "alice", role: "viewer", token: true } as const;
const admin = { name: "root", role: "operator", token: false } as const;

function setUp() {
  const state = { now: 0, secrets: ["one"], hash: "first" as string | undefined, codes: 0 };
  const member = () =>
    new DashboardSessions({
      secrets: () => state.secrets,
      tokenHash: () => Promise.resolve(state.hash),
      randomCode: () => `code${state.codes++}`,
      date: () => state.now,
    });
  return { state, sessions: member(), other: member() };
}

Deno.test("a link works once, in time, and only on the agent that made it", async () => {
  const { state, sessions, other } = setUp();
  const first = await sessions.createLink(admin);
  const second = await sessions.createLink(admin);
  assert.equal(other.redeem(first), null);
  assert.deepEqual(sessions.redeem(first)?.grant, admin);
  assert.equal(sessions.redeem(first), null);
  state.now += linkMs;
  assert.equal(sessions.redeem(second), null);
});

Deno.test("many links of one user displace only that user's oldest", async () => {
  const { sessions } = setUp();
  const kept = await sessions.createLink(admin);
  const oldest = await sessions.createLink(alice);
  for (let count = 0; count < 100; count++) await sessions.createLink(alice);
  assert.equal(sessions.redeem(oldest), null);
  assert.notEqual(sessions.redeem(kept), null);
});

Deno.test("every member accepts a session until it expires or the secret is retired", async () => {
  const { state, sessions, other } = setUp();
  const session = await sessions.open(admin);
  state.secrets = ["two", "one"];
  assert.deepEqual(await other.verify(session), { name: "root", role: "operator", session: true });
  state.secrets = ["two"];
  assert.equal(await other.verify(session), null);
  const renewed = await sessions.open(admin);
  state.now += sessionMs;
  assert.equal(await other.verify(renewed), null);
});

Deno.test("a session ends with its token, even if the name is used again", async () => {
  const { state, sessions } = setUp();
  const session = await sessions.open(alice);
  assert.equal((await sessions.verify(session))?.role, "viewer");
  for (state.hash of [undefined, "second"]) assert.equal(await sessions.verify(session), null);
});

Deno.test("a changed or malformed session is refused", async () => {
  const { sessions } = setUp();
  const [, signature, binding] = (await sessions.open(alice)).split(".");
  const claims = { ...alice, role: "operator", expiresAt: sessionMs };
  const payload = Buffer.from(JSON.stringify(claims)).toString("base64url");
  for (const session of [`${payload}.${signature}.${binding}`, payload, "", "..", "é.é.é"]) {
    assert.equal(await sessions.verify(session), null, session);
  }
});
