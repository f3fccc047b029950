import assert from "node:assert/strict";
import { type LoginProbeResult, Logins, type LoginsParts } from "./login_probe.ts";

const login = { source: null, replica: { id: "a", since: 0 }, user: null };

/** Logins that all fail the same way, counting those that reach the server. */
class Stage {
  now = 0;
  stamp = "a";
  tries = 0;
  readonly replication = { user: "repl", password: "old" };
  readonly logins: Logins;

  constructor(reason: "denied" | "refused" | "timeout", errorNumber: number) {
    const query = () => Promise.resolve([{ stamp: this.stamp }]);
    const parts = {
      sessions: { openNow: () => ({ query }) },
      endpoint: { user: "root", password: "x" },
      replication: this.replication,
      statementMs: () => 1_000,
      now: () => this.now,
    };
    this.logins = new Logins(parts as unknown as LoginsParts, () => {
      this.tries++;
      const failed: LoginProbeResult = {
        kind: "failed",
        reason,
        errorNumber,
        because: "no",
        greetingMs: null,
        connected: reason !== "refused",
      };
      return Promise.resolve(failed);
    });
  }

  /** A day with a login every 20 s. */
  async day(): Promise<number> {
    const before = this.tries;
    for (const until = this.now + 86_400_000; this.now < until; this.now += 20_000) {
      assert.equal((await this.logins.replica(login)).kind, "failed");
    }
    return this.tries - before;
  }
}

Deno.test("a wrong password is tried twice, and again only when it or the account has changed", async () => {
  const stage = new Stage("denied", 1045);
  assert.equal(await stage.day(), 2);
  assert.equal(await stage.day(), 0);
  stage.stamp = "b";
  assert.equal(await stage.day(), 2);
  stage.replication.password = "new";
  assert.equal(await stage.day(), 2);
});

Deno.test("aborted handshakes stay far below max_connect_errors over days", async () => {
  const stage = new Stage("timeout", 0);
  assert.ok(await stage.day() + await stage.day() < 20);
});

Deno.test("harmless failures are retried every time, so a fix is seen immediately", async () => {
  assert.equal(await new Stage("refused", 0).day(), 4_320);
  assert.equal(await new Stage("denied", 1129).day(), 4_320);
});
