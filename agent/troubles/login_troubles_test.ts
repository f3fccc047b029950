import assert from "node:assert/strict";
import type { LoginProbeResult } from "../../mysql/client/login_probe.ts";
import { type Door, isOpen, loginTroubles, noted, type Outcome } from "./login_troubles.ts";

const scene = { leader: "a", initConnect: "" };
const well: LoginProbeResult = {
  kind: "in",
  serverUuid: "u",
  serverId: 1,
  greetingMs: 3,
  loggedInMs: 8,
};

function failed(
  errorNumber: number,
  reason: "denied" | "refused" | "lost" = "denied",
): LoginProbeResult {
  const because = `Cannot connect to b:3306: error ${errorNumber}`;
  return {
    kind: "failed",
    reason,
    errorNumber,
    because,
    connected: errorNumber !== 0,
    greetingMs: 1,
  };
}

/** What is known of a door after these logins, five seconds apart. */
function after(door: Door, logins: readonly LoginProbeResult[]): Outcome {
  const outcome = logins.reduce<Outcome | undefined>(
    (before, visited, at) => noted(before, { door, visited, times: 0, since: at * 5_000 }),
    undefined,
  );
  assert.ok(outcome !== undefined);
  return outcome;
}

const agent = { kind: "agent", id: "b" } as const;
const atLeader = { kind: "member", id: "a" } as const;
const atOther = { kind: "member", id: "c" } as const;

const tellings: readonly (readonly [string, Outcome, string])[] = [
  ["a good login", after(agent, [failed(1045), well]), ""],
  ["the agent is refused once", after(agent, [failed(1045)]), "agent_login_failed"],
  ["the leader refuses a replica once", after(atLeader, [failed(1045)]), ""],
  ["it does so again", after(atLeader, [failed(1045), failed(1045)]), "replica_login_failed"],
  [
    "a follower has another password still",
    after(atOther, Array(5).fill(0).map(() => failed(1045))),
    "",
  ],
  [
    "an upgraded follower does not know mysql_native_password",
    after(atOther, Array(5).fill(0).map(() => failed(1524))),
    "",
  ],
  [
    "a follower blocks this host",
    after(atOther, [failed(1129), failed(1129)]),
    "replica_login_failed",
  ],
  [
    "two packets are lost",
    after(atOther, [failed(0, "refused"), failed(0, "refused"), well]),
    "",
  ],
  [
    "nobody listens there for this host",
    after(atOther, Array(3).fill(0).map(() => failed(0, "refused"))),
    "replica_login_failed",
  ],
  [
    "names are looked up in vain",
    after(atOther, Array(2).fill(0).map(() => ({ ...well, greetingMs: 10_000 }))),
    "login_slow",
  ],
];

for (const [what, outcome, wanted] of tellings) {
  Deno.test(`new logins, where ${what}: ${wanted || "no trouble"}`, () => {
    assert.deepEqual(loginTroubles([outcome], scene).map(({ name }) => name).join(), wanted);
  });
}

Deno.test("an answer that is given again is no second failure, and leaves the door in doubt", () => {
  const refusal = failed(1045);
  const outcome = after(atLeader, [refusal, refusal, refusal]);
  assert.ok(isOpen(outcome));
  assert.deepEqual(loginTroubles([outcome], scene), []);
});

Deno.test("a password that the leader refuses counts only when a change of it should be over", () => {
  const [found] = loginTroubles([after(atLeader, [failed(1045), failed(1045)])], scene);
  assert.equal(found?.countsAt, 300_000);
});

Deno.test("one closed door of several counts for nothing, as most of the others could lead", () => {
  const closed = after(atOther, [failed(1129), failed(1129)]);
  const others = ["d", "e"].map((id) => after({ kind: "member", id }, [well]));
  assert.equal(loginTroubles([closed, ...others], scene)[0]?.countsAt, Infinity);
  assert.equal(loginTroubles([closed], scene)[0]?.countsAt, undefined);
});

Deno.test("an init_connect that throws replicas out is named where it is set", () => {
  const own = after({ kind: "replica", id: "b" }, [1, 2, 3].map(() => failed(0, "lost")));
  const names = (initConnect: string) =>
    loginTroubles([own], { ...scene, initConnect }).map(({ name }) => name);
  assert.deepEqual(names("INSERT INTO audit.log VALUES (1)"), ["init_connect_unsafe"]);
  assert.deepEqual(names(""), []);
});
