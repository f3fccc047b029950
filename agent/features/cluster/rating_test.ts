import assert from "node:assert/strict";
import { guideNodes, statusOf } from "../../../tests/fakes/cluster.ts";
import type { NodeStatus } from "../../base/schemas/status.ts";
import { explainCluster } from "./explain.ts";
import { rateMember, rateReplication, rateUpstream } from "./rating.ts";
import { assessCluster } from "./verdict.ts";

const [replica = "", , primary = ""] = guideNodes;

function rate(by: typeof rateMember, id: string, mysql: Partial<NodeStatus["mysql"]>): string {
  const node = { id, ok: statusOf(id, { mysql: { ...statusOf(id).mysql, ...mysql } }) };
  const view = id === primary ? node.ok : statusOf(primary);
  const { level, message } = by({ nodes: [node, { id: primary, ok: view }], view }, node);
  return `${level}: ${message}`;
}

Deno.test("a member is rated by its most serious problem", () => {
  const semiSync = { source: true, replica: false, k: 1, clients: 0 };
  assert.equal(rate(rateMember, primary, {}), "ok: Writable");
  assert.equal(rate(rateMember, primary, { semiSync }), "bad: Commits are blocked");
  assert.equal(rate(rateMember, replica, {}), "ok: Read-only");
  assert.equal(
    rate(rateMember, replica, { applierRunning: false }),
    "warn: Read-only, not ready for a failover",
  );
  assert.equal(rate(rateMember, replica, { state: "DEAD" }), "bad: MySQL is down");
  assert.match(rate(rateMember, replica, { option: "READWRITE" }), /^bad: Writable, but/);
});

Deno.test("replication is rated by its threads and its lag", () => {
  assert.equal(rate(rateReplication, replica, { secondsBehind: "9" }), "ok: Semi-sync, lag 9 s");
  assert.match(rate(rateReplication, replica, { secondsBehind: "10" }), /^warn/);
  assert.equal(rate(rateReplication, replica, { receiverRunning: false }), "bad: Receiver stopped");
});

Deno.test("a voter that the leader does not count is not rated healthy", () => {
  const node = { id: replica, ok: statusOf(replica) };
  const levels = ["silent", "priority_zero"].map((name) => {
    const view = statusOf(primary, {
      margin: { losses: 0, sentence: "", reasons: [{ name, node: replica }] },
    });
    return rateMember({ nodes: [node], view }, node).level;
  });
  assert.deepEqual(levels, ["warn", "ok"]);
});

Deno.test("the verdict and rating of a standby show its upstream, lag and state", () => {
  const cases = [
    ["replicating", 2, null, "ok", /STANDBY of old:3306: replicating, lag 2 s/],
    ["replicating", 600, null, "warn", /lag 10 min/],
    ["failed", null, "Duplicate entry 'x'", "bad", /REPLICATION HAS FAILED\. /],
  ] as const;
  for (const [state, lagSeconds, error, level, message] of cases) {
    const channel = { source: "old:3306", state, lagSeconds, error, last: null };
    const upstream = { cluster: null, addresses: ["old:3306"], channel };
    const view = statusOf(primary, { upstream, readOnlyPrimary: true });
    assert.equal(rateUpstream(upstream).level, level);
    assert.match(assessCluster({ nodes: [{ id: primary, ok: view }], view }).sentence, message);
  }
});

Deno.test("a site that was replaced is told to follow, not to accept writes", () => {
  const readOnly = { reason: "", replacedBy: "west" };
  const view = statusOf(primary, { readOnly, readOnlyPrimary: true });
  const { sentence } = assessCluster({ nodes: [{ id: primary, ok: view }], view });
  assert.match(sentence, /READ-ONLY; "xenon cluster follow"/);
});

Deno.test("failures on a standby are explained by their effect on replication", () => {
  const upstream = { cluster: null, addresses: ["old:3306"], channel: null };
  const view = statusOf(primary, { upstream, readOnlyPrimary: true });
  const nodes = guideNodes.map((id) => ({ id, ok: id === primary ? view : statusOf(id) }));
  const text = JSON.stringify(explainCluster({ nodes, view }, null).sections);
  assert.match(text, /replication continues/);
  assert.doesNotMatch(text, /writes/);
});
