import assert from "node:assert/strict";
import { guideNodes, statusOf } from "../../tests/fakes/cluster.ts";
import type { JoinState } from "./progress.ts";
import { decideReplacement, obstaclesToGrowth } from "./replacement.ts";

const [dead = "", alive = "", leader = ""] = guideNodes;
const stranger = "192.168.0.99:8801";

function decide(
  replace: string | undefined,
  state: JoinState,
  { local = "192.168.0.98:8801", down = [dead] } = {},
) {
  const failed = { kind: "refused", message: "no agent" } as const;
  const nodes = guideNodes.map((id) =>
    down.includes(id) ? { id, failed } : { id, ok: statusOf(id) }
  );
  const view = down.includes(leader) ? statusOf(alive, { leader: "" }) : statusOf(leader);
  return decideReplacement({ nodes, view }, { local, request: { replace }, state }).kind;
}

Deno.test("only a dead member of a working cluster is replaced", () => {
  const state = { prepared: false };
  assert.equal(decide(undefined, state), "none");
  assert.equal(decide(dead, state), "possible");
  assert.equal(decide(alive, state), "agent_running");
  assert.equal(decide(stranger, state), "not_member");
  assert.equal(decide(dead, state, { down: [dead, leader] }), "too_few_servers");
});

Deno.test("a new host takes a member's address only on request, and only once", () => {
  assert.equal(decide(undefined, { prepared: false }, { local: dead }), "address_taken");
  assert.equal(decide(dead, { prepared: false }, { local: dead }), "possible");
  assert.equal(decide(dead, { prepared: true }, { local: dead }), "none");
});

Deno.test("a repeated join continues its replacement, unless the member has left", () => {
  assert.equal(decide(undefined, { prepared: true, replace: dead }), "possible");
  assert.equal(decide(stranger, { prepared: false, replace: stranger }), "none");
});

function underRecord() {
  const reduced = { leader, term: 1, k: 0, servers: [dead, leader], since: 0 };
  const view = statusOf(leader, { reduced, witness: alive });
  const nodes = [
    { id: dead, failed: { kind: "refused", message: "no agent" } as const },
    { id: alive, ok: statusOf(alive, { role: "WITNESS" }) },
    { id: leader, ok: view },
  ];
  return { nodes, view };
}

Deno.test("under a lowered wait count, a replacement is possible", () => {
  const joining = { local: stranger, request: { replace: dead }, state: { prepared: false } };
  assert.equal(decideReplacement(underRecord(), joining).kind, "possible");
});

Deno.test("a further host cannot get its vote under a lowered wait count", () => {
  assert.deepEqual(obstaclesToGrowth(underRecord()), [dead]);
});

Deno.test("a voter cannot take the place of the only other server", () => {
  const joining = { local: leader, request: { replace: dead }, state: {} };
  assert.equal(decideReplacement(underRecord(), joining).kind, "already_voter");
});

Deno.test("a second replacement is refused before its copy while the first has no new voter", () => {
  const { nodes, view } = underRecord();
  const vacant = { nodes, view: { ...view, reduced: null, quorum: { n: 4, q: 3, k: 2 } } };
  const joining = { local: stranger, request: { replace: dead }, state: { prepared: false } };
  assert.equal(decideReplacement(vacant, joining).kind, "vacancy_open");
});
