import assert from "node:assert/strict";
import type { State } from "../../../../raft/model/state.ts";
import type { Config } from "../../../../raft/model/types.ts";
import { DisturbanceRecorder } from "./disturbances.ts";

const protocol = { id: "a", heartbeatMs: 200, leaseMs: 2_450 } as Config;
const members = ["a", "b", "c"].map((id) => ({ id, kind: "voter" }));

function leader(at: number, { confirmedAt = at, polledAt = at, health = "alive" } = {}) {
  return {
    role: "leader",
    stage: "leading",
    durable: { term: 2, membership: { members } },
    acks: { b: confirmedAt },
    server: { health, logEndAt: polledAt },
  };
}

function follower(leaderHeardAt: number, term: number) {
  return { role: "follower", durable: { term }, leader: { writable: true, term }, leaderHeardAt };
}

/** One state every 200 ms for 4 s. A null state means that the agent does not run. */
function recorded(stateAt: (at: number, disturbed: boolean) => object | null): string[] {
  const found: string[] = [];
  const recorder = new DisturbanceRecorder({
    protocol,
    date: () => "",
    uptimeMs: () => 700,
    record: ({ kind, durationMs }) => found.push(`${kind} ${durationMs}`),
  });
  for (let at = 0; at <= 4_000; at += 200) {
    const state = stateAt(at, at > 1_000 && at < 3_000);
    if (state !== null) recorder.changed(state as State, at);
  }
  return found;
}

Deno.test("a leader records each kind of disturbance once, with its length", () => {
  const during = (change: object) =>
    recorded((at, disturbed) => leader(at, disturbed ? change : {}));
  assert.deepEqual(during({}), []);
  assert.deepEqual(during({ confirmedAt: 1_000 }), ["quorum 2000"]);
  assert.deepEqual(during({ polledAt: 1_000 }), ["mysql 2000"]);
  assert.deepEqual(during({ health: "blocked" }), ["acknowledgements 2800"]);
  assert.deepEqual(recorded((at) => ({ ...leader(at), resumed: true })), ["agent_restart 700"]);
});

Deno.test("a suspended agent does not attribute the gap to MySQL", () => {
  assert.deepEqual(recorded((at, disturbed) => disturbed ? null : leader(at)), ["quorum 2000"]);
});

Deno.test("a follower records missing heartbeats, unless they end in a failover", () => {
  const endingIn = (term: number) =>
    recorded((at, disturbed) => follower(disturbed ? 1_000 : at, at < 3_000 ? 2 : term));
  assert.deepEqual([endingIn(2), endingIn(3)], [["heartbeats 2000"], []]);
});

Deno.test("a voter does not record the silence of the leader that it replaces", () => {
  const voted = { ...follower(1_000, 2), durable: { term: 3 } };
  assert.deepEqual(recorded((at, voting) => voting ? voted : follower(at, at < 3_000 ? 2 : 3)), []);
});
