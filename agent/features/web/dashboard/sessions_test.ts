import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import type { TokenRecord } from "../../../schemas/auth.ts";
import { DashboardSessions, linkMs, sessionMs } from "./sessions.ts";

const alice = { name: "alice", role: "viewer", token: true } as const;
const admin = { name: "root", role: "operator", token: false } as const;

function setUp() {
  const state = { now: 0, secrets: ["one"], hash: "first" as string | undefined, codes: 0 };
  const member = () =>
    new DashboardSessions({
      secrets: () => state.secrets,
      tokens: {
        cluster: () => "one",
        find: () => state.hash === undefined ? undefined : { hash: state.hash } as TokenRecord,
        lookUp: () => undefined,
        endSession: () => Promise.resolve(),
      },
      randomCode: () => `code${state.codes++}`,
      date: () => state.now,
    });
  return { state, sessions: member(), other: member() };
}

Deno.test("a link works once, in time, and only on the agent that made it", () => {
  const { state, sessions, other } = setUp();
  const first = sessions.createLink(admin);
  const second = sessions.createLink(admin);
  assert.equal(other.redeem(first), null);
  assert.deepEqual(sessions.redeem(first)?.grant, admin);
  assert.equal(sessions.redeem(first), null);
  state.now += linkMs;
  assert.equal(sessions.redeem(second), null);
});

Deno.test("many links of one user displace only that user's oldest", () => {
  const { sessions } = setUp();
  const kept = sessions.createLink(admin);
  const oldest = sessions.createLink(alice);
  for (let count = 0; count < 100; count++) sessions.createLink(alice);
  assert.equal(sessions.redeem(oldest), null);
  assert.notEqual(sessions.redeem(kept), null);
});

Deno.test("every member accepts a session until it expires or the secret is retired", () => {
  const { state, sessions, other } = setUp();
  const session = sessions.open(admin);
  state.secrets = ["two", "one"];
  assert.deepEqual(other.verify(session), { name: "root", role: "operator", session: true });
  state.secrets = ["two"];
  assert.equal(other.verify(session), null);
  const renewed = sessions.open(admin);
  state.now += sessionMs;
  assert.equal(other.verify(renewed), null);
});

Deno.test("a session ends with its token, even if the name is used again", () => {
  const { state, sessions } = setUp();
  const session = sessions.open(alice);
  assert.equal((sessions.verify(session))?.role, "viewer");
  for (state.hash of [undefined, "second"]) assert.equal(sessions.verify(session), null);
});

Deno.test("a changed or malformed session is refused", () => {
  const { sessions } = setUp();
  const [, signature, binding] = (sessions.open(alice)).split(".");
  const claims = { ...alice, scope: "one", role: "operator", expiresAt: sessionMs };
  const payload = Buffer.from(JSON.stringify(claims)).toString("base64url");
  for (const session of [`${payload}.${signature}.${binding}`, payload, "", "..", "é.é.é"]) {
    assert.equal(sessions.verify(session), null, session);
  }
});
