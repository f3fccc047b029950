import assert from "node:assert/strict";
import { listPositions } from "../../tests/fakes/list_positions.ts";
import { configOf } from "../../tests/fakes/raft_config.ts";
import type { Vote } from "../model/message.ts";
import {
  type Durable,
  freshDurable,
  type MemberKind,
  type Membership,
  type NodeId,
  type Position,
} from "../model/types.ts";
import { supersedes } from "../model/quorum.ts";
import type { Reason, ReasonName } from "../model/reason.ts";
import { reasonMessage } from "../model/reason_messages.ts";
import { checkedBy, divergedRefusal } from "../data/diverged.ts";
import { candidateRefusal, grantOf, voterRefusal } from "./vote.ts";
import { dataRefusal } from "./term_marker.ts";

const cluster = "cluster";

function id(name: string): NodeId {
  return name as NodeId;
}

function list(kinds: Readonly<Record<string, MemberKind>>, epoch = 1): Membership {
  const members = Object.entries(kinds).map(([name, kind]) => ({
    id: id(name),
    member: `member-${name}`,
    kind,
  }));
  return { cluster, epoch, members };
}

function durable(change: Partial<Durable> = {}): Durable {
  const membership = list({ a: "voter", b: "voter", c: "voter" });
  return { ...freshDurable("member-a"), membership, ...change };
}

function said(refused: Reason | null): string | null {
  return refused === null ? null : reasonMessage(refused);
}

Deno.test("a higher marker wins, then the candidate must hold what the voter promised", () => {
  const cases: readonly (readonly [string, string, RegExp | null])[] = [
    ["", "", null],
    ["m1,b1", "m1,b1", null],
    ["m1,b1,b2", "m1,b1", null],
    ["m1,b1", "m1,b1,b2", /the candidate lacks b2, which the voter may have acknowledged/],
    // Neither contains the other, and the marker decides.
    ["m2,c1", "m1,b1", null],
    ["m1,b1", "m2,c1", /data from term 2, the candidate only from term 1/],
    ["m1,c1", "m1,b1", /the candidate lacks/],
    // The marker of a failed term counts only if the voter could win instead.
    ["m1,m3,b1,b2", "m1,m2,m3,b1", null],
    ["m1,m3,b1", "m1,m2,m3,b1", /the candidate lacks m2/],
    ["m1,m3,b1", "m1,m2,m3,c1", /the candidate lacks/],
  ];
  for (const [candidate, promised, expected] of cases) {
    const sets = { candidate: candidate as Position, promised: promised as Position };
    const refused = said(dataRefusal(configOf("a"), cluster, sets));
    if (expected === null) assert.equal(refused, null, `${candidate} against ${promised}`);
    else assert.match(refused ?? "", expected);
  }
});

Deno.test("of any two different sets at most one refuses the other, unless both hold the same marker", () => {
  const sets = ["", "m1", "m1,a1", "m1,b1", "m1,a1,b1", "m2,a1", "m2,b1", "m1,m2,c1"];
  for (const left of sets) {
    for (const right of sets) {
      const refuses = (candidate: string, promised: string) =>
        dataRefusal(configOf("a"), cluster, {
          candidate: candidate as Position,
          promised: promised as Position,
        }) !== null;
      const both = refuses(left, right) && refuses(right, left);
      const term = (text: string) => listPositions.markerTerm(text as Position, cluster);
      assert.ok(!both || term(left) === term(right), `${left} and ${right} block each other`);
    }
  }
});

Deno.test("a node that cannot vote gives the reason", () => {
  const kinds = ["learner", "idle"] as const;
  for (const kind of kinds) {
    const membership = list({ a: kind, b: "voter" });
    assert.deepEqual(voterRefusal(configOf("a"), durable({ membership })), {
      name: "no_vote",
      kind,
    });
  }
  for (const kind of ["voter", "leaving", "witness"] as const) {
    const membership = list({ a: kind, b: "voter" });
    assert.equal(voterRefusal(configOf("a"), durable({ membership })), null);
  }
  const cases: readonly (readonly [Partial<Durable>, ReasonName])[] = [
    [{ membership: null }, "no_cluster"],
    [{ membership: list({ b: "voter" }) }, "no_member"],
    [{ member: "another" }, "state_file_new"],
    [{ disabled: true }, "disabled"],
  ];
  for (const [change, name] of cases) {
    assert.equal(voterRefusal(configOf("a"), durable(change))?.name, name);
  }
});

Deno.test("an ineligible candidate is refused with the reason", () => {
  const membership = list({ a: "voter", b: "voter", c: "idle", d: "leaving", w: "witness" }, 4);
  const refused = (name: string, change: { member?: string; epoch?: number; term?: number } = {}) =>
    said(candidateRefusal(durable({ membership }), {
      id: id(name),
      member: change.member ?? `member-${name}`,
      list: { term: change.term ?? 0, epoch: change.epoch ?? 4 },
    }));
  assert.equal(refused("b"), null);
  assert.equal(refused("b", { epoch: 5 }), null);
  assert.equal(refused("b", { epoch: 3 }), "the member list has changed (now version 4)");
  assert.equal(refused("b", { epoch: 3, term: 1 }), null, "a later leader wrote it");
  assert.equal(refused("b", { member: "another" }), "the candidate lost its state file");
  assert.equal(refused("c"), "the candidate is idle");
  assert.equal(refused("d"), "the candidate is being removed");
  assert.equal(refused("w"), "the candidate is a witness");
  assert.equal(refused("x"), "the candidate is not a member");
});

