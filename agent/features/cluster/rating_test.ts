import assert from "node:assert/strict";
import { guideNodes, statusOf } from "../../../tests/fakes/cluster.ts";
import type { NodeStatus } from "../../base/schemas/status.ts";
import { rateMember, rateReplication } from "./rating.ts";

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
  assert.equal(rate(rateMember, replica, { applierRunning: false }), "warn: Read-only");
  assert.equal(rate(rateMember, replica, { state: "DEAD" }), "bad: MySQL is down");
  assert.match(rate(rateMember, replica, { option: "READWRITE" }), /^bad: Writable, but/);
});

Deno.test("replication is rated by its threads and its lag", () => {
  assert.equal(rate(rateReplication, replica, { secondsBehind: "9" }), "ok: Semi-sync, lag 9 s");
  assert.match(rate(rateReplication, replica, { secondsBehind: "10" }), /^warn/);
  assert.equal(rate(rateReplication, replica, { receiverRunning: false }), "bad: Receiver stopped");
});
