/** Tests when a forced failover is allowed, and which member list results from it. */
import assert from "node:assert/strict";
import type { InventoryReply } from "../model/message.ts";
import { assess, listWithout } from "./forced_quorum.ts";
import { fetchable, fetchSources } from "../data/fetch.ts";
import { isForcedAsynchronous, quorum, votesNeeded } from "../model/quorum.ts";
import type { Member, MemberKind, Membership, NodeId, Position } from "../model/types.ts";
import { configOf } from "../../tests/fakes/raft_config.ts";

const config = configOf("c");

function listOf(...entries: readonly string[]): Membership {
  const members = entries.map((entry): Member => {
    const [name = "", kind = "voter"] = entry.split(":");
    return { id: name as NodeId, member: `member-${name}`, kind: kind as MemberKind };
  });
  return { cluster: "cluster", epoch: 3, members };
}

const three = listOf("a", "b", "c");

/** Responses from the given nodes. All others are unreachable. */
function inventory(told: Readonly<Record<string, Partial<InventoryReply>>>, membership = three) {
  return new Map(
    Object.entries(told).map(([id, reply]): [NodeId, InventoryReply] => [id as NodeId, {
      kind: "inventoryReply",
      term: 4,
      membership,
      leader: null,
      leaderSilentMs: 9_000,
      lastLeader: { id: "a" as NodeId, term: 4 },
      checked: [{ term: 5, id: "a" as NodeId, origin: "a" }],
      position: "m4,a1" as Position,
      promised: "" as Position,
      uncertain: false,
      ready: true,
      votes: true,
      ineligible: null,
      ...reply,
    }]),
  );
}

function refusedFor(
  id: string,
  told: Readonly<Record<string, Partial<InventoryReply>>>,
  membership = three,
) {
  const found = assess(config, id as NodeId, inventory(told, membership));
  return found?.refused ?? null;
}

const held = (text: string) => ({ position: text as Position });

Deno.test("a forced failover is allowed only if there is no leader and none can be elected", () => {
  assert.equal(refusedFor("c", { c: {} }), null);
  assert.deepEqual(refusedFor("c", { c: {}, b: {} }), {
    name: "election_possible",
    nodes: ["b", "c"],
  });
  const led = { c: {}, b: { leader: "a" as NodeId } };
  assert.deepEqual(refusedFor("c", led), { name: "cluster_led", node: "a" });
});

Deno.test("two uncertain voters cannot elect a leader without the third", () => {
  const uncertain = { uncertain: true, lastLeader: null };
  assert.equal(refusedFor("c", { b: uncertain, c: uncertain }), null);
  const all = { a: uncertain, b: uncertain, c: uncertain };
  assert.equal(refusedFor("c", all)?.name, "election_possible");
});

Deno.test("a forced failover loses nothing that a reachable node has", () => {
  const five = listOf("a", "b", "c", "d", "e");
  const ahead = { c: {}, d: held("m4,a1,a2") };
  assert.deepEqual(refusedFor("c", ahead, five), {
    name: "survivor_ahead",
    node: "d",
    transactions: "a2",
  });
  assert.equal(refusedFor("d", ahead, five), null);
  const dead = { ready: false, votes: false, ineligible: "my server is dead" };
  assert.equal(refusedFor("c", { c: {}, d: dead }, five)?.name, "survivor_unready");
  // An idle member may have transactions that no remaining voter has.
  const reports = listOf("a", "b", "c", "r:idle");
  assert.equal(
    refusedFor("c", { c: {}, r: { ...held("m4,a1,a2"), votes: false } }, reports)?.name,
    "survivor_ahead",
  );
});

Deno.test("a forced failover overrides lost acknowledged transactions, but no other blocker", () => {
  const lost = { ineligible: "my server lost a2", ineligibleName: "transactions_lost" };
  assert.equal(refusedFor("c", { c: lost }), null);
  const witness = { ineligible: "a witness holds no data", ineligibleName: "witness" };
  assert.equal(refusedFor("c", { c: witness })?.name, "successor_unfit");
  assert.equal(refusedFor("d", { c: {} })?.name, "no_member");
});

Deno.test("the survivors form a new member list, whose first election needs all of them", () => {
  const list = listOf("a", "b", "c", "d", "e", "f", "g", "r:idle");
  const told = inventory({ c: {}, d: {}, e: {}, r: { votes: false } }, list);
  const found = assess(config, "c" as NodeId, told);
  assert.ok(found !== null && found.refused === null);
  const next = listWithout("c" as NodeId, found, told);
  assert.deepEqual(next.members.map(({ id }) => id), ["c", "d", "e", "r"]);
  assert.deepEqual(next.override?.former.map(({ id }) => id), ["a", "b", "f", "g"]);
  assert.deepEqual([next.epoch, quorum(next).q, votesNeeded(next)], [4, 2, 3]);
  const { unsettled: _, ...settled } = next;
  assert.equal(votesNeeded(settled), 2);
});

