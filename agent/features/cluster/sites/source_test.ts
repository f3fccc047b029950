import assert from "node:assert/strict";
import { createFakeCluster, statusOf } from "../../../../tests/fakes/cluster.ts";
import type { NodeStatus } from "../../../schemas/status.ts";
import { findLeader } from "./source.ts";

/** Asks a, which hangs or is down, and b, which names c as its leader. */
function leaderWith(c: Partial<NodeStatus>, hangs = false) {
  const peers = createFakeCluster({
    ...hangs && { "a:1": { kind: "hanging" } },
    "b:1": { kind: "up", status: statusOf("b:1", { leader: "c:1" }) },
    "c:1": { kind: "up", status: statusOf("c:1", c) },
  });
  return findLeader(peers, ["a:1", "b:1"]);
}

Deno.test("the other site's primary is found through any member that responds", async () => {
  assert.equal((await leaderWith({ role: "LEADER" }, true)).id, "c:1");
});

Deno.test("a former leader and a leader during its promotion are not the primary", async () => {
  for (const c of [{ role: "FOLLOWER" }, { role: "LEADER", promotion: "applying" }] as const) {
    await assert.rejects(leaderWith(c), /a:1.*refused.*b:1 knows no primary/);
  }
});
