import assert from "node:assert/strict";
import { FakeClock } from "../../../../tests/fakes/clock.ts";
import type { Peers } from "../../../transport/rpc/calls.ts";
import { DashboardSessions, sessionMs } from "../dashboard/sessions.ts";
import { createAuthenticate } from "./authenticate.ts";
import { hashToken } from "../../../schemas/auth.ts";
import { type TokenMembership, Tokens } from "./tokens.ts";

const token = `xenon_${"a".repeat(64)}`;
const dayMs = 86_400_000;

/** Members in memory. One that is not started is unreachable. */
class Members {
  readonly clock = new FakeClock();
  readonly files = new Map<string, string>();
  readonly running = new Map<string, Tokens>();
  readonly sessions = new Map<string, DashboardSessions>();
  ids = ["a", "b", "c"];
  cluster = "one";
  calls = 0;
  codes = 0;
  readonly date = () => Date.UTC(2026, 0, 1) + this.clock.now();

  static async start(): Promise<Members> {
    const members = new Members();
    for (const id of members.ids) await members.start(id);
    return members;
  }

  async start(self: string): Promise<Tokens> {
    const peers: Peers = {
      call: (id, { method, params }) => {
        this.calls++;
        return this.call(id, method, params).then(
          (ok) => ({ ok }),
          () => ({ failed: { kind: "refused", message: "down" } }),
        );
      },
    };
    const membership = (): TokenMembership | null =>
      this.ids.includes(self)
        ? { cluster: this.cluster, members: this.ids, voters: this.ids, quorum: 2 }
        : null;
    const file = {
      path: "tokens.json",
      read: () => Promise.resolve(this.files.get(self) ?? null),
      write: (text: string) => Promise.resolve(void this.files.set(self, text)),
    };
    const { clock, date } = this;
    const tokens = await Tokens.open({
      self,
      clock,
      date,
      peers,
      membership,
      file,
      log: { write() {} },
    });
    this.running.set(self, tokens);
    const randomCode = () => String(this.codes++);
    this.sessions.set(
      self,
      new DashboardSessions({ tokens, date, randomCode, secrets: () => ["s"] }),
    );
    return tokens;
  }

  async call(id: string, method: string, params: unknown): Promise<unknown> {
    const handler = this.running.get(id)?.methods()[method];
    if (handler === undefined) throw new Error("down");
    return await handler(params, {} as never);
  }

  create(forMs: number | null = null, text = token): Promise<unknown> {
    return this.call("a", "token.create", {
      name: "alice",
      role: "operator",
      hash: hashToken(text),
      forMs,
    });
  }

  openSession(id = "a", name = "root"): string {
    return this.sessions.get(id)!.open({ name, role: "operator", token: false });
  }

  logOut(id: string, session: string): Promise<void> {
    return this.sessions.get(id)!.end(session);
  }

  /** The role, or why the login is denied. */
  async login(id: string, bearer = token): Promise<string> {
    const tokens = this.running.get(id);
    assert.ok(tokens);
    const headers = new Headers({ authorization: `Bearer ${bearer}` });
    const verifySession = (session: string) => this.sessions.get(id)!.verify(session);
    const result = await createAuthenticate({ tokens, date: this.date, verifySession })({
      headers,
    });
    return "denied" in result ? result.denied : result.role;
  }
}

Deno.test("a token works on every member, and only its hash is stored", async () => {
  const members = await Members.start();
  await members.create();
  for (const id of members.ids) {
    assert.equal(await members.login(id), "operator");
    const text = members.files.get(id) ?? "";
    assert.equal(JSON.parse(text).version, 1);
    assert.ok(!text.includes(token));
  }
  assert.equal(await members.login("a", hashToken(token)), "invalid token");
  await assert.rejects(members.create(null, "other"), /"alice" exists/);
});

Deno.test("a member that was down or joins later refuses a revoked token at the first attempt", async () => {
  const members = await Members.start();
  await members.create();
  members.running.delete("c");
  await members.call("a", "token.revoke", { name: "alice" });
  members.running.delete("a");
  await members.start("c");
  assert.equal(await members.login("c"), "revoked token");
  members.ids = ["b", "c", "d"];
  await members.start("d");
  assert.equal(await members.login("d"), "revoked token");
});

Deno.test("a stale list does not undo a revocation, and the name can be used again", async () => {
  const members = await Members.start();
  await members.create();
  const { tokens } = JSON.parse(members.files.get("a") ?? "");
  await members.call("b", "token.revoke", { name: "alice" });
  await members.call("a", "token.sync", { cluster: "one", digest: "", tokens });
  const next = `xenon_${"b".repeat(64)}`;
  await members.create(null, next);
  assert.deepEqual([await members.login("a"), await members.login("a", next)], [
    "revoked token",
    "operator",
  ]);
});

