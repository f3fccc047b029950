import assert from "node:assert/strict";
import {
  createFakeCluster,
  type FakeNode,
  guideNodes,
  statusOf,
} from "../../../tests/fakes/cluster.ts";
import type { NodeStatus } from "../../schemas/status.ts";
import { assessMember, assessWithAdvice, rateReplication } from "./assessment.ts";
import { explainCluster, explainNode } from "./explain.ts";
import { gatherCluster } from "./gather.ts";
import { problemGroups } from "./problem_groups.ts";

const [first = "", second = "", leader = ""] = guideNodes;
const tooOld: FakeNode = { kind: "garbled", result: { agentVersion: "0.8.0" } };

async function gather(own: Partial<NodeStatus>, other: FakeNode) {
  const nodes = { [first]: { kind: "up", status: statusOf(first, own) } } as const;
  const cluster = createFakeCluster({ ...nodes, [second]: other, [leader]: tooOld });
  return (await cluster.finish(gatherCluster(cluster, 1_500))).result;
}

Deno.test("a primary that is too old is not taken for an outage", async () => {
  const paused = { message: "paused", reasons: [{ name: "paused" }] };
  const states: readonly Partial<NodeStatus>[] = [
    {},
    { leader: "" },
    { leader: "", role: "CANDIDATE" },
    { leader: "", ineligible: paused },
    { leader: first, role: "LEADER", reasons: [{ name: "quorum_silent" }] },
  ];
  for (const own of states) {
    const gathered = await gather(own, tooOld);
    const { verdict, advice } = assessWithAdvice(gathered);
    assert.equal(verdict.name, "member_too_old");
    assert.deepEqual(
      advice.toSorted((a, b) => a.node.localeCompare(b.node)),
      [second, leader].map((node) => ({
        node,
        name: "agent_older",
        message: `${node} runs xenon 0.8.0: install 0.9.0 on it first`,
      })),
    );
    const shown = JSON.stringify([
      explainCluster(gathered, null).sections,
      problemGroups(gathered),
      gathered.nodes.map((node) => [
        explainNode(gathered, node).verdict,
        assessMember(gathered, node),
        rateReplication(gathered, node),
      ]),
    ]);
    assert.doesNotMatch(shown, /unreachable|no primary|not replicating|xenon cluster/i);
  }
});

Deno.test("no rebuild, replacement or failover is advised while a member is too old", async () => {
  const rebuild = { fix: "xenon mysql rebuildme", needs: { kind: "rebuild" } };
  const warnings = [{ name: "applier_stopped", message: "", ...rebuild }];
  const { advice } = assessWithAdvice(await gather({ leader: "", warnings }, { kind: "stopped" }));
  assert.deepEqual(advice.filter(({ fix }) => fix).map(({ name }) => name), ["agent_gone"]);
});
