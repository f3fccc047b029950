import assert from "node:assert/strict";
import type { LoginProbeResult } from "../../../mysql/client/login_probe.ts";
import { checkLogins, isUnconfirmed, type LoginTarget, type Outcome, record } from "./logins.ts";

const scene = { user: "root", primary: "a", initConnect: "" };
const well: LoginProbeResult = {
  kind: "in",
  serverUuid: "u",
  serverId: 1,
  greetingMs: 3,
  loggedInMs: 8,
};

Deno.test("a refused TCP fallback is explained by the missing socket file", () => {
  const login = { ...failed(1045), code: "ENOENT" };
  const outcome = record(undefined, { target: { kind: "agent", id: "a" }, login, since: 0 });
  assert.match(checkLogins([outcome], scene)[0]?.fix ?? "", /^the socket file is missing/);
});

function failed(
  errorNumber: number,
  reason: "denied" | "refused" | "lost" | "timeout" = "denied",
): LoginProbeResult {
  const detail = `error ${errorNumber}`;
  const message = `Cannot connect to b:3306: ${detail}`;
  return {
    kind: "failed",
    reason,
    errorNumber,
    because: message,
    detail,
    connected: errorNumber !== 0 || reason === "timeout",
    greetingMs: 1,
  };
}

/** The outcome for a target after these logins, five seconds apart. */
function after(target: LoginTarget, logins: readonly LoginProbeResult[]): Outcome {
  const outcome = logins.reduce<Outcome | undefined>(
    (before, login, at) => record(before, { target, login, since: at * 5_000 }),
    undefined,
  );
  assert.ok(outcome !== undefined);
  return outcome;
}

const agent = { kind: "agent", id: "b" } as const;
const atLeader = { kind: "member", id: "a" } as const;
const atOther = { kind: "member", id: "c" } as const;

const cases: readonly (readonly [string, Outcome, string])[] = [
  ["a good login", after(agent, [failed(1045), well]), ""],
  ["the agent is refused once", after(agent, [failed(1045)]), "agent_login_failed"],
  ["the primary refuses a replica once", after(atLeader, [failed(1045)]), ""],
  ["it does so again", after(atLeader, [failed(1045), failed(1045)]), "replica_login_failed"],
  [
    "a replica still has the old password",
    after(atOther, Array(5).fill(0).map(() => failed(1045))),
    "",
  ],
  [
    "an upgraded replica does not know mysql_native_password",
    after(atOther, Array(5).fill(0).map(() => failed(1524))),
    "",
  ],
  [
    "a replica blocks this host",
    after(atOther, [failed(1129), failed(1129)]),
    "replica_login_failed",
  ],
  [
    "two packets are lost",
    after(atOther, [failed(0, "refused"), failed(0, "refused"), well]),
    "",
  ],
  [
    "the connection is refused three times",
    after(atOther, Array(3).fill(0).map(() => failed(0, "refused"))),
    "replica_login_failed",
  ],
  [
    "DNS lookups time out",
    after(atOther, Array(2).fill(0).map(() => ({ ...well, greetingMs: 10_000 }))),
    "login_slow",
  ],
];

for (const [what, outcome, wanted] of cases) {
  Deno.test(`login probes, if ${what}: ${wanted || "no warning"}`, () => {
    assert.deepEqual(checkLogins([outcome], scene).map(({ name }) => name).join(), wanted);
  });
}

Deno.test("late logins are not blamed on a password, the network or DNS before the load", () => {
  for (const target of [agent, atLeader]) {
    for (const late of [failed(0, "timeout"), { ...well, greetingMs: 12_000 }]) {
      const [found] = checkLogins([after(target, [1, 2, 3].map(() => ({ ...late })))], scene);
      assert.match(
        found?.fix ?? "",
        /^check the load.*if it is normal and skip_name_resolve is OFF/,
      );
    }
  }
});

Deno.test("a cached failure is not counted twice, and stays unconfirmed", () => {
  const refusal = failed(1045);
  const outcome = after(atLeader, [refusal, refusal, refusal]);
  assert.ok(isUnconfirmed(outcome));
  assert.deepEqual(checkLogins([outcome], scene), []);
});

Deno.test("a password that the primary refuses counts only when a change of it should be over", () => {
  const [found] = checkLogins([after(atLeader, [failed(1045), failed(1045)])], scene);
  assert.equal(found?.countsAt, 300_000);
});

Deno.test("one failing target does not count if most others accept the login", () => {
  const closed = after(atOther, [failed(1129), failed(1129)]);
  const others = ["d", "e"].map((id) => after({ kind: "member", id }, [well]));
  assert.equal(checkLogins([closed, ...others], scene)[0]?.countsAt, Infinity);
  assert.equal(checkLogins([closed], scene)[0]?.countsAt, undefined);
});

Deno.test("an init_connect that disconnects replicas is reported on its own node", () => {
  const own = after({ kind: "replica", id: "b" }, [1, 2, 3].map(() => failed(0, "lost")));
  const names = (initConnect: string) =>
    checkLogins([own], { ...scene, initConnect }).map(({ name }) => name);
  assert.deepEqual(names("INSERT INTO audit.log VALUES (1)"), ["init_connect_unsafe"]);
  assert.deepEqual(names(""), []);
});
