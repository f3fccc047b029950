import assert from "node:assert/strict";
import { bothFailed, cannotConnect } from "./client_error.ts";
import { loginAdvice, refusalOf, unreachableReason } from "./login_advice.ts";

function answered(errno: number) {
  const error = Object.assign(new Error("no"), { code: "ER_X", errno, sqlState: "HY000" });
  return cannotConnect("db:3306", error);
}

Deno.test("any server error during login counts as denied, not as unreachable", () => {
  for (const errno of [1040, 1045, 1129, 1130, 1226, 1862, 3118, 3159, 3955, 4151, 9999]) {
    const refusal = answered(errno);
    assert.equal(refusal.kind, "denied");
    const said = `Cannot connect to db:3306: no (error ${errno}): `;
    assert.ok(refusalOf(refusal).startsWith(said), refusalOf(refusal));
  }
  assert.equal(answered(1053).kind, "lost", "it goes down");
});

Deno.test("a refused login comes with a remedy", () => {
  assert.match(
    loginAdvice(answered(3955)),
    /correct mysql\.passwd, then run ALTER USER .* ACCOUNT UNLOCK/,
  );
  assert.match(loginAdvice(answered(1045)), /check mysql\.admin and mysql\.passwd/);
  const denied = (host: string) => {
    const text = `Access denied for user 'root'@'${host}' (using password: YES)`;
    const error = Object.assign(new Error(text), { code: "ER_X", errno: 1045, sqlState: "28000" });
    return refusalOf(cannotConnect("db:3306", error));
  };
  assert.match(denied("10.0.0.1"), /sees the agent as 'root'@'10\.0\.0\.1', .* mysql\.socket$/);
  assert.match(denied("localhost"), /check mysql\.admin and mysql\.passwd$/);
  assert.match(loginAdvice({ errno: 0, code: "HANDSHAKE_SSL_ERROR" }), /mysql\.ssl-ca/);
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
