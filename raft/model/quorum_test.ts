import assert from "node:assert/strict";
import { othersCanElect, quorum, quorumOf, toleratedFailures, votesNeeded } from "./quorum.ts";
import type { Member, MemberKind, Membership, NodeId } from "./types.ts";

const votersMax = 16;

function listOf(kinds: readonly MemberKind[], unsettled = false): Membership {
  const members = kinds.map((kind, index): Member => {
    const id = `n${index}` as NodeId;
    return { id, member: `member-${id}`, kind };
  });
  return unsettled
    ? { cluster: "c", epoch: 2, members, unsettled }
    : { cluster: "c", epoch: 2, members };
}

function votersOf(count: number, unsettled = false): Membership {
  return listOf(Array.from({ length: count }, () => "voter" as const), unsettled);
}

Deno.test("every election sees every acknowledged write, and any two quorums intersect", () => {
  for (let n = 1; n <= votersMax; n++) {
    const { q, k } = quorumOf(n);
    // A write is on the primary and k replicas.
    assert.ok(q + k + 1 > n, `${n} voters: ${q} votes may miss a write on ${k + 1} nodes`);
    assert.ok(2 * q > n, `${n} voters: two elections of ${q} votes may both win`);
    assert.ok(q <= n && k < n);
  }
});

Deno.test("small clusters have the documented quorum sizes", () => {
  const sizes = [1, 2, 3, 4, 5, 7].map((n) => quorumOf(n));
  assert.deepEqual(sizes, [
    { n: 1, q: 1, k: 0 },
    { n: 2, q: 2, k: 0 },
    { n: 3, q: 2, k: 1 },
    { n: 4, q: 3, k: 1 },
    { n: 5, q: 3, k: 2 },
    { n: 7, q: 4, k: 3 },
  ]);
  assert.deepEqual(quorumOf(0), { n: 0, q: 1, k: 0 }, "an empty list cannot elect");
});

Deno.test("an election under an unsettled list sees the writes of the previous list", () => {
  for (let before = 1; before <= votersMax; before++) {
    const { q, k } = quorumOf(before);
    const after = before + 1;
    const votes = votesNeeded(votersOf(after, true));
    // Writes under the previous list are on k + 1 nodes, all of which are in the new list.
    assert.ok(votes + k + 1 > after, `${before} to ${after}: ${votes} votes may miss a write`);
    assert.ok(votes + q > after, `${before} to ${after}: both lists may elect at once`);
  }
});

Deno.test("a simple majority of a smaller list sees the writes of the previous list", () => {
  for (let before = 2; before <= votersMax; before++) {
    const { q, k } = quorumOf(before);
    const after = before - 1;
    const votes = votesNeeded(votersOf(after, true));
    // The leaving voter has stopped acknowledging, and a commit verified that the others have its
    // data.
    assert.ok(votes + k + 1 > after, `${before} to ${after}: ${votes} votes may miss a write`);
    assert.ok(votes + q > before, `${before} to ${after}: both lists may elect at once`);
  }
});

Deno.test("every election includes one of the k + 1 voters that stored a list", () => {
  for (let n = 1; n <= votersMax; n++) {
    const { q, k } = quorumOf(n);
    assert.ok(n - (k + 1) < q, `${n} voters: ${n - k - 1} without the list could elect`);
    assert.ok(n - k >= q, `${n} voters: one less would do`);
  }
});

Deno.test("a settled list needs only a simple majority", () => {
  for (let n = 1; n <= votersMax; n++) assert.equal(votesNeeded(votersOf(n)), quorumOf(n).q);
});

Deno.test("only voters, witnesses and leaving members have a vote", () => {
  const list = listOf(["voter", "voter", "witness", "leaving", "learner", "idle", "idle"]);
  assert.deepEqual(quorum(list), quorumOf(4));
});

Deno.test("a leader needs a lease if the other voters could elect a leader", () => {
  const answers = [1, 2, 3, 4, 5].map((n) => othersCanElect(votersOf(n)));
  assert.deepEqual(answers, [false, false, true, true, true]);
});

Deno.test("the failure tolerance is the number of reachable voters beyond the quorum", () => {
  assert.equal(toleratedFailures(votersOf(3), 3), 1);
  assert.equal(toleratedFailures(votersOf(5), 5), 2);
  assert.equal(toleratedFailures(votersOf(5), 3), 0);
  assert.equal(toleratedFailures(votersOf(3), 1), -1);
});
