import assert from "node:assert/strict";
import type { MemberChange } from "../../../../raft/model/event.ts";
import type { Membership } from "../../../../raft/model/types.ts";
import { describeChangeImpact, type KnownChange } from "./membership_messages.ts";

const remove = { kind: "remove", id: "b", onlyIdle: false } as MemberChange;

function listOf(...kinds: readonly string[]): Membership {
  const members = kinds.map((kind, index) => ({ id: "abcd"[index], member: "", kind }));
  return { cluster: "c", epoch: 1, members } as unknown as Membership;
}

Deno.test("a removal that leaves two voters or one warns about the impact", () => {
  const [two = ""] = describeChangeImpact(listOf("voter", "voter", "voter"), remove, 1);
  assert.match(two, /^Two voters .*writes stop while either is down/);
  const [loose = ""] = describeChangeImpact(listOf("voter", "voter", "voter"), remove, 0);
  assert.match(loose, /^Two voters .*no longer wait for acknowledgements.*can lose writes/);
  const [one = ""] = describeChangeImpact(listOf("voter", "voter", "idle"), remove, 1);
  assert.match(one, /^One voter .*no replica.*no failover/);
});

Deno.test("a removal that keeps three voters gives no warning", () => {
  assert.deepEqual(describeChangeImpact(listOf("voter", "voter", "voter", "voter"), remove, 1), []);
  assert.deepEqual(describeChangeImpact(listOf("voter", "idle", "voter"), remove, 1), []);
  assert.deepEqual(describeChangeImpact(null, remove, 1), []);
});

const add = { kind: "add", id: "d", member: "", idle: false, witness: true } as KnownChange;

Deno.test("a witness that joins warns if it replaces another, or adds no tolerance", () => {
  assert.deepEqual(describeChangeImpact(listOf("voter", "voter"), add, 1), []);
  assert.deepEqual(describeChangeImpact(listOf("voter", "voter", "voter", "voter"), add, 1), []);
  const [replaced = ""] = describeChangeImpact(listOf("voter", "voter", "witness"), add, 1);
  assert.match(replaced, /^c is no longer the witness, and leaves/);
  const [vain = ""] = describeChangeImpact(listOf("voter", "voter", "voter"), add, 1);
  assert.match(vain, /^4 voters tolerate no more failures than 3/);
});
