import assert from "node:assert/strict";
import type { MemberChange } from "../../raft/event.ts";
import type { Membership } from "../../raft/types.ts";
import { describeChangeImpact, type KnownChange } from "./membership_messages.ts";

const remove = { kind: "remove", id: "b", onlyIdle: false } as MemberChange;

function listOf(...kinds: readonly string[]): Membership {
  const members = kinds.map((kind, index) => ({ id: "abcd"[index], member: "", kind }));
  return { cluster: "c", epoch: 1, members } as unknown as Membership;
}

Deno.test("a removal that leaves two voters or one says what that costs", () => {
  const [two = ""] = describeChangeImpact(listOf("voter", "voter", "voter"), remove);
  assert.match(two, /^Two voters .*no longer wait for acknowledgements.*may lose writes/);
  const [one = ""] = describeChangeImpact(listOf("voter", "voter", "idle"), remove);
  assert.match(one, /^One voter .*nothing survives its loss/);
});

Deno.test("a removal that costs no safety says nothing", () => {
  assert.deepEqual(describeChangeImpact(listOf("voter", "voter", "voter", "voter"), remove), []);
  assert.deepEqual(describeChangeImpact(listOf("voter", "idle", "voter"), remove), []);
  assert.deepEqual(describeChangeImpact(null, remove), []);
});

const add = { kind: "add", id: "d", member: "", idle: false, witness: true } as KnownChange;

Deno.test("a witness that joins says whom it replaces, and where it helps nobody", () => {
  assert.deepEqual(describeChangeImpact(listOf("voter", "voter"), add), []);
  assert.deepEqual(describeChangeImpact(listOf("voter", "voter", "voter", "voter"), add), []);
  const [replaced = ""] = describeChangeImpact(listOf("voter", "voter", "witness"), add);
  assert.match(replaced, /^c was the witness until now, and leaves/);
  const [vain = ""] = describeChangeImpact(listOf("voter", "voter", "voter"), add);
  assert.match(vain, /^4 voters survive no more losses than 3/);
});
