import assert from "node:assert/strict";
import { createFakeCluster, type FakeNode, guideNodes, statusOf } from "../tests/fakes/cluster.ts";
import { gather, gatherAnywhere, gatherForChange, gatherWithLeader } from "./gather.ts";

Deno.test("a change gives the agents its own deadline if none responds in the first round", async () => {
  const [first = ""] = guideNodes;
  let asked = 0;
  const cluster = createFakeCluster({
    get [first](): FakeNode {
      return asked++ === 0 ? { kind: "hanging" } : { kind: "up", status: statusOf(first) };
    },
  });
  const { result } = await cluster.finish(gatherForChange(cluster, 30_000));
  assert.equal(result.view?.id, first);
  assert.deepEqual(cluster.calls.slice(0, 2).map(({ deadlineMs }) => deadlineMs), [1500, 30_000]);
});

Deno.test("a query asks again if no agent responds, unless the operator has set the timeout", async () => {
  const [first = ""] = guideNodes;
  for (const query of [gather, gatherAnywhere]) {
    for (const deadlines of [[1500, 5000], [200]] as const) {
      const cluster = createFakeCluster({ [first]: { kind: "hanging" } });
      await cluster.finish(assert.rejects(query(cluster, deadlines[0]), /Cannot reach/));
      assert.deepEqual(cluster.calls.map(({ deadlineMs }) => deadlineMs), deadlines);
    }
  }
});

Deno.test("a switchover waits for a late leader, but not for a late replica", async () => {
  const [first = "", second = "", leader = ""] = guideNodes;
  let asked = 0;
  const cluster = createFakeCluster({
    [first]: { kind: "up", status: statusOf(first) },
    [second]: { kind: "hanging" },
    get [leader](): FakeNode {
      return asked++ === 0 ? { kind: "hanging" } : { kind: "up", status: statusOf(leader) };
    },
  });
  const { result, elapsedMs } = await cluster.finish(gatherWithLeader(cluster, 30_000));
  assert.deepEqual([result.view?.id, elapsedMs], [leader, 1500]);
  assert.equal(cluster.calls.at(-1)?.deadlineMs, 30_000);
});
