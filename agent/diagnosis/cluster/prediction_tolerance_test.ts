import assert from "node:assert/strict";
import type { Leader } from "../../../raft/model/state.ts";
import type { Config } from "../../../raft/model/types.ts";
import { gtidPositions } from "../../schemas/positions.ts";
import { failureTolerance } from "./prediction.ts";

/** A member's heartbeat reply; null if it is unreachable. */
type Answer = {
  ineligible?: string;
  ineligibleName?: string;
  healthWarning?: string;
  from?: string | null;
  suspect?: true;
  silent?: true;
  /** Its port has refused a connection since the reply. */
  gone?: true;
  witness?: true;
  unsettled?: true;
  epoch?: number;
} | null;

const config = {
  id: "a",
  source: { host: "a", port: 3306 },
  heartbeatMs: 50,
  leaseMs: 700,
  positions: gtidPositions,
};

/** The failure tolerance of leader `a` with these other members. */
function toleranceWith(
  others: Readonly<Record<string, Answer>>,
  { unsettled = false, unmanaged = false, tooOld = [] as string[] } = {},
) {
  const members = ["a", ...Object.keys(others)].map((id) => {
    return { id, member: id, kind: others[id]?.witness ? "witness" : "voter" };
  });
  const replies = Object.entries(others).map(([id, answer]) => {
    const receivingFrom = answer?.from === undefined ? "a:3306" : answer.from;
    const acknowledges = answer?.silent !== true;
    return [id, {
      ineligible: answer?.ineligible ?? null,
      ineligibleName: answer?.ineligibleName,
      healthWarning: answer?.healthWarning ?? null,
      suspect: answer?.suspect,
      position: "",
      purged: "",
      minAcknowledgements: 1,
      receivingFrom,
      acknowledges,
      unsettled: answer?.unsettled,
      epoch: answer?.epoch ?? 1,
    }];
  });
  const state = {
    role: "leader",
    stage: "leading",
    why: null,
    durable: { term: 1, pause: null, membership: { cluster: "c", epoch: 1, members, unsettled } },
    server: { health: "alive", purged: "" },
    heartbeatAt: 5_050,
    acks: Object.fromEntries(
      Object.entries(others).map(([id, answer]) => {
        return [id, answer === null ? 1_000 : 5_000];
      }),
    ),
    gone: Object.fromEntries(Object.keys(others).map((id) => [id, others[id]?.gone ? 5_020 : 0])),
    replies: Object.fromEntries(replies),
  } as unknown as Leader;
  const warnings = unmanaged ? [{ name: "outsider_acknowledges" } as const] : [];
  return failureTolerance({ config: config as unknown as Config, state, warnings, tooOld });
}

const dead = { ineligible: "the server is not running", from: null };
const ineligible = { ineligible: "it is uncertain" };
const closed = { ineligible: "it never takes writes", ineligibleName: "priority_zero" };

