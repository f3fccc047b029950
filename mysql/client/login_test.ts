import assert from "node:assert/strict";
import type { Connection } from "./client.ts";
import { bothFailed, cannotConnect } from "./client_error.ts";
import { Login, loginAdvice, refusalOf, unreachableReason } from "./login.ts";

/** A server that counts wrong passwords, and an agent that keeps logging in. */
class FakeServer {
  now = 0;
  password = "old";
  offered = "old";
  written = false;
  errno = 1045;
  account: string | null = null;
  tries = 0;
  listens = true;
  readonly login = new Login({
    endpoint: () => ({ user: "root", password: "" }),
    now: () => this.now,
    account: () => Promise.resolve(this.account),
    renewPassword: () => {
      const { written } = this;
      this.written = false;
      return Promise.resolve(written);
    },
    connect: async () => {
      if (!this.listens) throw cannotConnect("db", { code: "ECONNREFUSED" });
      this.tries++;
      await Promise.resolve();
      if (this.offered === this.password) return {} as Connection;
      const { errno } = this;
      throw cannotConnect("db", Object.assign(new Error("no"), { code: "ER_X", errno }));
    },
  });

  /** Five at a time, as after a restart, and that once a second. */
  async attemptsWithin(seconds: number): Promise<number> {
    const before = this.tries;
    for (let second = 0; second < seconds; second++) {
      const one = () => this.login.connect({ connectMs: 1 }).then(() => 1, () => 0);
      await Promise.all(Array.from({ length: 5 }, one));
      this.now += 1_000;
    }
    return this.tries - before;
  }
}

Deno.test("wrong passwords are retried too rarely to lock the account within a day", async () => {
  const server = new FakeServer();
  server.password = "new";
  assert.equal(await server.attemptsWithin(59), 1, "many at once are one try");
  assert.equal(await server.attemptsWithin(3_600), 1);
  assert.equal(await server.attemptsWithin(6 * 3_600), 1);
  assert.equal(server.login.refusal?.errno, 1045);
});

Deno.test("with a live session, a wrong password is retried only after the account changes", async () => {
  const server = new FakeServer();
  Object.assign(server, { password: "new", account: "one FAILED_LOGIN_ATTEMPTS 3" });
  assert.equal(await server.attemptsWithin(3_600), 1);
  Object.assign(server, { password: "old", account: "two FAILED_LOGIN_ATTEMPTS 3" });
  assert.ok(await server.attemptsWithin(31) >= 5);
});

Deno.test("a new password is tried within a second, and success resets the backoff", async () => {
  const server = new FakeServer();
  server.password = "new";
  await server.attemptsWithin(30);
  Object.assign(server, { offered: "new", written: true });
  assert.ok(await server.attemptsWithin(2) >= 5);
  assert.equal(server.login.refusal, null);
});

Deno.test("after a lost session, an earlier refusal does not hide a shutdown", async () => {
  const server = new FakeServer();
  Object.assign(server, { password: "new", account: "one FAILED_LOGIN_ATTEMPTS 3" });
  await server.attemptsWithin(1);
  server.login.retryNow();
  server.listens = false;
  for (const _ of ["poll", "fence"]) {
    await assert.rejects(server.login.connect({ connectMs: 1 }), { kind: "refused" });
  }
  server.listens = true;
  assert.equal(await server.attemptsWithin(3_600), 1, "the next refusal restores the backoff");
});

Deno.test("without a lockout risk, the longest backoff is 30 s", async () => {
  for (const change of [{ account: "no limit" }, { errno: 3118 }]) {
    const server = new FakeServer();
    Object.assign(server, { password: "new", ...change });
    const tries = await server.attemptsWithin(600);
    assert.ok(tries > 15 && tries < 30, `${tries}`);
  }
});

function answered(errno: number) {
  const error = Object.assign(new Error("no"), { code: "ER_X", errno, sqlState: "HY000" });
  return cannotConnect("db:3306", error);
}

Deno.test("any server error during login counts as denied, not as unreachable", () => {
  for (const errno of [1040, 1045, 1129, 1130, 1226, 1862, 3118, 3159, 3955, 4151, 9999]) {
    const refusal = answered(errno);
    assert.equal(refusal.kind, "denied");
    const said = `Cannot connect to db:3306: no (error ${errno}): `;
    assert.ok(refusalOf(refusal, "dba").startsWith(said), refusalOf(refusal, "dba"));
  }
  assert.equal(answered(1053).kind, "lost", "it goes down");
});

Deno.test("a refused login comes with a remedy", () => {
  assert.match(
    loginAdvice(answered(3955), "dba"),
    /correct mysql\.passwd, then run "ALTER USER IF EXISTS 'dba'@'localhost' ACCOUNT UNLOCK" on the primary/,
  );
  assert.match(loginAdvice(answered(1045), "dba"), /check mysql\.admin and mysql\.passwd/);
  const denied = (host: string) => {
    const text = `Access denied for user 'root'@'${host}' (using password: YES)`;
    const error = Object.assign(new Error(text), { code: "ER_X", errno: 1045, sqlState: "28000" });
    return refusalOf(cannotConnect("db:3306", error), "dba");
  };
  assert.match(denied("10.0.0.1"), /sees the agent as 'root'@'10\.0\.0\.1', .* mysql\.socket$/);
  assert.match(denied("localhost"), /check mysql\.admin and mysql\.passwd$/);
  assert.match(loginAdvice({ errno: 0, code: "HANDSHAKE_SSL_ERROR" }, "dba"), /mysql\.ssl-ca/);
});

Deno.test("a missing socket file comes with a remedy, and a network failure does not", () => {
  const missing = Object.assign(new Error("connect ENOENT /run/s"), { code: "ENOENT", errno: -2 });
  assert.match(
    unreachableReason(cannotConnect("/run/s", missing)),
    /correct mysql\.socket or restart MySQL/,
  );
  const cut = Object.assign(new Error("connect EHOSTUNREACH db"), { code: "EHOSTUNREACH" });
  const both = bothFailed(cannotConnect("/run/s", missing), cannotConnect("db", cut));
  assert.match(unreachableReason(both), /EHOSTUNREACH db: the socket file is missing/);
  assert.equal(
    unreachableReason(cannotConnect("db", cut)),
    "Cannot connect to db: connect EHOSTUNREACH db",
  );
});

Deno.test("the remedy for an expired password covers a manual PASSWORD EXPIRE", () => {
  for (const errno of [1820, 1862]) {
    assert.match(loginAdvice(answered(errno), "dba"), /'dba'@'localhost' IDENTIFIED BY '<its/);
  }
  assert.doesNotMatch(loginAdvice(answered(3118), "dba"), /IDENTIFIED/);
});
