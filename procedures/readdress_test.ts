import assert from "node:assert/strict";
import { freshDurable, type NodeId } from "../raft/model/types.ts";
import { freshMemory, type Stored } from "../agent/state/store.ts";
import { applyAddresses, whyNotReaddressed } from "./readdress.ts";

const a = "a:1" as NodeId;
const b = "b:1" as NodeId;
const z = "z:1" as NodeId;

Deno.test("applyAddresses() renames a member everywhere, keeps the vote, and can be repeated", () => {
  const members = [a, b].map((id) => ({ id, member: `of ${id}`, kind: "voter" as const }));
  const override = { term: 2, former: [{ id: a, since: 0 }], shut: 1 };
  const stored: Stored = {
    durable: {
      ...freshDurable("of a:1"),
      term: 7,
      votedFor: a,
      lastLeader: { term: 7, id: a },
      membership: { cluster: "c", epoch: 4, members, override },
    },
    memory: freshMemory,
  };
  const after = applyAddresses(stored, new Map([[a, z]]));
  assert.deepEqual(after.durable, {
    ...stored.durable,
    votedFor: z,
    // The leader must not resume.
    resigned: 7,
    lastLeader: { term: 7, id: z },
    membership: {
      cluster: "c",
      epoch: 4,
      members: [members[1], { id: z, member: "of a:1", kind: "voter", since: 4 }],
      override,
    },
  });
  assert.deepEqual(applyAddresses(after, new Map([[a, z]])), after);
});

Deno.test("whyNotReaddressed() refuses unknown, taken, doubled and swapped addresses", () => {
  const why = (pairs: Record<string, string>) =>
    whyNotReaddressed([a, b], new Map(Object.entries(pairs))) ?? "fine";
  assert.equal(why({ [a]: z }), "fine");
  assert.equal(why({ [z]: a }), "fine", "made already");
  assert.match(why({ "x:1": z }), /x:1 is not a member/);
  assert.match(why({ [a]: b }), /another member's address/);
  assert.match(why({ [a]: z, [b]: z }), /two members/);
  assert.match(why({ [a]: b, [b]: a }), /in two steps/);
});
