/** Tests the machine-readable reasons: their names and fields, independent of message texts. */
import assert from "node:assert/strict";
import { reasonOf } from "../describe.ts";
import { chain, fixedMessages, type Reason } from "./reason.ts";
import { reasonMessage } from "./reason_messages.ts";
import type { State } from "./state.ts";
import type { Config, NodeId, Position } from "./types.ts";

const b = "b:8801" as NodeId;

Deno.test("a reason chain leads from the outcome to the reason that another node gave", () => {
  const refused = "I may have acknowledged x:7, which the candidate lacks";
  const why: Reason = {
    name: "not_elected",
    cause: { name: "vote_refused", node: b, cause: refused, reason: "candidate_lacks" },
  };
  assert.equal(reasonMessage(why), `not elected: b:8801: ${refused}`);
  assert.deepEqual(chain(why), [
    { name: "not_elected" },
    { name: "vote_refused", node: b, because: refused, reason: "candidate_lacks" },
  ]);
});

Deno.test("each ineligible node has its own reason", () => {
  const causes: readonly Reason[] = [
    { name: "successor_silent", node: b, before: false },
    { name: "successor_behind", node: "c:8801" as NodeId, unapplied: 30_000 },
  ];
  const reason = { name: "successors_refused", causes } as const;
  assert.deepEqual(chain({ name: "successor_missing", request: "disable", cause: reason }), [
    { name: "successor_missing", wish: "disable" },
    { name: "successors_refused" },
    ...causes,
  ]);
});

Deno.test("a state's reason matches its status message", () => {
  const config = { witness: false } as Config;
  const membership = { cluster: "c", epoch: 1, members: [] };
  const durable = { membership, disabled: false, uncertain: null };
  const leader = { id: b };
  const follower = {
    role: "follower",
    leader,
    invalid: null,
    why: null,
    server: { ineligible: null },
    durable,
  };
  const told = (change: object) => reasonOf(config, { ...follower, ...change } as unknown as State);
  assert.equal(told({}), null);
  assert.deepEqual(told({ durable: { ...durable, membership: null } }), { name: "no_cluster" });
  assert.deepEqual(told({ durable: { ...durable, disabled: true } }), { name: "disabled" });
  assert.deepEqual(told({ invalid: { kind: "extra", set: "x:9" as Position } }), {
    name: "transactions_extra",
    transactions: "x:9",
  });
  const uncertain = { ...durable, uncertain: "somebody emptied its relay log" };
  assert.equal(told({ durable: uncertain })?.name, "transactions_uncertain");
  assert.deepEqual(told({ durable: uncertain, leader: null, why: { name: "voted", node: b } }), {
    name: "voted",
    node: b,
  });
});

Deno.test("reason names are in snake case", () => {
  for (const name of Object.keys(fixedMessages)) assert.match(name, /^[a-z]+(_[a-z]+)*$/);
});