Deno.test("a token expires, and expire never extends its life", async () => {
  const members = await Members.start();
  await members.create(10 * dayMs);
  await members.call("b", "token.expire", { name: "alice", inMs: dayMs });
  await members.call("c", "token.expire", { name: "alice", inMs: 5 * dayMs });
  await members.clock.advance(dayMs - 1);
  assert.equal(await members.login("a"), "operator");
  await members.clock.advance(1);
  assert.equal(await members.login("a"), "expired token");
});

Deno.test("without a quorum nothing is created, and a revocation is kept but reported as incomplete", async () => {
  const members = await Members.start();
  await members.create();
  for (const id of ["b", "c"]) members.running.delete(id);
  assert.equal(await members.login("a"), "operator");
  assert.equal(await members.running.get("a")?.refresh(), false);
  await assert.rejects(
    members.call("a", "token.revoke", { name: "alice" }),
    /no quorum.*repeat the command/,
  );
  assert.equal(await members.login("a"), "revoked token");
  await assert.rejects(members.create(null, "other"), /no quorum, because b, c cannot be reached/);
});

Deno.test("tokens are void on a removed node and in another cluster", async () => {
  const members = await Members.start();
  await members.create();
  members.ids = ["a", "b"];
  assert.equal(await members.login("c"), "unknown token");
  members.cluster = "two";
  assert.equal(await members.login("a"), "unknown token");
});

Deno.test("a damaged file is refilled, and a file of a newer version is left alone", async () => {
  const members = await Members.start();
  await members.create();
  members.files.set("b", "{").set("c", '{"version":2}');
  for (const id of ["b", "c"]) await members.start(id);
  assert.deepEqual([await members.login("b"), await members.login("c")], [
    "operator",
    "unknown token",
  ]);
  await members.call("a", "token.revoke", { name: "alice" });
  assert.equal(members.files.get("c"), '{"version":2}');
});

Deno.test("a new member fetches the tokens unasked, and a flood of guesses costs one round of calls", async () => {
  const members = await Members.start();
  await members.create();
  members.ids = ["a", "b", "d"];
  using joiner = await members.start("d");
  joiner.start();
  await members.clock.advance(2_000);
  assert.match(members.files.get("d") ?? "", /alice/);
  members.calls = 0;
  for (let count = 0; count < 100; count++) await members.login("a", `xenon_${"0".repeat(64)}`);
  assert.equal(members.calls, 2);
});

Deno.test("a logout ends one session on every member, also on one that was down or restarts", async () => {
  const members = await Members.start();
  const ended = members.openSession();
  const other = members.openSession();
  members.running.delete("c");
  await members.logOut("b", ended);
  assert.equal(await members.login("a", ended), "invalid token");
  await members.clock.advance(sessionMs - 1);
  members.running.clear();
  for (const id of ["a", "c"]) await members.start(id);
  for (const id of ["c", "a"]) {
    assert.equal(await members.login(id, ended), "invalid token");
    assert.equal(await members.login(id, `${ended}x`), "invalid token");
    assert.equal(await members.login(id, other), "operator");
  }
  assert.deepEqual(await members.call("a", "token.list", {}), { tokens: [], missing: ["b"] });
  await members.clock.advance(2 * dayMs);
  await members.create();
  assert.doesNotMatch(members.files.get("a") ?? "", /logout/);
});

Deno.test("a logout without a quorum fails, holds where it was stored, and can be repeated", async () => {
  const members = await Members.start();
  const session = members.openSession();
  for (const id of ["b", "c"]) members.running.delete(id);
  await assert.rejects(members.logOut("a", session), /no quorum/);
  assert.equal(await members.login("a", session), "invalid token");
  await members.start("b");
  await members.logOut("a", session);
  members.running.delete("a");
  await members.start("c");
  assert.equal(await members.login("c", session), "invalid token");
});

Deno.test("a node outside the cluster accepts only its own sessions, until a logout", async () => {
  const members = await Members.start();
  const session = members.openSession("c");
  members.ids = ["a", "b"];
  assert.equal(await members.login("c", session), "invalid token");
  const own = members.openSession("c");
  assert.equal(await members.login("c", own), "operator");
  assert.equal(await members.login("a", own), "invalid token");
  await members.logOut("c", own);
  assert.equal(await members.login("c", own), "invalid token");
});

Deno.test("the logouts of one user are limited, and do not keep another from logging out", async () => {
  const members = await Members.start();
  for (let count = 0; count < 500; count++) await members.logOut("a", members.openSession());
  await assert.rejects(members.logOut("a", members.openSession()), /limit/);
  await members.logOut("a", members.openSession("a", "alice"));
});