Deno.test("a forced failover is the cause of asynchronous replication unless that was so before", () => {
  const force = (list: Membership) => {
    const told = inventory({ c: {} }, list);
    return listWithout("c" as NodeId, assess(config, "c" as NodeId, told)!, told);
  };
  const two = listOf("a", "c");
  assert.ok(isForcedAsynchronous(force(three)));
  assert.ok(isForcedAsynchronous(force({ ...force(three), ...two })));
  assert.ok(!isForcedAsynchronous(force(two)));
  assert.ok(isForcedAsynchronous(force({ ...force(two), ...three })));
});

Deno.test("concurrent forced failovers to different nodes never use the same terms", () => {
  const lists = ["a", "b", "c"].map((id) => {
    const told = inventory({ [id]: {} });
    const found = assess(config, id as NodeId, told);
    assert.ok(found !== null);
    return listWithout(id as NodeId, found, told).term ?? 0;
  });
  assert.deepEqual(lists, [104, 204, 304]);
});

Deno.test("a sole surviving idle member becomes a voter, with a different replication account", () => {
  const list = listOf("a", "b", "r:idle");
  const told = inventory({ r: { votes: false } }, list);
  const found = assess(config, "r" as NodeId, told);
  assert.ok(found !== null && found.refused === null);
  const next = listWithout("r" as NodeId, found, told);
  assert.deepEqual(next.members, [
    { id: "r", member: "member-r", kind: "voter", since: 4 },
  ]);
  assert.deepEqual(next.override?.former.map(({ id }) => id), ["a", "b", "r"]);
});

Deno.test("a diverged replica is not kept, and blocks only if its transactions may have been acknowledged", () => {
  const five = listOf("a", "b", "c", "d", "e");
  const led = (id: string, term: number) => [{ id: id as NodeId, term, origin: id }];
  const c = { ...held("m4,m5,a1,b1"), checked: led("b", 5) };
  const d = { ...held("m4,m5,a1,a2,b1"), checked: led("a", 4) };
  const divergent = { name: "survivor_stray", node: "d", transactions: "a2" };
  assert.equal(refusedFor("c", { c, d }, five), null);
  assert.deepEqual(refusedFor("d", { c, d }, five), divergent);
  // Its replication source is unknown, so it would not vote.
  assert.deepEqual(refusedFor("c", { c, d: { ...d, lastLeader: null } }, five), divergent);
  const further = { c, d: { ...d, ...held("m4,m5,a1,a2,b1,b2") } };
  const ahead = { name: "survivor_ahead", node: "d", transactions: "b2" };
  assert.deepEqual(refusedFor("c", further, five), ahead);
});

const failed = { ...held("m4,a1,a2"), ineligible: "error 1032", ineligibleName: "applier_failed" };
const down = {
  ready: false,
  votes: false,
  ineligible: "down",
  ineligibleName: "server_unavailable",
};

Deno.test("a member that cannot help is read, and never prevents a forced failover", () => {
  for (const b of [failed, down, { ...held("m4,a1,a2"), crashing: true }]) {
    const replies = inventory({ b, c: {} });
    const assessment = assess(config, config.id, replies)!;
    assert.deepEqual([assessment.refused, assessment.excluded], [null, ["b"]]);
    assert.equal(fetchSources(config, { replies, assessment }, true).length, 1);
    assert.equal(fetchSources(config, { replies, assessment }, false).length, Number(b !== down));
    assert.equal(refusedFor("c", { a: {}, b, c: {} })?.name, "election_possible");
  }
});

Deno.test("only transactions that continue the node's history are fetched", () => {
  const fetched = (c: Partial<InventoryReply>, position: string) => {
    const [own, source] = inventory({ c, b: held(position) }).values();
    return fetchable(config, own!, { ...source!, id: "b" as NodeId });
  };
  assert.equal(fetched({}, "m4,a1,a2"), "a2");
  assert.equal(fetched({}, "m3,a1,a2"), "");
  assert.notEqual(fetched({ term: 5 }, "m4,m5,a1,d1"), "");
  assert.equal(fetched({ term: 5 }, "m4,m5,d1"), "");
  // In both cases, the node would still follow a leader that lacks them.
  assert.equal(fetched({}, "m4,m5,a1,d1"), "");
  assert.equal(fetched({ term: 5, lastLeader: { id: "d" as NodeId, term: 5 } }, "m4,a1,a2"), "");
});