const tellings: Readonly<Record<string, readonly [Record<string, Answer>, number, string]>> = {
  "all are healthy": [{ b: {}, c: {} }, 1, "3/3 voters healthy; tolerates 1 failure"],
  "one has rejoined and does not replicate yet": [
    { b: { from: null }, c: {} },
    0,
    "2/3 voters healthy; tolerates no further failure",
  ],
  "an agent has exited within the lease": [
    { b: { gone: true }, c: {} },
    0,
    "2/3 voters healthy; tolerates no further failure",
  ],
  "one is suspect": [
    { b: { suspect: true }, c: {} },
    1,
    "2/3 voters healthy, 1 suspect; tolerates 1 failure",
  ],
  "every successor is suspect": [
    { b: { suspect: true }, c: { suspect: true } },
    0,
    "1/3 voters healthy, 2 suspect; no other node is known to have all data",
  ],
  "one is unreachable, whatever its last reply was": [
    { b: {}, c: null },
    0,
    "2/3 voters healthy; tolerates no further failure",
  ],
  "none is eligible, and one of them acknowledges": [
    { b: ineligible, c: null },
    0,
    "1/3 voters healthy; no lossless failover is possible now",
  ],
  "a replica has a health warning": [
    { b: { healthWarning: "applier_stopped" }, c: {} },
    0,
    "2/3 voters healthy; tolerates no further failure",
  ],
  "too few of five are eligible": [
    { b: {}, c: ineligible, d: null, e: null },
    0,
    "2/5 voters healthy; no lossless failover is possible now",
  ],
  "one of two is unreachable": [
    { b: null },
    0,
    "ASYNC: two voters replicate asynchronously; " +
    "1/2 voters healthy; no lossless failover is possible now",
  ],
  "the only replica is dead while it is set to acknowledge": [
    {
      b: dead,
      c: { witness: true, ineligible: "a witness holds no data", from: null, silent: true },
    },
    0,
    "2/3 voters healthy; commits need 1 acknowledgement, and 0 replicas can acknowledge now",
  ],
  "one is dead and the receiver of the other is broken": [
    { b: dead, c: { from: null } },
    0,
    "1/3 voters healthy; commits need 1 acknowledgement, and 0 replicas can acknowledge now",
  ],
  "one replica is never writable, and the other may be": [
    { b: closed, c: {} },
    1,
    "3/3 voters healthy; tolerates 1 failure",
  ],
  "no replica may become writable": [
    { b: closed, c: closed },
    0,
    "3/3 voters healthy; no other node may become writable",
  ],
  "only one replica of four may become writable": [
    { b: closed, c: closed, d: closed, e: {} },
    1,
    "5/5 voters healthy; tolerates 1 failure",
  ],
  "one replicates from another server": [
    { b: { from: "z:3306" }, c: {}, d: {}, e: null },
    1,
    "4/5 voters healthy; tolerates 1 failure",
  ],
  "one replicates from another server, and too few are left": [
    { b: { from: "z:3306" }, c: {}, d: { silent: true }, e: null },
    0,
    "4/5 voters healthy; commits need 2 acknowledgements, and 1 replica can acknowledge now",
  ],
};

for (const [name, [others, losses, message]] of Object.entries(tellings)) {
  Deno.test(`the failure tolerance if ${name}`, () => {
    const tolerance = toleranceWith(others);
    assert.deepEqual([tolerance.losses, tolerance.message], [losses, message]);
  });
}

Deno.test("the failure tolerance names each voter that it does not count, and why", () => {
  const others = { b: ineligible, c: null, d: { healthWarning: "applier_stopped" }, e: {} };
  assert.deepEqual(toleranceWith(others).reasons, [
    { name: "server_unfit", node: "b" },
    { name: "silent", node: "c" },
    { name: "applier_stopped", node: "d" },
  ]);
  assert.deepEqual(toleranceWith({ b: {}, c: null }, { tooOld: ["c"] }).reasons, [
    { name: "agent_older", node: "c" },
  ]);
  assert.deepEqual(toleranceWith({ b: {} }).reasons, [{ name: "asynchronous", node: null }]);
  assert.deepEqual(toleranceWith({}).reasons, [{ name: "one_voter", node: null }]);
  assert.deepEqual(toleranceWith({ b: {}, c: {} }).reasons, []);
  assert.deepEqual(toleranceWith({ b: closed, c: {} }).reasons, []);
  const names = toleranceWith({ b: closed, c: closed }).reasons.map(({ name }) => name);
  assert.deepEqual(names, ["priority_zero", "priority_zero"]);
});

Deno.test("the failure tolerance counts the extra vote while any voter has an unsettled list", () => {
  const expected = {
    losses: 0,
    message:
      "3/3 voters healthy; tolerates no further failure (the member list is not settled yet)",
    reasons: [{ name: "list_unsettled", node: null }],
  };
  assert.deepEqual(toleranceWith({ b: {}, c: {} }, { unsettled: true }), expected);
  assert.deepEqual(toleranceWith({ b: { unsettled: true }, c: {} }), expected);
  assert.deepEqual(toleranceWith({ b: { epoch: 0 }, c: {} }), expected);
  assert.equal(toleranceWith({ b: { unsettled: true }, c: {}, d: {}, e: {} }).losses, 1);
  const even = toleranceWith({ b: { unsettled: true }, c: {}, d: {} });
  assert.deepEqual([even.losses, even.reasons], [1, []]);
});

Deno.test("no failure is tolerated while an unmanaged replica raises the count above two", () => {
  assert.equal(toleranceWith({ b: {}, c: {} }, { unmanaged: true }).losses, 1);
  const { losses, reasons } = toleranceWith({ b: {}, c: {}, d: {}, e: {} }, { unmanaged: true });
  assert.deepEqual([losses, reasons], [0, [{ name: "outsider_acknowledges", node: null }]]);
});
