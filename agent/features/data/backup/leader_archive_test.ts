import assert from "node:assert/strict";
import type { State } from "../../../../raft/model/state.ts";
import { leaderPosition } from "./leader_archive.ts";

const cluster = "cccccccc-0000-4000-8000-000000000000";
const set = (term: number, last: number) =>
  `aaaaaaaa-0000-4000-8000-000000000000:1-${last},${cluster}:1-${term}`;

function committedOf({ voters = 3, waitsFor = 1, stage = "leading", recordTerm = 2 }) {
  const members = Array.from({ length: voters }, (_, id) => ({ id: `${id}`, kind: "voter" }));
  const durable = { term: 2, membership: { cluster, members }, committed: set(recordTerm, 5) };
  const state = { role: "leader", stage, durable, server: { position: set(2, 9), waitsFor } };
  return leaderPosition(state as unknown as State)?.committed ?? null;
}

Deno.test("with lossless semi-sync, only the leader's record of this term is archived", () => {
  assert.equal(committedOf({}), set(2, 5));
  assert.equal(committedOf({ recordTerm: 1 }), null);
  assert.equal(committedOf({ stage: "promoting" }), null);
});

Deno.test("without it, archiving follows the server instead of a record that stands still", () => {
  assert.equal(committedOf({ waitsFor: 0 }), set(2, 9));
  assert.equal(committedOf({ voters: 2, waitsFor: 0 }), set(2, 9));
});
