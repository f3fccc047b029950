import assert from "node:assert/strict";
import { mayResume } from "./resume.ts";
import { type Durable, freshDurable, type Member, type NodeId } from "./types.ts";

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
  ["leads on", led, true],
  ["has no pause to do so in", { ...led, pause: null }, false],
  ["gave its term up", { ...led, resigned: 3 }, false],
  // Nobody here remembers the lists before, and by one of those another leader may be elected.
  [
    "has a member list that is not settled",
    { ...led, membership: { cluster: "c", epoch: 2, members, unsettled: true } },
    false,
  ],
];

for (const [what, durable, may] of cases) {
  Deno.test(`the next agent of a leader that ${what} ${may ? "may" : "may not"} lead on`, () => {
    assert.equal(mayResume(id, durable, 500), may);
    assert.equal(mayResume(id, durable, 1_000), false, "the pause is over");
  });
}