Deno.test("an uncertain voter votes fully only for the leader that it followed last", () => {
  const grant = (voter: Durable, name: string, lastLeader: Vote["lastLeader"]) =>
    grantOf({ positions: listPositions }, cluster, {
      voter,
      candidate: { id: id(name), lastLeader, checked: [], position: "" as Position },
    });
  const followed = { term: 3, id: id("b") };
  const uncertain = durable({ uncertain: "relay_log_recovery is ON", lastLeader: followed });
  assert.equal(grant(durable(), "c", null), "yes");
  assert.equal(grant(uncertain, "b", followed), "yes");
  // The candidate knows of a later leader, is a different node, or the voter's record is ambiguous.
  assert.equal(grant(uncertain, "b", { term: 4, id: id("c") }), "conditional");
  assert.equal(grant(uncertain, "c", { term: 4, id: id("c") }), "conditional");
  const ambiguous = durable({ uncertain: "this copy was just rebuilt", lastLeader: null });
  assert.equal(grant(ambiguous, "b", followed), "conditional");
});

Deno.test("a diverged replica gets no vote, and votes only if it acknowledged nothing", () => {
  const copy = (position: string, leader: string, term: number) => {
    const lastLeader = { id: id(leader), term };
    const checked = [{ ...lastLeader, origin: term === 1 ? "a" : "b" }];
    return { position: position as Position, promised: position as Position, lastLeader, checked };
  };
  const sound = copy("m1,m2,a1,b1", "b", 2);
  const divergent = copy("m1,m2,a1,a2,b1,b2", "a", 1);
  // Twenty leaders were elected since then, and none became writable.
  const afterFailedElection = Array.from({ length: 20 }, (_, index) => index + 3).reduce(
    (known, term) => {
      const by = { leader: { id: id("c"), term, origin: "c" }, position: known.position };
      return {
        ...known,
        checked: [...checkedBy({ positions: listPositions }, durable(known), by)],
      };
    },
    sound,
  );
  assert.equal(afterFailedElection.checked.length, 9);
  const cases = [
    [divergent, sound, "candidate_stray"],
    [sound, divergent, null],
    [divergent, afterFailedElection, "candidate_stray"],
    [afterFailedElection, divergent, null],
    // Its state file was migrated, and names no leader that it checked.
    [
      { ...divergent, checked: [] },
      { ...sound, checked: [...divergent.checked, ...sound.checked] },
      "candidate_stray",
    ],
    // It committed an errant transaction while its agent was down.
    [copy("m1,m2,a1,b1,e1", "a", 1), sound, null],
    [sound, { ...divergent, lastLeader: null }, "candidate_lacks"],
    // The same node led again, with another UUID.
    [copy("m1,m2,a1,b1", "a", 2), divergent, "candidate_lacks"],
    [copy("m1,a1", "b", 2), divergent, "candidate_outdated"],
    // Also if received indirectly, but nothing beyond that.
    [copy("m1,m2,a1,b1,b2", "a", 1), sound, null],
    // Its leader was given transactions of other servers.
    [copy("m1,m2,a1,b1,x1", "b", 2), sound, null],
    [sound, copy("m1,m2,a1,b1,x1", "b", 2), "candidate_lacks"],
  ] as const;
  for (const [index, [candidate, voter, expected]] of cases.entries()) {
    const refused = divergedRefusal({ positions: listPositions }, cluster, { candidate, voter });
    assert.equal(refused?.name ?? null, expected, `case ${index}`);
  }
});

Deno.test("a list from which the record of a lower count was dropped wins no vote", () => {
  const dropped = list({ a: "witness", b: "voter", c: "voter" });
  const reduced = { leader: id("c"), term: 1, k: 0, servers: [id("b"), id("c")], since: 0 };
  const membership = { ...dropped, reduced };
  const refusal = (list: Membership) =>
    candidateRefusal(durable({ membership }), { id: id("b"), member: "member-b", list });
  const later = { ...dropped, epoch: 2 };
  assert.equal(refusal(dropped)?.name, "candidate_list_outdated");
  assert.equal(refusal(later)?.name, "candidate_list_outdated");
  assert.ok(!supersedes(later, membership));
  assert.equal(refusal(membership), null);
  assert.equal(refusal({ ...later, reduced: null }), null);
  assert.ok(supersedes({ ...later, reduced: null }, membership));
});

Deno.test("a candidate of 0.9.0, which drops the record of unlogged writes, gets no vote", () => {
  const plain = list({ a: "voter", b: "voter", c: "voter" });
  const unlogged = { firstAt: 1, changedAt: 1, node: id("c"), tables: [] };
  const refusal = (membership: Membership, theirs: Membership) =>
    candidateRefusal(durable({ membership }), { id: id("b"), member: "member-b", list: theirs });
  assert.equal(refusal({ ...plain, unlogged }, plain)?.name, "candidate_list_outdated");
  assert.equal(refusal({ ...plain, unlogged }, { ...plain, unlogged }), null);
  assert.equal(refusal({ ...plain, unlogged: { ...unlogged, ended: true } }, plain), null);
});
