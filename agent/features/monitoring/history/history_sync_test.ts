import assert from "node:assert/strict";
import { FakeClock, settle } from "../../../../tests/fakes/clock.ts";
import type { State } from "../../../../raft/model/state.ts";
import { HistorySync } from "./history_sync.ts";
import {
  encodeLeadershipRecord,
  type HistoryEvent,
  type LeadershipRecord,
} from "../../../schemas/history.ts";
import type { CallResult } from "../../../transport/rpc/calls.ts";

const won: LeadershipRecord = {
  kind: "won",
  cluster: "c",
  term: 5,
  node: "b",
  at: "2026-07-31T15:58:00.000Z",
  revision: 1,
  before: null,
  stood: "silence",
  unreachableMs: null,
  votes: [],
  steps: [],
  openMs: 1,
};

/** A follower of "b" in this term. */
function following(term: number, writable: boolean, access?: { version: string }): State {
  const members = ["a", "b", "busy"].map((id) => ({ id }));
  const leader = { id: "b", term, writable };
  return {
    role: "follower",
    leader,
    durable: { membership: { members, access } },
  } as unknown as State;
}

Deno.test("the other members' history is fetched after each change, and then periodically", async () => {
  const clock = new FakeClock();
  const asked: string[] = [];
  const taken: (LeadershipRecord | HistoryEvent)[] = [];
  const event = { at: won.at, node: "b", kind: "read_only", message: "cutover" };
  const answers: Record<string, CallResult> = {
    b: {
      ok: {
        parts: [encodeLeadershipRecord(won), { kind: "of a later version" }],
        disturbances: [],
        events: [event],
      },
    },
    busy: { failed: { kind: "rpc", name: "busy", message: "Too many calls" } },
  };
  const rounds = new HistorySync({
    self: "a",
    clock,
    peers: {
      call: (endpoint) => {
        asked.push(endpoint);
        return Promise.resolve(answers[endpoint] ?? { ok: null });
      },
    },
    add: (parts) => void taken.push(...parts),
    addEvents: (events) => void taken.push(...events),
  });
  rounds.changed(following(5, false));
  await clock.advance(60_000);
  assert.deepEqual(asked, [], "nobody has opened yet");
  rounds.changed(following(5, true));
  rounds.changed(following(5, true));
  await clock.advance(500);
  assert.deepEqual(asked, ["b", "busy"]);
  assert.deepEqual(taken, [won, event]);
  await clock.advance(30_000);
  assert.equal(asked.length, 6);
  await clock.advance(600_000);
  assert.equal(asked.length, 8);
  rounds.changed(following(6, true));
  await clock.advance(500);
  assert.equal(asked.length, 10);
  rounds.changed(following(6, true, { version: "6.2" }));
  await clock.advance(500);
  assert.equal(asked.length, 12);
  rounds.stop();
  await clock.advance(1_200_000);
  await settle();
  assert.equal(asked.length, 12);
});
