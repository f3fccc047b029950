import assert from "node:assert/strict";
import { guideNodes, statusOf } from "../../../tests/fakes/cluster.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import type { JoinFacts, JoinStep } from "./join_facts.ts";
import { nextStep, remainingSteps } from "./join_plan.ts";

const [dead = "", alive = "", leader = ""] = guideNodes;
const stranger = "192.168.0.99:8801";
const fresh = { contacts: [leader], prepared: false };
const asIdle = { path: "xenon.toml", witness: false, superIdle: true };

type Given = Partial<JoinFacts> & { down?: readonly string[]; view?: Partial<NodeStatus> };

/** By default, a new host with an empty server joins three voters, of which one is dead. */
function factsOf({ down = [dead], view: changes, ...given }: Given): JoinFacts {
  const failed = { kind: "refused", message: "no agent" } as const;
  const view = down.includes(leader) ? statusOf(alive, { leader: "" }) : statusOf(leader, changes);
  const nodes = guideNodes.map((id) => {
    if (down.includes(id)) return { id, failed };
    return { id, ok: [given.own, view].find((one) => one?.id === id) ?? statusOf(id) };
  });
  return {
    local: "192.168.0.98:8801",
    configured: { ...asIdle, superIdle: false },
    request: {},
    progress: fresh,
    cluster: { nodes, view },
    own: null,
    data: { kind: "empty" },
    done: new Map(),
    date: 0,
    ...given,
  };
}

/** The steps that change something, or the name of the obstacle. */
function plan(given: Given): string {
  return [...remainingSteps(factsOf(given))]
    .filter(({ kind }) => !["record", "wait", "startAgent", "finish"].includes(kind))
    .map((step) => step.kind === "refuse" ? step.obstacle.name : step.kind).join(" ");
}

const reinstalled = {
  local: dead,
  down: [],
  own: statusOf(dead, { ineligible: { message: "", reasons: [{ name: "state_file_new" }] } }),
  request: { replace: dead },
  progress: {},
};

Deno.test("only a dead member of a working cluster is replaced", () => {
  assert.equal(plan({}), "prepare copy add");
  assert.equal(plan({ request: { replace: dead } }), "prepare copy add remove");
  assert.equal(plan({ request: { replace: alive } }), "agent_running");
  assert.equal(plan({ request: { replace: stranger } }), "not_member");
  assert.equal(plan({ request: { replace: dead }, down: [dead, leader] }), "no_primary");
  assert.equal(plan({ request: { replace: dead }, down: [dead, alive] }), "too_few_servers");
});

Deno.test("a new host takes a member's address only on request", () => {
  assert.equal(plan({ local: dead }), "address_taken");
  const request = { replace: dead };
  assert.equal(plan({ local: dead, request }), "prepare checkCopy checkMembers remove copy add");
  const data = { kind: "usable" } as const;
  assert.equal(plan({ local: dead, request, data }), "prepare checkAgent remove add");
  assert.equal(plan({ ...reinstalled, own: statusOf(dead) }), "");
});

Deno.test("a repeated join continues its replacement, unless the member has left or returned", () => {
  const progress = { ...fresh, prepared: true, copied: true, replace: dead };
  assert.equal(plan({ progress }), "add remove");
  assert.equal(plan({ progress, down: [] }), "add");
  const initialized = { kind: "empty", detail: "purged" } as const;
  assert.equal(plan({ progress, data: initialized }), "prepare copy add remove");
  assert.equal(plan({ progress: { ...fresh, replace: stranger } }), "prepare copy add");
});

Deno.test("a reinstalled host that has heard of its removal first waits for the primary's list", () => {
  const step = nextStep(factsOf({
    ...reinstalled,
    own: statusOf(dead, { members: [alive, leader] }),
    progress: { ...fresh, prepared: true, replace: dead },
    data: { kind: "usable" },
    done: new Map(["startAgent", "checkAdd", "checkMembers", "remove"].map((kind) => [
      kind as JoinStep["kind"],
      statusOf(leader).term,
    ])),
  }));
  assert.equal(step.kind === "wait" && step.what, `the removal of ${dead}`);
});

Deno.test("the progress of 0.9.0 after a removal leads to the copy that it lacked", () => {
  const progress = { contacts: [...guideNodes], prepared: true, idle: false };
  const view = { members: [alive, leader], voters: [alive, leader] };
  assert.equal(
    plan({ ...reinstalled, progress, view, data: { kind: "outdated" } }),
    "prepare copy add",
  );
});

Deno.test("data is judged before anything changes, and replaced only if it is the cluster's", () => {
  const copy = "prepare checkCopy checkMembers remove copy add";
  assert.equal(
    plan({ ...reinstalled, data: { kind: "usable" } }),
    "prepare checkAdd checkMembers remove add",
  );
  assert.equal(plan({ ...reinstalled, data: { kind: "outdated" } }), copy);
  assert.equal(plan({ ...reinstalled, data: { kind: "foreign" } }), "data_foreign");
  const request = { replace: dead, discardData: true };
  assert.equal(plan({ ...reinstalled, request, data: { kind: "foreign" } }), copy);
  assert.equal(plan({ data: { kind: "outdated" } }), "data_outdated");
  assert.equal(plan({ request, data: { kind: "usable", hasReplicas: true } }), "data_usable");
  assert.equal(plan({ data: { kind: "empty", sourceLacksGtids: true } }), "data_empty");
  assert.equal(nextStep(factsOf({ data: { kind: "stopped" } })).kind, "checkCopy");
});

Deno.test("no host waits for a vote that only another replacement could allow", () => {
  const reduced = { leader, term: 1, k: 0, servers: [dead, leader], since: 0 };
  assert.equal(plan({ view: { reduced, witness: alive } }), "servers_missing");
  const asVoter = {
    local: leader,
    own: statusOf(leader),
    request: { replace: dead },
    progress: {},
  };
  assert.equal(plan({ ...asVoter, view: { reduced, witness: alive } }), "already_voter");
  assert.equal(plan(asVoter), "already_voter");
  const vacant = { quorum: { n: 4, q: 3, k: 2 } };
  assert.equal(plan({ request: { replace: dead }, view: vacant }), "vacancy_open");
  const configured = { ...asIdle, superIdle: false, witness: true };
  assert.equal(plan({ configured, view: { voters: [leader] } }), "server_first");
});

Deno.test("the result must be the requested kind of member", () => {
  assert.equal(plan({ configured: asIdle }), "prepare copy add");
  const mistakes: readonly Given[] = [
    { configured: asIdle, view: { cluster: null } },
    { configured: asIdle, request: { replace: dead } },
    { request: { idle: true } },
    { request: { witness: true } },
    { local: alive, own: statusOf(alive), request: { idle: true }, progress: {} },
  ];
  for (const given of mistakes) assert.equal(plan(given), "wrong_role", JSON.stringify(given));
  const view = { idle: [dead], voters: [alive, leader] };
  assert.equal(
    plan({ configured: asIdle, request: { replace: dead }, view }),
    "prepare copy remove add",
  );
});

Deno.test("the host is checked against the members before writes are suspended for its copy", () => {
  const view = { witness: alive, reducible: true };
  assert.equal(
    plan({ request: { replace: dead }, view }),
    "prepare checkCopy checkMembers suspend copy remove add",
  );
});
