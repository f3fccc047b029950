/** A node's status message while it becomes a member. */
import assert from "node:assert/strict";
import { configOf } from "../../tests/fakes/raft_config.ts";
import { describe } from "../describe.ts";
import { start, step } from "../step.ts";
import { freshDurable, type NodeId } from "../model/types.ts";

const id = "a" as NodeId;
const config = configOf(id);

Deno.test("a node with its first member list no longer reports that it is not in a cluster", () => {
  let [state] = start(config, freshDurable("m"), { at: 0, date: 0, seed: 7 });
  [state] = step(config, state, { kind: "tick", at: 5_000 });
  assert.match(describe(config, state), /^Not in a cluster yet/);
  const members = [{ id, member: "m", kind: "voter" }] as const;
  const membership = { cluster: "cluster", epoch: 1, members };
  const message = { kind: "bootstrapStore", membership, begun: true } as const;
  const envelope = { from: id, to: id, member: "m", cluster: null, message } as const;
  [state] = step(config, state, { kind: "received", at: 5_010, request: 1, envelope });
  assert.match(describe(config, state), /^The cluster is not yet protected/);
});
