import assert from "node:assert/strict";
import { mayResume } from "./resume.ts";
import { type Durable, freshDurable, type Member, type NodeId } from "../model/types.ts";

const id = "a" as NodeId;
const members: readonly Member[] = ["a", "b", "c"].map((one) => {
  return { id: one as NodeId, member: one, kind: "voter" };
});
const led: Durable = {
  ...freshDurable("a"),
  term: 3,
  votedFor: id,
  lastLeader: { term: 3, id },
  membership: { cluster: "c", epoch: 2, members },
  pause: { number: 1, until: 1_000, reason: "" },
};

const cases: readonly (readonly [string, Durable, boolean])[] = [
  ["was leading during a pause", led, true],
  ["was not paused", { ...led, pause: null }, false],
  ["had not finished its promotion", { ...led, promotingTerm: 3 }, false],
  ["resigned", { ...led, resigned: 3 }, false],
  // Earlier lists are not persisted, and another leader may be elected under one of them.
  [
    "has an unsettled member list",
    { ...led, membership: { cluster: "c", epoch: 2, members, unsettled: true } },
    false,
  ],
];

for (const [what, durable, may] of cases) {
  Deno.test(`a restarted leader that ${what} ${may ? "may" : "may not"} resume its term`, () => {
    assert.equal(mayResume(id, durable, 500), may);
    assert.equal(mayResume(id, durable, 1_000), false, "the pause is over");
  });
}
